package folder

// Nodes that wait for `cluster bootstrap` when their state directory is empty need no credential in their folders.

import (
	"fmt"
	"io"
	"strings"

	"ticketing.internal/auth"
	"ticketing.internal/cmd/internal/cli"
	"ticketing.internal/cmd/internal/nodes"
)

const whenEmpty = "TICKETING_WHEN_EMPTY"

// readWhenEmpty makes the nodes wait if env says so. It leaves the default out of the folders, because a node of 0.2.0
// refuses the variable.
func (s *clusterSetup) readWhenEmpty(env auth.Environment) error {
	switch value := auth.CleanValue(env[whenEmpty]); strings.ToLower(value) {
	case "", "exit":
	case "wait":
		s.settings[whenEmpty], s.reused = "wait", append(s.reused, whenEmpty)
	default:
		return cli.WithExit(cli.ExitConfig, fmt.Errorf("%s=%q: use wait or exit", whenEmpty, value))
	}
	return nil
}

// keepDefaultsOfNodes writes out the settings that the nodes of a cluster with TICKETING_NODES have by default, because
// the folders of seats lack that variable.
func (s *clusterSetup) keepDefaultsOfNodes(env auth.Environment, warnings io.Writer) {
	list, _ := nodes.FromEnv(env) // A list that cannot be read is that of no cluster.
	if list == nil {
		return
	}
	for _, name := range []string{whenEmpty, afterLossName, "TICKETING_LEGACY"} {
		if auth.CleanValue(env[name]) == "" {
			s.settings[name] = derivedValues(list, 1)[name]
		}
	}
	fmt.Fprintf(warnings, "warning: the new folders lack the settings that only node/%s has. If you have added "+
		"any there, add them to each seat\n", seatVariables)
}

// waits reports whether the nodes get TICKETING_WHEN_EMPTY=wait.
func (s *clusterSetup) waits() bool { return s.settings[whenEmpty] != "" }

// bootstrapSteps says how to start a cluster from folders without a credential.
func bootstrapSteps(operatorFile string) string {
	return numberedSteps(
		"Copy the files, and start all nodes: systemctl enable --now ticketing",
		"Load the operator's variables: "+loadCommand(operatorFile),
		"Start the cluster: ticketing cluster bootstrap",
	) + "Its flag --max-lease sets the longest lease, which is 60s by default.\n"
}

func numberedSteps(steps ...string) string {
	var text strings.Builder
	text.WriteString("\nNext steps:\n")
	for i, step := range steps {
		fmt.Fprintf(&text, "%d. %s\n", i+1, step)
	}
	return text.String()
}

// loadCommand returns the shell command that exports the variables of a file.
func loadCommand(file string) string {
	if strings.Trim(file, plainCharacters) != "" || strings.Contains(file, "[") {
		file = "'" + file + "'" // A path with an apostrophe is refused before the steps are printed.
	}
	return "set -a; . " + file + "; set +a"
}
