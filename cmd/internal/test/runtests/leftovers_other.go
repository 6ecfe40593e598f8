//go:build unix && !linux

package main

import "time"

// Only Linux lets a process adopt the orphans among its descendants.
func adoptOrphans() error { return nil }

func killLeftovers(time.Duration) []string { return nil }
