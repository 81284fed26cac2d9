package telemetry

import (
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/otel/sdk/resource"
)

func TestDurationsAreInTheMetricsAndCostNoMemory(t *testing.T) {
	m, err := newMeters(resource.Empty(), processMetrics())
	if err != nil {
		t.Fatal(err)
	}
	if n := testing.AllocsPerRun(100, func() { m.Publish(3 * time.Millisecond) }); n > 0 {
		t.Errorf("recording a duration allocates %v times, want 0", n)
	}
	w := httptest.NewRecorder()
	m.Handler.ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	for _, want := range []string{"pushd_publish_duration_seconds_bucket{le=\"0.005\"} 101\n", "\ngo_goroutines ", "\ngo_build_info{"} {
		if !strings.Contains(w.Body.String(), want) {
			t.Errorf("the metrics lack %q", want)
		}
	}
}

// TestMetricsAreNamedByTheSemanticConventions holds the names against OpenTelemetry's rules: lower case, words joined by
// underscores, namespaces in the singular, a plural only for what is counted, neither unit nor "total" in the name.
func TestMetricsAreNamedByTheSemanticConventions(t *testing.T) {
	name, counted := regexp.MustCompile(`^pushd(\.[a-z]+(_[a-z]+)*)+$`), regexp.MustCompile(`^\{[a-z]*[^s]\}$`)
	plural := regexp.MustCompile(`[^s]s$`)
	for _, d := range instruments {
		parts := strings.Split(d.name, ".")
		last := len(parts) - 1
		if !name.MatchString(d.name) || strings.HasSuffix(d.name, "total") || strings.HasSuffix(d.name, "seconds") || strings.HasSuffix(d.name, "bytes") {
			t.Errorf("%s is no name of a metric", d.name)
		}
		for _, namespace := range parts[:last] {
			if plural.MatchString(namespace) {
				t.Errorf("%s: the namespace %s is a plural", d.name, namespace)
			}
		}
		if plural.MatchString(parts[last]) && !counted.MatchString(d.unit) {
			t.Errorf("%s is a plural, but its unit %q counts nothing", d.name, d.unit)
		}
	}
}
