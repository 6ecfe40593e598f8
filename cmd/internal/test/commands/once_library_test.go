package commands

import (
	"context"
	"testing"
	"time"

	"ticketing.internal/client"
)

func brokerFor(t *testing.T, environ []string) *client.Broker {
	t.Helper()
	config, err := client.FromEnviron(environ)
	if err != nil {
		t.Fatal(err)
	}
	broker, err := client.New(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { broker.Close() })
	return broker
}

func TestOnceOfTheCommandAndOfTheLibraryExcludeEachOther(t *testing.T) {
	t.Parallel()
	s := startTestServer(t)
	broker := brokerFor(t, s.ClientEnv)
	library := func(name string, options client.OnceOptions, job func()) bool {
		t.Helper()
		ran, err := broker.Once(t.Context(), name, options, func(context.Context, *client.Run) error {
			job()
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		return ran
	}
	options := client.OnceOptions{Round: 8784 * time.Hour, Window: 250 * time.Second}
	command := func(name string) []string {
		return []string{"once", "--round", "8784h", "--window", "250s", "--no-overlap", "--taken", "9", name, "--",
			"true"}
	}

	s.Run(command("command-first")...).Expect(t, exitOK)
	if library("command-first", options, func() {}) {
		t.Error("the library repeats the round of the command")
	}

	earlier := options
	earlier.NoOverlap, earlier.Scheduled = true, time.Unix(0, 0)
	if !library("overlap", earlier, func() { s.Run(command("overlap")...).Expect(t, 9) }) {
		t.Error("the library skips a free round")
	}

	if !library("library-first", options, func() {}) {
		t.Error("the library skips a free round")
	}
	broker.Close()
	s.Run(command("library-first")...).Expect(t, 9)
}
