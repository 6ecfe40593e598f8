//go:build unix && !linux

package folder

// copyAccessList does nothing here: only Linux keeps access control lists in an extended attribute.
func copyAccessList(from, to string) error { return nil }
