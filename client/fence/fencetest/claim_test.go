package fencetest

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// claimPage is where the statements stand that are tested here.
const claimPage = "../../../docs/recipes.md"

// claims are the statements of the page, by the name in front of each; "" is the table.
func claims(t *testing.T) map[string]string {
	t.Helper()
	page, err := os.ReadFile(claimPage)
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(page), "## Long jobs\n")
	_, rest, _ = strings.Cut(rest, "\n```sql\n")
	block, _, found := strings.Cut(rest, "\n```\n")
	if !found {
		t.Fatalf("%s has no SQL about work that is longer than the longest lease", claimPage)
	}
	statements := map[string]string{}
	name := regexp.MustCompile(`^-- (\w+): .*\n`)
	for _, part := range strings.Split(block, "\n\n") {
		if m := name.FindStringSubmatch(part); m != nil {
			statements[m[1]] = strings.TrimPrefix(part, m[0])
		} else {
			statements[""] = part
		}
	}
	for _, want := range []string{"", "claim", "keep", "finish"} {
		if statements[want] == "" {
			t.Fatalf("%s has no statement %q in:\n%s", claimPage, want, block)
		}
	}
	return statements
}

// claimant is a process that wants the job s.key and has held the lock with a token.
type claimant struct {
	*suite
	statements map[string]string
	level      sql.IsolationLevel
	token      int64
}

// do runs a statement in tx, and reports whether a row came back. A serialization failure is an error.
func (c *claimant) do(tx *sql.Tx, statement string) (bool, error) {
	var column any
	err := tx.QueryRow(c.statements[statement], c.key, c.token).Scan(&column)
	if errors.Is(err, sql.ErrNoRows) {
		return false, nil
	}
	return err == nil, err
}

// whole runs a statement in a transaction of its own, again and again after a serialization failure, and then write in the same one.
func (c *claimant) whole(statement string, write func(tx *sql.Tx) error) bool {
	c.Helper()
	for {
		tx, err := c.db.BeginTx(context.Background(), &sql.TxOptions{Isolation: c.level})
		if err != nil {
			c.Error(err)
			return false
		}
		ok, err := c.do(tx, statement)
		if ok && write != nil {
			err = write(tx)
		}
		if ok && err == nil {
			err = tx.Commit()
		}
		tx.Rollback()
		if serialization(err) {
			continue
		}
		if err != nil {
			c.Errorf("%s: %v", statement, err)
		}
		return ok && err == nil
	}
}

func (c *claimant) expectWhole(statement string, want bool) {
	c.Helper()
	if got := c.whole(statement, nil); got != want {
		c.Errorf("%s with token %d: %v, want %v", statement, c.token, got, want)
	}
}

// elapse lets the minute of a claim pass.
func (s *suite) elapse() {
	s.Helper()
	must(s.T, s.db, `UPDATE claim SET until = until - interval '2 minutes' WHERE job = $1`, s.key)
}

// The statements of docs/recipes.md for work that is longer than the longest lease.
func TestClaim(t *testing.T) {
	statements := claims(t)
	db := postgres(t)
	must(t, db, account)
	must(t, db, `CREATE TABLE history (n bigserial, key text, token bigint)`)
	must(t, db, statements[""])
	tests := []struct {
		name string
		test func(s *suite, with func(token int64) *claimant)
	}{
		{"from claim to finish", claimToFinish},
		{"a paused owner", pausedOwner},
		{"an owner paused in its transaction", ownerInTransaction},
		{"a claimant that was paused", pausedClaimant},
		{"claimants at the same time", claimantsTogether},
		{"owners that are overtaken at any time", overtakenOwners},
	}
	for _, level := range levels {
		for _, tt := range tests {
			t.Run(fmt.Sprintf("%v/%s", level, tt.name), func(t *testing.T) {
				s := &suite{t, db, t.Name()}
				tt.test(s, func(token int64) *claimant { return &claimant{s, statements, level, token} })
			})
		}
	}
}

func claimToFinish(s *suite, with func(int64) *claimant) {
	owner, other := with(5), with(6)
	owner.expectWhole("claim", true)
	other.expectWhole("claim", false)
	for range 3 {
		owner.expectWhole("keep", true)
	}
	s.elapse() // nobody has claimed it meanwhile
	owner.expectWhole("keep", true)
	other.expectWhole("claim", false)
	owner.expectWhole("finish", true)
	owner.expectWhole("keep", false) // a renewal that comes late does not open the job again
	s.elapse()
	with(7).expectWhole("claim", false)
}

// The accident: an owner is paused past its claim between any two of its steps, and another works meanwhile.
func pausedOwner(s *suite, with func(int64) *claimant) {
	paused, next := with(5), with(6)
	paused.expectWhole("claim", true)
	must(s.T, s.db, `INSERT INTO account VALUES ($1, 0, 'before')`, s.key)
	tx := s.begin(paused.level)
	var n int // the snapshot is taken by the first statement
	if err := tx.QueryRow(`SELECT count(*) FROM account`).Scan(&n); err != nil {
		s.Fatal(err)
	}
	s.elapse()
	next.expectWhole("claim", true)
	next.whole("keep", func(tx *sql.Tx) error {
		s.write(tx, 6, "by the next owner")
		return nil
	})
	if ok, err := paused.do(tx, "keep"); ok || err != nil && !(snapshots(paused.level) && serialization(err)) {
		s.Errorf("the paused owner goes on: %v, %v", ok, err)
	}
	tx.Rollback()
	paused.expectWhole("keep", false) // and when it tries again
	paused.expectWhole("finish", false)
	paused.expectWhole("claim", false)
	next.expectWhole("finish", true)
	s.expect("by the next owner")
}

// Whoever claims waits for the end of a transaction in which the owner writes, and finds the claim renewed.
func ownerInTransaction(s *suite, with func(int64) *claimant) {
	owner, next := with(5), with(6)
	owner.expectWhole("claim", true)
	s.elapse()
	tx := s.begin(owner.level)
	if ok, err := owner.do(tx, "keep"); !ok || err != nil {
		s.Fatal(ok, err)
	}
	claimed := make(chan bool, 1)
	go func() { claimed <- next.whole("claim", nil) }()
	s.awaitBlocked()
	s.write(tx, 5, "by the owner")
	if err := tx.Commit(); err != nil {
		s.Fatal(err)
	}
	if <-claimed {
		s.Error("the job was claimed while its owner was at work")
	}
	s.expect("by the owner")
}

// It held the lock, was paused before it claimed, and wakes up when the claim of its successor has run out.
func pausedClaimant(s *suite, with func(int64) *claimant) {
	with(6).expectWhole("claim", true)
	s.elapse()
	with(5).expectWhole("claim", false)
	with(7).expectWhole("claim", true)
}

func claimantsTogether(s *suite, with func(int64) *claimant) {
	for round := range int64(20) {
		var won atomic.Int64
		var all sync.WaitGroup
		for i := range int64(8) {
			all.Go(func() {
				if with(1+10*round+i).whole("claim", nil) {
					won.Add(1)
				}
			})
		}
		all.Wait()
		if won.Load() != 1 {
			s.Fatalf("round %d: %d of them have the job", round, won.Load())
		}
		s.elapse()
	}
}

// Owners work, and lose their claims at any moment: what was committed was committed in the order of tokens.
func overtakenOwners(s *suite, with func(int64) *claimant) {
	var tokens, owners atomic.Int64
	var workers sync.WaitGroup
	for i := range 6 {
		random := rand.New(rand.NewPCG(uint64(i), 1))
		workers.Go(func() {
			for range 40 {
				c := with(tokens.Add(1))
				if random.IntN(2) == 0 {
					s.elapse()
				}
				if !c.whole("claim", nil) {
					continue
				}
				owners.Add(1)
				for range 5 {
					if !c.whole("keep", func(tx *sql.Tx) error {
						_, err := tx.Exec(`INSERT INTO history (key, token) VALUES ($1, $2)`, s.key, c.token)
						return err
					}) {
						break
					}
				}
			}
		})
	}
	workers.Wait()
	var disorder, overtaken int
	err := s.db.QueryRow(`SELECT count(*) FILTER (WHERE token < before), count(DISTINCT token) FILTER (WHERE steps < 5) FROM
		(SELECT token, lag(token) OVER (ORDER BY n) AS before, count(*) OVER (PARTITION BY token) AS steps FROM history WHERE key = $1) h`,
		s.key).Scan(&disorder, &overtaken)
	if err != nil || disorder > 0 || overtaken == 0 || owners.Load() < 10 {
		s.Errorf("%d steps came behind those of a later owner; %d owners, of which %d were overtaken; %v", disorder, owners.Load(), overtaken, err)
	}
}
