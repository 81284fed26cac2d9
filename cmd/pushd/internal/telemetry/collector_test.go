package telemetry

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/pushd/pushd/cmd/pushd/internal/testfile"
)

// exportOnce sends one span and the metrics to a collector, and returns the node's log.
func exportOnce(t *testing.T, collector string) string {
	t.Helper()
	var log strings.Builder
	tel, err := Open(t.Context(), Options{Collector: collector, Log: slog.New(slog.NewJSONHandler(&log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	_, span := tel.Tracer().Start(t.Context(), "x")
	span.End()
	_, _ = tel.tracers.ForceFlush(t.Context()), tel.provider.ForceFlush(t.Context())
	tel.Close()
	return log.String()
}

func TestCredentialsInTheCollectorURLAreSentAndNotLogged(t *testing.T) {
	var seen sync.Map
	record := func(r *http.Request) {
		user, password, _ := r.BasicAuth()
		seen.Store(r.URL.Path, fmt.Sprintf("%s:%s?%s %s", user, password, r.URL.RawQuery, r.Header.Get("Tenant")))
	}
	other := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { record(r) }))
	defer other.Close()
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		record(r)
		http.Redirect(w, r, other.URL+"/elsewhere", http.StatusTemporaryRedirect)
	}))
	defer server.Close()
	authority := filepath.Join(t.TempDir(), "ca.crt")
	if err := os.WriteFile(authority, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("OTEL_EXPORTER_OTLP_CERTIFICATE", authority)
	t.Setenv("OTEL_EXPORTER_OTLP_HEADERS", "Tenant=a")
	if log := exportOnce(t, "https://me:secret@"+server.Listener.Addr().String()+"?k=secret"); strings.Contains(log, "secret") {
		t.Errorf("the log contains credentials:\n%s", log)
	}
	for path, want := range map[string]string{"/v1/traces": "me:secret?k=secret a", "/v1/metrics": "me:secret?k=secret a", "/elsewhere": ":? a"} {
		if got, _ := seen.Load(path); got != want {
			t.Errorf("%s: got %v, want %s", path, got, want)
		}
	}
}

func TestMalformedVariablesAreLoggedWithoutSecrets(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer server.Close()
	for _, c := range []struct{ name, value, want string }{
		{"OTEL_EXPORTER_OTLP_HEADERS", "Authorization: Bearer secret", "name=value"},
		{"OTEL_EXPORTER_OTLP_HEADERS", "Authorization: Basic secret==", "name=value"},
		{"OTEL_EXPORTER_OTLP_TRACES_HEADERS", "Key=secret%", "name=value"},
		{"OTEL_EXPORTER_OTLP_ENDPOINT", "http://me:secret@[", "OTEL_"},
		{"OTEL_TRACES_SAMPLER", "sometimes", "unsupported sampler"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Setenv(c.name, c.value)
			if log := exportOnce(t, server.URL); strings.Contains(log, "secret") || !strings.Contains(log, c.want) {
				t.Errorf("%q: got\n%s\nwant %q and no secret", c.value, log, c.want)
			}
		})
	}
}

// A fleet may set the variables for all its programs, while this node's collector needs no TLS.
func TestTLSVariablesDoNotApplyToAPlainCollector(t *testing.T) {
	certificate, key := writeCertificate(t)
	missing := filepath.Join(t.TempDir(), "missing.pem")
	for name, variables := range map[string]map[string]string{
		"an authority":         {"CERTIFICATE": certificate},
		"one per signal":       {"TRACES_CERTIFICATE": certificate, "METRICS_CERTIFICATE": certificate},
		"a client certificate": {"CLIENT_CERTIFICATE": certificate, "CLIENT_KEY": key},
		"a missing file":       {"CERTIFICATE": missing},
	} {
		for _, user := range []string{"", "me:secret@"} {
			t.Run(name+" "+user, func(t *testing.T) {
				var seen sync.Map
				server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { seen.Store(r.URL.Path, true) }))
				defer server.Close()
				for variable, value := range variables {
					t.Setenv("OTEL_EXPORTER_OTLP_"+variable, value)
				}
				log := exportOnce(t, "http://"+user+server.Listener.Addr().String())
				for _, path := range []string{"/v1/traces", "/v1/metrics"} {
					if _, ok := seen.Load(path); !ok {
						t.Errorf("got no request for %s, and the log\n%s", path, log)
					}
				}
			})
		}
	}
}

// writeCertificate returns the files of a certificate and its key.
func writeCertificate(t *testing.T) (certificate, key string) {
	server := httptest.NewTLSServer(nil)
	defer server.Close()
	private, err := x509.MarshalPKCS8PrivateKey(server.TLS.Certificates[0].PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	certificate, key = filepath.Join(t.TempDir(), "tls.crt"), filepath.Join(t.TempDir(), "tls.key")
	testfile.Save(t, certificate, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
	testfile.Save(t, key, string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})))
	return certificate, key
}
