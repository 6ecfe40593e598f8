// Package statepath finds a comment in the path of a state directory. systemd and Docker keep a comment as a part of
// the value, and a server in a second, empty directory would grant keys that are still held.
package statepath

import (
	"errors"
	"io/fs"
	"os"
	"strings"
)

// Check says how to treat the path. A # or ; next to a space is most likely a comment, so such a directory is not
// created. Without a space, it may be a name such as node#1, or what systemd makes of `"/dir" #disk`.
func Check(dir string) (warn, refuse bool) {
	signs := strings.ReplaceAll(dir, ";", "#")
	if !strings.Contains(signs, "#") {
		return false, false
	}
	// After a closing quote, systemd drops the space before the sign.
	spaced := strings.Contains(signs, " #") || strings.Contains(signs, "\t#") || strings.Contains(signs, "# ")
	_, err := os.Lstat(dir)
	isNew := errors.Is(err, fs.ErrNotExist)
	return spaced || isNew, spaced && isNew
}
