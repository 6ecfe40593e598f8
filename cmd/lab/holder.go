//go:build linux

package main

import (
	"context"
	"fmt"
	"os"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"ticketing.internal/client"
)

// leaderName is the right answer to every question.
const leaderName = "web-7.example.org:8080"

var holderCallers = []int{1, 64}

// playHolder measures one set of clusters, whose callers ask who leads.
func (l *lab) playHolder() {
	ours := l.openBeside(threeNodes, setup{})
	etcd := l.openBeside(threeEtcd, setup{})
	// A follower of etcd would pass each question on to its cluster leader, so the client knows only that node.
	etcdLeader := &lab{members: []node{etcd.members[etcd.leader]}}
	var participants []participant
	for _, n := range holderCallers {
		c := cell{Name: "callers", N: n}
		participants = append(participants,
			ours.goParticipant(c, "ticketing", "holder"),
			etcdLeader.goParticipant(c, "etcd", "election-leader"))
	}
	takeTurns(5, participants)
}

// withHolder takes a lead, and then asks who holds it. Each process has a lead of its own.
func withHolder(l *lab) (sharedClient, error) {
	config := client.Config{Name: leaderName}
	for _, n := range l.members {
		config.Addrs = append(config.Addrs, n.client)
	}
	broker, err := client.New(config)
	if err != nil {
		return sharedClient{}, err
	}
	key := keyOfProcess()
	ask := func(ctx context.Context, _ string) error {
		name, _, err := broker.Holder(ctx, key)
		if err != nil {
			return err
		}
		return checkLeader(name)
	}
	_, err = broker.TakeLead(context.Background(), key, goWait, lease)
	return sharedClient{ask, func() { broker.Close() }}, err
}

// withElectionLeader does the same with etcd's own client.
func withElectionLeader(l *lab) (sharedClient, error) {
	etcd, err := clientv3.New(clientv3.Config{Endpoints: []string{l.addr()}})
	if err != nil {
		return sharedClient{}, err
	}
	session, err := concurrency.NewSession(etcd, concurrency.WithTTL(int(lease.Seconds())))
	if err != nil {
		return sharedClient{}, err
	}
	election := concurrency.NewElection(session, keyOfProcess())
	ask := func(ctx context.Context, _ string) error {
		answer, err := election.Leader(ctx)
		if err != nil {
			return err
		}
		return checkLeader(string(answer.Kvs[0].Value))
	}
	return sharedClient{ask, func() { etcd.Close() }}, election.Campaign(context.Background(), leaderName)
}

func keyOfProcess() string { return fmt.Sprint("leader-", os.Getpid()) }

func checkLeader(name string) error {
	if name != leaderName {
		return fmt.Errorf("the leader is said to be %q, but it is %q", name, leaderName)
	}
	return nil
}
