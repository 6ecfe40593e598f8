package admin

import (
	"cmp"
	"math"
	"net"
	"slices"
	"strings"

	"ticketing.internal/lock"
)

// programsShown is the length of a list of programs in /top.
const programsShown = 10

// programEntry sums up the open connections that have the same host, and the same name apart from the pid.
type programEntry struct {
	Name              string  `json:"name"`
	Host              string  `json:"host"`
	Connections       int     `json:"connections"`
	AcquiresPerSecond float64 `json:"acquires_per_s"`
}

// programsOf groups the connections that eachConnection visits.
func programsOf(eachConnection func(visit func(lock.Client, float64))) (programs []programEntry) {
	type identity struct{ name, host string }
	indexOf := map[identity]int{}
	eachConnection(func(c lock.Client, acquiresPerSecond float64) {
		host, _, _ := net.SplitHostPort(c.Addr) // The server has written the address itself.
		id := identity{withoutPid(c.Name), host}
		i, known := indexOf[id]
		if !known {
			i = len(programs)
			indexOf[id] = i
			programs = append(programs, programEntry{Name: id.name, Host: id.host})
		}
		programs[i].Connections++
		programs[i].AcquiresPerSecond += acquiresPerSecond
	})
	return programs
}

// withoutPid cuts the end off a default name, which is program@host[pid].
func withoutPid(name string) string {
	rest, closed := strings.CutSuffix(name, "]")
	rest, opened := strings.CutSuffix(strings.TrimRight(rest, "0123456789"), "[")
	if opened && closed {
		return rest
	}
	return name
}

// topPrograms returns the programs with the greatest measure above 0, the greatest first. It reorders programs.
func topPrograms(programs []programEntry, measure func(programEntry) float64) []programEntry {
	slices.SortStableFunc(programs, func(a, b programEntry) int { return cmp.Compare(measure(b), measure(a)) })
	top := []programEntry{}
	for _, p := range programs[:min(len(programs), programsShown)] {
		if measure(p) > 0 {
			p.AcquiresPerSecond = math.Round(p.AcquiresPerSecond*10) / 10
			top = append(top, p)
		}
	}
	return top
}
