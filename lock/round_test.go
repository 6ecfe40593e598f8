package lock

import (
	"testing"
	"time"
)

// The ends of the keys of three rounds.
const (
	firstRound  = "@2027-01-10T03:00:00Z"
	secondRound = "@2027-01-11T03:00:00Z"
	thirdRound  = "@2027-01-12T03:00:00Z"
)

func TestWhichKeysAreRounds(t *testing.T) {
	for key, want := range map[string]bool{
		"n" + firstRound: true, "a@b/c" + firstRound: true, firstRound: false, "n" + firstRound + "x": false,
		"n@2027-01-10T03:00:0xZ": false, "n@2027-01-10 03:00:00Z": false, "n#2027-01-10T03:00:00Z": false,
	} {
		if isRound([]byte(key)) != want {
			t.Errorf("%q is a round: %t", key, !want)
		}
	}
}

// leftShownTo returns the ms that the refusal of key shows to a new session of c.
func (f *fixture) leftShownTo(c Client, key string) uint32 {
	f.t.Helper()
	f.leadKey(f.m.OpenSession(c), 77, key)
	return f.sink.replies[len(f.sink.replies)-1].Millis
}

func TestAnAbandonedRunShowsNoHolderToItsOwnMachine(t *testing.T) {
	retry := Client{Name: "backup@web-1[42]", Addr: "[2001:db8::1]:4002"}
	for name, c := range map[string]struct {
		key   string
		asker Client
		left  uint32
	}{
		"the round":             {"n" + firstRound, retry, 0},
		"the name":              {"n", retry, 0},
		"a lead that is no job": {"service", retry, testLease},
		"a lock of a round":     {"n" + secondRound, retry, testLease},
		"a mark":                {"n" + thirdRound, retry, 300_000},
		"another address":       {"n" + firstRound, Client{Name: retry.Name, Addr: "[2001:db8::2]:4001"}, testLease},
		"behind the same NAT":   {"n" + firstRound, Client{Name: "backup@web-2[41]", Addr: retry.Addr}, testLease},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, roomy)
			s := f.m.OpenSession(Client{Name: "backup@web-1[41]", Addr: "[2001:db8::1]:4001"})
			f.leadKey(s, 1, "n"+firstRound)
			f.leadKey(s, 2, "n")
			f.leadKey(s, 3, "service")
			f.try(s, 4, "n"+secondRound)
			f.mark(s, 5, "n"+thirdRound, 300_000)
			if f.leftShownTo(c.asker, c.key) == 0 {
				t.Error("the refusal shows no holder while the connection is open")
			}
			f.close(s)
			if left := f.leftShownTo(c.asker, c.key); left != c.left {
				t.Errorf("the refusal shows %d ms, want %d", left, c.left)
			}
		})
	}
}

func TestARunThatHasReconnectedIsNotAbandoned(t *testing.T) {
	f := newFixture(t, roomy)
	const key = "n" + firstRound
	other := Client{Name: "backup@web-1[42]", Addr: "10.0.0.1:3"}
	first := f.m.OpenSession(Client{Name: "backup@web-1[41]", Addr: "10.0.0.1:1"})
	f.leadKey(first, 1, key)
	f.close(first)
	f.pass(10 * time.Second)
	second := f.m.OpenSession(Client{Name: "backup@web-1[41]", Addr: "10.0.0.1:2"})
	f.extendKey(second, 1, key, testLease)
	if left := f.leftShownTo(other, key); left != testLease {
		t.Errorf("after the extension, the refusal shows %d ms", left)
	}
	f.close(second)
	if left := f.leftShownTo(other, key); left != 0 {
		t.Errorf("after the second connection has closed, the refusal shows %d ms", left)
	}
}
