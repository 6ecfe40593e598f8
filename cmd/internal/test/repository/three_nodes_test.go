//go:build clusters

package repository

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"ticketing.internal/cmd/internal/test/rig"
	"ticketing.internal/server/servertest/freeport"
)

// threeNodes returns a function that prepares deploy/three-nodes around the binary under test.
func threeNodes(t *testing.T) func(folder string, offset int) *exec.Cmd {
	t.Helper()
	if _, err := exec.LookPath("bash"); err != nil {
		t.Skip("deploy/three-nodes needs bash")
	}
	script, err := filepath.Abs(filepath.Join(root, "deploy", "three-nodes"))
	if err != nil {
		t.Fatal(err)
	}
	root := t.TempDir()
	for link, target := range map[string]string{"deploy/three-nodes": script, "bin/ticketing": rig.Binary(t)} {
		link = filepath.Join(root, link)
		if err := os.Mkdir(filepath.Dir(link), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.Symlink(target, link); err != nil {
			t.Fatal(err)
		}
	}
	return func(folder string, offset int) *exec.Cmd {
		ctx, cancel := context.WithTimeout(t.Context(), 2*rig.Patience)
		t.Cleanup(cancel)
		cmd := exec.CommandContext(ctx, filepath.Join(root, "deploy", "three-nodes"), folder, fmt.Sprint(offset))
		cmd.Env = rig.Environ()
		cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) } // it ends its nodes
		cmd.WaitDelay = rig.Patience
		return cmd
	}
}

// freeOffset returns an OFFSET of deploy/three-nodes at which all nine ports are free. They are below those that connections are given.
func freeOffset(t *testing.T) int {
	t.Helper()
	port, err := freeport.Port("127.0.0.1", 0, 1, 2, 100, 101, 102, 200, 201, 202)
	if err != nil {
		t.Fatal(err)
	}
	return port - 5225
}

func TestThreeNodesLeaveAnotherClusterAlone(t *testing.T) {
	t.Parallel()
	script := threeNodes(t)
	folder, elsewhere, offset := t.TempDir(), filepath.Join(t.TempDir(), "other"), freeOffset(t)
	var said rig.Buffer
	first := script(folder, offset)
	first.Stdout, first.Stderr = &said, &said
	if err := first.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { first.Wait() })
	rig.Eventually(t, "the nodes to be ready", func() bool { return strings.Contains(said.String(), "Three nodes are ready") })
	files := func() (contents []byte) {
		for _, name := range []string{"secret", "env", "pid", "node1/pid", "node2/pid", "node3/pid"} {
			content, err := os.ReadFile(filepath.Join(folder, name))
			if err != nil {
				t.Error(err)
			}
			contents = append(contents, content...)
		}
		return contents
	}
	before := files()

	for _, test := range []struct {
		name, folder string
		offset       int
		want         string
	}{
		{"the same folder", folder, freeOffset(t), folder + " is in use by process "},
		{"the same ports", elsewhere, offset, fmt.Sprintf("something listens on 127.0.0.1:%d already", 5225+offset)},
		{"one port", elsewhere, offset + 2, fmt.Sprintf("something listens on 127.0.0.1:%d already", 5227+offset)},
	} {
		out, err := script(test.folder, test.offset).CombinedOutput()
		if err == nil || !strings.HasPrefix(string(out), test.want) {
			t.Errorf("%s: %v, want %q in:\n%s", test.name, err, test.want, out)
		}
	}
	if !bytes.Equal(files(), before) {
		t.Error("a start that was refused has changed the folder of the cluster that runs")
	}
	if _, err := os.Stat(elsewhere); err == nil {
		t.Error("a start that was refused has made its folder")
	}
}

// A port that is bound but does not listen is found by the node alone.
func TestThreeNodesEndWithTheirFirst(t *testing.T) {
	t.Parallel()
	script, offset := threeNodes(t), freeOffset(t)
	socket, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer syscall.Close(socket)
	if err := syscall.Bind(socket, &syscall.SockaddrInet4{Port: 5226 + offset, Addr: [4]byte{127, 0, 0, 1}}); err != nil {
		t.Fatal(err)
	}
	out, err := script(t.TempDir(), offset).CombinedOutput()
	for _, want := range []string{"the node of seat 2 ", "has ended with 1: ", "address already in use", "all nodes have ended"} {
		if !strings.Contains(string(out), want) {
			t.Errorf("no %q in:\n%s", want, out)
		}
	}
	var exit *exec.ExitError
	if !errors.As(err, &exit) || exit.ExitCode() != 1 || strings.Contains(string(out), "the nodes are not ready") {
		t.Errorf("it ended with %v, and should exit with 1 before it gives up waiting:\n%s", err, out)
	}
}
