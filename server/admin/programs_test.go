package admin

import (
	"fmt"
	"slices"
	"testing"

	"ticketing.internal/lock"
)

func TestAProgramIsItsNameWithoutThePidAndItsHost(t *testing.T) {
	got := programsOf(func(visit func(lock.Client, float64)) {
		visit(lock.Client{Name: "web@a[7]", Addr: "10.0.0.1:1"}, 1)
		visit(lock.Client{Name: "web@a[7]", Addr: "[::1]:1"}, 0)
		visit(lock.Client{Name: "web@a[80]", Addr: "10.0.0.1:2"}, 2)
		visit(lock.Client{Name: "web[eu]", Addr: "10.0.0.1:3"}, 0)
		visit(lock.Client{Name: "web[7", Addr: "10.0.0.1:4"}, 0)
		visit(lock.Client{Addr: "10.0.0.1:5"}, 0)
	})
	want := []programEntry{
		{"web@a", "10.0.0.1", 2, 3}, {"web@a", "::1", 1, 0},
		{"web[eu]", "10.0.0.1", 1, 0}, {"web[7", "10.0.0.1", 1, 0}, {"", "10.0.0.1", 1, 0},
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestTopProgramsAreTheTenGreatestAboveZero(t *testing.T) {
	rate := func(p programEntry) float64 { return p.AcquiresPerSecond }
	var programs []programEntry
	for i := range 30 {
		programs = append(programs, programEntry{Name: fmt.Sprint(i), AcquiresPerSecond: float64(i) / 3})
	}
	if top := topPrograms(programs[:3], rate); len(top) != 2 {
		t.Errorf("of three programs, of which one is idle: %v", top)
	}
	top := topPrograms(programs, rate)
	if len(top) != 10 || top[0] != (programEntry{Name: "29", AcquiresPerSecond: 9.7}) || top[9].Name != "20" {
		t.Errorf("of 30 programs: %v", top)
	}
}
