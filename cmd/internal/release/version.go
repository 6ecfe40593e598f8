// Package release knows the number of this source, and describes a program that was built from it.
package release

import (
	"cmp"
	"fmt"
	"runtime"
	"runtime/debug"
	"strings"

	"ticketing.internal/wire"
)

// releaseNumber is the version of this source, and of all packages that are built from it. It ends in "-dev" on
// every commit but a release. Change it with `make version TO=NUMBER`, which also writes the clients' manifests.
const releaseNumber = "0.17.0-dev"

// newestStateFormat is the highest format of docs/internals/state-file.md. A build reads every format up to its newest.
const newestStateFormat = 4

// Build says what this binary is.
type Build struct {
	Version       string   `json:"version"`
	Commit        string   `json:"commit"`
	Go            string   `json:"go"`
	Platform      string   `json:"platform"`
	Protocols     []string `json:"protocols"`
	PeerProtocols []int    `json:"peer_protocols"`
	StateFormats  []int    `json:"state_formats"`
}

// ThisBuild prefers the linker's stamps; if they are empty it reads what the go command recorded.
func ThisBuild(version, commit string) Build {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		info = &debug.BuildInfo{}
	}
	return Build{
		Version:       cmp.Or(version, unstampedVersion(releaseNumber, info)),
		Commit:        cmp.Or(commit, buildSetting(info, "vcs.revision"), "unknown"),
		Go:            runtime.Version(),
		Platform:      runtime.GOOS + "/" + runtime.GOARCH,
		Protocols:     []string{"v1", "v0"},
		PeerProtocols: numbersBetween(wire.PeerVersionLowest, wire.PeerVersion),
		StateFormats:  numbersBetween(1, newestStateFormat),
	}
}

// unstampedVersion is the version of a plain go build or go install. It is a bare release number only if the go
// command knows that the source is unchanged.
func unstampedVersion(number string, info *debug.BuildInfo) string {
	name := "v" + number
	isRelease := !strings.HasSuffix(number, "-dev")
	revision := buildSetting(info, "vcs.revision")
	switch {
	case buildSetting(info, "vcs.modified") == "true":
		return fmt.Sprintf("%s+g%.8s.dirty", name, revision)
	case revision != "" && isRelease:
		return name
	case revision != "":
		return fmt.Sprintf("%s+g%.8s", name, revision)
	case strings.HasPrefix(info.Main.Version, name): // The source came from a module proxy.
		return info.Main.Version
	case isRelease:
		return name + "+unknown"
	}
	return name
}

func buildSetting(info *debug.BuildInfo, key string) string {
	for _, setting := range info.Settings {
		if setting.Key == key {
			return setting.Value
		}
	}
	return ""
}

func numbersBetween(first, last int) (numbers []int) {
	for n := first; n <= last; n++ {
		numbers = append(numbers, n)
	}
	return numbers
}

// Text is the output without --json. Scripts read it by line, so new lines go at the end.
func (b Build) Text() string {
	return fmt.Sprintf(`ticketing %s
commit     %s
go         %s %s
protocols  %s
peer       protocol %d to %d
state      format 1 to %d
`, b.Version, b.Commit, b.Go, b.Platform, strings.Join(b.Protocols, ", "),
		wire.PeerVersionLowest, wire.PeerVersion, newestStateFormat)
}
