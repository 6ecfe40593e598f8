package nodes

import (
	"os"
	"regexp"
	"testing"

	"ticketing.internal/auth"
)

func TestTheReferenceShowsEachDerivedDefault(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/reference.md")
	if err != nil {
		t.Fatal(err)
	}
	list, err := FromEnv(auth.Environment{Variable: "10.0.0.1,10.0.0.2,10.0.0.3"})
	if err != nil {
		t.Fatal(err)
	}
	environ, derived := ServerEnviron(nil, list, 1)
	for _, name := range derived {
		value := regexp.QuoteMeta(auth.NewEnvironment(environ)[name])
		row := regexp.MustCompile(`(?m)^\| ` + name + ` \| (` + value + ` with|\[from) TICKETING_NODES`)
		if !row.Match(page) {
			t.Errorf("the reference lacks the default that TICKETING_NODES gives to %s: "+
				"change documentedDefault in server/config/variables_test.go", name)
		}
	}
}
