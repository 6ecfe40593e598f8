package pagetest

import (
	"context"
	"regexp"
	"strings"
	"time"

	"ticketing.internal/client"
	"ticketing.internal/cmd/internal/test/rig"
)

// began matches the time of a run.
const began = `[\d.]+ m?s ago 20\S+ \S+ UTC`

// succeed lets a new client run these jobs.
func (s *server) succeed(machine string, jobs ...string) {
	b := s.connect(machine)
	for _, name := range jobs {
		job := func(context.Context, *client.Run) error { return nil }
		_, err := b.Once(s.t.Context(), name, client.OnceOptions{Round: time.Hour}, job)
		check(s.t, err)
	}
}

// once starts `ticketing once` with a script, on a machine of that name.
func (s *server) once(machine, args, script string) *rig.Running {
	environ := []string{"TICKETING_ADDRS=" + s.addr, "TICKETING_NAME=" + machine}
	return rig.Start(s.t, environ, append(strings.Fields("once --round 1h "+args), "--", "sh", "-c", script)...)
}

// runEachOutcome leaves one job with each outcome.
func (s *server) runEachOutcome() {
	s.succeed("db1", "backup")
	s.once("db2", "--release-on-failure report", "false").Await().Expect(s.t, 1)
	s.hold("db3", long, "sync")
	s.once("db4", "--no-overlap sync", "true").Await()
	s.once("db5", "--window 20s import", "echo; exec sleep 600").Line()
	killed := s.once("db6", "--window 5s vacuum", "echo; exec sleep 600")
	killed.Line()
	killed.Kill()
}

func testJobs(l *lab) {
	s := l.start(l.newServer())
	p := l.open(s.admin)
	p.shows("jobs", `^No job is known here\. A job is listed when once has .* Runs before .* UTC may be missing\.$`)

	s.runEachOutcome()
	p.shows("jobs", `^Job Last run Began Took Machine Last success `+
		`report failed `+began+` – db2 127\S+ not known `+
		`sync skipped `+began+` – db4 127\S+ not known `+
		`vacuum unknown `+began+` – db6 127\S+ not known `+
		`backup succeeded `+began+` [\d.]+ m?s db1 127\S+ `+began+` `+
		`import running `+began+` – db5 127\S+ not known `+
		`Runs before [^.]* may be missing\. failed: .* unknown: .* skipped: .* running: .* succeeded: `)
	p.shows("counts", `^Held keys 2 of [\d,]+, beside 1 finished round `)

	p.MustElement("#jobs a").MustClick()
	p.shows("key", `^Job .* report failed .* db2 .* missing\. failed: [^:]* `+
		`Nobody holds it\. .* remembers none\. Events`)
	p.search("sync")
	p.shows("key", `sync skipped .* skipped: .* Lock on the job’s name Holder Held for Time left db3 `)
	p.search("bakup")
	p.shows("key", `^Nobody holds it\. No job of this name is known here\. Runs before `)

	p.MustElement("#prefix").MustInput("ba")
	p.shows("jobs", `Last success backup succeeded .* missing\. succeeded: [^:]*$`)
	p.MustElement("#prefix").MustInput("k")
	p.shows("jobs", `^No job that begins with “bak” is known here\. Runs before `)
	p.shows("holders", `^No key that begins with “bak” is held\.$`)

	const name, machine = `<img/src=x/onerror=troubles.push(1)>`, "<script>troubles.push(2)</script>"
	s.succeed(machine, name+"\u202e", strings.Repeat("W", 100))
	p.MustElement("#prefix").MustSelectAllText().MustInput(" ")
	p.shows("jobs", regexp.QuoteMeta(name+`\u{202e} succeeded`)+".*"+regexp.QuoteMeta(machine))
	p.is(`document.querySelectorAll('script, img').length`, "1")
	for _, width := range []int{320, 660, 1000} {
		p.MustSetViewport(width, 700, 1, false)
		p.is(`document.documentElement.scrollWidth - document.documentElement.clientWidth`, "0")
		p.is(`$('jobs').querySelector('a').getClientRects().length`, "1") // A short name stays on one line.
	}
}

func testJobsInACluster(l *lab) {
	c := rig.NewCluster(l, 3)
	c.StartAll()
	first := c.Leader()
	s := &server{t: l.T, addr: strings.Join(c.ClientAddrs(), ","), admin: first.Admin}
	s.runEachOutcome()
	const ended = `report failed ` + began + ` – not known not known sync skipped .* vacuum unknown .* ` +
		`backup succeeded ` + began + ` not known not known ` + began + ` import running ` + began
	const notes = ` .* Only the node that was the cluster leader during a run knows its machine and duration\. failed: `
	l.open(c.Others(first)[0].Admin).shows("jobs", ended+" – not known"+notes)

	c.Kill(first)
	second := c.AwaitSuccessor(first)
	p := l.open(second.Admin)
	p.shows("jobs", ended+" – db5"+notes) // The job that runs has extended its lead here.

	for _, n := range c.Others(second) {
		if n != first {
			c.Kill(n)
		}
	}
	p.shows("jobs", `import running .* While this node does not serve, it may also miss later runs and their ends\.`)

	// A node has only a mark after a snapshot, which is not sent for so short a log. So the test changes an answer.
	p.MustEval(`() => {
		const realAsk = ask
		ask = async (path, query) => {
			const answer = await realAsk(path, query)
			if (path === 'jobs') delete answer.jobs[0].last
			return answer
		}
	}`)
	p.search("backup")
	p.shows("key", `backup not known not known – not known `+began+` .* a later run may have failed\. Lock on`)
}

func testManyJobs(l *lab) {
	s := l.start(l.newServer())
	s.succeed("leaky", numbered("customer/", 1999)...)
	s.once("db2", "--release-on-failure report", "false").Await().Expect(l.T, 1)
	p := l.open(s.admin)
	p.shows("jobs", `^Job Last run .*? success report failed .* 50 of 2,000 jobs\. Failed, unknown or skipped: 1\. `)
	p.is(`$('jobs').querySelectorAll('tbody tr').length`, "50")
	l.Log("a refresh takes", p.MustEval(`async () => {
		const start = performance.now()
		await refresh()
		return Math.round(performance.now() - start)
	}`), "ms")

	p.MustElement("#prefix").MustInput("customer/999")
	p.shows("jobs", `Last success customer/999 succeeded [^/]* UTC Runs before`)
	s.succeed("leaky", "customer/2000")
	p.shows("jobs", `Some jobs were dropped to make room\.`)
}

func testMarks(l *lab) {
	s := l.start(l.newServer(), "MAX_KEYS=40")
	s.succeed("leaky", numbered("customer/", 17)...)
	p := l.open(s.admin)
	p.shows("verdict", "The limit of marks is near 17 rounds are marked as done, and the limit is 20")
	s.succeed("leaky", "customer/18")
	p.shows("verdict", "The limit of marks is reached 18 rounds")
	s.hold("anna", long, numbered("k", 15)...)
	p.shows("verdict", "There are 33 with 18 finished rounds, and the limit is 40")
	p.shows("counts", "^Held keys 15 of 40, beside 18 finished rounds ")
}
