package fencetest

import (
	"bufio"
	"database/sql"
	"fmt"
	"io"
	"log"
	"os"
	"os/exec"
	"testing"

	"ticketing.internal/client/fence"
)

// schemaRole is the first argument of a copy of the test binary that makes the table. The driver, the data source and
// the statement follow.
const schemaRole = "make-schema"

func TestMain(m *testing.M) {
	if len(os.Args) == 3 && os.Args[1] == checkRole {
		if err := checkThreeTokens(os.Args[2]); err != nil {
			log.Fatal(err)
		}
		return
	}
	if len(os.Args) != 5 || os.Args[1] != schemaRole {
		os.Exit(m.Run())
	}
	db, err := sql.Open(os.Args[2], os.Args[3])
	if err != nil {
		log.Fatal(err)
	}
	for requests := bufio.NewScanner(os.Stdin); requests.Scan(); {
		_, err := db.Exec(os.Args[4])
		fmt.Println(err)
	}
}

// schemaAtOnce has two processes make the table at the same moment, many times. It leaves the table behind.
func schemaAtOnce(t *testing.T, dialect fence.Dialect, driver, source string) {
	var inputs []io.Writer
	var outputs []*bufio.Scanner
	for range 2 {
		cmd := exec.Command(os.Args[0], schemaRole, driver, source, fence.Schema(dialect))
		cmd.Stderr = os.Stderr
		input, err := cmd.StdinPipe()
		if err != nil {
			t.Fatal(err)
		}
		output, err := cmd.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		defer cmd.Wait()
		defer input.Close()
		inputs = append(inputs, input)
		outputs = append(outputs, bufio.NewScanner(output))
	}
	db := open(t, driver, source)
	for round := range 30 {
		must(t, db, "DROP TABLE IF EXISTS ticketing_fence")
		for _, input := range inputs {
			fmt.Fprintln(input)
		}
		for _, output := range outputs {
			if !output.Scan() || output.Text() != "<nil>" {
				t.Errorf("round %d: %q", round, output.Text())
			}
		}
	}
}
