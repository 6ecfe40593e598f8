//go:build unix

package promises

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"ticketing.internal/cmd/internal/test/rig"
	"ticketing.internal/server/system"
)

// The folders in testdata/state are state directories as real processes left them: format 1 by commit 26a69c2,
// format 2 by 0.1.0, and formats 3 and 4, which only nodes write, by the first version that had each. Never write them
// anew. Except in 0.3.0-bootstrapped, all tokens began above 2^61, far above those that a clock gives.
//
//	single-stopped  a single server, stopped by SIGTERM while no lock was held
//	single-killed   a single server, killed while a lease of 200 s ran
//	node            seat 2 of three, killed, restarted, and killed again; in format 3 after a refounding
//	lost            all three seats of a marked roster with a longest lease of 1 s, killed at the same time
//	successor       seat 2 of that cluster, after seats 2 and 3 have refounded it
//
// Those whose names begin with a number were written by that release:
//
//	0.2.0-lost          all three seats of a cluster with a longest lease of 1 s, killed at the same time
//	0.2.0-refounding    seat 2 of that cluster, after it has taken the credential of a refounding and has exited
//	0.2.0-upgraded      seat 2 of a cluster of 0.1.0, upgraded node by node, and then killed
//	0.3.0-bootstrapped  seat 2 of three waiting nodes, killed after their first `cluster bootstrap`
//	0.3.0-lost          three waiting nodes, killed after `cluster bootstrap --after-loss` had replaced 0.2.0-lost
//	0.3.0-joining       their successors, killed when a wiped seat 2 had written its first marker, which has format 2
//
// Each release from 0.4.0 on has four: NUMBER-single-stopped, NUMBER-single-killed, NUMBER-lost and NUMBER-successor.
// To write them, give a single server TICKETING_TOKEN_FLOOR=2305843009213693952, and take one lock. Give the nodes
// rig.ClusterSecret, the peer addresses 127.0.0.1:15321 to 15323, TICKETING_WHEN_EMPTY=wait and
// TICKETING_AFTER_LOSS=refound-majority. Bootstrap them with that --token-floor, and take one lock in each cluster.

const (
	fixtureBoot     = "725e9919701d4ded8afac3b54a17d436"
	fixtureReserved = 2305843009230471168
	fixtureMark     = 2305843009247248384
)

// copyOf returns a copy of a state directory of testdata.
func copyOf(t *testing.T, fixture string) string {
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(filepath.Join("testdata", "state", fixture))); err != nil {
		t.Fatal(err)
	}
	return dir
}

// describeState returns every field that formats 1 and 2 have, as this build reads them.
func describeState(t *testing.T, dir string) string {
	file, err := system.OpenStateReadOnly(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	kept, last, err := file.Inspect()
	if err != nil {
		t.Fatal(err)
	}
	m := kept.Marker
	if m == nil {
		return fmt.Sprintf("boot %x horizon %d reserved %d longest %d clean %t",
			last.Boot[:], last.Horizon, last.Reserved, last.LongestMillis, last.Clean)
	}
	text := fmt.Sprintf("domain %x seat %d opened %t mark %d end %d at %s peers %s voter %x",
		m.Domain[:], m.Seat, m.Opened, m.TokenMark, m.CredentialEnd, m.PeerAddr, m.Peers, m.Voter[:])
	for _, member := range m.Incarnations {
		text += fmt.Sprintf(" %d=%x", member.NodeID, member.Incarnation[:])
	}
	return text
}

// The wanted values were read from the files by the layouts that state-file.md points to, without this code.
func TestStateDirectoriesAreReadWhole(t *testing.T) {
	t.Parallel()
	single := func(horizon, longest int, clean bool) string {
		return fmt.Sprintf("boot %s horizon %d reserved %d longest %d clean %t",
			fixtureBoot, horizon, fixtureReserved, longest, clean)
	}
	node := func(domain string, end int, first, second string) string {
		return fmt.Sprintf("domain %s seat 2 opened true mark %d end %d at 127.0.0.1:15322 "+
			"peers [127.0.0.1:15321 127.0.0.1:15323] voter %s 2=%s 4=%[4]s", domain, fixtureMark, end, second, first)
	}
	for fixture, want := range map[string]string{
		"format-1/single-stopped": single(0, 0, true),
		"format-2/single-stopped": single(0, 0, true),
		"format-1/single-killed":  single(1040127457783, 200_000, false),
		"format-2/single-killed":  single(1056316857478, 200_000, false),
		"format-2/0.2.0-single-stopped": "boot e76e331f49644f278018d26d7af8e6d7 horizon 0 " +
			"reserved 2305843009230471168 longest 0 clean true",
		"format-2/0.2.0-single-killed": "boot e76e331f49644f278018d26d7af8e6d7 horizon 1309749658063 " +
			"reserved 2305843009230471169 longest 200000 clean false",
		"format-2/0.3.0-single-stopped": "boot 75f0f46a13dd4a2eb3d49db64e9173aa horizon 0 " +
			"reserved 2305843009230471168 longest 0 clean true",
		"format-2/0.3.0-single-killed": "boot 75f0f46a13dd4a2eb3d49db64e9173aa horizon 597128747593 " +
			"reserved 2305843009230471169 longest 200000 clean false",
		"format-2/0.4.0-single-stopped": "boot c9a260f86b93478b8c140cdae8504eb1 horizon 0 " +
			"reserved 2305843009230471168 longest 0 clean true",
		"format-2/0.4.0-single-killed": "boot c9a260f86b93478b8c140cdae8504eb1 horizon 683534286317 " +
			"reserved 2305843009247248384 longest 200000 clean false",
		"format-2/0.5.0-single-stopped": "boot 16add9ee5a9840d8ab23624eba6dd63e horizon 0 " +
			"reserved 2305843009230471168 longest 0 clean true",
		"format-2/0.5.0-single-killed": "boot 16add9ee5a9840d8ab23624eba6dd63e horizon 682394279435 " +
			"reserved 2305843009247248385 longest 200000 clean false",
		"format-2/0.6.0-single-stopped": "boot c1aece3ed1934cbc97a2f2d8f217e421 horizon 0 " +
			"reserved 2305843009230471168 longest 0 clean true",
		"format-2/0.6.0-single-killed": "boot c1aece3ed1934cbc97a2f2d8f217e421 horizon 1120839803046 " +
			"reserved 2305843009247248384 longest 200000 clean false",
		"format-2/0.7.0-single-stopped": "boot ce57353532b1478bade5a49e43df0262 horizon 0 " +
			"reserved 2305843009230471168 longest 0 clean true",
		"format-2/0.7.0-single-killed": "boot ce57353532b1478bade5a49e43df0262 horizon 1098355139987 " +
			"reserved 2305843009230471168 longest 200000 clean false",
		"format-2/0.8.0-single-stopped": "boot 5954e91440824bacbf97f8b274f9f687 horizon 0 " +
			"reserved 2305843009230471168 longest 0 clean true",
		"format-2/0.8.0-single-killed": "boot 5954e91440824bacbf97f8b274f9f687 horizon 931108928469 " +
			"reserved 2305843009230471168 longest 200000 clean false",
		"format-2/0.9.0-single-stopped": "boot c8ec62f9e84b479c9c5d08b4d06d11db horizon 0 " +
			"reserved 2305843009230471168 longest 0 clean true",
		"format-2/0.9.0-single-killed": "boot c8ec62f9e84b479c9c5d08b4d06d11db horizon 394690639928 " +
			"reserved 2305843009230471168 longest 200000 clean false",
		"format-2/0.10.0-single-stopped": "boot ec936b4ada2c4abba40981dc6daeea38 horizon 0 " +
			"reserved 2305843009230471168 longest 0 clean true",
		"format-2/0.10.0-single-killed": "boot ec936b4ada2c4abba40981dc6daeea38 horizon 19267526199354 " +
			"reserved 2305843009230471168 longest 200000 clean false",
		"format-3/0.3.0-joining/seat-2": "domain 78fe67899f55527e583cb7fb6410972c seat 2 opened false mark 0 " +
			"end 1798300472186 at 127.0.0.1:15322 peers [127.0.0.1:15321 127.0.0.1:15323] " +
			"voter 00000000000000000000000000000000 0=319bf26660a860b03f479b019e8e66d6",
		"format-1/node": node("f7ce5755052cb272d30ec2a36860c20a", 1798230307099,
			"cec994d8ee77007ef6f95fd1be241269", "a8e232b637fcb1622eb2e03476ff1878"),
		"format-2/node": node("dc241188573e64c2f4a9e52cc0714b60", 1798230323286,
			"c2024f4d5bf76b99f41f5d2aa798a8cb", "b8284bd344a11ea93902213da4b24fba"),
	} {
		if got := describeState(t, copyOf(t, fixture)); got != want {
			t.Errorf("%s is read as\n%s, want\n%s", fixture, got, want)
		}
	}
}

func TestASingleServerGoesOnFromAnEarlierFormat(t *testing.T) {
	t.Parallel()
	for _, format := range []string{
		"format-1/", "format-2/", "format-2/0.2.0-", "format-2/0.3.0-", "format-2/0.4.0-", "format-2/0.5.0-",
		"format-2/0.6.0-", "format-2/0.7.0-", "format-2/0.8.0-", "format-2/0.9.0-", "format-2/0.10.0-",
	} {
		dir := copyOf(t, format+"single-stopped")
		floor := uint64(fixtureReserved)
		for range 2 { // The second start reads what this build has made of the file.
			server := rig.StartServer(t, "TICKETING_STATE_DIR="+dir)
			out := server.Run("lock", "--wait", "1m", "key", "--", "printenv", "TICKETING_LOCK_TOKEN").Expect(t, 0)
			token, _ := strconv.ParseUint(strings.TrimSpace(out.Stdout), 10, 64)
			if token <= floor {
				t.Errorf("%s: the token %d is not above %d", format, token, floor)
			}
			floor = token
			server.Signal(syscall.SIGTERM)
			server.Await().Expect(t, 0)
		}
	}
}

// A node gets its seat and its domain from the state directory alone. Its peers do not run, so it cannot be ready.
func TestANodeGoesOnFromAnEarlierFormat(t *testing.T) {
	t.Parallel()
	for format, domain := range map[string]string{
		"format-1/node": "f7ce5755052cb272d30ec2a36860c20a", "format-2/node": "dc241188573e64c2f4a9e52cc0714b60",
		"format-3/0.2.0-upgraded": "414e0bb8885215a7340d7a25017983e4",
	} {
		dir := copyOf(t, format)
		node := rig.StartServer(t, "TICKETING_STATE_DIR="+dir, "TICKETING_ALLOW_VOLATILE_STATE_DIR=yes",
			"TICKETING_CLUSTER_SECRET="+rig.ClusterSecret, "TICKETING_PEER_LISTEN="+rig.FreeAddr(t),
			"TICKETING_LISTEN="+rig.FreeAddr(t), "TICKETING_STOP_PATIENCE=0s")
		if status := get(t, node.AdminURL+"/status").body; !strings.Contains(status, domain) {
			t.Errorf("%s: the node does not name the domain %s: %s", format, domain, status)
		}
		node.Signal(syscall.SIGTERM)
		node.Await().Expect(t, 0)
		after := describeState(t, dir)
		if !strings.HasPrefix(after, fmt.Sprintf("domain %s seat 2 opened true mark %d ", domain, fixtureMark)) {
			t.Errorf("%s: after a start and a stop the marker says %s", format, after)
		}
	}
}
