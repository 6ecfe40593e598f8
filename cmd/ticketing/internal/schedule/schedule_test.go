package schedule

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"
)

const limit = 24 * 24 * time.Hour

func load(t *testing.T, name string) *time.Location {
	zone, err := time.LoadLocation(name)
	if err != nil {
		t.Fatal(err)
	}
	return zone
}

// 2027-01-13 is a Wednesday. In Berlin the clocks skip from 02:00 to 03:00 on 2027-03-28, at 01:00 UTC, and go back
// from 03:00 to 02:00 on 2027-10-31, at 01:00 UTC.
func TestRounds(t *testing.T) {
	for _, test := range []struct{ text, zone, now, start, length string }{
		{"0 3 * * *", "UTC", "2027-01-13 03:00", "2027-01-13 03:00", "24h"},
		{"0 3 * * *", "UTC", "2027-01-13 02:59", "2027-01-12 03:00", "24h"},
		{"0 3 * * *", "Asia/Kathmandu", "2027-01-13 12:00", "2027-01-12 21:15", "24h"},
		{" @Daily\n", "America/Los_Angeles", "2027-01-13 12:00", "2027-01-13 08:00", "24h"},
		{"*/7 * * * *", "UTC", "2027-01-13 03:58", "2027-01-13 03:56", "4m"},
		{"5/20 * ? * *", "UTC", "2027-01-13 03:58", "2027-01-13 03:45", "20m"},
		{"0 9-17/4,22 * * *", "UTC", "2027-01-13 18:00", "2027-01-13 17:00", "5h"},
		{"0 3 * * Mon-Fri", "UTC", "2027-01-16 12:00", "2027-01-15 03:00", "72h"},
		{"0 3 * * sat-sun", "UTC", "2027-01-13 12:00", "2027-01-10 03:00", "144h"},
		{"0 3 * * 7", "UTC", "2027-01-13 12:00", "2027-01-10 03:00", "168h"},
		{"0 3 12 * fri", "UTC", "2027-01-13 12:00", "2027-01-12 03:00", "72h"},
		{"0 3 */31 * wed", "UTC", "2027-01-13 12:00", "2027-01-13 03:00", "168h"},
		{"0 0 1 FEB *", "UTC", "2027-01-13 12:00", "2026-02-01 00:00", "576h"},
		{"30 2 * * *", "Europe/Berlin", "2027-03-28 12:00", "2027-03-28 01:00", "23h30m"},
		{"30 2 * * *", "Europe/Berlin", "2027-10-31 01:30", "2027-10-31 00:30", "25h"},
		{"30 * * * *", "Europe/Berlin", "2027-10-31 01:30", "2027-10-31 01:30", "1h"},
	} {
		now, _ := time.Parse("2006-01-02 15:04", test.now)
		want, _ := time.ParseDuration(test.length)
		start, length, err := Round(test.text, now.In(load(t, test.zone)), limit)
		if err != nil || start.UTC().Format("2006-01-02 15:04") != test.start || length != want {
			t.Errorf("%+v: the round begins at %v, and lasts %v: %v", test, start.UTC(), length, err)
		}
	}
}

func TestErrorsNameTheField(t *testing.T) {
	for text, want := range map[string]string{
		"":            "five fields",
		"0 0 3 * * *": "five fields",
		"@reboot":     "five fields",
		"60 3 * * *":  `the minute "60"`,
		"*/0 * * * *": `the minute "*/0"`,
		"0 5-1 * * *": `the hour "5-1"`,
		"0 3, * * *":  `the hour ""`,
		"0 3 0 * *":   `the day "0"`,
		"0 3 L * *":   `the day "l"`,
		"0 3 * 13 *":  `the month "13"`,
		"0 3 * * 8":   `the weekday "8"`,
		"0 3 30 2 *":  "no run was due",
	} {
		now := time.Date(2027, 1, 13, 0, 0, 0, 0, time.UTC)
		if _, _, err := Round(text, now, limit); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v; want %q", text, err, want)
		}
	}
}

// Around each change of the clocks, a daily job has one round a day, and an hourly job one round for each time that
// the clock shows its minute. Every moment of a round names that round.
func TestRoundsAcrossChangesOfTheClocks(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, name := range []string{
		"Europe/London", "Europe/Berlin", "America/Los_Angeles", "America/Santiago", "America/Havana", "Africa/Cairo",
		"Africa/Casablanca", "Australia/Lord_Howe", "Pacific/Chatham", "Antarctica/Troll",
	} {
		_, change := time.Date(2025, 1, 1, 0, 0, 0, 0, load(t, name)).ZoneBounds()
		for range 2 {
			for _, hour := range []int{23, 0, 1, 2, 3} { // The clocks change at these hours.
				daily := fmt.Sprintf("%d %d * * *", random.IntN(60), hour)
				starts := followRounds(t, random, daily, change.Add(-72*time.Hour), 7)
				if first, last := starts[0], starts[6]; !first.AddDate(0, 0, 6).Equal(last) {
					t.Errorf("%q in %s: seven rounds begin at %v", daily, name, starts)
				}
			}
			minute := random.IntN(60)
			hourly := fmt.Sprintf("%d * * * *", minute)
			starts := followRounds(t, random, hourly, change.Add(-3*time.Hour), 7)
			for at := starts[0]; len(starts) > 0; at = at.Add(time.Minute) {
				if isStart := at.Equal(starts[0]); isStart != (at.Minute() == minute) {
					t.Fatalf("%q in %s: at %v the next round begins at %v", hourly, name, at, starts[0])
				} else if isStart {
					starts = starts[1:]
				}
			}
			_, change = change.ZoneBounds()
		}
	}
}

// followRounds returns the starts of some rounds in a row, and checks that they leave no gap.
func followRounds(t *testing.T, random *rand.Rand, text string, from time.Time, count int) (starts []time.Time) {
	at, length, _ := Round(text, from, limit)
	for range count {
		starts = append(starts, at)
		inside := at.Add(time.Duration(random.Int64N(int64(length))))
		if start, _, err := Round(text, inside, limit); err != nil || !start.Equal(at) {
			t.Fatalf("%q: %v is in the round of %v, not of %v: %v", text, inside, start, at, err)
		}
		end := at.Add(length)
		if at, length, _ = Round(text, end, limit); !at.Equal(end) {
			t.Fatalf("%q: a round ends at %v, and the next begins at %v", text, end, at)
		}
	}
	return starts
}

func FuzzParse(f *testing.F) {
	for _, text := range []string{"0 3 * * *", "@daily", "*/5 1-5,7 ? jan-mar sun", "5/255 0 31 12 7"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		s, err := parse(text)
		if err != nil {
			return
		}
		allowed := [][2]uint64{
			{s.minutes, 1<<60 - 1}, {s.hours, 1<<24 - 1}, {s.days, 1<<32 - 2},
			{s.months, 1<<13 - 2}, {s.weekdays, 1<<8 - 1},
		}
		for i, field := range allowed {
			if field[0] == 0 || field[0]&^field[1] != 0 {
				t.Errorf("field %d of %q has the values %b", i+1, text, field[0])
			}
		}
	})
}
