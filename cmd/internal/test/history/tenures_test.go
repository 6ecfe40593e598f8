package history

import (
	"testing"
	"time"
)

func TestTenuresAreChecked(t *testing.T) {
	const s = time.Second
	first := Tenure{Token: 5, Began: s, Ended: 10 * s}
	for name, c := range map[string]struct {
		history History
		next    Tenure
		wrong   bool
	}{
		"one after the other":       {History{}, Tenure{6, 10 * s, 11 * s}, false},
		"an overlap":                {History{}, Tenure{6, 9 * s, 11 * s}, true},
		"the same token":            {History{}, Tenure{5, 10 * s, 11 * s}, true},
		"a token of the last round": {History{Floor: 5}, Tenure{6, 10 * s, 11 * s}, true},
		"as early as a clock leapt": {History{Leaps: []Leap{{8 * s, 8 * s, s}}}, Tenure{6, 9 * s, 11 * s}, false},
		"earlier than that":         {History{Leaps: []Leap{{7 * s, 7 * s, s}}}, Tenure{6, 8 * s, 11 * s}, true},
	} {
		c.history.Tenures = []Tenure{c.next, first}
		if found := c.history.Problems()["tenures"]; len(found) > 0 != c.wrong {
			t.Errorf("%s: found %q", name, found)
		}
	}
}
