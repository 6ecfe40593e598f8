// Package reference lets a test compare a table of docs/reference/reference.md with the code, and write the table if
// REWRITE=1 is set. A table is known by its head, which is its first two lines.
package reference

import (
	"os"
	"strings"
	"testing"
)

// path leads to the page from a package that is two folders deep, as all callers are.
const path = "../../docs/reference/reference.md"

// CheckTable fails the test unless the table has exactly these rows. With REWRITE=1, it writes them into the page.
func CheckTable(t *testing.T, head, rows string) {
	t.Helper()
	before, present, after := cutTable(t, head)
	if present == rows {
		return
	}
	if os.Getenv("REWRITE") == "" {
		t.Fatalf("a table of docs/reference/reference.md is out of date. To write it, run this test with REWRITE=1. "+
			"It should be\n%s%s", head, rows)
	}
	if err := os.WriteFile(path, []byte(before+head+rows+after), 0o644); err != nil {
		t.Fatal(err)
	}
}

// Meaning returns the last cell of the row that begins with name. People write that cell, so the test fails without it.
func Meaning(t *testing.T, head, name string) string {
	t.Helper()
	_, rows, _ := cutTable(t, head)
	for row := range strings.Lines(rows) {
		cells := strings.Split(strings.TrimSuffix(row, " |\n"), " | ")
		if meaning := cells[len(cells)-1]; cells[0] == "| "+name && meaning != "" {
			return meaning
		}
	}
	t.Errorf("docs/reference/reference.md does not explain %s: fill in the last cell of its row", name)
	return ""
}

// cutTable returns the page before the head, the rows of the table, and the rest of the page.
func cutTable(t *testing.T, head string) (before, rows, after string) {
	t.Helper()
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, hasHead := strings.Cut(string(page), head)
	rows, after, hasEnd := strings.Cut(rest, "\n\n")
	if !hasHead || !hasEnd {
		t.Fatalf("docs/reference/reference.md has no table that ends with an empty line, and begins with\n%s", head)
	}
	return before, rows + "\n", "\n" + after
}
