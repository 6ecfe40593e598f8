package failure

// Reword returns an error that has this text, and matches all that err does.
func Reword(err error, text string) error { return &reworded{err, text} }

type reworded struct {
	err  error
	text string
}

func (r *reworded) Error() string { return r.text }
func (r *reworded) Unwrap() error { return r.err }
