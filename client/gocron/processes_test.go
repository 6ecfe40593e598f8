//go:build linux || darwin

package gocronlock_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"ticketing.internal/client"
	gocronlock "ticketing.internal/client/gocron"
	"ticketing.internal/server/servertest"
)

const period = 2 * time.Second

// TestMain turns the test binary into one instance of a service if INSTANCE names a way to run its job.
func TestMain(m *testing.M) {
	way := os.Getenv("INSTANCE")
	if way == "" {
		m.Run()
		return
	}
	if err := runInstance(way); err != nil {
		panic(err)
	}
}

// timedLocker notes when gocron has asked. A job that starts late after a failover still belongs to that tick.
type timedLocker struct {
	gocron.Locker
	asked atomic.Int64
}

func (l *timedLocker) Lock(ctx context.Context, name string) (gocron.Lock, error) {
	l.asked.Store(time.Now().Truncate(period).Unix())
	return l.Locker.Lock(ctx, name)
}

// runInstance prints "ready", and then the tick of each run of its job, until its input ends.
func runInstance(way string) error {
	config, err := client.FromEnv()
	if err != nil {
		return err
	}
	broker, err := client.New(config)
	if err != nil {
		return err
	}
	defer broker.Close()
	options := client.OnceOptions{Round: period}
	var schedulerOptions []gocron.SchedulerOption
	var task func() error
	switch way {
	case "Once":
		job := func(_ context.Context, run *client.Run) error { return printTick(run.Round.Unix()) }
		task = func() error {
			_, err := broker.Once(context.Background(), "tick", options, job)
			return err
		}
	case "Locker":
		locker, err := gocronlock.NewLocker(broker, options, nil)
		if err != nil {
			return err
		}
		timed := &timedLocker{Locker: locker}
		schedulerOptions = append(schedulerOptions, gocron.WithDistributedLocker(timed),
			gocron.WithMonitorStatus(locker))
		task = func() error { return printTick(timed.asked.Load()) }
	case "Elector":
		elector, err := gocronlock.NewElector(broker, "scheduler", 15*time.Second)
		if err != nil {
			return err
		}
		defer elector.Close()
		schedulerOptions = append(schedulerOptions, gocron.WithDistributedElector(elector))
		task = func() error { return printTick(time.Now().Truncate(period).Unix()) }
	}
	scheduler, err := gocron.NewScheduler(schedulerOptions...)
	if err != nil {
		return err
	}
	_, err = scheduler.NewJob(gocron.CronJob("*/2 * * * * *", true), gocron.NewTask(task), gocron.WithName("tick"))
	if err != nil {
		return err
	}
	fmt.Println("ready")
	scheduler.Start()
	_, err = io.Copy(io.Discard, os.Stdin)
	return errors.Join(err, scheduler.Shutdown())
}

func printTick(seconds int64) error {
	_, err := fmt.Println(seconds)
	return err
}

// process is a program that uses the servers of a test. It is killed when the test ends.
type process struct {
	*exec.Cmd
	input io.Closer
	lines *bufio.Scanner
}

func startProcess(t *testing.T, server *servertest.Server, program string, environ ...string) process {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	cmd := exec.CommandContext(ctx, program)
	cmd.Env, cmd.Stderr = append(server.Environ(), environ...), os.Stderr
	input, inputErr := cmd.StdinPipe()
	output, outputErr := cmd.StdoutPipe()
	t.Cleanup(func() {
		cancel()
		_ = cmd.Wait()
	})
	if err := errors.Join(inputErr, outputErr, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	return process{cmd, input, bufio.NewScanner(output)}
}

func (p process) expectLine(t *testing.T, want string) {
	t.Helper()
	if p.lines.Scan(); p.lines.Text() != want {
		t.Fatalf("the program prints %q, want %q", p.lines.Text(), want)
	}
}

func TestThreeProcessesRunEachTickOnceWhileTheClusterLeaderIsKilled(t *testing.T) {
	if os.Getenv("LONG") == "" {
		t.Skip("takes over a minute: LONG=1 runs it")
	}
	t.Parallel()
	const ticks = 30
	ways := []string{"Once", "Locker", "Elector"}
	servers, instances := map[string]*servertest.Server{}, map[string][]process{}
	for _, way := range ways {
		servers[way] = servertest.Start(t, servertest.Nodes(3))
		for range 3 {
			instance := startProcess(t, servers[way], os.Args[0], "INSTANCE="+way)
			instance.expectLine(t, "ready")
			instances[way] = append(instances[way], instance)
		}
	}
	first := time.Now().Add(2 * period).Truncate(period)
	sleepUntil := func(offset time.Duration) { <-time.After(time.Until(first.Add(offset))) }

	// One kill leaves a tick without a cluster leader, and the other falls among the requests of a tick.
	for _, offset := range []time.Duration{10*period - 20*time.Millisecond, 20*period + time.Millisecond} {
		var leaders []*servertest.Node
		sleepUntil(offset - period/2)
		for _, way := range ways {
			leaders = append(leaders, servers[way].Leader())
		}
		sleepUntil(offset)
		for _, leader := range leaders {
			leader.Kill()
		}
		sleepUntil(offset + 2*period)
		for _, leader := range leaders {
			leader.Start()
		}
	}
	sleepUntil(ticks*period + period/2)

	for _, way := range ways {
		runs := stopAndCountRuns(t, instances[way])
		for tick := range time.Duration(ticks) {
			if n := runs[first.Add(tick*period).Unix()]; n != 1 {
				t.Errorf("%s: tick %d ran %d times", way, tick, n)
			}
		}
	}
}

// stopAndCountRuns ends the instances, and returns how often they have printed each tick.
func stopAndCountRuns(t *testing.T, instances []process) map[int64]int {
	runs := map[int64]int{}
	for _, instance := range instances {
		instance.input.Close()
		for instance.lines.Scan() {
			if tick, err := strconv.ParseInt(instance.lines.Text(), 10, 64); err == nil {
				runs[tick]++
			}
		}
		if err := instance.Wait(); err != nil {
			t.Error(err)
		}
	}
	return runs
}

func TestExamplesOfTheReadme(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("README.md")
	if err != nil {
		t.Fatal(err)
	}
	blocks := regexp.MustCompile("(?ms)^```go\n(.*?)^```$").FindAllStringSubmatch(string(page), -1)
	before, after, found := strings.Cut(blocks[0][1], "\tscheduler, err := newScheduler(broker)\n")
	if len(blocks) != 2 || !found {
		t.Fatal("want a program, and lines that replace its call of newScheduler")
	}
	for name, source := range map[string]string{"Locker": blocks[0][1], "Elector": before + blocks[1][1] + after} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			program := filepath.Join(t.TempDir(), "example")
			if err := os.WriteFile(program+".go", []byte(source), 0o600); err != nil {
				t.Fatal(err)
			}
			if out, err := exec.Command("go", "build", "-o", program, program+".go").CombinedOutput(); err != nil {
				t.Fatalf("%v: %s", err, out)
			}
			example := startProcess(t, servertest.Start(t), program)
			example.expectLine(t, "this instance runs the report")
			if err := errors.Join(example.Process.Signal(syscall.SIGTERM), example.Wait()); err != nil {
				t.Errorf("after SIGTERM: %v", err)
			}
		})
	}
}
