package server

import (
	"strings"
	"testing"

	"ticketing.internal/server/config"
)

func TestWhatALimitOfOpenFilesTakesAway(t *testing.T) {
	t.Parallel()
	c := config.Default()
	if warning := fileLimitWarning(&c, 1024); warning != "" {
		t.Errorf("a trial server warns: %s", warning)
	}
	c.Tokens = []config.Secret{longSecret}
	for files, want := range map[int]string{22_272: "", 22_271: "reserve", 20_272: "reserve", 20_271: "fewer places"} {
		if got := fileLimitWarning(&c, files); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%d files: %q, want %q", files, got, want)
		}
	}
}
