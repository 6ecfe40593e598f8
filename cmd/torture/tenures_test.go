package torture

import (
	"testing"
	"time"
)

func TestTenuresAreChecked(t *testing.T) {
	const s = time.Second
	first := tenure{Token: 5, Began: s, Ended: 10 * s}
	for name, c := range map[string]struct {
		history history
		next    tenure
		wrong   bool
	}{
		"one after the other":       {history{}, tenure{6, 10 * s, 11 * s}, false},
		"an overlap":                {history{}, tenure{6, 9 * s, 11 * s}, true},
		"the same token":            {history{}, tenure{5, 10 * s, 11 * s}, true},
		"a token of the last round": {history{Floor: 5}, tenure{6, 10 * s, 11 * s}, true},
		"as early as a clock leapt": {history{Leaps: []leap{{8 * s, 8 * s, s}}}, tenure{6, 9 * s, 11 * s}, false},
		"earlier than that":         {history{Leaps: []leap{{7 * s, 7 * s, s}}}, tenure{6, 8 * s, 11 * s}, true},
	} {
		c.history.Tenures = []tenure{c.next, first}
		if found := c.history.problems()["tenures"]; len(found) > 0 != c.wrong {
			t.Errorf("%s: found %q", name, found)
		}
	}
}
