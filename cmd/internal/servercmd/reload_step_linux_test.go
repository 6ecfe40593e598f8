package servercmd

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"ticketing.internal/auth"
	"ticketing.internal/cmd/internal/cli"
	"ticketing.internal/cmd/internal/test/rig"
)

// serviceThatAnswers returns a service with all its folders in root. This process plays its server, which gives this
// answer to the first request, and an empty answer to all others.
func serviceThatAnswers(t *testing.T, root, answer string) service {
	s := service{
		env: auth.Environment{"MAINPID": strconv.Itoa(os.Getpid())}, folder: root + "/etc", runtime: root + "/run",
		credentials: root + "/ticketing.service", unitFolders: []string{root + "/units"},
	}
	err := errors.Join(os.Mkdir(s.folder, 0o700), os.Mkdir(s.runtime, 0o700), os.Mkdir(s.credentials, 0o700),
		os.WriteFile(s.folder+"/token", []byte("a secret"), 0o600))
	listener, listenErr := net.Listen("unix", filepath.Join(s.runtime, socketName))
	if err := errors.Join(err, listenErr); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			json.NewDecoder(conn).Decode(new(reloadRequest))
			io.WriteString(conn, answer)
			conn.Close()
			answer = "{}"
		}
	}()
	return s
}

func TestAReloadPrintsAtMost64KiB(t *testing.T) {
	t.Parallel()
	invalid := strings.Repeat("\xff", 60_000) // JSON turns each of these bytes into three.
	for name, c := range map[string]struct{ answer, start string }{
		"control characters": {`{"Warnings":["a\n<3>b\u001b\u0085c"]}`, "warning: a <3>b c\n"},
		"many warnings":      {`{"Warnings":["a"` + strings.Repeat(`,""`, 20_000) + `]}`, "warning: a\n"},
		"a warning of bytes": {`{"Warnings":["a","` + invalid + `"]}`, "warning: a\n"},
		"an error of bytes":  {`{"Error":"a\nb` + invalid + `"}`, "ticketing server: a b"},
		"a long error":       {`{"Error":"` + strings.Repeat("a", 1<<20) + `"}`, ""},
	} {
		var out bytes.Buffer
		if err := serviceThatAnswers(t, rig.ShortTempDir(t), c.answer).reload(&out); err != nil {
			cli.WriteError(&out, "server", err.Error())
		}
		// The step does not read a longer answer to its end, and asks again.
		unread := len(c.answer) > 64<<10
		if out.Len() > 64<<10 || !strings.HasPrefix(out.String(), c.start) || unread && out.Len() > 0 {
			t.Errorf("%s: %d bytes, which begin with %.40q", name, out.Len(), &out)
		}
	}
}

// A file that is made and removed again still changes the time of its folder.
func TestAReloadWritesNoFile(t *testing.T) {
	root := rig.ShortTempDir(t)
	s := serviceThatAnswers(t, root, `{"Warnings":["a warning"]}`)
	t.Chdir(root)
	t.Setenv("TMPDIR", root)
	t.Setenv("HOME", root)
	eachFile := func(do func(path string) error) {
		err := filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
			return errors.Join(err, do(path))
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	past := time.Unix(1_000_000_000, 0)
	eachFile(func(path string) error { return os.Chtimes(path, past, past) })
	if err := s.reload(io.Discard); err != nil {
		t.Fatal(err)
	}
	eachFile(func(path string) error {
		info, err := os.Lstat(path)
		if err == nil && !info.ModTime().Equal(past) {
			t.Errorf("%s was written", path)
		}
		return err
	})
}
