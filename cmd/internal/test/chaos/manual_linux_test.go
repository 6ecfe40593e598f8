//go:build clusters

package chaos

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"ticketing.internal/cmd/internal/test/rig"
	"ticketing.internal/cmd/ticketing/fault"
)

// clusterPageScript returns the commands of docs/operation/cluster.md in their order, and then those of
// docs/reference/older.md. Before each block comes the loss that its section is about, and after it a check that locks
// are granted. testdata/machines.sh has those functions.
func clusterPageScript(t *testing.T) (script []string) {
	var pages []byte
	for _, name := range []string{"docs/operation/cluster.md", "docs/reference/older.md"} {
		page, err := os.ReadFile(filepath.Join(rig.Root(t), name))
		if err != nil {
			t.Fatal(err)
		}
		pages = append(pages, page...)
	}
	const granted = "expect_larger_token"
	type step struct{ command, before, after string }
	steps := []step{
		{command: "cluster init ~/cluster"},
		{command: "set_up() {"},
		{command: "cluster bootstrap", after: granted},
		{command: "roll_out restart", after: granted},
		{command: "gen-token && cat", before: "retired=$(cat ~/cluster/client/token)",
			after: granted + `; log_in_with "$retired"`},
		{command: "head -n 1", after: granted + `; expect_retired "$retired"`},
		{command: "admin-token", after: "await_whole"},
		{command: "gen-token >>", after: granted},
		{command: "tac", after: granted},
		{command: "head -n 1", after: "await_whole; " + granted},
		{command: "cluster renew", after: granted},
		{command: "cluster renew --new-ca", after: granted},
		{command: "cluster renew", after: granted},
		{command: "cluster renew --drop-old-ca", after: granted},
		{command: "set_up 10.0.0.2", before: "cut_power; " + granted + "; cut_power 2; " + granted, after: granted},
		{command: "bootstrap --after-loss", before: "cut_power 2 3", after: granted},
		{command: "bootstrap --after-loss --max-lease", before: "cut_power 1 2 3", after: granted},
		{command: "cluster replace", before: "lose_machine 2", after: "await_whole; " + granted},
		{command: "set_up 10.0.0.5", after: granted + "; expect_voters 5; expect_longest_lease 2"},
		{command: "systemctl disable", after: granted + "; expect_voters 3; expect_wiped 4 5"},
		{command: "--start-over --max-lease 120s", after: granted + "; expect_longest_lease 4"},
		{command: "can-stop --all"},
		{command: "cluster init ~/cluster", before: "write_seat_folders", after: "expect_converted"},
		{command: "init --after-loss", after: "expect_waiting cluster2; " + granted},
		{command: "mv ~/cluster2", after: "roll_out restart; " + granted},
	}
	blocks := regexp.MustCompile("(?ms)^```sh\n(.*?)^```$").FindAllStringSubmatch(string(pages), -1)
	if len(blocks) != len(steps) {
		t.Fatalf("the pages have %d blocks of commands, and this test knows %d", len(blocks), len(steps))
	}
	for i, s := range steps {
		block := blocks[i][1]
		if !strings.Contains(block, s.command) {
			t.Fatalf("block %d does not have %q:\n%s", i+1, s.command, block)
		}
		// A shorter lease shortens the pauses. A failure inside a list with && would not end the script by itself.
		block = strings.NewReplacer("60s", "2s", "120s", "4s").Replace(block) + "[ $? = 0 ]"
		script = append(script, s.before+"\n"+block+"\n"+s.after)
	}
	return script
}

// deploy/package/test-cluster runs the same page with the package and systemd. Without LONG=1, this test ends after
// the first lock.
func TestChaosTheCommandsOfTheClusterPage(t *testing.T) {
	parallelChaos(t)
	script := clusterPageScript(t)
	if !long() {
		script = script[:3]
	}
	host, home := fault.NewHost(t), t.TempDir()
	if err := os.Mkdir(filepath.Join(home, "bin"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(rig.Binary(t), filepath.Join(home, "bin", "ticketing")); err != nil {
		t.Fatal(err)
	}
	machines := filepath.Join(rig.Root(t), "cmd", "internal", "test", "chaos", "testdata", "machines.sh")
	cmd := rig.CommandOf(t, "bash", []string{"HOME=" + home}, "-vc", ". \"$0\"\n"+strings.Join(script, "\n"))
	cmd.Args = append(cmd.Args, machines)
	// As process 1, the shell reaps the nodes, and takes them with it when it ends.
	cmd.Dir, cmd.SysProcAttr = home, &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID}
	var output rig.Buffer
	cmd.Stdout, cmd.Stderr = &output, &output
	var shell *rig.Running
	host.Do(func() { shell = rig.StartCommand(t, cmd) })
	select {
	case <-shell.Ended:
	case <-time.After(12 * time.Minute):
		shell.Kill()
	}
	t.Log(output.String())
	if !shell.ProcessState.Success() {
		t.Errorf("the commands of the page end with %v", shell.ProcessState)
	}
}
