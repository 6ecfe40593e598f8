//go:build unix

package clustercmd

import (
	"bytes"
	"io"
	"math/rand/v2"
	"net"
	"strings"
	"testing"
	"time"

	"ticketing.internal/auth"
	"ticketing.internal/cmd/internal/cli"
	"ticketing.internal/cmd/internal/test/foldertest"
	"ticketing.internal/cmd/internal/test/rig"
	"ticketing.internal/cmd/ticketing/internal/commandtest"
	"ticketing.internal/raft"
	"ticketing.internal/server/node/peer"
	"ticketing.internal/wire"
)

// runCluster runs `ticketing cluster ARGS...` in this process.
func runCluster(t *testing.T, environ []string, args ...string) rig.Outcome {
	t.Helper()
	commands := func() []*cli.Command {
		return []*cli.Command{
			InitCommand(), StatusCommand(), CanStopCommand(), ReplaceCommand(), AbortCommand(), TransferCommand(),
		}
	}
	return commandtest.Run(t, commands, environ, append([]string{"cluster"}, args...)...)
}

const withSecret = "TICKETING_CLUSTER_SECRET=" + rig.ClusterSecret

// script says what a node answers.
type script func(*wire.ControlRequest) wire.ControlReply

// scriptedNode returns the address of a peer port that answers one request on each connection.
func scriptedNode(t *testing.T, answer script) string {
	secrets, err := auth.NewClusterSecrets([]byte(rig.ClusterSecret))
	if err != nil {
		t.Fatal(err)
	}
	listener, err := net.Listen("tcp", foldertest.FreePeerAddr(t))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go answer.serve(conn, secrets)
		}
	}()
	return listener.Addr().String()
}

func (answer script) serve(conn net.Conn, secrets *auth.ClusterSecrets) {
	defer conn.Close()
	identity := peer.Identity{Domain: raft.Domain{1}, Self: raft.Member{NodeID: 1, Incarnation: raft.Incarnation{1}}}
	handshake := peer.Handshake{
		Secrets:  secrets,
		Identity: func(raft.Member) peer.Identity { return identity },
		Random:   rand.New(rand.NewPCG(1, 2)),
	}
	handshake.Accept(nil)
	for {
		conn.Write(handshake.Out)
		handshake.Out = nil
		frame, err := readFrame(conn)
		if err != nil {
			return
		}
		if handshake.Want != 0 {
			if handshake.Receive(&frame) != nil {
				return
			}
			continue
		}
		request, err := wire.DecodeControlRequest(frame.Body)
		if err != nil {
			return
		}
		out, start := wire.BeginPeerFrame(nil, wire.PeerTypeControlReply, frame.RequestID)
		out, _ = wire.FinishPeerFrame(wire.AppendControlReply(out, new(answer(request))), start)
		conn.Write(out)
	}
}

func readFrame(r io.Reader) (frame wire.PeerFrame, err error) {
	var read bytes.Buffer
	var header wire.PeerHeader
	if _, err := io.CopyN(&read, r, wire.PeerHeaderSize); err != nil {
		return frame, err
	}
	if _, err := wire.DecodePeerHeader(read.Bytes(), wire.MaxPeerBody, &header); err != nil {
		return frame, err
	}
	if _, err := io.CopyN(&read, r, int64(header.Length)); err != nil {
		return frame, err
	}
	_, err = wire.DecodePeerFrame(read.Bytes(), wire.MaxPeerBody, &frame)
	return frame, err
}

// agrees is the script of a cluster leader that does whatever it is asked.
func agrees(r *wire.ControlRequest) wire.ControlReply {
	return wire.ControlReply{
		Code: wire.ControlDone, Data: []byte("{}"), Domain: raft.Domain{1}, Seat: r.Seat, PeerAddr: r.PeerAddr,
		Member: wire.PeerPair{NodeID: 4}, ExpiresMillis: time.Now().Add(time.Hour).UnixMilli(),
	}
}

func expectWords(t *testing.T, text string, wanted ...string) {
	t.Helper()
	for _, want := range wanted {
		if !strings.Contains(text, want) {
			t.Errorf("want %q in:\n%s", want, text)
		}
	}
}
