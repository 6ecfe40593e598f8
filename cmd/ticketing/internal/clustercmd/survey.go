package clustercmd

// `cluster status` observes here, and judges nothing.

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"net"
	"slices"
	"sync"
	"time"

	"ticketing.internal/auth"
	"ticketing.internal/cmd/internal/cli"
	"ticketing.internal/cmd/internal/nodes"
	"ticketing.internal/cmd/ticketing/internal/diagnosis"
	"ticketing.internal/cmd/ticketing/internal/inspect"
	"ticketing.internal/server/control"
	"ticketing.internal/server/network"
	"ticketing.internal/server/node/engine"
)

const (
	// silenceLimit is how long a port may take to answer.
	silenceLimit = 3 * time.Second
	// leaderPoll is how often the nodes are asked while none of them leads.
	leaderPoll = 250 * time.Millisecond
	// clientGrace is how long client ports may take after the peer ports, if no remote one has answered. A firewall may
	// close them all to this machine, and that must not slow down the look at a healthy cluster.
	clientGrace = 300 * time.Millisecond
	// mostAddresses bounds how many addresses the nodes can have this command ask.
	mostAddresses = 32
)

// surveyor asks all nodes at once, and the further nodes that their answers name.
type surveyor struct {
	client *control.Client
	// seeking ends when a leader has answered, or when none can. dialing ends when client ports no longer matter.
	seeking, dialing context.Context
	stopSeeking      context.CancelFunc
	asks, dials      sync.WaitGroup

	mu sync.Mutex // It guards the survey.
	diagnosis.Survey
}

// surveyCluster observes the cluster at the addresses of --peer or of the environment.
func surveyCluster(
	ctx context.Context, p *cli.Process, client *control.Client, flagged cli.ListFlag,
) (*diagnosis.Survey, error) {
	env := p.Env()
	peers, err := peerAddresses(env, flagged)
	if err != nil {
		return nil, err
	}
	s := &surveyor{client: client}
	s.UsesNodes = auth.CleanValue(env[nodes.Variable]) != ""
	s.UsesTLS = auth.CleanPath(env["TICKETING_PEER_TLS_CERT"]) != ""
	s.SecretVariable = "TICKETING_CLUSTER_SECRET"
	if auth.CleanPath(env["TICKETING_CLUSTER_SECRET_FILE"]) != "" {
		s.SecretVariable += "_FILE"
	}
	if s.UsesNodes && len(flagged) == 0 {
		s.List = peers
	}
	s.run(ctx, peers)
	leader := s.Leader()
	if leader == nil {
		return &s.Survey, nil
	}
	for _, r := range s.Reports {
		for i, m := range leader.Members {
			if r.IsFrom(m) {
				leader.Members[i].Version = &r.Status.Version
				leader.Members[i].DiskFailing = new(r.Status.DiskFailing())
			}
		}
	}
	differs := func(r diagnosis.Report) bool { return r.Status != nil && len(r.Status.SecretsDifferFrom) > 0 }
	s.SecretShared = slices.ContainsFunc(s.Reports, differs) && inspect.IsSecretShared(ctx, p, leader)
	return &s.Survey, nil
}

func (s *surveyor) run(ctx context.Context, peers []string) {
	var stopDialing context.CancelFunc
	s.dialing, stopDialing = context.WithCancel(ctx)
	defer stopDialing()
	s.seeking, s.stopSeeking = context.WithCancel(ctx)
	defer s.stopSeeking()
	began := time.Now()
	s.mu.Lock()
	for _, addr := range peers {
		s.add(ctx, addr, "")
	}
	s.mu.Unlock()
	s.asks.Wait()
	if s.hasLeader() && time.Since(began) > leaderPoll {
		s.refresh(ctx)
		for !s.hasLeader() && ctx.Err() == nil { // The leader has handed over meanwhile.
			<-time.After(leaderPoll)
			s.refresh(ctx)
		}
	}
	grace := time.AfterFunc(clientGrace, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		isOpen := func(r diagnosis.Report) bool { return !r.Local && r.ClientCode == engine.LinkOK }
		if !slices.ContainsFunc(s.Reports, isOpen) {
			stopDialing()
		}
	})
	defer grace.Stop()
	s.dials.Wait()
}

func (s *surveyor) hasLeader() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.Leader() != nil
}

// refresh asks those again that have answered. Their view may have changed while the command waited for others.
func (s *surveyor) refresh(ctx context.Context) {
	s.mu.Lock()
	for i, r := range s.Reports {
		if r.Status != nil {
			s.asks.Go(func() { s.ask(ctx, ctx, i, r.Addr) })
		}
	}
	s.mu.Unlock()
	s.asks.Wait()
}

// add begins to ask a peer address and to dial its client port, unless that has begun. The caller holds mu.
func (s *surveyor) add(ctx context.Context, addr, clientAddr string) {
	i := slices.IndexFunc(s.Reports, func(r diagnosis.Report) bool { return r.Addr == addr })
	if i < 0 {
		if i = len(s.Reports); i == mostAddresses {
			return
		}
		s.Reports = append(s.Reports, diagnosis.Report{Addr: addr})
		s.asks.Go(func() { s.follow(ctx, i, addr) })
		if derived, err := nodes.AtPeer(addr); err == nil && s.UsesNodes {
			clientAddr = cmp.Or(clientAddr, derived.Client)
		}
	}
	if r := &s.Reports[i]; clientAddr != "" && clientAddr != r.ClientAddr {
		r.ClientAddr, r.ClientCode = clientAddr, ""
		s.dials.Go(func() { s.dial(i, clientAddr) })
	}
}

// follow asks one address once, and then again and again until a leader is found.
func (s *surveyor) follow(ctx context.Context, i int, addr string) {
	s.asks.Go(func() {
		ctx, cancel := context.WithTimeout(ctx, silenceLimit)
		defer cancel()
		host, _, _ := net.SplitHostPort(addr)
		_, err := nodes.ThisMachine().Seats(ctx, []nodes.Node{{Host: host}})
		s.mu.Lock()
		defer s.mu.Unlock()
		s.Reports[i].Local = err == nil
	})
	s.ask(ctx, ctx, i, addr)
	for s.seeking.Err() == nil {
		select {
		case <-s.seeking.Done():
		case <-time.After(leaderPoll):
			s.ask(ctx, s.seeking, i, addr)
		}
	}
}

// ask puts the answer of an address into its report, and adds the nodes that it names, for which ctx counts. An attempt
// that the end of attempt has cut short does not replace an earlier one.
func (s *surveyor) ask(ctx, attempt context.Context, i int, addr string) {
	limited, cancel := context.WithTimeout(attempt, silenceLimit)
	defer cancel()
	status, code, err := s.client.NodeStatus(limited, addr)
	s.mu.Lock()
	defer s.mu.Unlock()
	r := &s.Reports[i]
	if err != nil && r.Code != "" && hasEnded(attempt) {
		return
	}
	r.Status, r.Code, r.Error = status, code, ""
	r.BadCertificate = errors.As(err, new(x509.CertificateInvalidError)) || errors.As(err, new(x509.HostnameError))
	if err != nil {
		r.Error = err.Error()
	} else if len(status.Members) > 0 {
		for _, m := range status.Members {
			s.add(ctx, m.PeerAddr, m.ClientAddr)
		}
	} else {
		for _, peer := range status.Peers {
			s.add(ctx, peer, "")
		}
		for _, l := range status.Links {
			s.add(ctx, l.Addr, "")
		}
	}
	mayLead := func(r diagnosis.Report) bool {
		return slices.Contains([]engine.LinkCode{"", engine.LinkOK, engine.LinkStalls}, r.Code)
	}
	if s.Leader() != nil || !slices.ContainsFunc(s.Reports, mayLead) {
		s.stopSeeking()
	}
}

// hasEnded reports whether ctx is over. A dial notices the deadline a moment before ctx itself does.
func hasEnded(ctx context.Context) bool {
	deadline, ok := ctx.Deadline()
	return ctx.Err() != nil || ok && !time.Now().Before(deadline)
}

// dial notes whether a client port accepts a connection.
func (s *surveyor) dial(i int, addr string) {
	conn, err := (&net.Dialer{Timeout: silenceLimit}).DialContext(s.dialing, "tcp", addr)
	if err == nil {
		conn.Close()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if r := &s.Reports[i]; r.ClientAddr == addr {
		r.ClientCode = network.LinkCodeOf(err, false)
	}
}
