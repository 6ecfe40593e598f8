//go:build unix

package servercmd

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"
)

// withPriorities returns a writer that tells systemd's journal the priority of each line, as sd-daemon(3) describes.
// If the file is not the journal, it returns the file. stream is JOURNAL_STREAM, which has the device and the inode of
// the journal's socket. The variable alone proves nothing, because a process inherits it when its output is redirected.
func withPriorities(file *os.File, stream string) io.Writer {
	info, err := file.Stat()
	if err != nil {
		return file
	}
	if stat := info.Sys().(*syscall.Stat_t); stream != fmt.Sprintf("%d:%d", stat.Dev, stat.Ino) {
		return file
	}
	return journal{file}
}

type journal struct{ io.Writer }

// Write takes one message, which may have several lines.
func (j journal) Write(message []byte) (int, error) {
	priority := priorityOf(string(message))
	var lines []byte
	for line := range bytes.Lines(message) {
		lines = fmt.Appendf(lines, "<%d>%s", priority, line)
	}
	_, err := j.Writer.Write(lines)
	return len(message), err
}

// priorityOf returns the priority that syslog has for a line of the log, a warning of the reload step, or a last error.
func priorityOf(message string) int {
	if strings.HasPrefix(message, "time=") || strings.HasPrefix(message, `{"time":`) {
		_, message, _ = strings.Cut(message, "level") // Only the time comes before it.
		message = strings.TrimLeft(message, `=":`)
	}
	switch {
	case strings.HasPrefix(message, "DEBUG"):
		return 7
	case strings.HasPrefix(message, "INFO"):
		return 6
	case strings.HasPrefix(message, "WARN"), strings.HasPrefix(message, "warning:"):
		return 4
	}
	return 3
}
