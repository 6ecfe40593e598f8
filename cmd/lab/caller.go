//go:build linux

package main

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"

	"ticketing.internal/cmd/internal/test/rig"
)

// A caller is a process that takes locks through a client library. It answers each line that it reads with the number
// of locks that it has taken, and the seconds that this took. It ends with the scenario.
type caller struct {
	cmd       *exec.Cmd
	questions io.WriteCloser
	answers   *bufio.Reader
}

func startCaller(cmd *exec.Cmd) *caller {
	questions, err := cmd.StdinPipe()
	must(err)
	answers, err := cmd.StdoutPipe()
	must(err)
	cmd.Stderr = os.Stderr
	must(rig.Tie(cmd).Start())
	return &caller{cmd, questions, bufio.NewReader(answers)}
}

func (c *caller) ask(question string) (locks, seconds float64) {
	_, err := fmt.Fprintln(c.questions, question)
	if err == nil {
		_, err = fmt.Fscanln(c.answers, &locks, &seconds)
	}
	if err != nil {
		must(fmt.Errorf("asking %s for its locks and seconds: %w", c.cmd, err))
	}
	return locks, seconds
}
