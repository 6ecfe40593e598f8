//go:build unix

package folder

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"syscall"
)

// copyAccess gives the private file at to the owner, group and permissions of the file at from, which old describes.
func copyAccess(from string, old fs.FileInfo, to string, warnings io.Writer) error {
	const keep = -1
	ids := old.Sys().(*syscall.Stat_t)
	mode := old.Mode().Perm()
	if os.Lchown(to, keep, int(ids.Gid)) != nil {
		mode &^= 0o070 // They were not meant for the group that the file has now.
		fmt.Fprintf(warnings, "warning: %s has lost its group %d, because you are not in it: "+
			"restore the group and its permissions as root\n", from, ids.Gid)
	} else if err := copyAccessList(from, to); err != nil {
		return fmt.Errorf("copying the access control list of %s: %w", from, err)
	}
	if err := os.Chmod(to, mode); err != nil {
		fmt.Fprintf(warnings, "warning: %s has lost its mode %o: %v\n", from, mode, err)
	}
	if os.Lchown(to, int(ids.Uid), keep) != nil {
		fmt.Fprintf(warnings, "warning: %s now belongs to you, and no longer to user %d: "+
			"restore the owner as root\n", from, ids.Uid)
	}
	return nil
}
