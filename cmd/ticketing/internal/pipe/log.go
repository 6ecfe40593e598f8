package pipe

import (
	"context"
	"errors"
	"io"
	"log/slog"

	"ticketing.internal/client"
	"ticketing.internal/cmd/internal/cli"
)

// refusalLog is the log of the Broker. It shows only the warning about a refused secret or certificate, because a
// program that waits gets no answer that would tell it.
type refusalLog struct{ stderr io.Writer }

func (l refusalLog) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelWarn }
func (l refusalLog) WithAttrs([]slog.Attr) slog.Handler               { return l }
func (l refusalLog) WithGroup(string) slog.Handler                    { return l }

func (l refusalLog) Handle(_ context.Context, record slog.Record) error {
	for attr := range record.Attrs {
		if err, ok := attr.Value.Any().(error); ok && errors.Is(err, client.ErrAuth) {
			// The write may block, and the Broker must go on dialling, because the secret may be repaired.
			go cli.WriteError(l.stderr, "pipe", "warning: "+err.Error())
		}
	}
	return nil
}
