//go:build unix

// Command ticketing-server is `ticketing server` without the other commands.
//
// Most of a server's resident memory is the program's own file, so this program imports only what a
// server needs. The architecture test holds it to that.
package main

import (
	"os"

	"ticketing.internal/cmd/internal/cli"
	"ticketing.internal/cmd/internal/release"
	"ticketing.internal/cmd/internal/servercmd"
)

// The linker sets these (-X main.version=...). They are empty in a plain go build.
var version, commit string

func main() {
	p := &cli.Process{Environ: os.Environ(), Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr}
	if cli.AsksForVersion(os.Args[1:]) {
		err := p.Print(release.ThisBuild(version, commit).Text())
		os.Exit(cli.ExitCodeOr(err, cli.ExitNegative))
	}
	err := p.Run(commands, nil, append([]string{"server"}, os.Args[1:]...))
	os.Exit(cli.ExitCodeOr(err, cli.ExitNegative))
}

func commands() []*cli.Command {
	return []*cli.Command{servercmd.Command(release.ThisBuild(version, commit).Version)}
}
