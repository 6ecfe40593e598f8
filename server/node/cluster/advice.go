package cluster

// What a node that does not serve tells its operator to do. cmd/internal/test/chaos/advice_test.go follows the advice
// with real processes.

import (
	"cmp"
	"log/slog"
	"strings"
	"time"

	"ticketing.internal/server/internal/succession"
	"ticketing.internal/server/node/engine"
)

// refoundAdvice is what a node with a roster advises without a majority.
const refoundAdvice = "if the other nodes still run, wait or repair the network; " +
	"if a majority of them has ended, start them again and then run `ticketing cluster refound`, " +
	"or `ticketing cluster init --after-loss` if a machine is gone for good"

// These are what a node with a marked roster advises without a majority.
const (
	comebackAdvice = "start the missing nodes, or repair the network: when a majority of the machines runs, the " +
		"cluster comes back by itself"
	refoundMajorityAdvice = "if the other nodes still run, wait or repair the network; if a majority of them has " +
		"ended, start a majority again and then run `ticketing cluster refound`"
)

// earlierClusterAdvice is for a node that was given a new cluster's credential while its own cluster is not lost.
const earlierClusterAdvice = "the cluster that this node was in still runs: to return to it, start this node again " +
	"without TICKETING_BOOTSTRAP; to replace it, first stop all of its nodes"

// advice is what an operator should do about a node that is not ready for that reason; "": the usual.
func (m *Node) advice(code engine.NotReadyCode) string {
	switch {
	case code == "" || m.hearsLeader():
	case code == engine.NotReadyEmpty: // The reason includes the advice.
	case m.entry.AwaitsNewCluster(m.view()):
		if m.entry.HasRoster() && m.loss.earlierRuns && !m.entry.Route.IsHandedOver() {
			return earlierClusterAdvice
		}
		if code == engine.NotReadyBootstrap && !m.entry.FirstNodeRestarted() { // Other reasons include their advice.
			return m.entry.BootstrapAdvice()
		}
	case strings.HasSuffix(m.loss.advice, succession.BeingFounded) && (m.slowWrite() != 0 || m.writes.Failure != nil):
		return "the cluster is being refounded already, which takes longer on slow disks: wait"
	case m.loss.advice != "":
		return m.loss.advice
	case code.LacksMajority() && (m.entry.HasRoster() || m.Plan.waits):
		return m.majorityAdvice()
	}
	return ""
}

// majorityAdvice is what to do without a majority.
func (m *Node) majorityAdvice() string {
	switch {
	case m.hasMarkedRoster() && m.cfg.Refound:
		return comebackAdvice
	case m.cfg.RefoundMajority && !m.entry.HasRoster(): // A newcomer does not know the roster yet.
		return comebackAdvice
	case m.hasMarkedRoster():
		return refoundMajorityAdvice
	}
	advice := engine.MajorityAdvice
	if m.entry.HasRoster() {
		advice = refoundAdvice
	}
	if m.Plan.waits {
		return strings.ReplaceAll(advice, "cluster init", "cluster bootstrap")
	}
	return advice
}

// advicePatience is how long a node is without a leader before its log tells the operator to act, in ns. Elections,
// restarts and the steps of a refounding take less, and need nobody. The status gives its advice at once.
const advicePatience = int64(10 * time.Second)

// tellAdvice makes an event of what the operator should do, if that is due and is news. No other line of the log gives
// the advice of a node that is not ready.
func (m *Node) tellAdvice(now int64) {
	if now-max(m.loss.heardAt, m.loss.progressAt) < advicePatience {
		return
	}
	why := m.Unready(now)
	advice := why.Advice
	switch {
	case why.Code == engine.NotReadyEmpty || why.Code == engine.NotReadyBootstrap: // The reason may include advice.
		advice = why.String()
	case why.Code.LacksMajority():
		advice = cmp.Or(advice, engine.MajorityAdvice)
	}
	if advice != "" && advice != m.loss.told {
		m.loss.told = advice
		m.engine.Note(engine.EventReadiness, slog.LevelWarn, "acquires are still refused", "why", why.String())
	}
}
