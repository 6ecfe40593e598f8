package metricstest

import (
	"net/http"
	"strings"
	"testing"
	"time"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"ticketing.internal/server/servertest"
)

// scrape reads a whole answer, as Prometheus does.
func scrape(t *testing.T, url string) map[string]*dto.MetricFamily {
	t.Helper()
	r, err := (&http.Client{Timeout: 10 * time.Second}).Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	if format := expfmt.ResponseFormat(r.Header); format.FormatType() != expfmt.TypeTextPlain {
		t.Fatalf("status %d, format %q", r.StatusCode, format)
	}
	parser := expfmt.NewTextParser(model.LegacyValidation)
	families, err := parser.TextToMetricFamilies(r.Body)
	if err != nil {
		t.Fatal(err)
	}
	return families
}

func TestPrometheusReadsTheMetrics(t *testing.T) {
	s := servertest.Start(t, servertest.Env("TICKETING_STATE_DIR="+t.TempDir(), "TICKETING_ADMIN_TOKEN="))
	c := s.Broker()
	const secret = "a-key-that-nobody-may-see"
	for range 3 {
		l, err := c.Lock(t.Context(), secret, 5*time.Second, 30*time.Second)
		if err != nil {
			t.Fatal(err)
		}
		if err := l.Release(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	families := scrape(t, s.Nodes[0].AdminURL()+"/metrics")
	for name, want := range map[string]float64{"ticketing_grants_total": 3, "ticketing_releases_total": 3} {
		if got := families[name].GetMetric()[0].GetCounter().GetValue(); got != want {
			t.Errorf("%s is %v, want %v", name, got, want)
		}
	}
	holds := families["ticketing_hold_seconds"].GetMetric()[0].GetHistogram()
	if holds.GetSampleCount() != 3 || holds.GetSampleSum() <= 0 || len(holds.GetBucket()) != 25 || holds.GetBucket()[24].GetCumulativeCount() != 3 {
		t.Errorf("three locks were held: %v", holds)
	}
	for name, family := range families {
		if family.GetHelp() == "" || !strings.HasPrefix(name, "ticketing_") && !strings.HasPrefix(name, "process_") {
			t.Errorf("%s: help %q", name, family.GetHelp())
		}
		for _, m := range family.GetMetric() {
			for _, label := range m.GetLabel() {
				if strings.Contains(label.GetValue(), secret) || strings.Contains(label.GetValue(), "127.0.0.1") {
					t.Errorf("%s tells who holds what: %v", name, label)
				}
			}
		}
	}
}
