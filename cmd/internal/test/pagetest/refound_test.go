package pagetest

import "ticketing.internal/cmd/internal/test/rig"

func testRefounding(l *lab) {
	c := rig.NewCluster(l, 3)
	c.StartAll()
	p := l.open(c.Nodes[0].Admin)
	p.shows("verdict", "^Serving")
	for _, n := range c.Nodes {
		c.Kill(n)
	}
	c.Start(c.Nodes[0])
	c.Start(c.Nodes[1])
	p.shows("verdict", "^Not serving .*cannot be refounded now: seat 3 .*could not be asked")
	p.shows("verdict", "The link to seat 3 fails: a closed port")
	p.is("$('verdict').innerText.includes('`')", "false") // Commands are shown as code.
	c.Start(c.Nodes[2])
	p.shows("verdict", "The cluster is lost, and can be refounded .*ticketing cluster refound")

	command := rig.Start(l, c.Env, "cluster", "refound", "--timeout", "1m", "--peer", c.Nodes[0].Peer)
	for _, n := range c.Nodes {
		n.Process.Await()
		c.Start(n)
	}
	command.Await().Expect(l, 0)
	p.shows("verdict", "The cluster was lost, and has been refounded")
}
