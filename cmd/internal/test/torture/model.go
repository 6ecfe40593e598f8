package torture

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"

	"ticketing.internal/cmd/internal/test/history"
)

// searchLimit ends a search, which usually takes milliseconds, before it has used up the memory of the machine.
const searchLimit = 20 * time.Second

// lock is the state of one key.
type lock struct {
	last history.GrantID
	held bool
}

// model is a lock that may also end by itself: after its lease, or after a release that is in doubt.
// So requests of unknown fate need no place in the search, which each of them would double.
func model(h *history.History) porcupine.Model {
	until := h.HeldUntil(h.InDoubt)
	previous := previousTokens(h)
	return porcupine.Model{
		Init: func() any { return lock{} },
		Step: func(state, input, _ any) (bool, any) {
			l, o := state.(lock), input.(*history.Op)
			mayBeFree := !l.held || o.Ended >= until[l.last]
			switch {
			case o.Kind == history.Acquire:
				isNext := l.last.Token == previous[o] && o.Token > l.last.Token
				return mayBeFree && isNext, lock{o.Grant(), true}
			case l.held && l.last == o.Grant():
				return o.Answer != history.NotHeld || mayBeFree, lock{l.last, false}
			}
			return o.Answer != history.Released, l
		},
		DescribeOperation: func(input, _ any) string { return fmt.Sprint(input) },
	}
}

// previousTokens returns for each grant the next lower token of its key. Tokens only grow, so a search that skips a
// grant can never place it later. Without this knowledge, the search would try each subset of the grants that overlap.
func previousTokens(h *history.History) map[*history.Op]uint64 {
	byToken := slices.SortedFunc(slices.Values(h.Ops), func(a, b *history.Op) int {
		return cmp.Compare(a.Token, b.Token)
	})
	previous, last := map[*history.Op]uint64{}, map[string]uint64{}
	for _, o := range byToken {
		if o.Answer == history.Granted {
			previous[o] = last[o.Key]
			last[o.Key] = o.Token
		}
	}
	return previous
}

// operations are by key what must be linearizable: grants, and the answers to releases. A timeout
// speaks of its own request only.
func operations(h *history.History) map[string][]porcupine.Operation {
	keys := map[string][]porcupine.Operation{}
	for _, o := range h.Ops {
		if o.Answer == history.Granted || o.Kind == history.Release && o.Answer != history.Refused && !h.InDoubt(o) {
			keys[o.Key] = append(keys[o.Key], porcupine.Operation{Input: o, Call: int64(o.Sent), Return: int64(o.Ended)})
		}
	}
	return keys
}

// problems returns what the checks of package history find, and what porcupine finds.
func problems(h *history.History) map[string][]string {
	found, model := h.Problems(), model(h)
	for key, operations := range operations(h) {
		switch porcupine.CheckOperationsTimeout(model, operations, searchLimit) {
		case porcupine.Ok:
			continue
		case porcupine.Unknown:
			found["porcupine"] = append(found["porcupine"],
				fmt.Sprintf("the search for an order of the answers for %s has not ended after %v", key, searchLimit))
			continue
		}
		_, info := porcupine.CheckOperationsVerbose(model, operations, searchLimit)
		var longest []porcupine.Operation
		for _, order := range info.PartialLinearizationsOperations()[0] {
			if len(order) > len(longest) {
				longest = order
			}
		}
		var last any = "nothing"
		if len(longest) > 0 {
			last = longest[len(longest)-1].Input
		}
		found["porcupine"] = append(found["porcupine"],
			fmt.Sprintf("no order explains the answers for %s; the longest that fits ends with %v", key, last))
	}
	return found
}
