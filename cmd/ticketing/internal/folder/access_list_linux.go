package folder

import (
	"errors"
	"syscall"
)

// copyAccessList gives the file at to the POSIX access control list of the file at from. If that has none, it removes
// the list that the new file may have inherited from its folder.
func copyAccessList(from, to string) error {
	const attribute, longest = "system.posix_acl_access", 64 << 10
	list := make([]byte, longest)
	n, err := syscall.Getxattr(from, attribute, list)
	switch {
	case err == nil:
		return syscall.Setxattr(to, attribute, list[:n], 0)
	case errors.Is(err, syscall.ENODATA):
		err = syscall.Removexattr(to, attribute)
	}
	if errors.Is(err, syscall.ENODATA) || errors.Is(err, errors.ErrUnsupported) {
		return nil
	}
	return err
}
