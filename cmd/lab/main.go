//go:build linux

package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log"
	"maps"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"ticketing.internal/cmd/internal/test/rig"
)

var (
	only  = flag.String("only", "", "measure these parts, such as valkey,etcd-3; none: only write the pages")
	rows  = flag.String("rows", "", "measure the scenarios that match this regular expression, and write nothing")
	keep  = flag.Bool("keep", false, "write nothing")
	scale = flag.Float64("scale", 1, "multiply all times by this")
	smoke = flag.Bool("smoke", false, "try every scenario briefly, judge nothing, and write to .scratch/lab")
)

func main() {
	log.SetFlags(log.Ltime)
	flag.Parse()
	// The system calls of bench.Load keep their processor, so the runtime needs another one.
	runtime.GOMAXPROCS(max(2, runtime.NumCPU()))
	var err error
	switch flag.Arg(0) {
	case "relay":
		err = serveRelays(flag.Args()[1:])
	case "echo":
		err = serveEcho(flag.Arg(1))
	case "caller", "handler":
		err = serveGo(flag.Arg(0), flag.Arg(1), flag.Arg(2), flag.Arg(3), flag.Arg(4))
	case "play":
		play(flag.Arg(1), flag.Arg(2), flag.Arg(3))
	default:
		err = run(flag.Arg(0))
	}
	if err != nil {
		log.Fatal(err)
	}
}

// run measures the parts of a command, writes the pages after each, and judges the figures at the end.
func run(command string) error {
	if !(*scale >= 0.1 && *scale <= 20) {
		return fmt.Errorf("SCALE=%g: want 0.1 to 20", *scale)
	}
	chosen, err := choose(command, *only, *rows)
	if err != nil {
		return err
	}
	root := "."
	if *smoke {
		root = ".scratch/lab"
	}
	stored, err := readResults(root)
	if err != nil {
		return err
	}
	if len(chosen) == 0 {
		return stored.write(root)
	}
	versions := map[string]string{}
	for _, p := range chosen {
		if versions[p.name], err = p.install(); err != nil {
			return fmt.Errorf("installing the servers of %s: %w; repair that, or leave it out with ONLY=", p.name, err)
		}
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	writes := !*keep && *rows == ""
	published, measured := maps.Clone(stored), results{}
	var failed []string
	for _, p := range chosen {
		r := p.measure(ctx)
		if ctx.Err() != nil {
			return errors.New("interrupted")
		}
		r.Version = versions[p.name]
		if r.hasFailed() {
			failed = append(failed, p.name)
		}
		measured[p.name], stored[p.name] = r, r.withoutBase()
		if writes {
			if err := stored.write(root); err != nil {
				return err
			}
		}
	}
	if writes {
		log.Printf("wrote the pages in %s/docs/reference", root)
	}
	if failed != nil {
		err = fmt.Errorf("some scenarios failed; measure again with ONLY=%s", strings.Join(failed, ","))
	}
	if *smoke {
		return err
	}
	return errors.Join(err, measured.printAgreement(os.Stdout, published), measured.judge(os.Stdout))
}

// measure plays the scenarios, and prints the medians of each. It plays all of them before it plays one again, so that
// the sets of each are spread over the slow and the fast minutes of the machine.
func (p part) measure(ctx context.Context) result {
	all := result{Date: time.Now().UTC().Format(time.DateOnly), Machine: machine(), Scale: *scale}
	for _, scenario := range slices.Repeat(p.scenarios, times(p.sets)) {
		if ctx.Err() != nil {
			break
		}
		var one result
		for _, c := range p.runChild(ctx, scenario) {
			c.Name = cmp.Or(c.Name, scenario)
			one.add(c)
			all.add(c)
		}
		for _, c := range one.Cells {
			log.Print(p.name, " ", c)
		}
	}
	return all
}

func (p part) runChild(ctx context.Context, scenario string) (cells []cell) {
	dir, err := os.MkdirTemp("/dev/shm", "ticketing-lab-")
	if err != nil {
		return []cell{{Error: err.Error()}}
	}
	defer os.RemoveAll(dir)
	ctx, cancel := context.WithTimeout(ctx, max(p.patience, span(p.patience)))
	defer cancel()
	flags := os.Args[1 : len(os.Args)-flag.NArg()]
	cmd := exec.CommandContext(ctx, "/proc/self/exe", slices.Concat(flags, []string{"play", p.name, scenario, dir})...)
	cmd.Stderr, cmd.WaitDelay = os.Stderr, 10*time.Second
	out, err := rig.Tie(cmd).Output()
	for line := range bytes.Lines(out) {
		if c := (cell{}); json.Unmarshal(line, &c) == nil {
			cells = append(cells, c)
		}
	}
	if err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		if ctx.Err() != nil {
			err = errors.New("out of time")
		}
		cells = append(cells, cell{Error: err.Error()})
	}
	return cells
}

// play is the child process.
func play(name, scenario, dir string) {
	all := parts()
	p := all[slices.IndexFunc(all, func(p part) bool { return p.name == name })]
	if p.command == "bench" {
		defer watchOthers()()
	}
	p.play(&lab{scenario: scenario, dir: dir})
}

// emit hands one run of a cell to the parent, or its failure. A cell without a name gets that of the scenario.
func emit(c cell, measured figures, err error) {
	if err != nil {
		c.Error = strings.Join(strings.Fields(err.Error()), " ")
	} else {
		c.Figures = measured.asRuns()
	}
	send(c)
}

func send(c cell) {
	line, err := json.Marshal(c)
	must(err)
	fmt.Printf("%s\n", line)
}

// must ends the scenario if there is an error, which the parent then reports.
func must(err error) {
	if err != nil {
		emit(cell{}, nil, err)
		os.Exit(0)
	}
}

// span scales a time of measuring.
func span(d time.Duration) time.Duration {
	if *smoke {
		return d / 25
	}
	return time.Duration(float64(d) * *scale)
}

// times is how often something is done: as usual, or once in a trial.
func times(usual int) int {
	if *smoke {
		return 1
	}
	return usual
}
