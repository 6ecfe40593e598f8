package nodes

import (
	"slices"
	"strings"
	"testing"

	"ticketing.internal/auth"
)

func TestListAsPeopleTypeIt(t *testing.T) {
	want := []string{"a:5325", "10.0.0.2:6325", "[fd00::3]:5325"}
	for _, text := range []string{
		"a,10.0.0.2:6325,fd00::3",
		"a:5325,10.0.0.2:6325,[fd00::3]",
		" a , 10.0.0.2:6325 ,\t[fd00::3]:5325 ,\r\n",
		`"a,10.0.0.2:6325,fd00::3"` + "\r",
		`'a', '10.0.0.2:6325', 'fd00::3'`,
		"\ufeffa,\u00a010.0.0.2:6325,,fd00::3",
		"a\r\n10.0.0.2:6325\r\nfd00::3\r\n",
		"[a, 10.0.0.2:6325, fd00::3]",
	} {
		list, err := FromEnv(auth.Environment{Variable: text})
		if got := Peers(list); err != nil || !slices.Equal(got, want) {
			t.Errorf("%q: %q, %v", text, got, err)
		}
	}
}

func TestWrongListsNameTheCause(t *testing.T) {
	for text, want := range map[string]string{
		",":                        "there is no address",
		"a,b":                      "3 or 5 nodes",
		"a,b,c,d":                  "not 4",
		"a b c":                    "commas between",
		"a;b;c":                    "semicolons",
		"a,b,c # the nodes":        "no spaces",
		`["a","b","c"]`:            "quotes",
		"[a:6325,b:6325,c:6325]":   "brackets",
		"a,b,A:5325":               "hosts 1 and 3 are both",
		"a,b,b:5425":               "two seats would listen on b:5325",
		"a,b,c:80":                 "use another peer port",
		"a:5225,b:5225,c:5225":     "leave the ports out",
		"a,b,tcp://c":              "without a scheme",
		"a,b,0.0.0.0":              "not a wildcard",
		"a,b,10.0.0.03":            "ambiguous",
		"a,LOCALHOST,c":            "every machine would take seat 2",
		"a,localhost.,c":           "every machine would take seat 2",
		"10.0.0.1,10.0.0.2,::1":    "every machine would take seat 3",
		"127.0.1.1,b,127.0.0.1":    "every machine would take seat 1",
		"::ffff:127.0.0.1,b,c,d,e": "every machine would take seat 1",
	} {
		_, err := FromEnv(auth.Environment{Variable: text})
		if err == nil || !strings.Contains(err.Error(), want) || !strings.HasPrefix(err.Error(), Variable) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}
