//go:build unix

package commands

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"ticketing.internal/auth"
	"ticketing.internal/cmd/internal/test/rig"
)

const (
	billingSecret = "tk-only:billing/+invoice-@0123456789abcdef"
	searchSecret  = "tk-only:search/@fedcba9876543210"
	teamSecrets   = "TICKETING_TOKEN=" + rig.ClientSecret + "," + billingSecret + "," + searchSecret
	viewAdmin     = "the-admin-secret-of-the-tests"
	prefixesNote  = "ticketing: this client secret shows only keys that begin with billing/, invoice-\n"
)

// asBilling returns environ with the secret of the team billing, and further variables.
func asBilling(environ []string, more ...string) []string {
	return slices.Concat(environ, []string{"TICKETING_TOKEN=" + billingSecret}, more)
}

// listedKeys returns the keys in the output of `keys --json`, in order, with spaces between them.
func listedKeys(t *testing.T, o rig.Outcome) string {
	t.Helper()
	var list struct{ Keys []struct{ Key string } }
	if err := json.Unmarshal([]byte(o.Expect(t, exitOK).Stdout), &list); err != nil {
		t.Fatal(err)
	}
	var keys []string
	for _, k := range list.Keys {
		keys = append(keys, k.Key)
	}
	slices.Sort(keys)
	return strings.Join(keys, " ")
}

// provesView reports whether r has a proof of the password of a client secret.
func provesView(r *http.Request, secret string) bool {
	var seconds int64
	var proof string
	fmt.Sscanf(r.Header.Get("Authorization"), auth.RequestScheme+" %d %s", &seconds, &proof)
	return proof == auth.RequestProof(sha256.Sum256([]byte(auth.ViewPassword(secret))), seconds, r.RequestURI)
}

// fakeAdmin starts an admin endpoint that answers every request with that code, and fails the test if it is sent a
// client secret.
func fakeAdmin(t *testing.T, code int, body string) (url string) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		shown := r.Header.Get("Authorization")
		if shown != "" && !provesView(r, billingSecret) {
			t.Errorf("the command has sent %q", shown)
		}
		w.Header().Set(auth.TimeHeader, fmt.Sprint(time.Now().Unix()))
		w.WriteHeader(code)
		fmt.Fprint(w, body)
	}))
	t.Cleanup(s.Close)
	return s.URL
}

func TestATeamListsItsOwnKeys(t *testing.T) {
	t.Parallel()
	s := startTestServer(t, teamSecrets, "TICKETING_ADMIN_TOKEN="+viewAdmin)
	team := asBilling(s.ClientEnv)
	s.acquire("search/1", "--lease", "250s")
	s.acquire("invoice-2", "--lease", "250s")
	holder := asBilling(s.ClientEnv, "TICKETING_NAME=the-holder")
	rig.Run(t, holder, "acquire", "--lease", "250s", "billing/1").Expect(t, exitOK)
	rig.Start(t, asBilling(s.ClientEnv, "TICKETING_NAME=the-waiter"), "acquire", "--wait", "1h", "billing/1")

	var table rig.Outcome
	rig.Eventually(t, "the holder and the waiter are shown", func() bool {
		table = rig.Run(t, team, "keys", "--waiters").Expect(t, exitOK)
		return regexp.MustCompile(`"billing/1" +"the-holder".*\n +1\. +"the-waiter"`).MatchString(table.Stdout)
	})
	if table.Stderr != prefixesNote || regexp.MustCompile("search|OWNER").MatchString(table.Stdout) {
		t.Errorf("the table: %+v", table)
	}
	for prefix, want := range map[string]string{"": "billing/1 invoice-2", "b": "billing/1", "search/": ""} {
		o := rig.Run(t, team, "keys", "--json", "--prefix", prefix)
		if got := listedKeys(t, o); got != want || o.Stderr != prefixesNote {
			t.Errorf("--prefix %q: %+v", prefix, o)
		}
	}

	rig.Run(t, team, "status").Said(t, "status", exitAuth, "ask an operator")
	forced := rig.Run(t, team, "release", "--force", "billing/1").Expect(t, exitConfig)
	if !strings.HasSuffix(forced.Stderr, ": ask an operator to run this command\n") {
		t.Errorf("release --force gives a team other advice: %s", forced.Stderr)
	}
	s.Run("keys").Said(t, "a secret without prefixes", exitAuth, "TICKETING_ADMIN_TOKEN")
}

// These ways to see all keys do not depend on the client secret that happens to be set.
func TestAClientSecretNarrowsNoListOfAllKeys(t *testing.T) {
	t.Parallel()
	closed, open := startTestServer(t, teamSecrets, "TICKETING_ADMIN_TOKEN="+viewAdmin), startTestServer(t, teamSecrets)
	closed.acquire("search/1", "--lease", "250s")
	open.acquire("search/1", "--lease", "250s")
	for name, environ := range map[string][]string{
		"the admin secret":     asBilling(closed.ClientEnv, "TICKETING_ADMIN_TOKEN="+viewAdmin),
		"a server without one": asBilling(open.ClientEnv),
		"a missing file":       {"TICKETING_ADMIN_ADDRS=" + open.AdminURL, "TICKETING_TOKEN_FILE=/no/such/file"},
	} {
		if o := rig.Run(t, environ, "keys", "--json"); listedKeys(t, o) != "search/1" || o.Stderr != "" {
			t.Errorf("%s: %+v", name, o)
		}
	}
}

func TestATeamListsItsOwnEvents(t *testing.T) {
	t.Parallel()
	s := startTestServer(t, teamSecrets, "TICKETING_ADMIN_TOKEN="+viewAdmin)
	operator := slices.Concat(s.ClientEnv, []string{"TICKETING_ADMIN_TOKEN=" + viewAdmin})
	for _, key := range []string{"billing/1", "search/1"} {
		s.acquire(key, "--lease", "250s")
		rig.Run(t, operator, "release", "--force", key).Expect(t, exitOK)
	}
	hidden := regexp.MustCompile("search|token|owner")
	for _, args := range [][]string{{"events"}, {"events", "--json"}} {
		o := rig.Run(t, asBilling(s.ClientEnv), args...)
		o.Said(t, "events", exitOK, "forced_release", "billing/1")
		if o.Stderr != prefixesNote || hidden.MatchString(o.Stdout) {
			t.Errorf("%q: %+v", args, o)
		}
	}
}

func TestFollowingEventsOutlastsAChangeOfTheClientSecret(t *testing.T) {
	t.Parallel()
	var last atomic.Pointer[http.Request]
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		last.Store(r.Clone(t.Context()))
		fmt.Fprint(w, "{}")
	}))
	t.Cleanup(s.Close)
	file := filepath.Join(t.TempDir(), "token")
	for i, secret := range []string{billingSecret, searchSecret} {
		if err := os.WriteFile(file, []byte(secret), 0o600); err != nil {
			t.Fatal(err)
		}
		if i == 0 {
			rig.Start(t, []string{"TICKETING_TOKEN_FILE=" + file}, "events", "--follow", "--admin", s.URL)
		}
		rig.Eventually(t, "the password is proved", func() bool {
			return last.Load() != nil && provesView(last.Load(), secret)
		})
	}
}

func TestATeamIsToldWhyItCannotLook(t *testing.T) {
	t.Parallel()
	refusing, busy := fakeAdmin(t, http.StatusUnauthorized, ""), fakeAdmin(t, http.StatusTooManyRequests, "")
	const secret = "TICKETING_TOKEN=" + billingSecret
	for _, c := range []struct {
		variable, admin string
		code            int
		says            []string
	}{
		{secret, refusing, exitAuth, []string{"refuses the client secret", "revoked"}},
		{secret, busy, exitUnreachable, []string{"429", "in a loop"}},
		{secret, rig.FreeAddr(t), exitUnreachable, []string{"Ask the operator", "TICKETING_ADMIN_ADDRS"}},
		{"TICKETING_TOKEN_FILE=/no/such/file", refusing, exitAuth, []string{`_FILE="/no/such/file"`}},
		{"TICKETING_TOKEN=tk-only:billing/@short", refusing, exitAuth, []string{"is not of the form"}},
	} {
		for _, command := range []string{"keys", "events"} {
			o := rig.Run(t, []string{c.variable}, command, "--admin", c.admin)
			o.Said(t, command+" with "+c.variable, c.code, c.says...)
			if strings.Contains(o.Stderr, "TICKETING_ADMIN_TOKEN") {
				t.Errorf("a team is advised to set the admin secret: %s", o.Stderr)
			}
		}
	}
}

func TestATeamIsToldWhyItsListIsFromAFollower(t *testing.T) {
	t.Parallel()
	const statusAndKeys = `{"role": "follower", "term": 1, "ready": true, "keys": [{"key": "billing/1"}]}`
	follower, leader := fakeAdmin(t, http.StatusOK, statusAndKeys), fakeAdmin(t, http.StatusUnauthorized, "")
	for _, args := range [][]string{{"keys"}, {"keys", "--json"}} {
		o := rig.Run(t, asBilling(nil, "TICKETING_ADMIN_ADDRS="+follower+","+leader), args...)
		o.Said(t, "keys", exitOK, "billing/1", "only the cluster leader knows", leader+" refuses")
		if strings.Contains(o.Stderr, "add its --admin") {
			t.Errorf("the leader's address is given, but the command says: %s", o.Stderr)
		}
	}
	rig.Run(t, asBilling(nil), "keys", "--admin", follower).Said(t, "a follower alone", exitOK, "add its --admin")
}
