package fencetest

import (
	"os/exec"
	"strings"
	"testing"
	"time"

	"ticketing.internal/client/internal/recipetest"
)

// startRedis starts a Redis server, and returns a function that sends it a command and returns the answer.
func startRedis(t *testing.T) func(command ...string) string {
	t.Helper()
	program, err := exec.LookPath("redis-server")
	if err != nil {
		t.Skip("needs Redis: apt install redis-server")
	}
	s := newServer(t, "redis")
	redis := s.command(program, "--port", "0", "--unixsocket", "redis.sock", "--save", "")
	recipetest.ExpectError(t, redis.Start(), nil)
	t.Cleanup(func() {
		redis.Process.Kill()
		redis.Wait()
	})
	send := func(command ...string) string {
		// An error shows in the answer, which the caller compares.
		answer, _ := s.command("redis-cli", append([]string{"-s", "redis.sock"}, command...)...).CombinedOutput()
		return strings.TrimSpace(string(answer))
	}
	for deadline := time.Now().Add(patience); send("PING") != "PONG"; <-time.After(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("Redis does not answer: ", send("PING"))
		}
	}
	return send
}

func TestRecipeOfRedisRejectsEarlierHolders(t *testing.T) {
	t.Parallel()
	send := startRedis(t)
	const stale = "STALE a later holder has used this key"
	for _, step := range []struct{ what, arguments, want string }{
		{"the first holder reads", "stock 99", ""},
		{"it writes", "stock 99 five", "five"},
		{"it writes again", "stock 99 four", "four"},
		{"a holder whose token has more digits reads", "stock 100", "four"},
		{"the first holder writes after that read", "stock 99 three", stale},
		{"the first holder reads", "stock 99", stale},
		{"the refused write has changed nothing", "stock 100", "four"},
		{"another key has its own fence", "other 1 one", "one"},
		{"a token above 2^53 writes", "stock 4611686018427387905 two", "two"},
		{"the token before it writes", "stock 4611686018427387904 one", stale},
	} {
		got := send(append([]string{"EVAL", redisFence, "1"}, strings.Fields(step.arguments)...)...)
		if got != step.want {
			t.Errorf("%s: got %q, want %q", step.what, got, step.want)
		}
	}
}
