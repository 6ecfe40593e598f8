package job

import (
	"os"
	"os/signal"
	"syscall"
	"testing"
	"time"

	"ticketing.internal/cmd/internal/cli"
)

// A witness must not ask signal.Ignored about the barrier, because that panics on macOS, which has no such signal.
func TestAWitnessCatchesItsBarrierEvenIfThatIsIgnored(t *testing.T) {
	signal.Ignore(barrierSignal)
	defer signal.Reset(forwardedSignals()...)
	w := newWitness()
	syscall.Kill(os.Getpid(), barrierSignal)
	select {
	case <-w.caughtUp:
	case <-time.After(20 * time.Second):
		t.Error("the barrier has not arrived")
	}
}

func TestResumeWithoutACommandSignalsNobody(t *testing.T) {
	continued := make(chan os.Signal, 1)
	signal.Notify(continued, syscall.SIGCONT)
	defer signal.Stop(continued)
	job := Job{Process: &cli.Process{}, until: never, own: syscall.Getpgrp()}
	job.resume()
	select {
	case <-continued:
		t.Error("the process group of ticketing has got SIGCONT")
	case <-time.After(100 * time.Millisecond):
	}
}
