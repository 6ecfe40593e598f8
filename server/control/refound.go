package control

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"ticketing.internal/raft"
	"ticketing.internal/server/internal/succession"
	"ticketing.internal/server/node/engine"
	"ticketing.internal/server/node/peer"
	"ticketing.internal/wire"
)

// Loss says whether a cluster is lost and can be refounded, by what its nodes answer.
type Loss struct {
	Possible bool       `json:"possible"`
	Why      string     `json:"why"`  // not, and what to do; empty if it is possible
	Seat     int        `json:"seat"` // that stands in the way; 0: none in particular
	Nodes    []LossNode `json:"nodes"`
	// VacantSeats take no part in a refounding that is possible. Their nodes join the new cluster when they return.
	VacantSeats []int `json:"vacant_seats,omitempty"`

	survey *succession.Survey
}

// LossNode is what one address has answered.
type LossNode struct {
	Seat     int    `json:"seat"` // 0: unknown
	PeerAddr string `json:"peer_addr"`
	// State is no_answer, older_version, empty, restarted, founding, no_leader, has_leader or not_in_roster.
	State            string `json:"state"`
	Error            string `json:"error,omitempty"`  // why there is no answer
	Domain           string `json:"domain,omitempty"` // hex
	RosterGeneration uint64 `json:"roster_generation"`
}

const (
	// confirmPause is the time between the two surveys that must agree.
	confirmPause = 2 * time.Second
	// surveyLimit is how long a node may take to answer a survey.
	surveyLimit = 3 * time.Second
	// foundLimit is how long a node may take to put the credential of a successor on its disk.
	foundLimit = 15 * time.Second
)

// SurveyLoss asks all seats whether the cluster can be refounded. It changes nothing. It says yes only when two rounds
// of answers, 2 s apart, agree.
func (c *Client) SurveyLoss(ctx context.Context) (*Loss, error) {
	var earlier *succession.Survey
	for {
		survey, err := c.surveySeats(ctx)
		if earlier != nil && ctx.Err() != nil { // this round was cut short, and knows less
			const why = "the answers of the nodes kept changing: wait until all nodes run, or give a longer --timeout"
			return &Loss{Why: why, Nodes: lossNodes(earlier)}, nil
		}
		if err != nil {
			return nil, err
		}
		loss := &Loss{Nodes: lossNodes(survey), survey: survey}
		if obstacle := survey.Obstacle(); obstacle != nil {
			loss.Why, loss.Seat = obstacle.Why, int(obstacle.Seat)
			return loss, nil
		}
		if loss.Possible = survey.Confirms(earlier); loss.Possible {
			loss.VacantSeats = vacantSeats(survey)
			return loss, nil
		}
		earlier = survey
		pause(ctx, confirmPause)
	}
}

// vacantSeats returns the seats that are not among the founders of a survey.
func vacantSeats(survey *succession.Survey) (vacant []int) {
	founders := survey.Founders()
	for i := range survey.Roster().Seats {
		if !founders.Has(raft.Seat(i + 1)) {
			vacant = append(vacant, i+1)
		}
	}
	return vacant
}

// pause waits for span, and reports false if ctx ends before.
func pause(ctx context.Context, span time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(span):
		return true
	}
}

// surveySeats is askSeats that fails if no node answers.
func (c *Client) surveySeats(ctx context.Context) (*succession.Survey, error) {
	survey := c.askSeats(ctx)
	if problems := problemsOf(survey); len(problems) == len(survey.Answers) {
		return nil, worst(problems)
	}
	return survey, nil
}

// askSeats asks the given peers, and then the seats that they name.
func (c *Client) askSeats(ctx context.Context) *succession.Survey {
	survey := new(succession.Survey)
	for addrs := survey.Unasked(c.peers); len(addrs) > 0; addrs = survey.Unasked(c.peers) {
		var asking sync.WaitGroup
		var mu sync.Mutex
		for _, addr := range addrs {
			asking.Go(func() {
				ctx, cancel := context.WithTimeout(ctx, surveyLimit)
				defer cancel()
				reply, err := c.askNext(ctx, addr, 0, &wire.ControlRequest{Kind: wire.ControlSurvey})
				mu.Lock()
				defer mu.Unlock()
				survey.Add(addr, &reply, err, errors.Is(err, peer.ErrOlderNode), c.clock.Wall().UnixMilli())
			})
		}
		asking.Wait()
	}
	return survey
}

// problemsOf returns the error of each address at which no node has answered.
func problemsOf(survey *succession.Survey) (problems []error) {
	for _, a := range survey.Answers {
		if a.Report == nil && !a.Older {
			problems = append(problems, a.Err)
		}
	}
	return problems
}

// lossNodes describes the answers of a survey, by seat. Other names of the roster's nodes are left out.
func lossNodes(survey *succession.Survey) (nodes []LossNode) {
	seats, seated := survey.Roster().Seats, survey.Seats()
	var found []*LossNode // Sorting pointers needs no copy of the generic sort for this type.
	for _, a := range survey.Answers {
		seat := 1 + slices.IndexFunc(seats, func(s raft.RosterSeat) bool { return s.PeerAddr == a.Addr })
		node := LossNode{Seat: seat, PeerAddr: a.Addr, State: stateOf(&a)}
		switch r := a.Report; {
		case r == nil:
			node.Error = a.Err.Error()
		case seat == 0 && slices.ContainsFunc(seated, func(s *succession.Report) bool { return s.Self == r.Self }):
			continue
		default:
			if seat == 0 && len(seats) > 0 {
				node.State = "not_in_roster"
			}
			node.Seat = int(r.Seat)
			node.Domain = hex.EncodeToString(r.Domain[:])
			node.RosterGeneration = r.Roster.Generation
		}
		found = append(found, &node)
	}
	slices.SortFunc(found, func(a, b *LossNode) int {
		return cmp.Or(a.Seat-b.Seat, strings.Compare(a.PeerAddr, b.PeerAddr))
	})
	for _, node := range found {
		nodes = append(nodes, *node)
	}
	return nodes
}

func stateOf(a *succession.Answer) string {
	switch r := a.Report; {
	case a.Older:
		return "older_version"
	case r == nil:
		return "no_answer"
	case r.HearsLeader:
		return "has_leader"
	case r.InRaft:
		return "no_leader"
	case r.Founding:
		return "founding"
	case r.Standing != nil && !r.Standing.HasState:
		return "empty"
	}
	return "restarted"
}

// Refound hands the credential of a new domain to every seat that is not vacant, and returns that domain in hex. loss
// is of SurveyLoss, and says that it is possible. Each node then restarts, by itself or by its supervisor. After an
// error some seats may have taken the credential: the next attempt mends that. A deadline of ctx does not cut it short.
func (c *Client) Refound(ctx context.Context, loss *Loss) (domain string, err error) {
	if !loss.Possible || loss.survey == nil {
		return "", fmt.Errorf("%w: %s", ErrRejected, loss.Why)
	}
	var successor raft.Domain
	rand.Read(successor[:])
	handovers, err := loss.survey.Found(c.secrets, successor, c.clock.Wall().UnixMilli())
	if err != nil {
		return "", err
	}
	for i, h := range handovers {
		if err := c.handOver(ctx, h); err != nil {
			if i > 0 {
				err = fmt.Errorf("%w; the seats above it have taken the new cluster, and start again", err)
			}
			return "", fmt.Errorf("%w; run `ticketing cluster refound` again", err)
		}
	}
	return hex.EncodeToString(successor[:]), nil
}

func (c *Client) handOver(ctx context.Context, h succession.Handover) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), foundLimit)
	defer cancel()
	reply, err := c.askNext(ctx, h.Addr, 0, h.Request)
	switch {
	case err != nil:
		return fmt.Errorf("seat %d: %w", h.Seat, err)
	case reply.Code != wire.ControlDone:
		return fmt.Errorf("%w: seat %d (%s) %s", ErrRejected, h.Seat, h.Addr, reply.Text)
	}
	return nil
}

// AwaitDomain waits until a seat of loss leads that domain (hex) and has opened it, and returns its status. It reports
// false if ctx ends before.
func (c *Client) AwaitDomain(ctx context.Context, loss *Loss, domain string) (status engine.Status, open bool) {
	for loss.survey != nil && pause(ctx, retryPause) {
		seats, founders := loss.survey.Roster().Seats, loss.survey.Founders().Seats()
		for i, seat := range founders {
			status = c.statusOf(ctx, seats[seat-1].PeerAddr, len(founders)-i)
			serves := status.Ready || status.NotReadyCode == engine.NotReadyRecovering
			if status.Domain == domain && status.Role == raft.RoleLeader.String() && serves {
				return status, true
			}
		}
	}
	return status, false
}
