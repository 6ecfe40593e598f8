package pagetest

import (
	"fmt"
	"net"
	"strconv"
	"syscall"

	"ticketing.internal/cmd/internal/test/rig"
	"ticketing.internal/server/servertest/freeport"
)

// startWithUsualPorts starts three nodes whose admin ports are 200 above their client ports, as the links assume.
func (l *lab) startWithUsualPorts() *rig.Cluster {
	const host = "127.0.0.1"
	c := rig.NewCluster(l, 3)
	for _, n := range c.Nodes {
		port, err := freeport.Port(host, 0, 200)
		check(l.T, err)
		n.Client = net.JoinHostPort(host, strconv.Itoa(port))
		n.Admin = net.JoinHostPort(host, strconv.Itoa(port+200))
	}
	c.StartAll()
	return c
}

// follow clicks the link of the verdict that leads to the page of n.
func (p *tab) follow(n *rig.Node) {
	p.t.Helper()
	p.is(`troubles.join()`, "")
	arrived := p.MustWaitNavigation()
	p.MustElementR("#verdict a", "^"+n.Admin+"$").MustClick()
	arrived()
	p.MustWaitLoad()
	p.shows("identity", fmt.Sprintf("seat %d,", n.Seat))
}

func testKilledLeader(l *lab) {
	c := l.startWithUsualPorts()
	first := c.Leader()
	others := c.Others(first)
	s := &server{t: l.T, addr: first.Client, admin: first.Admin}
	s.hold("anna", long, "payroll")
	p := l.open(first.Admin)
	p.shows("members", "this node cluster leader well")

	c.Kill(first)
	p.shows("verdict", fmt.Sprintf("^This node does not answer .* Another node may be the cluster leader now .*"+
		`ports, seat %d is at %s, and seat %d is at %s\. ticketing cluster status`,
		others[0].Seat, others[0].Admin, others[1].Seat, others[1].Admin))
	p.shows("members", "^$")

	second := c.AwaitSuccessor(first)
	p.search("payroll")
	p.follow(second)
	p.shows("key-view", "^Key “payroll” .*Time left not known here")
	p.shows("verdict", "^Serving.* This node is the cluster leader, and grants locks")
	p.shows("verdict", fmt.Sprintf("seat %d is down .* The link to seat %[1]d fails: a closed port", first.Seat))
	p.is(fmt.Sprintf(`[...$('verdict').querySelectorAll('h2')].filter(h => /seat %d/.test(h.innerText)).length`,
		first.Seat), "1")

	follower := others[0]
	if follower == second {
		follower = others[1]
	}
	p = l.open(follower.Admin)
	p.shows("verdict", fmt.Sprintf("^Serving.* Seat %d is the cluster leader, and grants locks", second.Seat))
	c.Kill(follower)
	p.shows("verdict", "^This node does not answer .* The other nodes may still serve")
	p.follow(second)
	p.shows("verdict", "^Not serving .*nothing is granted")
}

func testLinkToLeader(l *lab) {
	const key = "a&b#c%d+é"
	c := l.startWithUsualPorts()
	leader := c.Leader()
	s := &server{t: l.T, addr: leader.Client, admin: leader.Admin}
	s.hold("anna", long, key)
	s.queue(key, "ben")
	// In these views, a plain "leader" would be the holder of a lead.
	const plainLeader = `/(?<!cluster )leader/i.exec(['identity', 'verdict', 'counts', 'key', 'queues', 'charts',
		'members'].map(id => $(id).innerText))?.input`

	p := l.open(c.Others(leader)[0].Admin)
	p.search(key)
	p.shows("key", "Waiting, in order Only the cluster leader knows")
	p.is(plainLeader, "undefined")
	p.follow(leader)
	p.shows("key", `Time left anna .* 1\. ben`)
	p.is(plainLeader, "undefined")
}

// The server begins to stop after it has told its status, and before it is asked for the lists.
func testStopBetweenAnswers(l *lab) {
	s, p := l.payroll("DRAIN_TIMEOUT=1h")
	p.search("payroll")
	p.shows("key", `1\. ben`)
	p.MustEval(`() => new Promise(listIsAsked => {
		window.drawn = []
		new MutationObserver(() => drawn.push(document.body.innerText))
			.observe(document.body, { childList: true, subtree: true })
		const realFetch = fetch
		const gate = new Promise(resolve => { window.openGate = resolve })
		window.fetch = async (url, options) => {
			if (/top|keys/.test(url.pathname)) {
				listIsAsked()
				await gate
			}
			return realFetch(url, options)
		}
	})`)
	s.process.Signal(syscall.SIGTERM)
	await(l.T, "the waiters to be sent away", func() (any, bool) {
		status := s.status()
		return status, !status.Ready && status.Waiters == 0
	})
	p.MustEval(`() => openGate()`)
	p.shows("verdict", "^Not serving .*Shutting down")
	p.shows("key", "Waiting, in order Not known")
	p.is(`drawn.find(text => text.includes('Nobody waits'))`, "undefined")
}

func testKeyThatLoads(l *lab) {
	s, p := l.payroll()
	s.process.Signal(syscall.SIGSTOP)
	p.search("payroll")
	p.shows("key", "^Waiting for the server’s answer")
	s.process.Signal(syscall.SIGCONT)
	p.shows("key", "^Holder Held for Time left anna")
}

func testKilledHolder(l *lab) {
	s := l.start(l.newServer())
	s.hold("anna", long, "orders")
	environ := []string{"TICKETING_ADDRS=" + s.addr, "TICKETING_NAME=ben"}
	// The job ends when its parent is gone.
	const job = `echo began; while kill -0 $PPID; do sleep 1; done`
	holder := rig.Start(l, environ, "lock", "--lease", "240s", "payroll", "--", "sh", "-c", job)
	holder.Line()
	s.queue("payroll", "cleo")
	p := l.open(s.admin)
	p.search("payroll")
	p.shows("key", "Time left ben")
	p.is(`$('details').innerText.includes('closed')`, "false")

	holder.Signal(syscall.SIGKILL)
	const caveat = " .*A holder whose connection has closed may still be working"
	p.shows("key", `Time left ben \S+ connection closed`+caveat)
	p.shows("queues", `payroll 1 ben \S+ connection closed`+caveat)
	p.shows("holders", `orders anna \d.* payroll ben connection closed`+caveat)
}
