//go:build clusters

package commands

import (
	"encoding/json"
	"fmt"
	"net"
	"regexp"
	"strings"
	"testing"
	"time"

	"ticketing.internal/cmd/internal/test/rig"
	"ticketing.internal/tlsconf"
	"ticketing.internal/tlsconf/tlstest"
)

func TestClusterCommands(t *testing.T) {
	t.Parallel()
	c := rig.NewCluster(t, 3)
	c.StartAll()
	leader := c.Leader()
	others := c.Others(leader)
	seat := func(n *rig.Node) string { return fmt.Sprint(n.Seat) }
	named := func(n *rig.Node) string { return fmt.Sprintf("seat %d (%s)", n.Seat, n.Peer) }
	control := func(code int, args []string, want ...string) rig.Outcome {
		t.Helper()
		o := c.Control(args...)
		o.Said(t, strings.Join(args, " "), code, want...)
		return o
	}
	rig.Eventually(t, "all to be heard", func() bool { return c.Control("can-stop").Code == exitOK })

	control(exitOK, []string{"status"}, "serving    yes", leader.Client)
	rig.Eventually(t, "the version of each member", func() bool { return strings.Count(c.Control("status").Stdout, "v0.0.0-test") == 3 })
	control(exitOK, []string{"can-stop"}, "yes: "+named(c.Nodes[0])+" may stop")
	control(exitUsage, []string{"can-stop", "--seat", "4"}, "seat 4: the cluster has no such seat; its seats are 1, 2, 3")
	control(exitUsage, []string{"can-stop", "--seat", "6"}, `--seat "6": a seat is 1 to 5`)
	control(exitUsage, []string{"transfer", "--to", "0"}, `--to "0": a seat is 1 to 5`)
	control(exitUsage, []string{"can-stop", "2"}, "want 0")
	control(exitOK, []string{"transfer", "--to", seat(leader)}, named(leader)+" leads already")
	control(exitUsage, []string{"transfer", "--to", "4"}, "seat 4: the cluster has no such seat")
	control(exitUsage, []string{"replace", "--seat", "4", "--peer-addr", "10.0.0.9:5325"}, "seat 4: the cluster has no such seat")
	control(exitUsage, []string{"replace", "--seat", "9", "--peer-addr", "10.0.0.9:5325"}, `--seat "9": a seat is 1 to 5`)
	control(exitUsage, []string{"replace", "--seat", "two"}, `--seat "two": a seat is 1 to 5`)
	for _, timeout := range []string{"0s", "-1s"} {
		control(exitUsage, []string{"status", "--timeout", timeout}, "--timeout "+timeout+": want a duration above 0s")
	}
	control(exitNegative, []string{"abort"}, "rejected: no such replacement is under way")
	control(exitUsage, []string{"replace", "--seat", "2"}, "--peer-addr are required")
	control(exitUsage, []string{"replace", "--seat", "2", "--peer-addr", "10.0.0.9"}, `--peer-addr "10.0.0.9": use host:port`)
	control(exitUsage, []string{"replace", "--seat", "2", "--peer-addr", "10.0.0.9:1", "--valid", "25h"}, "--valid 25h0m0s: allowed: 1s to 24h")

	var prepared struct {
		Domain, Credential, Expires string
		Seat                        int
		PeerAddr                    string `json:"peer_addr"`
	}
	o := control(exitOK, []string{"replace", "--seat", "2", "--peer-addr", "10.0.0.9:5325", "--json"})
	if err := json.Unmarshal([]byte(o.Stdout), &prepared); err != nil || prepared.Seat != 2 || prepared.PeerAddr != "10.0.0.9:5325" ||
		!regexp.MustCompile(`^[0-9a-f]{32}$`).MatchString(prepared.Domain) || !isUTC(prepared.Expires) || !strings.HasPrefix(prepared.Credential, "tkj1.") {
		t.Errorf("replace --json: %v in %s", err, o.Stdout)
	}
	const shown = `replacement:? seat 2 by node 4: prepared`
	for _, args := range [][]string{{"cluster", "status", "--peer", leader.Peer}, {"status", "--admin", leader.Admin}, {"status", "--admin", leader.Admin, "--admin", others[0].Admin}} {
		if o := rig.Run(t, []string{"TICKETING_CLUSTER_SECRET=" + rig.ClusterSecret}, args...); len(regexp.MustCompile(shown).FindAllString(strings.Join(strings.Fields(o.Stdout), " "), -1)) != 1 {
			t.Errorf("%q does not show the replacement once:\n%s%s", args, o.Stdout, o.Stderr)
		}
	}
	control(exitOK, []string{"can-stop", "--seat", "1", "--ask"}, "yes: "+named(c.Nodes[0])+" may stop")
	control(exitNegative, []string{"replace", "--seat", "3", "--peer-addr", "10.0.0.9:5325"}, "rejected: a replacement is under way: seat 2 is being replaced by node 4 (prepared): wait for it, or cancel it with `ticketing cluster abort`")
	control(exitOK, []string{"abort"}, "the replacement is given up")

	o = control(exitOK, []string{"status", "--json"})
	var status struct {
		Domain, Incarnation, Token string
		StateHash                  string `json:"state_hash"`
		Members                    []struct{ Incarnation string }
	}
	if err := json.Unmarshal([]byte(o.Stdout), &status); err != nil || len(status.Members) != 3 || !regexp.MustCompile(`^[0-9]+$`).MatchString(status.Token) ||
		!regexp.MustCompile(`^([0-9a-f]{32}){5}$`).MatchString(status.Domain+status.Incarnation+status.StateHash+status.StateHash+status.Members[0].Incarnation+status.Members[1].Incarnation) {
		t.Errorf("status --json: %v in %s", err, o.Stdout)
	}

	c.Kill(others[0])
	rig.Eventually(t, "the leader to miss it", func() bool { return c.Control("can-stop", "--ask", "--seat", seat(others[1])).Code == exitNegative })
	control(exitNegative, []string{"can-stop", "--seat", seat(others[1]), "--ask"}, "no: "+named(others[0])+" ", "without it and seat "+seat(others[1])+" there is no majority: wait until it is back")
	control(exitUsage, []string{"can-stop", "--all", "--seat", "1"}, "--all goes with no other flag than --cancel")
	control(exitUsage, []string{"can-stop", "--cancel"}, "--cancel goes with --all")
	control(exitOK, []string{"can-stop", "--all"}, "for 10 min 2 nodes stop as soon as", "to take this back: ticketing cluster can-stop --all --cancel", "not told: "+others[0].Peer)
	control(exitOK, []string{"status"}, "stopping   all nodes may stop at once until ")
	rig.Run(t, nil, "status", "--admin", leader.Admin, "--admin", others[1].Admin).Said(t, "status", exitOK, "\nstopping:\n  http://"+leader.Admin+": all nodes may stop at once until ")
	control(exitOK, []string{"can-stop", "--all", "--cancel"}, "2 nodes wait for their turn again")
	if o := control(exitOK, []string{"status"}); strings.Contains(o.Stdout, "stopping") {
		t.Errorf("what was taken back is still shown:\n%s", o.Stdout)
	}
	control(exitOK, []string{"can-stop", "--seat", seat(others[0])})
	o = control(exitNegative, []string{"can-stop", "--seat", seat(others[1]), "--json"}, "it is the turn of "+named(others[0]))
	var answer struct {
		MayStop *bool `json:"may_stop"`
		Why     string
	}
	if err := json.Unmarshal([]byte(o.Stdout), &answer); err != nil || answer.MayStop == nil || *answer.MayStop || answer.Why == "" {
		t.Errorf("can-stop --json: %v in %s", err, o.Stdout)
	}
	control(exitNegative, []string{"transfer", "--to", seat(others[0])}, "rejected: "+named(others[0])+" ", "name another seat")

	c.Kill(others[1])
	rig.Eventually(t, "the last node to say that nobody leads", func() bool {
		o := c.Control("status", "--timeout", "1s") // On a busy machine that can be too short to be answered.
		return o.Code == exitUnreachable && strings.Count(o.Stdout, "has stopped") == 2
	})
	c.Kill(leader)
	control(exitUnreachable, []string{"status"}, leader.Peer+" has stopped")
	control(exitUnreachable, []string{"abort"}, "no node of the cluster can be reached", "connection refused")
}

// peerTLS is the environment of nodes at hosts, or of a command, with a certificate that ends so long from now.
func peerTLS(ca *tlstest.Authority, name string, ends time.Duration, hosts ...string) []string {
	now := time.Now()
	subject := tlsconf.Subject{Name: name, Hosts: hosts, NotBefore: now.AddDate(0, 0, -100), NotAfter: now.Add(ends)}
	files := ca.Issue(subject)
	return []string{
		"TICKETING_PEER_TLS_CERT=" + files.Cert,
		"TICKETING_PEER_TLS_KEY=" + files.Key,
		"TICKETING_PEER_TLS_CA=" + files.CA,
	}
}

// What keeps a command from a cluster is named, with what to do, and has its exit code.
func TestClusterCommandsThatReachNobody(t *testing.T) {
	t.Parallel()
	ca := tlstest.NewAuthority(t, "nodes")
	plain, secured := rig.NewCluster(t, 3), rig.NewCluster(t, 3)
	var hosts []string
	for _, n := range secured.Nodes {
		host, _, _ := net.SplitHostPort(n.Peer)
		hosts = append(hosts, host)
	}
	secured.Env = append(secured.Env, peerTLS(ca, "node", 24*time.Hour, hosts...)...)
	plain.StartAll()
	secured.StartAll()
	if log := secured.Nodes[0].Process.Log.String(); !strings.Contains(log, "TICKETING_PEER_TLS_CERT: TLS certificate") || !strings.Contains(log, " expires at ") {
		t.Errorf("a node with a certificate for a day more does not warn:\n%s", log)
	}
	with := func(environ ...string) []string {
		return append([]string{"TICKETING_CLUSTER_SECRET=" + rig.ClusterSecret}, environ...)
	}
	diagnoses := map[string][]string{ // `cluster status` has words of its own.
		"another secret":                  {"Give this machine the cluster secret", "TICKETING_CLUSTER_SECRET."},
		"TLS to plaintext":                {"Only this machine uses TLS"},
		"plaintext to TLS":                {"Only this machine lacks TLS"},
		"an expired certificate":          {"expired certificate", "to this machine"},
		"a CA that the nodes do not know": {"unknown authority", "to this machine"},
	}
	for _, test := range []struct {
		name    string
		cluster *rig.Cluster
		environ []string
		code    int
		want    []string
	}{
		{"plaintext", plain, with(), exitOK, []string{"serving"}},
		{"TLS", secured, with(peerTLS(ca, "operator", time.Hour)...), exitOK, []string{"serving"}},
		{"another secret", plain, []string{"TICKETING_CLUSTER_SECRET=another secret of the tests"}, exitAuth, []string{"compare TICKETING_CLUSTER_SECRET"}},
		{"TLS to plaintext", plain, with(peerTLS(ca, "eager", time.Hour)...), exitUnreachable, []string{"TICKETING_PEER_TLS_* only if the nodes use TLS"}},
		{"plaintext to TLS", secured, with(), exitAuth, []string{"the node uses TLS, and this command does not: set TICKETING_PEER_TLS_CERT"}},
		{"a missing certificate", secured, with("TICKETING_PEER_TLS_CERT=/none", "TICKETING_PEER_TLS_KEY=/none", "TICKETING_PEER_TLS_CA=/none"), exitConfig,
			[]string{`TICKETING_PEER_TLS_CERT="/none"`, "no such file"}},
		{"an expired certificate", secured, with(peerTLS(ca, "expired", -time.Hour)...), exitAuth,
			[]string{"expired certificate: a certificate was refused: "}},
		{"a CA that the nodes do not know", secured, with(peerTLS(tlstest.NewAuthority(t, "others"), "stranger", time.Hour)...), exitAuth,
			[]string{"unknown authority: a certificate was refused: "}},
	} {
		t.Run(test.name, func(t *testing.T) {
			for _, command := range [][]string{
				{"status"}, {"replace", "--seat", "2", "--peer-addr", "10.0.0.9:5325"}, {"abort"}, {"transfer"}, {"can-stop"},
			} {
				if test.code == exitOK && command[0] != "status" {
					continue
				}
				args := append([]string{"cluster"}, command...)
				for _, n := range test.cluster.Nodes {
					args = append(args, "--peer", n.Peer)
				}
				want := test.want
				if own := diagnoses[test.name]; own != nil && command[0] == "status" {
					want = own
				}
				rig.Run(t, test.environ, args...).Said(t, command[0], test.code, want...)
			}
		})
	}
}
