//go:build linux || darwin

package gocronlock_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"ticketing.internal/server/servertest"
)

const (
	guidePage = "../../docs/guides/install-clients.md"
	// renamedModule is the path that a team gives to `make rename`.
	renamedModule = "git.example.com/team/renamed.git"
)

// gitConfig makes a folder stand in for the git server, and lets git use no network.
const gitConfig = `[user]
	name = test
	email = test@example.org
[url "file://%s/"]
	insteadOf = https://git.example.com/team/
[protocol]
	allow = never
[protocol "file"]
	allow = always
`

// A team has a copy of the repository on its git server, and a module cache of its own.
type team struct {
	server  string // server is the folder with the repositories.
	environ []string
}

// newTeam commits the files of this checkout, as they are now, to the repository ticketing.git of a new git server.
func newTeam(t *testing.T) *team {
	t.Helper()
	// The team gets all other modules from the cache of this machine.
	cache := new(team).run(t, ".", "go mod download; go env GOMODCACHE")
	home := t.TempDir()
	tm := &team{server: t.TempDir(), environ: []string{
		"GIT_CONFIG_GLOBAL=" + filepath.Join(home, "gitconfig"), "GIT_CONFIG_NOSYSTEM=1",
		"GOENV=off", "GOWORK=off", "GOMODCACHE=" + filepath.Join(home, "modules"),
		"GOFLAGS=-modcacherw " + os.Getenv("GOFLAGS"), // With the same flags, the builds share Go's cache.
		"GOPROXY=file://" + cache + "/cache/download", "GOSUMDB=off", "GOPRIVATE=", "GONOPROXY=",
		// Go itself asks the host about the shorter prefixes of a path. This proxy refuses that on loopback.
		"HTTPS_PROXY=http://127.0.0.1:1", "https_proxy=", "NO_PROXY=", "no_proxy=",
	}}
	writeFile(t, filepath.Join(home, "gitconfig"), fmt.Sprintf(gitConfig, tm.server))
	tm.run(t, "../..", fmt.Sprintf(`
		git init --quiet --initial-branch=main '%[1]s'
		git --git-dir='%[1]s/.git' --work-tree=. add --all
		git -C '%[1]s' commit --quiet --message=first`, filepath.Join(tm.server, "ticketing.git")))
	return tm
}

// run runs a script in a folder, and returns its standard output. Each command must succeed.
func (tm *team) run(t *testing.T, folder, script string, environ ...string) string {
	t.Helper()
	var log strings.Builder
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", script)
	cmd.Dir, cmd.Stderr = folder, &log
	cmd.Env = append(append(os.Environ(), tm.environ...), environ...)
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s\n%v:\n%s", script, err, &log)
	}
	return strings.TrimSpace(string(out))
}

// newProject returns the folder of a new module with this program.
func (tm *team) newProject(t *testing.T, program string) string {
	t.Helper()
	folder := t.TempDir()
	writeFile(t, filepath.Join(folder, "main.go"), program)
	tm.run(t, folder, "go mod init service")
	return folder
}

func writeFile(t *testing.T, path, content string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}

// blocksOf returns the fenced blocks of a page that are in the language.
func blocksOf(t *testing.T, path, language string) (blocks []string) {
	t.Helper()
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for _, match := range regexp.MustCompile("(?ms)^```"+language+"\n(.*?)^```$").FindAllSubmatch(page, -1) {
		blocks = append(blocks, string(match[1]))
	}
	return blocks
}

func TestInstallFromAGitServer(t *testing.T) {
	needsNoGitServer := func(block string) bool { return !strings.Contains(block, "tag") }
	blocks := slices.DeleteFunc(blocksOf(t, guidePage, "sh"), needsNoGitServer)
	if len(blocks) != 6 {
		t.Fatalf("the guide has %d blocks for a git server, but this test runs 6", len(blocks))
	}
	tm := newTeam(t)
	ours := filepath.Join(tm.server, "ticketing.git")
	pushTags, getClient, getGocron, publish, getRenamed := blocks[1], blocks[2], blocks[3], blocks[4], blocks[5]
	// release returns the variables of the guide for the present commit.
	release := func(number string) string {
		commit := tm.run(t, ours, "git rev-parse --short=8 HEAD")
		return strings.NewReplacer("NUMBER", number, "COMMIT", commit).Replace(blocks[0])
	}
	tm.run(t, ours, release("1.1.0")+pushTags)
	scheduler := blocksOf(t, "README.md", "go")[0]

	t.Run("the client", func(t *testing.T) {
		project := tm.newProject(t, blocksOf(t, "../../README.md", "go")[0])
		out := tm.run(t, project, release("1.1.0")+getClient+"go run .", servertest.Start(t).Environ()...)
		if !strings.HasPrefix(out, "holding account-7 with fencing token") {
			t.Errorf("the first program prints %q", out)
		}
	})

	t.Run("the adapter, and an update", func(t *testing.T) {
		project := tm.newProject(t, scheduler)
		tm.run(t, project, release("1.1.0")+getGocron+getClient+"go build")

		tm.run(t, ours, "git commit --quiet --allow-empty --message=second")
		tm.run(t, ours, release("1.2.0")+pushTags)
		modules := tm.run(t, project, release("1.2.0")+getGocron+getClient+"grep ticketing go.mod")
		if strings.Count(modules, "v1.2.0") != 4 {
			t.Errorf("go.mod does not require and replace both modules at the new release:\n%s", modules)
		}
	})

	t.Run("a renamed copy, and its next release", func(t *testing.T) {
		const renamed = "repo=" + renamedModule + "\n"
		settings := release("1.2.0") + renamed
		tm.run(t, tm.server, "git init --bare renamed.git; git clone ticketing.git copy")
		project := tm.newProject(t, strings.ReplaceAll(scheduler, "ticketing.internal", renamedModule))
		publishAndGet := func() (version string) {
			tm.run(t, filepath.Join(tm.server, "copy"), settings+publish)
			return tm.run(t, project, settings+getRenamed+"./ticketing version", "GOBIN="+project)
		}
		publishAndGet()
		publishAndGet() // A team runs the lines again if its push has failed.
		tm.run(t, project, settings+"go get $repo/client/gocron; go build")

		// This release has a new import to rename, and drops a file.
		tm.run(t, ours, `
			git reset --hard
			make version TO=1.99.0
			printf 'package client\nimport "ticketing.internal/wire"\nconst Next = wire.MaxKey\n' >client/next.go
			git mv client/claim.go client/moved.go
			git add --all
			git commit --message=next`)
		settings = release("1.99.0") + renamed
		if version := publishAndGet(); !strings.Contains(version, "v1.99.0") {
			t.Errorf("the command is not that of the next release: %s", version)
		}
		tm.run(t, project, settings+"go build; go doc $repo/client.Next; ! grep replace go.mod")
	})
}

func TestAVendoredModuleBuildsWithoutTheClone(t *testing.T) {
	tm := newTeam(t)
	clone := t.TempDir()
	tm.run(t, clone, "git clone --quiet https://git.example.com/team/ticketing.git .")
	project := tm.newProject(t, blocksOf(t, "../../README.md", "go")[0])
	tm.run(t, project, blocksOf(t, "../../docs/guides/client.md", "sh")[0], "CLONE="+clone)
	if err := os.RemoveAll(clone); err != nil {
		t.Fatal(err)
	}
	tm.run(t, project, "go build", "GOPROXY=off", "GOMODCACHE="+t.TempDir())
}
