//go:build unix

package servercmd

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
	"unicode"

	"ticketing.internal/cmd/internal/cli"
)

// The code in this file runs as root, and must not trust the server. It writes no file, takes no name from the server,
// and follows no path that the server could change.

// errTryAgain says that the server has not answered, and may be restarting itself.
var errTryAgain = errors.New("the server does not answer")

// reload hands the operator's files to the running server, and returns when they are in use.
func (s service) reload(stderr io.Writer) error {
	pid, _ := strconv.Atoi(s.env["MAINPID"])
	if !canReload || pid <= 0 || s.runtime == "" {
		return cli.UsageError("--reload is a step of the systemd unit, and needs its RuntimeDirectory: " +
			"run `systemctl reload ticketing`. Without systemd, the server notices changed files by itself")
	}
	deadline := time.Now().Add(reloadPatience)
	answer, err := s.ask(pid, deadline)
	for errors.Is(err, errTryAgain) && time.Now().Before(deadline) && syscall.Kill(pid, 0) != syscall.ESRCH {
		<-time.After(retryPause)
		answer, err = s.ask(pid, deadline)
	}
	switch {
	case errors.Is(err, errTryAgain):
		return fmt.Errorf("%w. It may still take the files: look at its log, and reload again", err)
	case err != nil:
		return fmt.Errorf("nothing was reloaded: %w", err)
	case answer.Error != "":
		return fmt.Errorf("%.16000s", oneLine(answer.Error)) // So many characters fit into maxReloadAnswer.
	}
	// The output needs a limit of its own: each line gets a prefix, and JSON turns an invalid byte into three.
	room := maxReloadAnswer
	for _, warning := range answer.Warnings {
		line := "warning: " + oneLine(warning) + "\n"
		if room -= len(line); room < 0 {
			break
		}
		io.WriteString(stderr, line)
	}
	return nil
}

// oneLine keeps a text of the server from forging lines in the journal.
func oneLine(text string) string {
	return strings.Join(strings.FieldsFunc(text, unicode.IsControl), " ")
}

// ask sends the files to the process pid, and to no other.
func (s service) ask(pid int, deadline time.Time) (answer reloadAnswer, err error) {
	socket := filepath.Join(s.runtime, socketName)
	conn, err := dialWithoutLink(socket)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return answer, errors.New("the running server cannot take new files, because it has no socket in the " +
			"unit's RuntimeDirectory: restart it once, with `systemctl restart ticketing`")
	case errors.Is(err, syscall.ECONNREFUSED), errors.Is(err, syscall.EAGAIN):
		return answer, fmt.Errorf("%w on %s", errTryAgain, socket)
	case err != nil:
		return answer, fmt.Errorf("%s: %w", socket, err)
	}
	defer conn.Close()
	server, err := peerOf(conn)
	if err != nil || server.pid != pid {
		return answer, fmt.Errorf("%s does not belong to the service's main process, %d: restart the service",
			socket, pid)
	}
	request, err := s.readFiles(server)
	if err != nil {
		return answer, err
	}
	conn.SetDeadline(deadline)
	if err = json.NewEncoder(conn).Encode(request); err == nil {
		err = json.NewDecoder(io.LimitReader(conn, maxReloadAnswer)).Decode(&answer)
	}
	if err != nil {
		return answer, fmt.Errorf("%w on %s", errTryAgain, socket)
	}
	return answer, nil
}

// readFiles makes the request for that server.
func (s service) readFiles(server process) (reloadRequest, error) {
	request := reloadRequest{Files: map[string]sentFile{}, Variables: maps.Clone(s.env)}
	maps.DeleteFunc(request.Variables, func(name, _ string) bool { return !isSetting(name) })
	unit, err := s.readUnit()
	if err != nil {
		return request, err
	}
	for name := range strings.FieldsSeq(reloadedFiles) {
		path := filepath.Join(s.folder, name)
		file := sentFile{Exists: true, OtherSource: unit.otherSource(s.folder, name)}
		err := checkOutOfReach(path, server)
		if err == nil {
			file.Content, err = readRegularFile(path)
		}
		switch {
		case errors.Is(err, fs.ErrNotExist):
			file.Exists = false
		case errors.Is(err, fs.ErrPermission):
			file.Problem = fmt.Sprintf("%s cannot be read, because a reload reads only what belongs to root: run "+
				"`chown root %s %[1]s`, and let root read it", path, s.folder)
		case err != nil:
			file.Problem = err.Error()
		}
		request.Files[name] = file
	}
	return request, nil
}

// readRegularFile returns the content of a file of at most maxReloadedFile bytes. It does not wait for a pipe.
func readRegularFile(path string) ([]byte, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK|syscall.O_NOCTTY, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if info, err := f.Stat(); err != nil || !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a regular file: replace it with one", path)
	}
	content, err := io.ReadAll(io.LimitReader(f, maxReloadedFile+1))
	if len(content) > maxReloadedFile {
		return nil, fmt.Errorf("%s is longer than %d MiB, which systemd would not load", path, maxReloadedFile>>20)
	}
	return content, err
}

// maxLinks is how many symbolic links Linux follows in one path.
const maxLinks = 40

// checkOutOfReach returns an error if the server could make the absolute path lead to another file. It resolves the
// path as the kernel does, and looks at each folder and link on the way.
func checkOutOfReach(path string, server process) error {
	at, rest := "/", strings.Split(path, "/")
	for links := 0; len(rest) > 0; {
		next := filepath.Join(at, rest[0])
		rest = rest[1:]
		info, err := os.Lstat(next)
		if err != nil {
			return err
		}
		if server.canRedirect(info) {
			return fmt.Errorf("%s is not read, because the service's user can change %s, and could make it lead to "+
				"any file: give that to root, and let nobody else write to it", path, next)
		}
		if info.Mode()&fs.ModeSymlink == 0 {
			at = next
			continue
		}
		target, err := os.Readlink(next)
		if links++; err != nil || links > maxLinks {
			return fmt.Errorf("%s: its symbolic links cannot be followed; replace it with a regular file", path)
		}
		if filepath.IsAbs(target) {
			at = "/"
		}
		rest = append(strings.Split(target, "/"), rest...)
	}
	return nil
}

// canRedirect reports whether p could change where a path through this file leads. The bits of the group also cover
// its other groups and any ACL. In a sticky folder p can replace only what it owns, so it must own nothing on the way.
func (p process) canRedirect(info fs.FileInfo) bool {
	if p.uid == 0 { // It can read the files itself.
		return false
	}
	const writableByOthers = 0o022
	mode := info.Mode()
	return info.Sys().(*syscall.Stat_t).Uid == p.uid ||
		mode.IsDir() && mode&writableByOthers != 0 && mode&fs.ModeSticky == 0
}
