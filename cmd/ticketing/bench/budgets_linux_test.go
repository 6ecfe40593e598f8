package bench

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"ticketing.internal/wire"
)

// TestBudgets measures every budget of the project, one after the other, and prints the table of docs/benchmarks.md.
func TestBudgets(t *testing.T) {
	newLab(t, "BENCH_BINARY", 3*time.Second).measureTable("budgets", "make bench", []row{
		{"deep", (*lab).deep}, {"pipelined", (*lab).pipelined}, {"many", (*lab).many}, {"latency", (*lab).latency},
		{"contended", (*lab).contended}, {"idle", (*lab).idle}, {"held", (*lab).held}, {"million", (*lab).million}, {"binary", (*lab).size},
		{"cluster-deep", (*lab).clusterDeep}, {"cluster-latency", (*lab).clusterLatency}, {"cluster-workers", (*lab).clusterWorkers},
		{"tails", (*lab).tails}, {"follower-dead", (*lab).followerDead}, {"follower-stopped", (*lab).followerStopped}, {"follower-slow", (*lab).followerSlow},
		{"follower-yielding", (*lab).followerYielding}, {"killed", (*lab).killed}, {"stopped", (*lab).stopped}, {"transferred", (*lab).transferred},
	})
}

// TestBudgetsOfElections is apart from the others, because it takes an hour.
func TestBudgetsOfElections(t *testing.T) {
	newLab(t, "BENCH_BINARY", 3*time.Second).measureTable("elections", "make bench ROWS=elections", []row{{"elections", (*lab).elections}})
}

type row struct {
	name    string
	measure func(*lab)
}

// measureTable prints the rows that -run chooses. If that is all of them, it writes them into their part of the page BENCH_PAGE.
func (l *lab) measureTable(part, command string, rows []row) {
	whole, chosen := l.t, 0
	if d := os.Getenv("BENCH_DURATION"); d != "" {
		command += " DURATION=" + d
	}
	out, err := l.command("version").Output()
	l.must(err)
	version, _, _ := strings.Cut(string(out), "\n")
	l.printf("`%s`, %s, %s, on\n%s.\n", command, version, time.Now().UTC().Format("2006-01-02 15:04 UTC"), machineName())
	l.printf("`other` is how many processors other processes kept busy meanwhile.\n\n| what | load | measured | budget | met | other |\n|---|---|---|---|---|---|\n")
	for _, row := range rows {
		ended := true
		whole.Run(row.name, func(t *testing.T) {
			l.t, chosen, ended = t, chosen+1, false
			row.measure(l)
			ended = true
		})
		if !ended {
			l.printf("| `%s` | - | the measurement failed | - | **no** | - |\n", row.name)
		}
	}
	l.t = whole
	if path := os.Getenv("BENCH_PAGE"); path != "" && chosen == len(rows) && !l.brief {
		old, err := os.ReadFile(path)
		l.must(err)
		page, err := withPart(string(old), part, l.table)
		l.must(err)
		l.must(os.WriteFile(path, []byte(page), 0o644))
		fmt.Printf("\nWritten to %s.\n", path)
	}
}

// alone measures a load against a fresh server.
func (l *lab) alone(p places, load Load) sample {
	l.t.Helper()
	var room []string
	if load.Held > 0 {
		room = []string{fmt.Sprintf("TICKETING_MAX_KEYS=%d", load.Held+load.Connections*load.InFlight)}
	}
	server := l.startServer(p.servers, room...)
	defer server.Kill()
	return l.measure(p.load, load, false, server)
}

// scrape asks the admin endpoint once a second for what a monitor and an operator ask.
func scrape(ctx context.Context, url string) {
	client := http.Client{Timeout: 5 * time.Second}
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for ctx.Err() == nil {
		for _, path := range []string{"/metrics", "/status", "/keys"} {
			if response, err := client.Get(url + path); err == nil {
				io.Copy(io.Discard, response.Body)
				response.Body.Close()
			}
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
		}
	}
}

func rateAndCost(s sample) string {
	return fmt.Sprintf("%s requests/s (p50 %s, p99 %s; server %.3f us/request)", thousands(s.Rate), micros(s.Latency.P50), micros(s.Latency.P99), s.micros)
}

func (l *lab) deep() {
	p := apart()
	server := l.startServer(p.servers)
	go scrape(l.t.Context(), server.admin)
	s := l.measure(p.load, l.load(4, 512), false, server)
	l.report("one server, deep pipelines", "over 5,000,000 requests/s, aim 8,000,000", s.Rate > 5_000_000, s.conditions, "%s", rateAndCost(s))
	l.report("server RSS in that load, admin port scraped", "under 10 MB", s.peak < 10e6, s.conditions, "%s, peak %s", megabytes(s.rss), megabytes(s.peak))
}

func (l *lab) pipelined() {
	s := l.alone(apart(), l.load(4, 64))
	l.report("one server, pipelined", "over 3,000,000 requests/s", s.Rate > 3_000_000, s.conditions, "%s", rateAndCost(s))
	l.offPage().againstRedis("4 x 64", s, 2, 4)
}

// againstRedis reports what a sample is as a multiple of Redis with DEL, and with compare-and-delete.
func (l *lab) againstRedis(what string, s sample, budgets ...float64) {
	if _, err := exec.LookPath("redis-server"); err != nil {
		l.report(what+", against Redis", "-", true, conditions{}, "not measured: redis-server is not installed")
		return
	}
	redis := l.startRedis(apart().servers)
	for i, release := range []string{"DEL", "compare-and-delete"} {
		r := l.measureRedis(redis, i == 1, l.load(s.Connections, s.InFlight))
		l.report(fmt.Sprintf("%s, against Redis SET NX PX + %s", what, release), fmt.Sprintf("at least %g times", budgets[i]), s.Rate >= budgets[i]*r.Rate,
			r.conditions, "%.2f times (Redis: %s requests/s)", s.Rate/r.Rate, thousands(r.Rate))
	}
}

// pair is a measurement, and that of the echo right after it.
type pair struct {
	sample
	echo  sample
	ratio float64
}

// pairs measures by subject and against the echo in turn, three times (in brief: once), and returns the pair with the median ratio.
func (l *lab) pairs(p places, load Load, subject func(Load) sample, ratio func(subject, echo sample) float64) pair {
	load.Duration = min(load.Duration, time.Second)
	var all []pair
	for range l.times(3) {
		s := subject(load)
		echo := l.startEcho(p.servers)
		e := l.measure(p.load, load, true, echo)
		echo.Kill()
		all = append(all, pair{s, e, ratio(s, e)})
	}
	slices.SortFunc(all, func(a, b pair) int { return cmp.Compare(a.ratio, b.ratio) })
	return all[len(all)/2]
}

func rates(s, echo sample) float64     { return s.Rate / echo.Rate }
func latencies(s, echo sample) float64 { return s.Latency.P50 / echo.Latency.P50 }

func (l *lab) many() {
	p := apart()
	m := l.pairs(p, l.load(50, 1), func(load Load) sample { return l.alone(p, load) }, rates)
	l.report("50 connections, nothing pipelined, against a bare echo", "at least 0.85", m.ratio >= 0.85, m.conditions,
		"%.2f (%s against %s requests/s)", m.ratio, thousands(m.Rate), thousands(m.echo.Rate))
	l.offPage().againstRedis("50 connections", m.sample, 1, 1)
}

// latencyRow measures one client, nothing pipelined, with everything on two processors and on one: a round trip takes three times as
// long on two, and where the scheduler may choose, the figure is one of the two by chance.
func (l *lab) latencyRow(what string, budget float64, measure func(places, Load) sample) {
	for i, where := range []string{"two processors", "one processor"} {
		p := []places{apart(), together()}[i]
		m := l.pairs(p, l.load(1, 1), func(load Load) sample { return measure(p, load) }, latencies)
		l.report(what+", nothing pipelined, p50 against a bare echo, "+where, fmt.Sprintf("at most %g", budget), m.ratio <= budget, m.conditions,
			"%.2f (%s against %s; p99 %s against %s)", m.ratio, micros(m.Latency.P50), micros(m.echo.Latency.P50), micros(m.Latency.P99), micros(m.echo.Latency.P99))
	}
}

func (l *lab) latency() { l.latencyRow("one connection", 1.15, l.alone) }

// handOffs are those of 8 clients that share a key.
func (l *lab) handOffs() Load {
	load := l.load(8, 1)
	load.Keys = 1
	return load
}

func (l *lab) contended() {
	const bestPeer = 14_200 // hand-offs/s
	s := l.alone(apart(), l.handOffs())
	each := float64(s.Granted) / s.Seconds
	l.offPage().report("8 clients on one key", fmt.Sprintf("at least %s hand-offs/s (1.3 times the best peer's)", thousands(1.3*bestPeer)), each >= 1.3*bestPeer, s.conditions,
		"%s hand-offs/s (p50 %s, p99 %s)", thousands(each), micros(s.Latency.P50), micros(s.Latency.P99))
	l.report("the slowest of 8 clients on one key", "at least 0.9 of the mean", s.Slowest >= 0.9, s.conditions, "%.2f", s.Slowest)
}

func (l *lab) idle() {
	const n = 10_000
	server := l.startServer(nil)
	before := readUsage(server)
	conns := make([]*plainConn, n)
	for i := range conns {
		conns[i] = l.dial(server.addr)
		defer conns[i].Close()
	}
	for i, c := range conns {
		l.must(c.send(&wire.Request{Op: wire.OpPing, Owner: uint64(i)}))
	}
	for i, c := range conns {
		_, err := c.receive(wire.OpPong, uint64(i))
		l.must(err)
	}
	rss, peak := residentBytes(server.pid())
	l.offPage().report("10,000 idle connections, server RSS", "under 20 MB", peak < 20e6, conditions{"a ping on each, no keys", readUsage(server).others(before)}, "%s, peak %s", megabytes(rss), megabytes(peak))
}

func (l *lab) size() {
	info, err := os.Stat(l.binary)
	l.must(err)
	l.report("binary", "under 14 MB", info.Size() < 14e6, conditions{}, "%s", megabytes(info.Size()))
}
