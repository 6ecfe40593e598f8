// Package schedule finds the round of a job from the five fields of its line in a crontab.
package schedule

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Round returns the last due time that is not after now, and the time from there to the next one, but at most limit.
// text is five fields, or a word such as @daily, and is read in the time zone of now. An error says what is wrong.
func Round(text string, now time.Time, limit time.Duration) (start time.Time, length time.Duration, err error) {
	s, err := parse(text)
	if err != nil {
		return start, 0, err
	}
	oldest := now.AddDate(-1, 0, -1)
	for start = now.Truncate(time.Minute); !s.isDue(start); start = start.Add(-time.Minute) {
		if start.Before(oldest) {
			return start, 0, errors.New("no run was due in the last year: check the day and the month")
		}
	}
	length = time.Minute
	for length < limit && !s.isDue(start.Add(length)) {
		length += time.Minute
	}
	return start, length, nil
}

// schedule is the five fields of a crontab's line.
type schedule struct {
	minutes, hours, days, months, weekdays uint64 // Each has one bit for each value.

	// eitherDay says that a match of the day or of the weekday is enough. Schedulers differ on a field such as */2.
	// This reading has the most due times, and one too many skips no run.
	eitherDay bool
	// isFixed says that neither the minutes nor the hours begin with a star. Such a time is due once in a night in
	// which the clocks go back, and is due at the change if they skip it.
	isFixed bool
}

var words = map[string]string{
	"@hourly": "0 * * * *", "@daily": "0 0 * * *", "@midnight": "0 0 * * *", "@weekly": "0 0 * * 0",
	"@monthly": "0 0 1 * *", "@yearly": "0 0 1 1 *", "@annually": "0 0 1 1 *",
}

func parse(text string) (*schedule, error) {
	text = strings.ToLower(strings.TrimSpace(text))
	text = strings.ReplaceAll(text, "?", "*") // Kubernetes allows the question mark.
	f := strings.Fields(cmp.Or(words[text], text))
	if len(f) != 5 {
		return nil, errors.New("give the five fields of the crontab's line in quotes, such as '0 3 * * *', or @daily")
	}
	s := &schedule{eitherDay: f[2] != "*" && f[4] != "*", isFixed: f[0][0] != '*' && f[1][0] != '*'}
	var errs [5]error
	s.minutes, errs[0] = parseField("minute", f[0], 0, 59, "")
	s.hours, errs[1] = parseField("hour", f[1], 0, 23, "")
	s.days, errs[2] = parseField("day", f[2], 1, 31, "")
	s.months, errs[3] = parseField("month", f[3], 1, 12, "jan feb mar apr may jun jul aug sep oct nov dec")
	weekdays := strings.ReplaceAll(f[4], "-sun", "-7") // cronie allows sat-sun.
	s.weekdays, errs[4] = parseField("weekday", weekdays, 0, 7, "sun mon tue wed thu fri sat")
	s.weekdays |= s.weekdays >> 7 // Sunday is both 0 and 7.
	return s, cmp.Or(errs[:]...)
}

// parseField reads a list such as 1-5,*/15. names stand for the values from lowest on.
func parseField(title, field string, lowest, highest int, names string) (set uint64, err error) {
	number := func(text string) int {
		if i := slices.Index(strings.Fields(names), text); i >= 0 {
			return lowest + i
		}
		if n, err := strconv.ParseUint(text, 10, 8); err == nil {
			return int(n)
		}
		return -1
	}
	for part := range strings.SplitSeq(field, ",") {
		span, stepText, hasStep := strings.Cut(part, "/")
		from, to, isRange := strings.Cut(span, "-")
		first, last, step := number(from), number(from), 1
		switch {
		case span == "*":
			first, last = lowest, highest
		case isRange:
			last = number(to)
		case hasStep: // 5/10 counts from 5 to the end.
			last = highest
		}
		if hasStep {
			step = number(stepText)
		}
		if first < lowest || last < first || last > highest || step < 1 {
			return 0, fmt.Errorf("the %s %q is wrong: use *, a number from %d to %d, a rising range such as 1-5, "+
				"or a step such as */2", title, part, lowest, highest)
		}
		for n := first; n <= last; n += step {
			set |= 1 << n
		}
	}
	return set, nil
}

// isDue reports whether a run is due at t, which is a whole minute in the time zone of the schedule.
func (s *schedule) isDue(t time.Time) bool {
	clock := clockAt(t)
	if !s.isFixed {
		return s.matches(clock)
	}
	reached := clockAt(t.Add(-time.Minute)) // reached is the latest reading that the clock has shown before t.
	if change, _ := t.ZoneBounds(); !change.IsZero() && clockAt(change.Add(-time.Minute)).After(reached) {
		reached = clockAt(change.Add(-time.Minute))
	}
	for ; clock.After(reached); clock = clock.Add(-time.Minute) {
		if s.matches(clock) {
			return true
		}
	}
	return false
}

// clockAt returns what a clock in the time zone of t reads, as a time in UTC.
func clockAt(t time.Time) time.Time {
	_, offset := t.Zone()
	return t.UTC().Add(time.Duration(offset) * time.Second)
}

// matches reports whether a reading of the clock is in the schedule.
func (s *schedule) matches(clock time.Time) bool {
	if s.minutes>>clock.Minute()&1 == 0 || s.hours>>clock.Hour()&1 == 0 || s.months>>clock.Month()&1 == 0 {
		return false
	}
	day, weekday := s.days>>clock.Day()&1 != 0, s.weekdays>>clock.Weekday()&1 != 0
	return day && weekday || s.eitherDay && (day || weekday)
}
