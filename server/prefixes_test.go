package server

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ticketing.internal/server/config"
	"ticketing.internal/wire"
)

const billingSecret = "tk-only:billing/@fedcba9876543210"

// startWithSecrets starts a server whose file of client secrets has these lines. write replaces them.
func startWithSecrets(t *testing.T, lines ...string) (ts *testServer, write func(lines ...string)) {
	file := filepath.Join(t.TempDir(), "token")
	write = func(lines ...string) {
		if err := os.WriteFile(file, []byte(strings.Join(lines, "\n")+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(lines...)
	return startServer(t, func(c *config.Config) {
		read, err := config.FromEnv([]string{"TICKETING_TOKEN_FILE=" + file})
		if err != nil {
			t.Fatal(err)
		}
		read.Listen, read.AdminListen = c.Listen, c.AdminListen
		*c = read
	}), write
}

// expectConfined checks that a secret opens the keys of billing, and no others.
func (ts *testServer) expectConfined(t *testing.T, secret string) {
	t.Helper()
	c := ts.dial(t).login(secret, "billing")
	c.send(join(acquire(1, "billing/7", 0, 60_000), acquire(2, "search/7", 0, 60_000)))
	granted := c.expect(wire.OpGranted, 0, 1)
	c.expect(wire.OpError, uint16(wire.InvalidKey), 2)
	c.send(release(1, granted.Token, "billing/7"))
	c.expect(wire.OpReleased, 0, 1)
}

func TestBlanksOrQuotesLiftNoRestriction(t *testing.T) {
	t.Parallel()
	padded, quoted := "  "+billingSecret+" ", `"`+billingSecret+`"`
	ts, _ := startWithSecrets(t, longSecret, padded, quoted)
	for _, secret := range []string{billingSecret, padded, quoted} {
		ts.expectConfined(t, secret)
	}
}

func TestMalformedPrefixesFailTheStartAndTheReload(t *testing.T) {
	t.Parallel()
	ts, write := startWithSecrets(t, longSecret, billingSecret)
	for _, wrong := range []string{
		"tk-only:billing/@", "tk-only:billing/*@fedcba9876543210", "tk-only:billing/,search/@fedcba9876543210",
	} {
		write(longSecret, wrong)
		_, atStart := config.FromEnv([]string{"TICKETING_TOKEN=" + longSecret + "," + wrong})
		for _, err := range []error{atStart, ts.Reload()} {
			if err == nil || !strings.Contains(err.Error(), "secret 2 of") || strings.Contains(err.Error(), "fedcba") {
				t.Errorf("%s: %v", wrong, err)
			}
		}
		ts.expectConfined(t, billingSecret)
	}
}

func TestTheAdminSecretTakesNoPrefix(t *testing.T) {
	for _, secret := range []string{billingSecret, "tk-only:fedcba9876543210"} {
		_, err := config.FromEnv([]string{"TICKETING_ADMIN_TOKEN=" + secret})
		if err == nil || !strings.Contains(err.Error(), "without --prefix") || strings.Contains(err.Error(), "fedcba") {
			t.Errorf("%s: %v", secret, err)
		}
	}
}

func TestAFloodOfForeignKeysDoesNotFloodTheLog(t *testing.T) {
	t.Parallel()
	ts, _ := startWithSecrets(t, longSecret, billingSecret)
	c := ts.dial(t).login(billingSecret, "billing")
	for i := range 500 {
		c.send(acquire(1, fmt.Sprint("search/", i), 0, 60_000))
		c.expect(wire.OpError, uint16(wire.InvalidKey), 1)
	}
	ts.end()
	if n := strings.Count(ts.log.String(), "refused a key"); n == 0 || n > 50 {
		t.Errorf("the log has %d such lines", n)
	}
}
