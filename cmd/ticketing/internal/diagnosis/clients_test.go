package diagnosis

import "time"

// setClocks sets the clock of each seat to that much after one moment, which it returns.
func (s *scene) setClocks(offsets ...time.Duration) time.Time {
	moment := time.Date(2030, time.January, 1, 0, 0, 0, 0, time.UTC)
	for i, offset := range offsets {
		s.statuses[i+1].Now = moment.Add(offset)
	}
	return moment
}

// clientCases are those in which the nodes reach each other, but clients may fail.
func clientCases() []testCase {
	return []testCase{
		{name: "all logins work", spoil: func(*scene) {}, want: "healthy", never: []string{"Note"}},
		{
			name: "this machine cannot log in", want: "healthy",
			says: []string{"not tested at seats 1 and 2: refused. Nor at seat 3: no CA.\n"},
			spoil: func(s *scene) {
				s.report(1).Login = Login{Code: LoginSecret, Error: "refused"}
				s.report(2).Login = s.report(1).Login
				s.report(3).Login = Login{Code: LoginUntested, Error: "no CA"}
			},
		},
		{
			name: "a node has not got TLS yet", want: "healthy", never: []string{"not tested"},
			says:  []string{"in plaintext at seat 1.", "Clients with TLS get no lock while such a node is the cluster"},
			spoil: func(s *scene) { s.report(1).Login = Login{Code: LoginPlaintext} },
		},
		{
			name: "no client port answers", want: "healthy", says: []string{"not tested at seats 1, 2 and 3"},
			spoil: func(s *scene) {
				for seat := 1; seat <= 3; seat++ {
					s.report(seat).Login, s.report(seat).ClientCode = Login{}, noAnswer
				}
			},
		},
		{
			name: "clients use another address", want: "healthy",
			says:  []string{"not tested at this machine's TICKETING_ADDRS"},
			spoil: func(s *scene) { s.ClientAddrs = []string{"locks.example:5225"} },
		},
		{
			name: "the clients' list is malformed", want: "healthy",
			says:  []string{"not tested at this machine's TICKETING_ADDRS", "malformed"},
			spoil: func(s *scene) { s.MalformedAddrs = true },
		},
		{
			name: "clients know one of the nodes", want: "healthy", never: []string{"Note"},
			spoil: func(s *scene) { s.ClientAddrs = []string{"locks.example:5225", "10.0.0.2:5225"} },
		},
		{
			name: "two nodes advertise one address", want: "healthy",
			says:  []string{"not tested at seats 1 and 2", "TICKETING_ADVERTISE"},
			spoil: func(s *scene) { s.report(1).ClientAddr = s.report(2).ClientAddr },
		},
		{
			name: "nothing listens at the advertised address", want: "degraded client_port[1]",
			says: []string{"TICKETING_ADVERTISE", "TICKETING_LISTEN"},
			spoil: func(s *scene) {
				s.on(1)
				s.report(1).Login, s.report(1).ClientCode = Login{}, refused
			},
		},
		{
			name: "a client port has another CA", want: "degraded client_certificate[2]",
			says: []string{"clients fail at seat 2.", "unknown authority"}, never: []string{"grants locks", "Note"},
			spoil: func(s *scene) { s.report(2).Login = Login{Code: LoginCertificate, Error: "unknown authority"} },
		},
		{
			name: "only the nodes' clocks judge a certificate", want: "degraded client_certificate[1]",
			says: []string{"cluster renew", "not tested at seat 2"},
			spoil: func(s *scene) {
				now := s.setClocks(0, 0, 0)
				s.report(1).Login = Login{Code: LoginCertificate, NotAfter: now.Add(-time.Hour)}
				s.report(2).Login = Login{Code: LoginCertificate, NotAfter: now.Add(time.Hour)}
			},
		},
		{
			name: "full servers, and a port that hangs up", want: "degraded client_limit[1] client_limit[2]",
			says: []string{"too_many_connections", "`roll-out restart` needs --force", "not tested at seat 3"},
			spoil: func(s *scene) {
				s.report(1).Login.Code = LoginFull
				s.report(2).Login.Code, s.statuses[2].Connections = LoginClosed, 10
				s.report(3).Login.Code = LoginClosed
			},
		},
		{
			name: "the login has taken the last place", want: "healthy",
			spoil: func(s *scene) { s.statuses[1].Connections = 10 },
		},
		{
			name: "the reserve of connections is in use", want: "degraded client_limit[1]",
			spoil: func(s *scene) { s.statuses[1].Connections = 11 },
		},
		{
			name: "all keys are taken", want: "degraded client_limit[1]",
			says:  []string{"leaks keys, with `ticketing status`", "raise TICKETING_MAX_KEYS on all nodes.\nRestart"},
			spoil: func(s *scene) { s.statuses[1].HeldKeys, s.statuses[2].HeldKeys = 10, 10 },
		},
		{
			name: "too many waiters, and a stopped node", want: "degraded client_limit[1] stopped[3]",
			says: []string{"Stop no node.", "Repair the other faults first"},
			spoil: func(s *scene) {
				s.end(refused, 3)
				s.statuses[1].Refusing = []string{"waiters"}
			},
		},
		{
			name: "other limits", want: "healthy",
			spoil: func(s *scene) {
				s.statuses[1].Refusing = []string{"in_flight", "waiters_per_key", "handshakes", "proposals"}
			},
		},
	}
}
