package cli

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestParseFlags(t *testing.T) {
	type values struct {
		wait  time.Duration
		force bool
		addrs string
	}
	cases := []struct {
		name string
		args string // words with spaces between them
		want values
		rest string
		err  string
	}{
		{name: "nothing"},
		{name: "flags ahead", args: "--wait 2s --force k", want: values{wait: 2 * time.Second, force: true}, rest: "k"},
		{name: "flags behind", args: "k --force --wait=2s", want: values{wait: 2 * time.Second, force: true}, rest: "k"},
		{name: "one dash", args: "-wait 2s k", want: values{wait: 2 * time.Second}, rest: "k"},
		{name: "a bool takes no word", args: "--force k", want: values{force: true}, rest: "k"},
		{name: "a bool with a value", args: "--force=false k", rest: "k"},
		{name: "repeated", args: "--addr a:1 --addr b:2,c:3", want: values{addrs: "a:1,b:2,c:3"}},
		{name: "behind the dashes nothing is a flag", args: "k -- cmd --force -x", rest: "k -- cmd --force -x"},
		{name: "second dashes", args: "k -- cmd -- x", rest: "k -- cmd -- x"},
		{name: "a dash alone", args: "- -- cmd", rest: "- -- cmd"},
		{name: "unknown", args: "k --forse", err: `unknown flag "--forse" (did you mean --force?)`},
		{name: "unknown and far", args: "--zzzzzz", err: `unknown flag "--zzzzzz": --help lists them`},
		{name: "no value", args: "--wait", err: "--wait needs a value"},
		{name: "bad value", args: "--wait soon", err: `--wait "soon": want a duration in the units ms, s, m or h, such as`},
		{name: "bad bool", args: "--force=perhaps", err: `--force "perhaps"`},
		{name: "empty list", args: "--addr ,", err: "--addr"},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			var got values
			var addrs ListFlag
			x := &Command{Name: "x", Takes: KeyAndCommand}
			x.Flags.DurationVar(&got.wait, "wait", 0, "`duration` to wait")
			x.Flags.BoolVar(&got.force, "force", false, "")
			x.Flags.Var(&addrs, "addr", "`address`")
			args, err := x.parse(strings.Fields(c.args))
			if c.err != "" {
				if err == nil || !strings.Contains(err.Error(), c.err) || ExitCodeOr(err, ExitNegative) != ExitUsage {
					t.Fatalf("error %v (exit %d), want %q", err, ExitCodeOr(err, ExitNegative), c.err)
				}
				return
			}
			got.addrs = addrs.String()
			if err != nil || got != c.want || !slices.Equal(args, strings.Fields(c.rest)) {
				t.Errorf("values %+v, arguments %+v, error %v", got, args, err)
			}
		})
	}
	if _, err := new(Command).parse([]string{"k", "--help"}); !errors.Is(err, errHelp) {
		t.Errorf("--help gives %v", err)
	}
}

func TestHint(t *testing.T) {
	for name, want := range map[string]string{
		"realese": " (did you mean release?)",
		"x":       "",
		"foobar":  "",
	} {
		if got := hint(name, []string{"release", "status", "lock"}, ""); got != want {
			t.Errorf("hint for %q: %q, want %q", name, got, want)
		}
	}
}
