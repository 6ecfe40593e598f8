package pagetest

import (
	"context"
	"time"

	"ticketing.internal/client"
)

func testLead(l *lab) {
	s := l.start(l.newServer())
	stand := func(name string) {
		work := func(ctx context.Context, _ *client.Leadership) error {
			<-ctx.Done()
			return nil
		}
		go s.connect(name).Lead(l.Context(), "scheduler", client.Forever, 9*time.Second, work)
	}
	stand("anna")
	p := l.open(s.admin)
	p.shows("holders", `scheduler lead anna – [\d.]+ s$`)
	p.shows("holders-note", `an old lead may be missing`)
	stand("ben")
	p.shows("queues", `scheduler lead 1 anna`)
	stand("cleo")
	p.shows("queues", `scheduler lead 2 anna 127\S+ – [\d.]+ s$`)
	p.value(`document.querySelector('#queues a').click()`)
	p.shows("key-title", `^Lead “scheduler”$`)
	p.shows("key", `anna 127\S+ [\d.]+ s Candidates, in order Place Candidate 1. ben \S+ 2. cleo \S+ Its last`)
}
