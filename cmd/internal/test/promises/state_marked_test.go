//go:build linux

package promises

import (
	"encoding/json"
	"os"
	"testing"

	"ticketing.internal/cmd/internal/test/rig"
)

// The wanted values were read from the files by the tables of docs/internals/state-file.md, without this code.
func TestFormat4IsReadWhole(t *testing.T) {
	t.Parallel()
	const (
		addresses = "at 127.0.0.1:15322 peers [127.0.0.1:15321 127.0.0.1:15323] "
		home      = "home 427b108a9f65a79c624474e8305da452 generation 1 changing 0 leases 1000 1000 "
		seats     = `successor "" age 0 02d20c71c3df75d23ce0406dc31ca9fe=127.0.0.1:15321 ` +
			"427b108a9f65a79c624474e8305da452=127.0.0.1:15322 8b77441742ad2ab889a414df9b863190=127.0.0.1:15323 marked"
	)
	for fixture, want := range map[string]struct{ marker, roster string }{
		"lost/seat-2": {
			"domain 442ebc037f1b6485997e77253e4bcd35 seat 2 opened true mark 2305843009247248384 end 1798302658254 " +
				addresses + "voter 427b108a9f65a79c624474e8305da452 2=427b108a9f65a79c624474e8305da452",
			home + "earlier [] " + seats,
		},
		"successor": {
			"domain 43dab8e9e711b25850e9c5b22a54e843 seat 2 opened true mark 2305843009280802816 end 1798302767801 " +
				addresses + "voter 26d118ee5ea39042773a7cdbd6877882 2=26d118ee5ea39042773a7cdbd6877882",
			home + "earlier [442ebc037f1b6485997e77253e4bcd35] " + seats,
		},
	} {
		dir := copyOf(t, "format-4/"+fixture)
		if got := describeState(t, dir); got != want.marker {
			t.Errorf("%s is read as\n%s, want\n%s", fixture, got, want.marker)
		}
		if got, err := describeRoster(dir); got != want.roster {
			t.Errorf("%s: the roster is read as\n%s (%v), want\n%s", fixture, got, err, want.roster)
		}
	}
}

// Seat 1 has missed the successor that seats 2 and 3 once founded, and only seat 2 has its token mark. These two are
// a majority. Seat 3 comes late, with a disk from before that successor.
func TestAMajorityOfALostClusterOfFormat4IsRefounded(t *testing.T) {
	t.Parallel()
	if os.Getenv("IN_NAMESPACE") == "" {
		runAgainInNamespace(t)
		return
	}
	const successorMark = 2305843009280802816
	c := clusterOfFixtures(t, "format-4/lost/seat-1", "format-4/successor", "format-4/lost/seat-3")
	c.WaitWhenEmpty()
	c.Env = append(c.Env, rig.RefoundMajority)
	c.Start(c.Nodes[0])
	c.Start(c.Nodes[1])
	expectTokenAbove(c, successorMark)
	c.StartLate(c.Nodes[2])
}

// expectTokenAbove waits for a lock, and compares its fencing token with the mark of the lost cluster.
func expectTokenAbove(c *rig.Cluster, mark uint64) {
	c.T.Helper()
	out := rig.Run(c.T, c.ClientEnv(), "acquire", "--json", "--wait", "1m", "--lease", "1s", "key").Expect(c.T, 0)
	var grant struct {
		Token uint64 `json:",string"`
	}
	if err := json.Unmarshal([]byte(out.Stdout), &grant); err != nil || grant.Token <= mark {
		c.T.Errorf("the token of %s is not above %d, the mark of the lost cluster (%v)", out.Stdout, mark, err)
	}
}
