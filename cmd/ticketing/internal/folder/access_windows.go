package folder

import (
	"io"
	"io/fs"
)

// copyAccess does nothing on Windows, where a new file gets its permissions from its folder.
func copyAccess(string, fs.FileInfo, string, io.Writer) error { return nil }
