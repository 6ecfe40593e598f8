package lock

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"ticketing.internal/wire"
)

// jobsBegin is the wall clock of a new fixture.
const jobsBegin = 1_800_000_000_000

// runLine gives the outcome, the day of the round, and what is known of the times, in seconds, and of the client.
func runLine(r Run) string {
	if r.Outcome == "" {
		return "not known"
	}
	line := fmt.Sprintf("%s day=%s began=%d", r.Outcome, r.Round[8:10], (r.Began-jobsBegin)/1000)
	if r.Ended != 0 {
		line += fmt.Sprint(" ended=", (r.Ended-jobsBegin)/1000)
	}
	if r.Client != (Client{}) {
		line += " at " + r.Client.Addr
	}
	return line
}

// wantJob checks that the list has only the job "n", with this last run and this last success.
func (f *fixture) wantJob(last, success string) {
	f.t.Helper()
	jobs := f.m.Jobs(nil).Jobs
	if len(jobs) != 1 || jobs[0].Name != "n" {
		f.t.Fatalf("the jobs are %+v", jobs)
	}
	gotLast, gotSuccess := runLine(jobs[0].Last), runLine(jobs[0].LastSuccess)
	if gotLast != last || gotSuccess != success {
		f.t.Fatalf("last run: %s; last success: %s\nwant: %s; %s", gotLast, gotSuccess, last, success)
	}
}

// follow has f apply the commands that leader has made since the last call.
func (f *fixture) follow(leader *fixture) {
	f.t.Helper()
	f.now = leader.now
	for i := range leader.log.commands {
		f.m.Apply(f.now, &leader.log.commands[i])
	}
	leader.log.commands = nil
	f.check()
}

func TestTheOutcomesOfARun(t *testing.T) {
	f := newFixture(t, roomy)
	a, b := f.open("a:1"), f.open("b:1")
	f.leadKey(a, 1, "n"+firstRound)
	f.wantJob("running day=10 began=0 at a:1", "not known")
	f.pass(5 * time.Second)
	f.leadKey(b, 2, "n"+firstRound) // A refusal is no run.
	f.extendKey(a, 1, "n"+firstRound, 300_000)
	const success = "succeeded day=10 began=0 ended=5 at a:1"
	f.wantJob(success, success)

	token := f.leadKey(b, 2, "n"+secondRound)
	f.leadKey(b, 3, "n") // The run's own lead of the name is no overlap.
	f.pass(5 * time.Second)
	f.release(b, 2, token, "n"+secondRound)
	f.wantJob("failed day=11 began=5 at b:1", success)
	f.release(b, 3, token+1, "n")

	f.leadKey(a, 4, "n"+secondRound)
	f.close(a)
	f.wantJob("running day=11 began=10 at a:1", success)
	f.pass(31 * time.Second)
	f.wantJob("unknown day=11 began=10 at a:1", success)
	f.pass(time.Hour) // The end of the mark is no run either.
	f.wantJob("unknown day=11 began=10 at a:1", success)
}

func TestOnlyLeadsOfRoundsAreListed(t *testing.T) {
	f := newFixture(t, roomy)
	s := f.open("a:1")
	f.try(s, 1, "n"+firstRound)
	f.mark(s, 2, "n", 300_000)
	f.leadKey(s, 3, "service")
	f.pass(time.Hour)
	if jobs := f.m.Jobs(nil).Jobs; len(jobs) != 0 {
		t.Errorf("the jobs are %+v", jobs)
	}
}

func TestTheEndOfALongRunReplacesALaterSkip(t *testing.T) {
	const long, success = "n" + firstRound, "succeeded day=10 began=0 ended=5 at a:1"
	for _, c := range []struct {
		end           func(f *fixture, s Session)
		last, success string
	}{
		{func(f *fixture, s Session) { f.extendKey(s, 1, long, 300_000) }, success, success},
		{func(f *fixture, s Session) { f.release(s, 1, 101, long) }, "failed day=10 began=0 at a:1", "not known"},
		{func(f *fixture, _ Session) { f.pass(time.Minute) }, "unknown day=10 began=0 at a:1", "not known"},
	} {
		f := newFixture(t, roomy)
		a, b := f.open("a:1"), f.open("b:1")
		f.leadKey(a, 1, long)
		f.leadKey(a, 2, "n")
		f.pass(5 * time.Second)
		older, newer := f.leadKey(b, 3, "n"+secondRound), f.leadKey(b, 4, "n"+thirdRound)
		f.release(b, 4, newer, "n"+thirdRound)
		f.release(b, 3, older, "n"+secondRound)
		f.extendKey(a, 1, long, testLease)
		f.wantJob("skipped day=12 began=5 at b:1", "not known")
		f.release(a, 2, 102, "n")
		c.end(f, a)
		f.wantJob(c.last, c.success)
	}
}

func TestAnOlderRunDoesNotHideALaterOne(t *testing.T) {
	f := newFixture(t, roomy)
	s := f.open("a:1")
	f.leadKey(s, 1, "n"+firstRound)
	f.leadKey(s, 2, "n"+secondRound)
	f.release(s, 3, f.leadKey(s, 3, "n"+thirdRound), "n"+thirdRound)
	f.pass(time.Second)
	f.extendKey(s, 2, "n"+secondRound, 300_000)
	f.extendKey(s, 1, "n"+firstRound, 300_000)
	f.wantJob("failed day=12 began=0 at a:1", "succeeded day=11 began=0 ended=1 at a:1")
}

func TestAFailoverKeepsOutcomesAndBeginnings(t *testing.T) {
	leader, f := newFixture(t, roomy), newFixture(t, roomy)
	f.stepDown()
	s := leader.open("a:1")
	leader.mark(s, 1, "n"+firstRound, 300_000)
	leader.pass(5 * time.Second)
	leader.release(s, 2, leader.leadKey(s, 2, "n"+secondRound), "n"+secondRound)
	f.follow(leader)
	f.wantJob("failed day=11 began=5", "succeeded day=10 began=0")

	leader.leadKey(s, 3, "n"+secondRound)
	f.follow(leader)
	f.m.Lead(f.now)
	f.wantJob("running day=11 began=5", "succeeded day=10 began=0")
	f.extendKey(f.open("a:2"), 3, "n"+secondRound, testLease)
	f.wantJob("running day=11 began=5 at a:2", "succeeded day=10 began=0")
}

func TestASnapshotGivesOnlyTheLastSuccessAndWhatRuns(t *testing.T) {
	leader, f := newFixture(t, roomy), newFixture(t, roomy)
	f.leadKey(f.open("b:1"), 1, "stale"+firstRound)
	s := leader.open("a:1")
	leader.try(s, 9, "place") // The later mark takes this place, so it comes first in the snapshot.
	leader.mark(s, 1, "n"+firstRound, 300_000)
	leader.release(s, 9, 101, "place")
	leader.pass(5 * time.Second)
	leader.mark(s, 2, "n"+secondRound, 300_000)
	leader.release(s, 3, leader.leadKey(s, 3, "n"+thirdRound), "n"+thirdRound)
	f.pass(7 * time.Second)
	f.takeOverFrom(leader)
	f.wantJob("not known", "succeeded day=11 began=5")
	if since := f.m.Jobs(nil).Since; since != f.now.Wall {
		t.Errorf("the list is complete since %d, want %d", since, f.now.Wall)
	}

	leader.leadKey(s, 4, "n"+thirdRound)
	f.takeOverFrom(leader)
	f.wantJob("running day=12 began=5", "succeeded day=11 began=5")
}

// applySuccess has m apply a successful run.
func applySuccess(m *Manager, key string) {
	m.Apply(Time{}, &Command{Kind: KindLead, Key: []byte(key), Owner: 1, LeaseMillis: testLease})
	m.Apply(Time{}, &Command{Kind: KindExtend, Key: []byte(key), Token: m.counter, LeaseMillis: wire.MaxMarkMillis})
	m.EndBatch(Time{})
}

func namesOf(list JobList) (names []string) {
	for _, j := range list.Jobs {
		names = append(names, j.Name)
	}
	slices.Sort(names)
	return names
}

func TestAFullListDropsTheOldestOfTheLargestGroups(t *testing.T) {
	m := newFollower()
	var want []string
	for _, group := range []struct {
		prefix     string
		size, kept int
	}{{"small/", 100, 100}, {"", 800, 700}, {"large/x/", 1100, 700}} {
		for i := range group.size {
			name := fmt.Sprint(group.prefix, i)
			applySuccess(m, name+firstRound)
			if i >= group.size-group.kept {
				want = append(want, name)
			}
		}
	}
	if list := m.Jobs(nil); len(list.Jobs) != 2000 || list.Dropped {
		t.Fatalf("%d jobs are listed, and dropped is %t", len(list.Jobs), list.Dropped)
	}
	applySuccess(m, "new"+firstRound)
	want = append(want, "new")
	slices.Sort(want)
	if list := m.Jobs(nil); !slices.Equal(namesOf(list), want) || !list.Dropped {
		t.Errorf("dropped is %t, and the jobs are %q", list.Dropped, namesOf(list))
	}
}

func TestAFloodOfNamesStaysWithinTheLimitAndOnTrial(t *testing.T) {
	m, restored := newFollower(), newFollower()
	applySuccess(m, "billing/old"+firstRound)
	for i := range 5000 {
		applySuccess(m, fmt.Sprint("flood/", i, firstRound))
	}
	if err := restore(restored, Time{}, snapshotOf(&fixture{m: m}, 1000, nil), 0); err != nil {
		t.Fatal(err)
	}
	for _, m := range []*Manager{m, restored} {
		applySuccess(m, "billing/once"+firstRound)
		applySuccess(m, "billing/twice"+firstRound)
		applySuccess(m, "billing/twice"+secondRound)
		list := m.Jobs(nil)
		if err := m.CheckInvariants(); err != nil || len(list.Jobs) > MostJobs || !list.Dropped {
			t.Errorf("%d jobs are listed, and dropped is %t: %v", len(list.Jobs), list.Dropped, err)
		}
		list.Jobs = slices.DeleteFunc(list.Jobs, func(j Job) bool { return j.IsOnTrial })
		if got := namesOf(list); !slices.Equal(got, []string{"billing/old", "billing/twice"}) {
			t.Errorf("these jobs are not on trial: %q", got)
		}
	}
}

func TestJobsWithinPrefixes(t *testing.T) {
	m := newFollower()
	for _, name := range []string{"a/1", "a/2", "ab", "b/1", "c/a/1"} {
		applySuccess(m, name+firstRound)
	}
	if got := strings.Join(namesOf(m.Jobs([]string{"a/", "b/"})), " "); got != "a/1 a/2 b/1" {
		t.Errorf("the jobs are %s", got)
	}
}
