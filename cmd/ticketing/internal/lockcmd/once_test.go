//go:build unix

package lockcmd

import (
	"encoding/json"
	"os"
	"testing"
	"time"
)

func TestRoundKey(t *testing.T) {
	kathmandu := time.FixedZone("", 5*3600+45*60)
	for _, c := range []struct {
		started time.Time
		round   time.Duration
		want    string
	}{
		{time.Date(2026, 12, 25, 3, 0, 58, 999e6, time.UTC), time.Minute, "job@2026-12-25T03:00:00Z"},
		{time.Date(2026, 12, 25, 3, 0, 59, 300e6, time.UTC), time.Minute, "job@2026-12-25T03:01:00Z"},
		{time.Date(2026, 12, 25, 3, 1, 0, 200e6, time.UTC), time.Minute, "job@2026-12-25T03:01:00Z"},
		{time.Date(2026, 12, 25, 3, 0, 0, 899e6, time.UTC), time.Second, "job@2026-12-25T03:00:00Z"},
		{time.Date(2026, 12, 25, 3, 0, 0, 900e6, time.UTC), time.Second, "job@2026-12-25T03:00:01Z"},
		{time.Date(2026, 12, 25, 3, 14, 0, 0, kathmandu), 15 * time.Minute, "job@2026-12-24T21:15:00Z"},
		{time.Unix(7*86400+1, 0), 7 * 24 * time.Hour, "job@1970-01-08T00:00:00Z"},
	} {
		if got := roundKey("job", c.started, c.round); got != c.want {
			t.Errorf("%v in rounds of %v is %s, want %s", c.started, c.round, got, c.want)
		}
	}
}

// The command takes the key of a library that reads the clock at the same moment. It cannot be given a scheduled time,
// so for those vectors it starts with the round.
func TestRoundKeyIsThatOfTheLibraries(t *testing.T) {
	text, err := os.ReadFile("../../../../client/testdata/once.json")
	if err != nil {
		t.Fatal(err)
	}
	var vectors struct {
		Keys []struct {
			Name, Key string
			Scheduled bool
			Round     time.Duration `json:"round_ms"`
			Time      int64         `json:"time_ms"`
			Start     int64         `json:"start_ms"`
		}
	}
	if err := json.Unmarshal(text, &vectors); err != nil || len(vectors.Keys) == 0 {
		t.Fatalf("no vectors: %v", err)
	}
	for _, v := range vectors.Keys {
		if v.Scheduled {
			v.Time = v.Start
		}
		if got := roundKey(v.Name, time.UnixMilli(v.Time), v.Round*time.Millisecond); got != v.Key {
			t.Errorf("%+v: the key is %s", v, got)
		}
	}
}
