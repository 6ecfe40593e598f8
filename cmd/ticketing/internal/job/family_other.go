//go:build unix && !linux

package job

// adoptOrphans is for Linux alone, and so there is no keeper here.
func adoptOrphans() bool { return false }

func (family) descendants() []process { return nil }

func liveSessions([]int) map[int]bool { return nil }
