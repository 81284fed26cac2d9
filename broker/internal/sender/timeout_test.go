package sender

import (
	"context"
	"net"
	"net/http"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/pushd/pushd/broker/internal/egress"
)

func TestATimeoutSaysWhatTimedOut(t *testing.T) {
	for want, err := range map[string]error{
		"no response within 15s":        context.DeadlineExceeded,
		"connecting timed out":          &net.OpError{Op: "dial", Err: os.ErrDeadlineExceeded},
		"looking up the host timed out": &net.OpError{Op: "dial", Err: &net.DNSError{IsTimeout: true}},
		"the connection timed out":      &net.OpError{Op: "read", Err: syscall.ETIMEDOUT},
	} {
		if got := noAnswer(err).Reason; got != want {
			t.Errorf("%v: got %q, want %q", err, got, want)
		}
	}
}

func TestASilentTLSServerIsATimeoutOfConnecting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		defer far.Close()
		transport := egress.Guard{}.Transport(nil, nil)
		transport.DialContext = func(context.Context, string, string) (net.Conn, error) { return near, nil }
		req, _ := http.NewRequest(http.MethodGet, "https://a.example/", nil)
		_, err := transport.RoundTrip(req)
		if got, want := noAnswer(err).Reason, "connecting timed out in the TLS handshake"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

func TestAnOwnerIsNotToldOfTheNodesFlags(t *testing.T) {
	s := New(Options{})
	for owner, want := range map[string]bool{"": true, "ann": false} {
		if err := s.CheckURL("http://a.example/", owner); err == nil || strings.Contains(err.Error(), "--webhook") != want {
			t.Errorf("owner %q: got %v, want a flag named: %v", owner, err, want)
		}
	}
	full := Result{Reason: "resolve the endpoint to check its address (--webhook-allow-private leaves that to the proxy): no such host"}
	if got, want := s.conceal(&Destination{}, full).Reason, "resolve the endpoint to check its address: no such host"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
