package client

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"ticketing.internal/wire"
)

// readSharedCases reads a file of the cases that the clients in all languages share.
func readSharedCases(t *testing.T, name string, cases any) {
	t.Helper()
	text, err := os.ReadFile("../auth/testdata/" + name)
	if err == nil {
		err = json.Unmarshal(text, cases)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestSharedEmptyAddresses(t *testing.T) {
	var cases struct {
		Rows []struct {
			Text  string
			Unset bool `json:"unset_as_variable"`
		} `json:"empty_addresses"`
	}
	readSharedCases(t, "settings.json", &cases)
	for _, row := range cases.Rows {
		if _, err := New(Config{Addrs: []string{row.Text}}); !errors.Is(err, ErrInvalid) {
			t.Errorf("%q in Addrs: got %v, want ErrInvalid", row.Text, err)
		}
		config, err := FromEnviron([]string{"TICKETING_ADDRS=" + row.Text})
		if unset := err == nil && slices.Equal(config.Addrs, []string{"127.0.0.1:5225"}); unset != row.Unset {
			t.Errorf("%q in the variable: got %q, %v", row.Text, config.Addrs, err)
		}
	}
}

func TestSharedQuoting(t *testing.T) {
	var cases struct {
		Keys  []struct{ Key, Shown string }   `json:"quoted_keys"`
		Texts []struct{ Text, Quoted string } `json:"quoted_texts"`
	}
	readSharedCases(t, "settings.json", &cases)
	for _, row := range cases.Keys {
		if message := (&TimeoutError{Key: row.Key}).Error(); !strings.Contains(message, row.Shown) {
			t.Errorf("got %s, want %s in it", message, row.Shown)
		}
	}
	for _, row := range cases.Texts {
		if quoted := strconv.Quote(row.Text); quoted != row.Quoted {
			t.Errorf("got %s, want %s", quoted, row.Quoted)
		}
	}
}

func TestAnAmbiguousLeaderIsSoughtAmongTheClientsOwnAddresses(t *testing.T) {
	inWorld(t, func(w *world) {
		old, next := w.host("a:1"), w.host("b:1", follower(""))
		b := w.open("a:1", "b:1")
		r := w.next(old)
		w.next(next)
		w.pass(time.Second)
		before := w.dialledHosts()
		w.change(old, func() { old.role = wire.RoleNotLeader })
		w.change(next, func() { next.role = wire.RoleServing })
		r.moved("127.0.0.010:1", 7)
		if s := b.Stats(); s.Serving != 0 || s.Leader != "" || w.dialledHosts() != before {
			w.Errorf("the old leader must not serve, and the address must not be used: %+v", s)
		}
		w.pass(2 * hintPatience)
		if s := b.Stats(); s.Serving != 1 {
			w.Errorf("the new leader was not found: %+v", s)
		}
	})
}

func TestSharedPaths(t *testing.T) {
	var cases struct {
		Paths []struct {
			Name, Path, Secret, File, Error string
			Files, Links                    map[string]string
		}
	}
	readSharedCases(t, "settings.json", &cases)
	for _, row := range cases.Paths {
		folder := t.TempDir()
		write := func(name, content string) {
			path := filepath.Join(folder, name)
			err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(content), 0o600))
			if err != nil {
				t.Fatal(err)
			}
		}
		for name, content := range row.Files {
			write(name, content)
		}
		for name, target := range row.Links {
			if err := os.Symlink(target, filepath.Join(folder, name)); err != nil {
				t.Skip(err)
			}
		}
		config, err := FromEnviron([]string{"TICKETING_TOKEN_FILE=" + strings.ReplaceAll(row.Path, "{folder}", folder)})
		if config.Token != row.Secret || row.Error != "" && (err == nil || !strings.Contains(err.Error(), row.Error)) {
			t.Errorf("%s: got %q, %v", row.Name, config.Token, err)
		} else if row.File != "" {
			write(row.File, "new")
			if secret := config.env.latestSecret().Clean; secret != "new" {
				t.Errorf("%s: after a change of the file, the secret is %q", row.Name, secret)
			}
		}
	}
}
