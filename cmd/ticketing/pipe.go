package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
	"unicode/utf8"

	"ticketing.internal/client"
	"ticketing.internal/wire"
)

const (
	maxPiped       = 1 << 16         // acquires at a time, waiting or held: as many as a Broker can release at once
	maxPipedLine   = 1 << 16         // bytes
	maxPipedUnread = 1 << 25         // bytes of answers; beyond them no more requests are read. The answers to maxPiped acquires are fewer
	pipePatience   = 5 * time.Second // for giving everything back at the end
)

func pipeCommand() *command {
	var f clientFlags
	c := &command{
		name:    "pipe",
		summary: "take locks for a program in another language, over standard input and output",
		details: `A program starts this command once, writes a line for each request, and reads a line for each answer, in any order. The
clients for other languages do that: docs/languages.md lists them.

  acquire ID WAIT LEASE KEY   ID granted TOKEN SECONDS   the lease ends SECONDS after the moment before the line was written
                              ID timeout SECONDS         somebody else holds KEY, and may for that long; 0: unknown
                              ID busy REASON             not granted: no server, no leader, or a limit
                              ID unknown SECONDS         perhaps granted: stay out, and ask again after SECONDS
                              ID invalid REASON          WAIT, LEASE or KEY is not allowed
  release ID                  ID released
                              ID not-held                the lease was over before, or ID is unknown
                              ID unconfirmed             the lock ends with its lease at the latest
  cancel ID                   ID cancelled               without effect and answer if the acquire was answered before
                              ID ended                   the lease is over, and the lock was not released

ID is a word of at most 32 characters, a new one for each acquire. WAIT and LEASE are seconds, such as 5 or 0.5. The first
line is "ticketing 1". A line that makes no sense is answered "- invalid REASON".

When the input ends, also because the program was killed, what waits is withdrawn and what is held is released.
Signals do not end this command, so that a program which gets them too can finish its work.`,
		environ: clientEnviron(),
		exits:   []string{"0 the input has ended, and nothing is held", "1 nobody reads the output any more", "64 usage", "76 the input has ended, and a release was not confirmed", "78 configuration"},
		example: "(echo acquire 1 5 30 order-1234; sleep 1; echo release 1; sleep 1) | ticketing pipe",
	}
	f.register(&c.flags)
	c.run = func(p *process, args []string) error {
		config, err := f.config(p)
		if err != nil {
			return err
		}
		if config.Name == "" {
			config.Name = callerName()
		}
		broker, err := client.New(config)
		if err != nil {
			return withExit(exitConfig, err)
		}
		signal.Ignore(syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM, syscall.SIGPIPE)
		return newPipe(broker).run(p.stdin, p.stdout)
	}
	return c
}

// callerName is how operators see the program that started this command: as client.New would name it, were it a Go program. "": unknown.
func callerName() string {
	pid := os.Getppid()
	program, err := os.ReadFile(fmt.Sprintf("/proc/%d/comm", pid)) // Linux
	host, hostErr := os.Hostname()
	name := fmt.Sprintf("%s@%s[%d]", strings.TrimSpace(string(program)), host, pid)
	if err != nil || hostErr != nil || !wire.ValidName([]byte(name)) {
		return ""
	}
	return name
}

// pipe takes locks for the program at the other end of its input and output.
type pipe struct {
	broker  *client.Broker
	over    context.Context // ends with the input, or when nobody reads the answers
	end     context.CancelCauseFunc
	answers answers
	tasks   sync.WaitGroup // a goroutine for each acquire, until its lock is over
	met     atomic.Bool    // a server that serves has been met

	mu     sync.Mutex
	locks  map[string]*pipedLock // by ID, until the lock is over
	closed bool                  // no acquire begins any more
	kept   error                 // why a lock was not given back at the end
}

// pipedLock is an acquire, from its line until its lock is over.
type pipedLock struct {
	withdraw context.CancelCauseFunc
	release  chan struct{} // closed when the program asks for it
	leaving  bool          // release is closed
}

func newPipe(broker *client.Broker) *pipe {
	s := &pipe{broker: broker, locks: make(map[string]*pipedLock)}
	s.over, s.end = context.WithCancelCause(context.Background())
	s.answers.changed.L = &s.answers.mu
	return s
}

// run serves until the input ends, and gives back what is left. nil: nothing is held any more.
func (s *pipe) run(in io.Reader, out io.Writer) error {
	s.answers.add("ticketing 1")
	written := make(chan struct{})
	go func() {
		defer close(written)
		if err := s.answers.writeTo(out); err != nil {
			s.end(withExit(exitNegative, fmt.Errorf("nobody reads the answers, so the locks were released: %w", err)))
		}
	}()
	ended := make(chan error, 1) // how the input ended
	go func() {
		err := s.read(in)
		s.end(err)
		ended <- err
	}()
	<-s.over.Done()
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()

	patience, stop := context.WithTimeout(context.Background(), pipePatience)
	defer stop()
	released := make(chan struct{})
	go func() {
		s.tasks.Wait()
		settled(s.broker) // withdrawals, too
		s.answers.close()
		close(released)
	}()
	select {
	case <-released:
	case <-patience.Done():
		s.keep(fmt.Errorf("not everything was released within %v: %w", pipePatience, client.ErrUnconfirmed))
	}
	select {
	case <-written:
	case <-patience.Done(): // The program has ended its input and does not read: nothing is wrong with that, either.
	}
	cause := context.Cause(s.over)
	select {
	case cause = <-ended: // A program that ends closes both, and nothing is wrong with that.
	case <-time.After(100 * time.Millisecond):
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if cause != io.EOF {
		return cause
	}
	return s.kept
}

// keep notes why a lock was not given back.
func (s *pipe) keep(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.kept = err
}

// read takes requests until the input ends, and returns io.EOF then.
func (s *pipe) read(in io.Reader) error {
	lines := bufio.NewReaderSize(in, maxPipedLine)
	for {
		s.answers.wait()
		line, err := lines.ReadSlice('\n')
		switch {
		case err == nil:
			s.handle(string(line[:len(line)-1]))
			continue
		case errors.Is(err, bufio.ErrBufferFull):
			s.handle(string(line) + "  ") // No key ends with a space, so the beginning of a longer one is refused, with the ID of its acquire.
			for errors.Is(err, bufio.ErrBufferFull) {
				_, err = lines.ReadSlice('\n')
			}
		case len(line) > 0: // It may be the beginning of another request, with another key.
			s.answers.add("- invalid %.40q: the input ended inside this line", line)
		}
		if err != nil {
			return err
		}
	}
}

// handle takes one request.
func (s *pipe) handle(line string) {
	op, rest, _ := strings.Cut(line, " ")
	args := strings.SplitN(rest, " ", 4)
	id := args[0]
	known := op == "acquire" && len(args) == 4 || (op == "release" || op == "cancel") && len(args) == 1
	if !known || id == "-" || !wire.ValidKey([]byte(id)) || utf8.RuneCountInString(id) > 32 {
		s.answers.add("- invalid %.40q: want acquire ID WAIT LEASE KEY, release ID or cancel ID; an ID has 1 to 32 characters", line)
		return
	}
	if op == "acquire" {
		s.acquire(id, args[1], args[2], args[3])
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.locks[id]
	switch {
	case op == "cancel":
		if l != nil {
			l.withdraw(nil)
		}
	case l == nil || l.leaving:
		s.answers.add("%s not-held", id)
	default:
		l.leaving = true
		close(l.release)
	}
}

// acquire starts an acquire.
func (s *pipe) acquire(id, wait, lease, key string) {
	const maxWait, minLease, maxLease = wire.MaxWaitMillis / 1000, wire.MinLeaseMillis / 1000, wire.MaxLeaseMillis / 1000
	read := suspendClock()
	waitTime, waitOK := parseSeconds(wait, 0, maxWait)
	leaseTime, leaseOK := parseSeconds(lease, minLease, maxLease)

	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.closed:
	case s.locks[id] != nil:
		s.answers.add("- invalid acquire %s: this ID is in use", id)
	case !waitOK:
		s.answers.add("%s invalid a wait of %.40q: want %d to %d seconds", id, wait, 0, maxWait)
	case !leaseOK:
		s.answers.add("%s invalid a lease of %.40q: want %d to %d seconds", id, lease, minLease, maxLease)
	case !wire.ValidKey([]byte(key)):
		s.answers.add("%s invalid %.40q: %v", id, key, wire.InvalidKey)
	case len(s.locks) == maxPiped:
		s.answers.add("%s busy this program waits for or holds %d locks already", id, maxPiped)
	default:
		waiting, withdraw := context.WithCancelCause(s.over)
		l := &pipedLock{withdraw: withdraw, release: make(chan struct{})}
		s.locks[id] = l
		outcome := s.broker.Queue(waiting, key, waitTime, leaseTime) // not in the goroutine: the order of the lines counts
		s.tasks.Go(func() {
			defer withdraw(nil)
			ticket, err := s.await(waiting, withdraw, outcome)
			if err != nil {
				s.finish(id, refusal(err), false)
				return
			}
			s.hold(id, l, ticket, read)
		})
	}
}

// parseSeconds returns the time that text, a number of seconds, stands for, and whether it is in range.
func parseSeconds(text string, least, most float64) (time.Duration, bool) {
	n, err := strconv.ParseFloat(text, 64)
	return time.Duration(n * float64(time.Second)), err == nil && n >= least && n <= most
}

// await returns the outcome of an acquire. Until a server has been met it does not wait for the end of the wait to say that all
// servers refuse the token or the certificate.
func (s *pipe) await(ctx context.Context, stop context.CancelCauseFunc, outcome func() (*client.Ticket, error)) (*client.Ticket, error) {
	if !s.met.Load() {
		go func() {
			if err := s.broker.WaitReady(ctx); err == nil {
				s.met.Store(true)
			} else if errors.Is(err, client.ErrAuth) {
				stop(err)
			}
		}()
	}
	ticket, err := outcome()
	if cause := context.Cause(ctx); err != nil && errors.Is(cause, client.ErrAuth) {
		err = cause
	}
	return ticket, err
}

// refusal is the answer to an acquire that failed.
func refusal(err error) string {
	var timeout *client.TimeoutError
	var unknown *client.IndeterminateError
	var busy *client.BusyError
	switch {
	case errors.Is(err, context.Canceled):
		return "cancelled"
	case errors.As(err, &unknown): // also beside a timeout
		return "unknown " + formatSeconds(max(0, time.Until(unknown.Until))+time.Millisecond)
	case errors.As(err, &timeout):
		return "timeout " + formatSeconds(timeout.HolderLeft)
	case errors.Is(err, client.ErrInvalid):
		return "invalid " + oneLine(err)
	case errors.As(err, &busy) && busy.Cause == nil:
		return "busy " + oneLine(busy.Code)
	case errors.As(err, &busy):
		return "busy " + oneLine(busy.Cause)
	}
	return "busy " + oneLine(err)
}

func oneLine(err error) string { return strings.ReplaceAll(err.Error(), "\n", "; ") }

// formatSeconds rounds down to milliseconds.
func formatSeconds(d time.Duration) string {
	return fmt.Sprintf("%d.%03d", d/time.Second, d%time.Second/time.Millisecond)
}

// hold tells the program of its lock, and sees the lock to its end. read is when the acquire was read, on suspendClock.
func (s *pipe) hold(id string, l *pipedLock, ticket *client.Ticket, read time.Duration) {
	// The clock is read first: a pause between the two makes the lease shorter for the program, never longer.
	passed := suspendClock() - read
	s.answers.add("%s granted %d %s", id, ticket.Token(), formatSeconds(passed+time.Until(ticket.Deadline())))
	select {
	case <-l.release:
		s.finish(id, s.release(ticket), true)
	case <-ticket.Context().Done():
		s.finish(id, "ended", false)
	case <-s.over.Done():
		if err := ticket.Release(context.Background()); errors.Is(err, client.ErrUnconfirmed) {
			s.keep(fmt.Errorf("%q: %w", ticket.Key(), err))
		}
	}
}

func (s *pipe) release(ticket *client.Ticket) string {
	switch err := ticket.Release(context.Background()); {
	case err == nil:
		return "released"
	case errors.Is(err, client.ErrNotHeld):
		return "not-held"
	}
	return "unconfirmed"
}

// finish forgets a lock that is over and says how it ended. A release that did not end it has crossed that, and is answered too.
func (s *pipe) finish(id, how string, released bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	crossed := s.locks[id].leaving && !released
	delete(s.locks, id)
	s.answers.add("%s %s", id, how)
	if crossed {
		s.answers.add("%s not-held", id)
	}
}

// answers are lines on their way to the program. Nobody but the reader of requests waits for a program that does not read them.
type answers struct {
	mu      sync.Mutex
	changed sync.Cond
	unsent  []byte
	closed  bool
}

func (a *answers) add(format string, args ...any) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.unsent = append(fmt.Appendf(a.unsent, format, args...), '\n')
	a.changed.Broadcast()
}

// wait waits until few enough answers are unsent.
func (a *answers) wait() {
	a.mu.Lock()
	defer a.mu.Unlock()
	for len(a.unsent) > maxPipedUnread {
		a.changed.Wait()
	}
}

// close ends writeTo once everything is written.
func (a *answers) close() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.closed = true
	a.changed.Broadcast()
}

// writeTo writes answers until close, or until that fails.
func (a *answers) writeTo(w io.Writer) error {
	var batch []byte
	for {
		a.mu.Lock()
		for len(a.unsent) == 0 && !a.closed {
			a.changed.Wait()
		}
		batch, a.unsent = a.unsent, batch[:0]
		a.changed.Broadcast()
		a.mu.Unlock()
		if len(batch) == 0 {
			return nil
		}
		if _, err := w.Write(batch); err != nil {
			return err
		}
	}
}
