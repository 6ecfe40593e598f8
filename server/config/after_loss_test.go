package config

import (
	"regexp"
	"strings"
	"testing"
)

func TestAfterLossReachesTheNodeAndTheList(t *testing.T) {
	for value, want := range map[string]struct{ refound, majority bool }{
		"wait":             {false, false},
		"refound":          {true, false},
		"refound-majority": {true, true},
		"Refound-Majority": {true, true},
	} {
		c, err := Read(nodeEnv("TICKETING_WHEN_EMPTY=wait", "TICKETING_SEAT=1", "TICKETING_PEERS=a:1,b:1,c:1",
			"TICKETING_AFTER_LOSS="+value), secretFiles(nil))
		if err != nil {
			t.Fatal(err)
		}
		member := c.NodeConfig(1).Member
		if c.Cluster.Refound != want.refound || member.Refound != want.refound ||
			member.RefoundMajority != want.majority {
			t.Errorf("%s: Refound is %v, and RefoundMajority is %v", value, member.Refound, member.RefoundMajority)
		}
		var list strings.Builder
		c.List(&list, "")
		if !regexp.MustCompile(`TICKETING_AFTER_LOSS +` + strings.ToLower(value) + `\s`).MatchString(list.String()) {
			t.Errorf("%s is not listed:\n%s", value, &list)
		}
	}
}

func TestRefoundingByAMajorityNeedsNodesThatWait(t *testing.T) {
	_, err := Read(nodeEnv("TICKETING_AFTER_LOSS=refound-majority"), secretFiles(nil))
	problems := problemsOf(t, err)
	if len(problems) != 1 || !strings.Contains(problems[0], "refound-majority needs TICKETING_WHEN_EMPTY=wait") {
		t.Errorf("the problems are %q", problems)
	}
}
