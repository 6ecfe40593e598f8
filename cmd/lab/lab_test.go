//go:build linux

package main

import (
	"errors"
	"maps"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"ticketing.internal/cmd/internal/test/rig"
)

// TestMain lets the test program stand in for the lab when the lab starts itself.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && !strings.HasPrefix(os.Args[1], "-test.") {
		main()
		return
	}
	os.Exit(m.Run())
}

func TestASecondHolderIsFound(t *testing.T) {
	grant := func(string) (func() error, error) { return func() error { return nil }, nil }
	l := lab{members: []node{{}}}
	l.dial = func(string) (locker, error) { return &multiplexed{acquire: grant, hangUp: func() {}}, nil }
	for name, check := range map[string]func() error{
		"of a held key": func() error { return l.checkHeld("", newKeys(1)) },
		"under load":    func() error { _, err := l.gather(load{clients: 8}).measure(1e7); return err },
	} {
		for tries := 0; !errors.Is(check(), errTwoHolders); tries++ {
			if tries == 50 {
				t.Fatalf("a second holder %s is not found", name)
			}
		}
	}
}

func TestChoose(t *testing.T) {
	for _, c := range []struct{ command, only, rows, want string }{
		{"compare", "valkey,etcd-3", "", "valkey valkey-queue etcd-3"},
		{"compare", "", "^goroutines", "go"},
		{"compare", "", "^java 1", "languages"},
		{"compare", "leadcost", "^java 1", "leadcost"},
		{"bench", "", "", "speed memory pauses fleet"},
		{"bench", "elections", "", "elections"},
		{"bench", "", "elections", "elections"},
		{"compare", "valkey,redis", "", `no part is called "redis"`},
		{"bench", "", "goroutines", "ROWS matches no scenario"},
	} {
		chosen, err := choose(c.command, c.only, c.rows)
		var names []string
		for _, p := range chosen {
			names = append(names, p.name)
		}
		if got := strings.Join(names, " "); got != c.want && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%+v: chose %q, error %v", c, got, err)
		}
	}
}

func TestATrialMeasuresRealServersAndWritesThePage(t *testing.T) {
	root := t.TempDir()
	for name, program := range map[string]string{
		"bin/ticketing": rig.Binary(t), "bin/ticketing-server": rig.ServerBinary(t),
		baseHome + "/bin/ticketing": rig.Binary(t), baseHome + "/bin/ticketing-server": rig.ServerBinary(t),
	} {
		link := filepath.Join(root, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(link), 0o755), os.Symlink(program, link)); err != nil {
			t.Fatal(err)
		}
	}
	cmd := exec.Command("/proc/self/exe", "-smoke", "-only", "memory", "bench")
	cmd.Dir = root
	rig.RunCommand(t, cmd).Expect(t, 0)
	_, table, _ := strings.Cut(readFile(root+"/.scratch/lab/docs/reference/benchmarks.md"), "## Memory")
	if table, _, _ = strings.Cut(table, "## "); !strings.Contains(table, "|") || strings.Contains(table, "not run") {
		t.Errorf("the page lacks figures:%s", table)
	}
}

func TestThePagesAreThoseOfTheRawData(t *testing.T) {
	root := rig.Root(t)
	all, err := readResults(root)
	if err != nil {
		t.Fatal(err)
	}
	files, err := all.render()
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if readFile(root+"/"+name) != files[name] {
			t.Errorf("%s differs: edit the templates in cmd/lab, and run make compare ONLY=none", name)
		}
		if strings.Contains(files[name], mixedMachines) {
			t.Errorf("%s has a table from several machines: measure the parts that it names on one", name)
		}
	}
}

func TestTheStoredFiguresBearOutTheReadme(t *testing.T) {
	root := rig.Root(t)
	all, err := readResults(root)
	if err != nil {
		t.Fatal(err)
	}
	readme := strings.Join(strings.Fields(readFile(root+"/README.md")), " ")
	check := func(claim, address, figure string, least, most float64) {
		samples := all.find(address).samples(figure)
		if got := median(samples); len(samples) == 0 || got < least || got > most {
			t.Errorf("%q does not fit the figure of %s, which is %v", claim, address, got)
		}
		if !strings.Contains(readme, claim) {
			t.Errorf("the README no longer says %q: test what it says instead", claim)
		}
	}
	check("about 0.3 s", "pauses stopped", "median_ms", 250, 350)
	check("about 11 s", "pauses starved", "median_ms", 10_000, 12_000)
	check("over 50,000 locks a second", "go goroutines 512", "watched", 50_000, math.Inf(1))
	for _, scenario := range goScenarios() {
		check("1.0 to 1.3 times the rate of Valkey", "go "+scenario, "watched/"+fastest(""), 0.95, 1.35)
	}
}

func resultOf(name string, n int, runs ...figures) (r result) {
	for _, run := range runs {
		r.add(cell{Name: name, N: n, Figures: run.asRuns()})
	}
	return r
}

func TestThePagesKeepEarlierFiguresAndExplainGaps(t *testing.T) {
	root := t.TempDir()
	rate := func(v float64) result { return resultOf("waiters", 256, figures{"per_s": v}) }
	etcd := rate(4000)
	etcd.add(cell{Name: "failover", Error: "no grant"})
	etcd.add(cell{Name: "held", N: 5500, Stopped: "time", Figures: figures{"mb": 70}.asRuns()})
	for name, r := range (results{
		"ticketing": rate(80_000), "valkey": rate(100_400), "ticketing-3": rate(40_000), "etcd-3": etcd,
		"go": resultOf("goroutines", 512,
			figures{"watched": 9, "watched-3": 800, "redlock-go-redis": 100, "redlock-rueidis": 200},
			figures{"watched": 250_000, "rueidis": 70_000, "go-redis": 5}, figures{"watched": 900_000}),
	}) {
		all, err := readResults(root)
		all[name] = r
		if err := errors.Join(err, all.write(root)); err != nil {
			t.Fatal(err)
		}
	}
	for file, wants := range map[string][]string{
		"docs/reference/comparison.md": {
			"| Valkey | 100,000 |", "| etcd, 3 nodes | 4,000 |", "| 70 at 5,500 |", "| failed |",
			"| 512 | 70,000 | 250,000 |",
			"etcd-3, failover: no grant", "stores no holder", "| 512 | 800 | 200 | 4 (too few runs) |\n", "| not run |",
		},
		"docs/reference/comparison/held-mb.svg": {"etcd, 3 nodes", ">10,000<"},
	} {
		for _, want := range wants {
			if !strings.Contains(readFile(root+"/"+file), want) {
				t.Errorf("%s does not say %q", file, want)
			}
		}
	}
}

func TestEachTableNamesTheMachineOfItsOwnFigures(t *testing.T) {
	all, err := readResults(rig.Root(t))
	if err != nil {
		t.Fatal(err)
	}
	sections := func(all results) []string {
		files, err := all.render()
		if err != nil {
			t.Fatal(err)
		}
		pages := files["docs/reference/benchmarks.md"] + "\n## " + files["docs/reference/comparison.md"]
		return strings.Split(regexp.MustCompile(`(?m)^Versions: .*`).ReplaceAllString(pages, ""), "\n## ")
	}
	for name, r := range all {
		r.Machine = "the machine of " + name + "!"
		all[name] = r
	}
	for name, r := range all {
		emptied := maps.Clone(all)
		emptied[name] = result{Machine: r.Machine, Scale: r.Scale}
		without := sections(emptied)
		for i, section := range sections(all) {
			if shows, names := section != without[i], strings.Contains(section, r.Machine); shows != names {
				title, _, _ := strings.Cut(section, "\n")
				t.Errorf("%q shows figures of %s: %v, and names their machine: %v", title, name, shows, names)
			}
		}
	}
}

func TestOnlyAFloorOrALimitFailsTheRun(t *testing.T) {
	for _, c := range []struct {
		part  string
		r     result
		fails bool
		says  string
	}{
		{"speed", resultOf("deep", 0, figures{"server_per_s": 89, "base_server_per_s": 100}), true,
			"0.89 (0.89 to 0.89) floor at least 0.9 MISSED"},
		{"speed", resultOf("deep", 0, figures{"server_per_s": 90, "base_server_per_s": 100, "echo_per_s": 900}), false,
			"goal at least 0.38 MISSED"},
		{"memory", resultOf("held", 0, figures{"whole_peak_mb": 106, "base_whole_peak_mb": 100}), true,
			"floor at most 1.057 MISSED"},
		{"memory", resultOf("memory", 0, figures{"alone_peak_mb": 10.7, "base_alone_peak_mb": 10}), false,
			"floor at most 1.12 met"},
		{"memory", resultOf("memory", 0, figures{"whole_own_mb": 3}), true, "limit under 3 MISSED"},
		{"memory", resultOf("memory", 0, figures{"whole_file_mb": 14}), true, "limit under 14 MISSED"},
		{"memory", resultOf("memory", 0, figures{"whole_file_mb": 13, "base_whole_file_mb": 10}), false,
			"limit under 14 met"},
		{"clients", resultOf("go", 64, figures{"client": 96, "base_client": 100}), true, "floor at least 0.97 MISSED"},
		// Each run has its own ratio, and the fastest Redlock counts.
		{"go", resultOf("goroutines", 512,
			figures{"watched-3": 90, "redlock-rueidis": 10, "redlock-go-redis": 1},
			figures{"watched-3": 100, "redlock-rueidis": 5, "redlock-go-redis": 1},
			figures{"watched-3": 200, "redlock-rueidis": 40, "redlock-go-redis": 1}),
			false, "watched-3/redlock-rueidis 9 (5 to 20) goal at least 1 met"},
	} {
		var out strings.Builder
		err := results{c.part: c.r}.judge(&out)
		if (err != nil) != c.fails || !strings.Contains(strings.Join(strings.Fields(out.String()), " "), c.says) {
			t.Errorf("want %q and failure %v; got error %v and\n%s", c.says, c.fails, err, &out)
		}
	}
}
