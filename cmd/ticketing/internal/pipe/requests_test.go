package pipe

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"time"
	"unicode"
	"unicode/utf8"

	"ticketing.internal/client"
	"ticketing.internal/wire"
)

// FuzzRequests checks that the answers are the same however the input is cut, that a line gets at most one short
// answer, and that an accepted request is within the limits of the protocol. The first "~" stands for so many zeros
// that its line is too long.
func FuzzRequests(f *testing.F) {
	f.Add("\ufefffeatures f\r\nacquire 1 5 +30 order-1234\nrelease 1\ncancel 2\nleave 3\n")
	f.Add("lead é forever 15 name\nlead 2 0 1e1 name 0.001\nlead 3 NaN 0x1p4 shard 1\nacquire 4 0 0 k\n")
	f.Add("release ~\nrelease 1\nacquire 1 5 30 ~")
	f.Add("release -\nrelease \x1b[2J\n\nacquire 1 5 30 cut")
	f.Fuzz(func(t *testing.T, input string) {
		for line := range strings.SplitSeq(input, "\n") {
			if words := strings.SplitN(line, " ", 5); len(words) == 5 {
				checkRequest(t, words[0], words[1:], false)
				checkRequest(t, words[0], words[1:], true)
			}
		}
		input = strings.Replace(input, "~", strings.Repeat("0", maxPipedLine), 1)
		whole := answersTo(t, strings.NewReader(input))
		cut := answersTo(t, iotest.OneByteReader(strings.NewReader(input)))
		if whole != cut || strings.Count(whole, "\n") > strings.Count(input, "\n")+1 {
			t.Fatalf("whole: %q; byte by byte: %q", whole, cut)
		}
		for answer := range strings.SplitSeq(whole, "\n") {
			checkAnswer(t, answer)
		}
	})
}

// answersTo returns the answers of a pipe that starts no acquire, and so needs no server.
func answersTo(t *testing.T, in io.Reader) string {
	s := newPipe(nil)
	s.closed = true
	if err := s.read(in); err != io.EOF {
		t.Fatal(err)
	}
	return string(s.answers.unsent)
}

func checkAnswer(t *testing.T, answer string) {
	if len(answer) > 1024 || !utf8.ValidString(answer) || strings.ContainsFunc(answer, unicode.IsControl) {
		t.Fatalf("the answer is not one short line of text: %q", answer)
	}
}

func checkRequest(t *testing.T, op string, args []string, knowsLimit bool) {
	r, err := parsePipeRequest(op, args, knowsLimit)
	if err != nil {
		checkAnswer(t, err.Error())
		return
	}
	within := func(d time.Duration, leastMillis, mostMillis int64) bool {
		return d >= 0 && d.Milliseconds() >= leastMillis && d.Milliseconds() <= mostMillis
	}
	isLead := op == "lead"
	waitOK := within(r.wait, 0, wire.MaxWaitMillis) || isLead && r.wait == client.Forever
	leaseOK := within(r.lease, wire.MinLeadLeaseMillis, wire.MaxLeaseMillis) ||
		!isLead && within(r.lease, wire.MinLeaseMillis, wire.MaxLeaseMillis)
	limitOK := r.limit == 0 && r.key == args[3] || isLead && knowsLimit && within(r.limit, 1, maxLimitSeconds*1000)
	if !waitOK || !leaseOK || !limitOK || !wire.ValidKey([]byte(r.key)) {
		t.Fatalf("%s %q is accepted as %+v", op, args, r)
	}
}
