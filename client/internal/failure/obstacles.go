package failure

import (
	"errors"
	"slices"
	"strings"
)

// Obstacles are several errors, none of which caused another.
type Obstacles []error

// Error names addresses that have the same obstacle together, as in "connect to a:1, b:1: authentication failed".
func (o Obstacles) Error() string {
	var texts []string
	for _, err := range o {
		where, why, _ := strings.Cut(err.Error(), ": ")
		same := slices.IndexFunc(texts, func(text string) bool {
			_, earlierWhy, hasReason := strings.Cut(text, ": ")
			return hasReason && earlierWhy == why
		})
		if same < 0 {
			texts = append(texts, err.Error())
			continue
		}
		earlier := strings.TrimSuffix(texts[same], ": "+why)
		texts[same] = earlier + ", " + strings.TrimPrefix(where, "connect to ") + ": " + why
	}
	return strings.Join(texts, "; ")
}

// PutRefusalsFirst moves each ErrAuth ahead of the other errors, because it says more than a node that is down.
func (o Obstacles) PutRefusalsFirst() {
	rank := func(err error) int {
		if errors.Is(err, ErrAuth) {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(o, func(a, b error) int { return rank(a) - rank(b) })
}

// Unwrap returns the errors.
func (o Obstacles) Unwrap() []error { return o }

// Obstacles marks this type for `ticketing lead`, which finds it in an error of WaitReady and shows it without the
// words around it. The method is no part of the documented API.
func (o Obstacles) Obstacles() []error { return o }
