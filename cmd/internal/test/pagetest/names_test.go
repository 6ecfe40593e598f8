package pagetest

import (
	"regexp"
	"strings"

	"github.com/go-rod/rod/lib/input"
)

func testRightToLeft(l *lab) {
	s := l.start(l.newServer())
	s.hold("שרת", long, "payroll")
	s.queue("payroll", "خادم")
	p := l.open(s.admin)
	p.search("payroll")
	for id, want := range map[string]string{"key": "שרת.*خادم", "queues": "שרת", "waiting": "خادم", "holding": "שרת"} {
		p.shows(id, want)
		p.is(`[...new Set([...$('`+id+`').querySelectorAll('td > small:not(:only-child)')].map(address =>
			address.previousSibling.getBoundingClientRect().left < address.getBoundingClientRect().left))]`, "true")
	}
}

func testPastedKey(l *lab) {
	s, p := l.payroll()
	p.MustElement("#prefix").MustInput(" payroll ")
	p.shows("holders", `^Key Holder Held for Time left payroll anna \S+ m?s \d+ s$`)
	p.MustElement("#prefix").MustType(input.Enter)
	p.shows("key-view", `^Key “payroll” .*Time left anna `)

	longest := strings.Repeat("k", 128)
	for _, c := range []struct{ key, shown, holder string }{
		{"\ufeffpayroll", `\u{feff}payroll`, "dora"},
		{"payroll\u3000", `payroll\u{3000}`, "emil"},
		{longest, longest, "finn"},
	} {
		s.hold(c.holder, long, c.key)
		p.MustElement("#prefix").MustSelectAllText().MustInput(" " + c.key + "\t").MustType(input.Enter)
		p.shows("key-view", "^Key “"+regexp.QuoteMeta(c.shown)+"” .*Time left "+c.holder)
	}
}
