package torture

import (
	"fmt"

	"github.com/anishathalye/porcupine"
)

// lock is the state of one key.
type lock struct {
	last grantID
	held bool
}

// model is a lock that may also end by itself: after its lease, or after a release that is in doubt.
// So requests of unknown fate need no place in the search, which each of them would double.
func (h *history) model() porcupine.Model {
	until := h.heldUntil(h.inDoubt)
	return porcupine.Model{
		Init: func() any { return lock{} },
		Step: func(state, input, _ any) (bool, any) {
			l, o := state.(lock), input.(*op)
			mayBeFree := !l.held || o.Ended >= until[l.last]
			switch {
			case o.Kind == acquire:
				return mayBeFree && o.Token > l.last.token, lock{o.grant(), true}
			case l.held && l.last == o.grant():
				return o.Answer != notHeld || mayBeFree, lock{l.last, false}
			}
			return o.Answer != released, l
		},
		DescribeOperation: func(input, _ any) string { return fmt.Sprint(input) },
	}
}

// operations are by key what must be linearizable: grants, and the answers to releases. A timeout
// speaks of its own request only.
func (h *history) operations() map[string][]porcupine.Operation {
	keys := map[string][]porcupine.Operation{}
	for _, o := range h.Ops {
		if o.Answer == granted || o.Kind == release && o.Answer != refused && !h.inDoubt(o) {
			keys[o.Key] = append(keys[o.Key], porcupine.Operation{Input: o, Call: int64(o.Sent), Return: int64(o.Ended)})
		}
	}
	return keys
}

func (h *history) checkLinearizable(report report) {
	model := h.model()
	for key, operations := range h.operations() {
		if porcupine.CheckOperations(model, operations) {
			continue
		}
		_, info := porcupine.CheckOperationsVerbose(model, operations, 0)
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
		report("no order explains the answers for %s; the longest that fits ends with %v", key, last)
	}
}
