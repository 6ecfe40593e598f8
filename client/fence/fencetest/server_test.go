package fencetest

import (
	"database/sql"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"
)

// patience limits every wait, so that a test that blocks itself fails.
const patience = time.Minute

// server runs the programs of a database server in a folder of its own, under an account that is not root.
type server struct {
	t       *testing.T
	dir     string
	account *syscall.Credential // account is nil if this process is not root.
}

func newServer(t *testing.T, accountName string) *server {
	t.Helper()
	dir, err := os.MkdirTemp("/tmp", "fencetest") // The path of a socket may have at most 107 bytes.
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	s := &server{t: t, dir: dir, account: unprivileged(t, accountName)}
	if s.account != nil {
		if err := os.Chown(dir, int(s.account.Uid), int(s.account.Gid)); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

// unprivileged returns the named account, or else nobody. It returns nil if this process is not root.
func unprivileged(t *testing.T, name string) *syscall.Credential {
	t.Helper()
	if os.Geteuid() != 0 {
		return nil
	}
	for _, name := range []string{name, "nobody"} {
		if u, err := user.Lookup(name); err == nil {
			uid, _ := strconv.ParseUint(u.Uid, 10, 32)
			gid, _ := strconv.ParseUint(u.Gid, 10, 32)
			return &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
		}
	}
	t.Skip("needs an account that is not root: database servers refuse to run as root")
	return nil
}

func (s *server) command(program string, args ...string) *exec.Cmd {
	cmd := exec.Command(program, args...)
	cmd.Dir = s.dir
	cmd.Env = []string{"PATH=" + filepath.Dir(program) + ":/usr/bin:/bin", "LC_ALL=C"}
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: s.account}
	return cmd
}

// run runs a program to its end.
func (s *server) run(program string, args ...string) {
	s.t.Helper()
	if out, err := s.command(program, args...).CombinedOutput(); err != nil {
		s.t.Fatalf("%s: %v\n%s", program, err, out)
	}
}

// serve starts the server, and returns when db reaches it. At the end of the test, the server gets the signal stop.
func (s *server) serve(db *sql.DB, stop os.Signal, program string, args ...string) {
	s.t.Helper()
	log, err := os.Create(filepath.Join(s.dir, "log"))
	if err != nil {
		s.t.Fatal(err)
	}
	defer log.Close()
	cmd := s.command(program, args...)
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() {
		cmd.Process.Signal(stop)
		cmd.Wait()
	})
	deadline := time.Now().Add(patience)
	for err := db.Ping(); err != nil; err = db.Ping() {
		if time.Now().After(deadline) {
			out, _ := os.ReadFile(log.Name())
			s.t.Fatalf("%s does not answer: %v\n%s", program, err, out)
		}
		<-time.After(20 * time.Millisecond)
	}
}

// open returns a pool of connections that ends with the test.
func open(t *testing.T, driver, source string) *sql.DB {
	t.Helper()
	db, err := sql.Open(driver, source)
	if err != nil {
		t.Fatal(err)
	}
	db.SetMaxIdleConns(stressWorkers)
	t.Cleanup(func() { db.Close() })
	return db
}

func must(t *testing.T, db *sql.DB, statement string, args ...any) {
	t.Helper()
	if _, err := db.Exec(statement, args...); err != nil {
		t.Fatalf("%s: %v", statement, err)
	}
}

// awaitWaiter returns when query, which counts the connections that wait for a lock, finds one.
func awaitWaiter(t *testing.T, db *sql.DB, query string) {
	t.Helper()
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); <-time.After(time.Millisecond) {
		var waiters int
		if err := db.QueryRow(query).Scan(&waiters); err != nil {
			t.Errorf("%s: %v", query, err)
			return
		}
		if waiters > 0 {
			return
		}
	}
	t.Error("no connection waits for a lock")
}
