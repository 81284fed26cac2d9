//go:build ci

package deploy

import (
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/netns"
)

// visitor sends requests to a proxy from an address of its own.
type visitor struct {
	t      *testing.T
	proxy  *harness.Process
	client *http.Client
}

// newVisitor connects from source, or from loopback if that is nil.
func newVisitor(t *testing.T, proxy *harness.Process, source net.IP) visitor {
	dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: source}}
	return visitor{t, proxy, &http.Client{Timeout: harness.ReadyWithin, Transport: &http.Transport{DialContext: dialer.DialContext, DisableKeepAlives: true}}}
}

// want checks the status of a response, and returns its body unless it is a success.
func (v visitor) want(status int, method, path string, headers ...string) string {
	v.t.Helper()
	r, err := http.NewRequestWithContext(v.t.Context(), method, v.proxy.URL(path), http.NoBody)
	if err != nil {
		v.t.Fatal(err)
	}
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	response, err := v.client.Do(r)
	if err != nil {
		v.t.Fatal(err)
	}
	defer response.Body.Close()
	var body []byte
	if response.StatusCode >= http.StatusBadRequest {
		body, _ = io.ReadAll(response.Body) // only for the message
	}
	if response.StatusCode != status {
		v.t.Errorf("%s, %s %s with %q: got %s %s, want %d", v.proxy.Name, method, path, headers, response.Status, body, status)
	}
	return string(body)
}

// addressBeyondLoopback creates this namespace's network, and returns the test's own address in it.
func addressBeyondLoopback(t *testing.T) net.IP {
	netns.New(t)
	addrs, err := net.InterfaceAddrs()
	for _, addr := range addrs {
		if own, ok := addr.(*net.IPNet); ok && own.IP.To4() != nil && !own.IP.IsLoopback() {
			return own.IP
		}
	}
	t.Fatalf("got the addresses %v and %v, want one beyond loopback", addrs, err)
	return nil
}

func TestNoProxyOpensANodeWithoutKeys(t *testing.T) {
	t.Parallel()
	if !netns.Inside(t) {
		return
	}
	const all, secret = "/v1/events?topic=**&after=earliest", "k7Qm2vXr9LpT4wZn"
	elsewhere, sources := addressBeyondLoopback(t), filepath.Join(t.TempDir(), "sources.yaml")
	harness.WriteFile(t, sources, "- {name: shop, scheme: token, header: X-Token, topic: shop, secrets: ["+secret+"]}")
	webSocket := []string{"Connection", "Upgrade", "Upgrade", "websocket", "Sec-WebSocket-Version", "13", "Sec-WebSocket-Key", "dGhlIHNhbXBsZSBub25jZQ=="}

	keyless := harness.StartNode(t, "keyless", "--partitions", "1", "--sources-file", sources)
	for _, p := range startEveryProxy(t, keyless) {
		local, stranger := newVisitor(t, p, nil), newVisitor(t, p, elsewhere)
		local.want(http.StatusCreated, http.MethodPost, "/v1/topics/a/events")
		local.want(http.StatusSwitchingProtocols, http.MethodGet, all, webSocket...)
		if got := stranger.want(http.StatusForbidden, http.MethodPost, "/v1/topics/a/events"); !strings.Contains(got, "--insecure-no-auth") {
			t.Errorf("%s: got %s, want the remedy", p.Name, got)
		}
		for _, headers := range [][]string{nil, webSocket, {"Accept", "text/event-stream"}, {"X-Forwarded-For", "127.0.0.1"}} {
			stranger.want(http.StatusForbidden, http.MethodGet, all, headers...)
		}
		stranger.want(http.StatusForbidden, http.MethodDelete, "/v1/topics/a")
		stranger.want(http.StatusOK, http.MethodPost, "/v1/sources/shop", "X-Token", secret)
		stranger.want(http.StatusOK, http.MethodGet, "/readyz")
	}
	keyless.WaitSaid("request from another host rejected")

	pusher := harness.NewNode(t, "pusher", "--partitions", "1", "--pusher-app", "1:key:"+secret)
	pusher.Strict = true
	pusher.Serve()
	for _, p := range startEveryProxy(t, pusher) {
		newVisitor(t, p, nil).want(http.StatusUnauthorized, http.MethodGet, all)
		stranger := newVisitor(t, p, elsewhere)
		stranger.want(http.StatusUnauthorized, http.MethodGet, all, webSocket...)
		stranger.want(http.StatusSwitchingProtocols, http.MethodGet, "/app/key?protocol=7", webSocket...)
	}
}
