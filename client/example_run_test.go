//go:build linux || darwin

package client_test

import (
	"go/ast"
	"go/doc"
	"go/format"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ticketing.internal/server/servertest"
)

// exampleRuns has each example under the name that go/doc gives it, with all that it prints.
var exampleRuns = map[string]struct {
	run  func()
	want string
}{
	"Broker_Do":   {ExampleBroker_Do, "holding billing/account-7\ndone\n"},
	"Broker_Lead": {ExampleBroker_Lead, "importing north.csv\nimporting south.csv\ndone\n"},
	"Broker_Once": {ExampleBroker_Once, "running billing/report\n"},
	"Mutex":       {ExampleMutex, "applying 1.sql\napplying 2.sql\ndone\n"},
	"Ticket_Token": {ExampleTicket_Token,
		"written: the first holder\nwritten: the second holder\nrefused: a delayed write of the first holder\n"},
	"_errors": {Example_errors, "another caller holds the key\ndone\nfix the program or its settings\n"},
}

func TestExamplesRun(t *testing.T) {
	for _, entry := range servertest.Start(t).Environ() {
		name, value, _ := strings.Cut(entry, "=")
		t.Setenv(name, value)
	}
	for name, example := range exampleRuns {
		if got := outputOf(t, example.run); got != example.want {
			t.Errorf("the example %s prints %q, want %q", name, got, example.want)
		}
	}
}

func TestTheFunctionOfTheGuideToJobsRuns(t *testing.T) {
	broker := servertest.Start(t).Broker()
	if got := outputOf(t, func() { reportIfFirst(t.Context(), broker) }); got != "the report is sent\n" {
		t.Errorf("it prints %q", got)
	}
}

// outputOf returns what run prints. The test must not be parallel.
func outputOf(t *testing.T, run func()) string {
	t.Helper()
	file, err := os.Create(filepath.Join(t.TempDir(), "output"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	stdout := os.Stdout
	defer func() { os.Stdout = stdout }()
	os.Stdout = file
	run()
	output, err := os.ReadFile(file.Name())
	if err != nil {
		t.Fatal(err)
	}
	return string(output)
}

// An example's Play is the program that pkgsite shows. It includes each helper of the same file that the example uses,
// and is nil if the example uses one of another file.
func TestExamplesCanBePasted(t *testing.T) {
	names, _ := filepath.Glob("*_test.go")
	positions := token.NewFileSet()
	var files []*ast.File
	for _, name := range names {
		file, err := parser.ParseFile(positions, name, nil, parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}
	examples := doc.Examples(files...)
	if len(examples) != len(exampleRuns) {
		t.Errorf("there are %d examples, but %d are run", len(examples), len(exampleRuns))
	}
	for _, example := range examples {
		if example.Play == nil {
			t.Errorf("the example %s is no complete program", example.Name)
			continue
		}
		var text strings.Builder
		if err := format.Node(&text, positions, example.Play); err != nil {
			t.Fatal(err)
		}
		program := text.String()
		beginsRight := strings.Contains(program, "func main() {\n\tconfig, err := client.FromEnv()")
		const importsAndMain = 2
		if !beginsRight || len(example.Play.Decls) != importsAndMain || strings.Contains(program, "internal/server") {
			t.Errorf("the example %s must begin with FromEnv, without a helper or a server:\n%s", example.Name, program)
		}
	}
}
