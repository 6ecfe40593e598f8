package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"unicode"

	"ticketing.internal/auth"
)

// Process is what a command sees of the process that it runs in.
type Process struct {
	Environ []string // read once, in main, and nowhere else
	Stdin   *os.File // handed to children
	Stdout  *os.File // what was asked for
	Stderr  *os.File // what went wrong, and what happens meanwhile
}

// Env returns the variables of the process by name.
func (p *Process) Env() auth.Environment { return auth.NewEnvironment(p.Environ) }

// VariableName returns the name under which Env has an entry NAME=value. It lacks white space and a byte order mark.
func VariableName(entry string) string {
	name, _, _ := strings.Cut(entry, "=")
	return auth.Trim(name)
}

// Print writes text to standard output.
func (p *Process) Print(text string) error {
	_, err := p.Stdout.WriteString(text)
	return err
}

// Run runs the command that args name and returns its error, which it has already printed. It looks among the hidden
// commands first.
func (p *Process) Run(commands Table, hidden HiddenTable, args []string) error {
	name, args := commandName(args)
	if run, ok := hidden[name]; ok {
		return p.report(name, run(p, args))
	}
	found := findCommands(commands, name)
	if len(found) == 0 {
		return p.report("", unknownCommand(commands, name))
	}
	c := found[0]
	parsed, err := c.parse(args)
	switch {
	case errors.Is(err, errHelp):
		describe(p.Stdout, found)
		return nil
	case c.Name != name:
		err = missingSubcommand(name, found)
	case err != nil:
		if name == "server" {
			if misplaced := flagsBeforeCommand(commands, args); misplaced != nil {
				return p.report("", misplaced)
			}
		}
	case c.Takes >= 0 && len(parsed) != c.Takes:
		err = UsageError("wrong number of arguments: want %d, got %q. Usage: %s", c.Takes, parsed, c.usage())
	default:
		// The server refuses unknown variables, and a command that lists none reads none.
		warning := p.Env().UnknownVariables(adminVariables()...)
		if warning != "" && len(c.Environ) > 0 && name != "server" {
			WriteError(p.Stderr, name, warning)
		}
		err = c.Run(p, parsed)
	}
	return p.report(name, err)
}

// adminVariables are read by commands, and by no client.
func adminVariables() []string {
	return []string{"TICKETING_ADMIN_ADDRS", "TICKETING_ADMIN_TOKEN", "TICKETING_ADMIN_TOKEN_FILE"}
}

// missingSubcommand lists the commands of a group, such as cluster.
func missingSubcommand(group string, commands []*Command) error {
	var names []string
	for _, c := range commands {
		names = append(names, strings.TrimPrefix(c.Name, group+" "))
	}
	return UsageError("name a subcommand: %s. ticketing help %s describes them", strings.Join(names, ", "), group)
}

// flagsBeforeCommand explains the order of arguments if a command follows its flags, as in `--addr HOST lock`.
// Otherwise it returns nil.
func flagsBeforeCommand(commands Table, args []string) error {
	for i := range args {
		name, _ := commandName(args[i:])
		if !strings.HasPrefix(args[i], "-") && len(findCommands(commands, name)) > 0 {
			return UsageError("the command goes before its flags: write `ticketing %s FLAGS ...`", name)
		}
	}
	return nil
}

// commandName splits args into the command's name and what is left. Without a name the server is meant.
func commandName(args []string) (string, []string) {
	if len(args) == 0 {
		return "server", nil
	}
	switch first := args[0]; {
	case first == "-h" || first == "-help" || first == "--help":
		return "help", args[1:]
	case first == "-v" || first == "-V" || first == "-version" || first == "--version":
		return "version", args[1:]
	case strings.HasPrefix(first, "-"):
		return "server", args
	case first == "cluster" && len(args) > 1 && args[1] == "help":
		return "help", args[:1]
	case first == "cluster" && len(args) > 1 && !strings.HasPrefix(args[1], "-"):
		return first + " " + args[1], args[2:]
	}
	return args[0], args[1:]
}

// AsksForVersion reports whether args are `version`, `--version` or another spelling of it, and nothing else.
func AsksForVersion(args []string) bool {
	name, rest := commandName(args)
	return name == "version" && len(rest) == 0
}

// Interruptible returns a context that ends when this process is told to end, by one of these signals too, unless nohup has it ignored.
func Interruptible(others ...os.Signal) context.Context {
	ctx, _ := signal.NotifyContext(context.Background(), append(slices.DeleteFunc(others, signal.Ignored), syscall.SIGINT, syscall.SIGTERM)...)
	return ctx
}

// report writes err for a person and returns it.
func (p *Process) report(command string, err error) error {
	if err == nil {
		return nil
	}
	if message := err.Error(); message != "" {
		WriteError(p.Stderr, command, message)
	}
	return err
}

// WriteError writes the line "ticketing COMMAND: MESSAGE". The command may be empty. Control characters other than
// newlines and tabs are escaped, because a message may quote a stranger's answer or certificate.
func WriteError(w io.Writer, command, message string) {
	if command != "" {
		command = " " + command
	}
	fmt.Fprintf(w, "ticketing%s: %s\n", command, escapeControls(message))
}

func escapeControls(text string) string {
	var escaped strings.Builder
	for _, r := range text {
		if unicode.IsControl(r) && r != '\n' && r != '\t' {
			fmt.Fprintf(&escaped, `\x%02x`, r)
		} else {
			escaped.WriteRune(r)
		}
	}
	return escaped.String()
}
