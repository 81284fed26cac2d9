package telemetry

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/pushd/pushd/protocol/input"
)

const exportTimeout = 10 * time.Second // the default of OTEL_EXPORTER_OTLP_TIMEOUT

// collectorOf returns the collector's URL for a signal, traces or metrics, "" for none. flag takes precedence over the environment.
func collectorOf(signal, flag string, env func(string) string) (string, error) {
	upper := strings.ToUpper(signal)
	if strings.EqualFold(env("OTEL_SDK_DISABLED"), "true") {
		return "", nil
	}
	if selected, err := selectsOTLP("OTEL_"+upper+"_EXPORTER", env); !selected {
		return "", err
	}
	if flag != "" {
		return collectorURL(flag, "v1/"+signal)
	}
	name, path := "OTEL_EXPORTER_OTLP_"+upper+"_ENDPOINT", ""
	if env(name) == "" {
		name, path = "OTEL_EXPORTER_OTLP_ENDPOINT", "v1/"+signal
	}
	if env(name) == "" {
		return "", nil
	}
	if strings.EqualFold(exporterSetting(signal, "PROTOCOL", env), "grpc") {
		return "", errors.New("OTEL_EXPORTER_OTLP_PROTOCOL is grpc, which pushd does not support; use http/protobuf and the collector's HTTP port, usually 4318")
	}
	to, err := collectorURL(env(name), path)
	if err != nil {
		return "", fmt.Errorf("%s: %w", name, err)
	}
	return to, nil
}

// selectsOTLP reads a variable that lists exporters. prometheus needs no action, because /metrics is always served.
func selectsOTLP(name string, env func(string) string) (bool, error) {
	exporters := input.List(strings.ToLower(env(name)))
	switch {
	case len(exporters) == 0 || slices.Contains(exporters, "otlp"):
		return true, nil
	case slices.Contains(exporters, "none") || slices.Contains(exporters, "prometheus"):
		return false, nil
	}
	return false, fmt.Errorf("%s is %q; pushd supports otlp, prometheus and none", name, env(name))
}

// exporterSetting returns an OTEL_EXPORTER_OTLP variable. The one for the signal takes precedence.
func exporterSetting(signal, name string, env func(string) string) string {
	return cmp.Or(env("OTEL_EXPORTER_OTLP_"+strings.ToUpper(signal)+"_"+name), env("OTEL_EXPORTER_OTLP_"+name))
}

// CheckCollector returns an error unless url is an http or https URL.
func CheckCollector(url string) error {
	_, err := collectorURL(url, "")
	return err
}

func collectorURL(text, path string) (string, error) {
	u, err := url.Parse(input.Trim(text))
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		shown, _, _ := strings.Cut(input.Redact(text), "?")
		return "", fmt.Errorf("%q is not the URL of a collector, such as http://127.0.0.1:4318", shown)
	}
	return u.JoinPath(path).String(), nil
}

// isPlain reports whether a result of [collectorURL] uses no TLS. The TLS variables then do not apply, but the SDK would
// read them and refuse to start.
func isPlain(to string) bool { return strings.HasPrefix(to, "http:") }

// The health check of an HTTP/2 connection to a collector.
const (
	pingAfter   = 10 * time.Second // without a frame from it
	pingTimeout = 5 * time.Second
)

// splitCredentials separates the user and the query from a collector's URL, because the SDK drops both. It returns the rest,
// which is safe to log, and a client that adds them to each request. Unlike the SDK's client, it also replaces a silent
// HTTP/2 connection. It is nil if the SDK's will do.
func splitCredentials(signal, to string, env func(string) string) (endpoint string, client *http.Client, err error) {
	u, err := url.Parse(to)
	if err != nil {
		return to, nil, err
	}
	anonymous := u.User == nil && u.RawQuery == ""
	var secure *tls.Config
	if !isPlain(to) {
		secure, err = exporterTLS(signal, env)
	}
	if anonymous && (isPlain(to) || err != nil) { // the SDK reports an invalid TLS variable, and continues without it
		return to, nil, nil
	}
	if err != nil {
		return "", nil, err
	}
	// The SDK applies neither its TLS variables nor its timeout to a client that it did not create.
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.TLSClientConfig = secure
	transport.HTTP2 = &http.HTTP2Config{SendPingTimeout: pingAfter, PingTimeout: pingTimeout}
	client = &http.Client{Transport: credentialTransport{*u, transport}, Timeout: exportTimeout}
	if timeout, err := time.ParseDuration(exporterSetting(signal, "TIMEOUT", env) + "ms"); err == nil {
		client.Timeout = timeout
	}
	u.User, u.RawQuery = nil, ""
	return u.String(), client, nil
}

func exporterTLS(signal string, env func(string) string) (*tls.Config, error) {
	config := &tls.Config{}
	if file := exporterSetting(signal, "CERTIFICATE", env); file != "" {
		text, err := input.ReadPEM(file)
		if config.RootCAs = x509.NewCertPool(); !config.RootCAs.AppendCertsFromPEM(text) {
			return nil, fmt.Errorf("OTEL_EXPORTER_OTLP_CERTIFICATE: %w", cmp.Or(err, errors.New(file+" has no PEM certificate")))
		}
	}
	if file := exporterSetting(signal, "CLIENT_CERTIFICATE", env); file != "" {
		pair, err := tls.LoadX509KeyPair(file, exporterSetting(signal, "CLIENT_KEY", env))
		if err != nil {
			return nil, fmt.Errorf("OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE: %w", err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config, nil
}

// credentialTransport adds the user and the query of a collector's URL to requests for that origin, and not after a redirect elsewhere.
type credentialTransport struct {
	collector url.URL
	next      http.RoundTripper
}

func (t credentialTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Scheme == t.collector.Scheme && r.URL.Host == t.collector.Host {
		r = r.Clone(r.Context())
		r.URL.RawQuery = cmp.Or(r.URL.RawQuery, t.collector.RawQuery)
		if user := t.collector.User; user != nil && r.Header.Get("Authorization") == "" {
			password, _ := user.Password()
			r.SetBasicAuth(user.Username(), password)
		}
	}
	return t.next.RoundTrip(r)
}
