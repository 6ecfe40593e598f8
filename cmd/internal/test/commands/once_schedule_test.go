package commands

import (
	"testing"
	"time"

	"ticketing.internal/cmd/internal/test/rig"
)

func TestAScheduleNamesTheRoundAndReportsALateSkip(t *testing.T) {
	t.Parallel()
	zone, err := time.LoadLocation("Asia/Kolkata")
	if err != nil {
		t.Skip("needs tzdata")
	}
	s := startTestServer(t)
	due := time.Now().Add(-time.Hour).Truncate(time.Minute).In(zone)
	once := func(flags ...string) rig.Outcome {
		args := append([]string{"once", "--schedule", due.Format("4 15 * * *")}, flags...)
		args = append(args, "job", "--", "printenv", "TICKETING_LOCK_KEY")
		return rig.Run(t, append(s.ClientEnv, "TZ="+zone.String()), args...)
	}
	once().Said(t, "the first call", exitOK, "job@"+due.UTC().Format(time.RFC3339))
	once().Said(t, "a late call", exitOK, "is done", "--schedule was last due at "+due.Format("2006-01-02 15:04 IST"))
	if got := once("--taken", "0"); got != (rig.Outcome{}) {
		t.Errorf("with --taken, a late call ends with %+v", got)
	}
}

func TestAWrongScheduleOrZoneIsNamed(t *testing.T) {
	t.Parallel()
	once := func(zone string, flags ...string) rig.Outcome {
		args := append(append([]string{"once"}, flags...), "job", "--", "true")
		return rig.Run(t, []string{"TZ=" + zone, "TICKETING_ADDRS=127.0.0.1:1"}, args...)
	}
	once("UTC", "--schedule", "0 24 * * *").Said(t, "a field", exitUsage, `the hour "24"`)
	once("UTC", "--schedule", "").Said(t, "no fields", exitUsage, "five fields")
	once("UTC", "--schedule", "@daily", "--round", "1m").Said(t, "both flags", exitUsage, "either --schedule")
	for _, zone := range []string{"Europe/Nowhere", "UTC-8"} {
		once(zone, "--schedule", "@daily").Said(t, zone, exitUsage, `TZ="`+zone, "tzdata")
	}
}
