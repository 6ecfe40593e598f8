package config

// The values of TICKETING_AFTER_LOSS.
const (
	afterLossWait     = "wait"
	afterLossRefound  = "refound"
	afterLossMajority = "refound-majority"
)

// afterLoss returns the value of TICKETING_AFTER_LOSS that the fields of k stand for.
func (k *Cluster) afterLoss() string {
	switch {
	case k.RefoundMajority:
		return afterLossMajority
	case k.Refound:
		return afterLossRefound
	}
	return afterLossWait
}

// afterLossValue binds TICKETING_AFTER_LOSS to the fields Refound and RefoundMajority.
func (k *Cluster) afterLossValue() textValue {
	set := func(text string) error {
		var word string
		err := oneOf(&word, afterLossWait, afterLossRefound, afterLossMajority).set(text)
		if err == nil {
			k.Refound, k.RefoundMajority = word != afterLossWait, word == afterLossMajority
		}
		return err
	}
	return textValue{get: k.afterLoss, set: set}
}

// checkAfterLoss reports the settings that contradict TICKETING_AFTER_LOSS.
func (k *Cluster) checkAfterLoss(problems *Error) {
	if k.afterLoss() != afterLossWait && !k.Rejoin {
		problems.add("TICKETING_AFTER_LOSS=%s and TICKETING_REJOIN=off: a node that does not start again "+
			"cannot refound its cluster; remove one of them", k.afterLoss())
	}
	if k.RefoundMajority && !k.WaitWhenEmpty {
		advice := "set TICKETING_NODES, which is missing or empty, or set that with TICKETING_SEAT and TICKETING_PEERS"
		if k.nodes != "" {
			advice = "remove your TICKETING_WHEN_EMPTY"
		}
		problems.add("TICKETING_AFTER_LOSS=refound-majority needs TICKETING_WHEN_EMPTY=wait, so that a machine "+
			"with an empty disk can take a vacant seat: %s", advice)
	}
}
