package client

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
)

func TestPrintedSettingsHideTheSecret(t *testing.T) {
	config, err := FromEnviron([]string{"TICKETING_ADDRS=127.0.0.1:1", "TICKETING_TOKEN=hush"})
	if err != nil {
		t.Fatal(err)
	}
	broker, err := New(config)
	if err != nil {
		t.Fatal(err)
	}
	broker.Close()
	for _, value := range []any{config, &config, struct{ Locks Config }{config}, broker} {
		var out strings.Builder
		for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%q"} {
			fmt.Fprintf(&out, verb, value)
		}
		slog.New(slog.NewTextHandler(&out, nil)).Info("", "value", value)
		slog.New(slog.NewJSONHandler(&out, nil)).Info("", "value", value)
		if strings.Contains(out.String(), "hush") {
			t.Errorf("a %T shows the secret: %s", value, &out)
		}
	}
	if got := fmt.Sprint(config); !strings.HasPrefix(got, "{Addrs:[127.0.0.1:1] Token:(hidden) ") {
		t.Errorf("the settings are printed as %s", got)
	}
}
