package system

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"ticketing.internal/raft"
	"ticketing.internal/server/node/restart"
)

// Whatever happens to one slot, what the next process starts from covers the last record.
func TestRecoverFromADamagedSlot(t *testing.T) {
	f, disk := diskWith(t, nil)
	last := restart.Record{Boot: restart.BootID{1}, Reserved: 1 << 30}
	f.WriteFirst(restart.EncodeRecord(last))
	for range 2 { // Each slot is the newer one once.
		last.Reserved += 1 << 24
		last.Horizon, last.LongestMillis = 1e15, 200_000
		f.Write(restart.EncodeRecord(last))
		whole := disk.files[StateName]
		expect := func(file []byte, damaged bool) {
			t.Helper()
			next, _ := diskWith(t, file)
			_, r, warning, err := next.Recover()
			worst := r.Boot == restart.BootID{} && r.LongestMillis == 250_000 && r.Reserved >= last.Reserved
			if err != nil || (warning != "") != damaged || damaged && !worst || !damaged && r != last {
				t.Fatalf("damaged: %v; recovered %+v, %q, %v", damaged, r, warning, err)
			}
		}
		expect(whole, false)
		expect(whole[:restart.SlotSize], true)
		for _, at := range []int{0, restart.SlotSize} {
			file := bytes.Clone(whole)
			for bit := range 8 * len(restart.Seal(restart.EncodeRecord(last), 1)) {
				file[at+bit/8] ^= 1 << (bit % 8)
				expect(file, true)
				file[at+bit/8] ^= 1 << (bit % 8)
			}
			clear(file[at:][:restart.SlotSize])
			expect(file, true)
		}
	}
}

// A file that was written once is not damaged, also if it takes the place of one that was removed.
func TestRecoverFromANewFile(t *testing.T) {
	f := openTestState(t, t.TempDir())
	for range 2 {
		f.Write(restart.EncodeRecord(exampleState()))
		if _, r, warning, err := f.Recover(); r != exampleState() || warning != "" || err != nil {
			t.Errorf("recovered %+v, %q, %v", r, warning, err)
		}
		os.Remove(filepath.Join(f.Dir, StateName))
	}
}

func TestBootClockOffset(t *testing.T) {
	for name, test := range map[string]struct {
		offsets, children string
		want              int64
		known             bool
	}{
		"no time namespaces":       {"", "own", 0, true},
		"the first namespace":      {"monotonic 0 0\nboottime 0 0\n", "own", 0, true},
		"behind":                   {"monotonic 7 0\nboottime  -3  500000000\n", "own", -2.5e9, true},
		"that of children differs": {"monotonic 0 0\nboottime 0 0\n", "other", 0, false},
		"unknown words":            {"1 0 0\n7 5 0\n", "own", 0, false},
	} {
		process := t.TempDir()
		os.Mkdir(process+"/ns", 0o700)
		os.Symlink("own", process+"/ns/time")
		os.Symlink(test.children, process+"/ns/time_for_children")
		if test.offsets != "" {
			os.WriteFile(process+"/timens_offsets", []byte(test.offsets), 0o600)
		}
		if offset, known := bootClockOffset(process); offset != test.want || known != test.known {
			t.Errorf("%s: %d, known: %v", name, offset, known)
		}
	}
}

// The older slot of a marker may be of an earlier cluster, whose leases were shorter.
func TestMarkerWithADamagedSlotNamesNoLongestLease(t *testing.T) {
	f, disk := diskWith(t, nil)
	marker := &restart.Marker{
		Seat: 1, PeerAddr: "n1:5325", Incarnations: []raft.Member{{NodeID: 1, Incarnation: raft.Incarnation{1}}},
	}
	for i, millis := range []uint32{3000, 200_000} {
		marker.Domain, marker.LongestLeaseMillis = raft.Domain{byte(i + 1)}, millis
		f.Write(restart.EncodeMarker(marker))
	}
	for _, at := range []int{0, restart.SlotSize} {
		file := bytes.Clone(disk.files[StateName])
		file[at+restart.HeaderSize] ^= 1
		next, _ := diskWith(t, file)
		kept, _, warning, err := next.Recover()
		if err != nil || warning == "" || kept.Marker.LongestLeaseMillis != 0 {
			t.Errorf("recovered %+v, %q, %v", kept.Marker, warning, err)
		}
	}
}
