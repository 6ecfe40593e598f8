//go:build linux

package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
)

func startPostgres(l *lab) error {
	command := func(program string, args ...string) *exec.Cmd {
		cmd := l.command(program, append(args, "-D", l.members[0].dir)...)
		cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGQUIT} // so it frees its shared memory
		if os.Getuid() == 0 {                                              // it refuses to run as root
			cmd.SysProcAttr.Cloneflags = syscall.CLONE_NEWUSER
			cmd.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{ContainerID: 1, Size: 1}}
			cmd.SysProcAttr.GidMappings = cmd.SysProcAttr.UidMappings
		}
		return cmd
	}
	if out, err := command("initdb", "-U", "postgres", "-A", "trust", "--no-locale").CombinedOutput(); err != nil {
		return fmt.Errorf("initdb: %w: %s", err, out)
	}
	// Room costs memory from the start, so each scenario gets only what it needs.
	room := map[string]string{
		"speed": "max_connections=100", "waiters": "max_connections=400",
		"idle": "max_connections=10100", "held": "max_locks_per_transaction=8000",
	}
	return l.launch(func(n node) *exec.Cmd {
		return command("postgres", "-h", "127.0.0.1", "-p", port(n.client), "-k", "", "-c", room[l.scenario])
	})
}

// postgres speaks the extended query protocol: two prepared statements, and one Sync for a pipeline.
type postgres struct{ stream }

func dialPostgres(addr string) (locker, error) {
	s, err := dialStream(addr)
	if err != nil {
		return nil, err
	}
	p := &postgres{s}
	p.send("", "\x00\x03\x00\x00user\x00postgres\x00\x00")
	err = p.exchange(1, p.ready)
	p.send("P", "lock\x00SELECT pg_advisory_lock($1)\x00\x00\x00")
	p.send("P", "unlock\x00SELECT pg_advisory_unlock($1)\x00\x00\x00")
	return p, err
}

func (p *postgres) lock(keys []string) error   { return p.execute("lock", keys) }
func (p *postgres) unlock(keys []string) error { return p.execute("unlock", keys) }

func (p *postgres) execute(statement string, keys []string) error {
	const tenDigits = "\x00\x00\x00\x01\x00\x00\x00\x0a" // as text, one parameter, its length
	for _, key := range keys {
		p.send("B", "\x00"+statement+"\x00"+tenDigits+strings.TrimPrefix(key, "key")+"\x00\x00")
		p.send("E", "\x00\x00\x00\x00\x00")
	}
	p.send("S", "")
	return p.exchange(1, p.ready)
}

func (p *postgres) send(kind, body string) {
	p.out = append(binary.BigEndian.AppendUint32(append(p.out, kind...), uint32(4+len(body))), body...)
}

// ready reads up to ReadyForQuery.
func (p *postgres) ready(int) error {
	for {
		message, err := p.in.Peek(5)
		if err == nil {
			message, err = p.in.Peek(1 + int(binary.BigEndian.Uint32(message[1:])))
		}
		p.in.Discard(len(message))
		switch {
		case err != nil || message[0] == 'Z':
			return err
		case message[0] == 'E':
			return errors.New(strings.ReplaceAll(string(message[5:]), "\x00", " "))
		case message[0] == 'D' && message[len(message)-1] == 'f':
			return errors.New("the lock was not held")
		}
	}
}
