package egress

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
)

func TestOnlyTheOpenInternetIsDialled(t *testing.T) {
	for addr, want := range map[string]bool{
		"8.8.8.8": true, "1.1.1.1": true, "2606:4700::1111": true, "2a00:1450::1": true,
		"0.0.0.0": false, "10.1.2.3": false, "100.64.0.1": false, "127.0.0.1": false, "127.9.9.9": false, "169.254.169.254": false,
		"172.16.0.1": false, "172.31.255.255": false, "192.0.0.1": false, "192.0.2.1": false, "192.88.99.1": false, "192.168.1.1": false,
		"198.18.0.1": false, "198.51.100.1": false, "203.0.113.1": false, "224.0.0.1": false, "240.0.0.1": false, "255.255.255.255": false,
		"::": false, "::1": false, "::ffff:127.0.0.1": false, "::ffff:10.0.0.1": false, "::ffff:8.8.8.8": true, "::127.0.0.1": false,
		"64:ff9b::7f00:1": false, "2001::1": false, "2001:db8::1": false, "2002:7f00:1::": false, "3fff::1": false,
		"fc00::1": false, "fe80::1": false, "fe80::1%eth0": false, "fec0::1": false, "ff02::1": false, "5f00::1": false, "100::1": false,
	} {
		if got := openInternet(netip.MustParseAddr(addr)); got != want {
			t.Errorf("%s: got %v, want %v", addr, got, want)
		}
	}
}

func TestANodesOwnAddressIsNeverDialled(t *testing.T) {
	own := netip.MustParseAddrPort("127.0.0.1:7340")
	g := Guard{Private: true, Own: func(at netip.AddrPort) bool { return at == own }}
	if err := g.Check(netip.MustParseAddrPort("[::ffff:127.0.0.1]:7340")); !errors.Is(err, ErrBlocked) {
		t.Errorf("got %v, want %v", err, ErrBlocked)
	}
	if err := g.Check(netip.MustParseAddrPort("127.0.0.1:7341")); err != nil {
		t.Errorf("another port: got %v", err)
	}
}

// inner is a service on this machine that must not be reached.
func inner(t *testing.T) (server *httptest.Server, reached *atomic.Int32) {
	reached = new(atomic.Int32)
	server = httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { reached.Add(1) }))
	t.Cleanup(server.Close)
	return server, reached
}

// post sends through a guard.
func post(t *testing.T, g Guard, resolver *net.Resolver, url string) error {
	t.Helper()
	return postThrough(t, g.Transport(resolver, &tls.Config{InsecureSkipVerify: true}), url)
}

// postThrough returns nil if the response is 200.
func postThrough(t *testing.T, transport http.RoundTripper, url string) error {
	t.Helper()
	t.Cleanup((&http.Client{Transport: transport}).CloseIdleConnections)
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url, strings.NewReader("secret payload"))
	if err != nil {
		t.Fatal(err)
	}
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return err
	}
	if _ = resp.Body.Close(); resp.StatusCode != http.StatusOK {
		return errors.New(resp.Status)
	}
	return nil
}

// dryDial returns the verdict of the default guard's dialer on an address. It never connects, even if the guard is broken.
func dryDial(t *testing.T, resolver *net.Resolver, address string) (allowed bool, err error) {
	dialer := Guard{}.dialer(resolver)
	check := dialer.ControlContext
	dialer.FallbackDelay = -1
	dialer.ControlContext = func(ctx context.Context, network, address string, c syscall.RawConn) error {
		err := check(ctx, network, address, c)
		allowed = allowed || err == nil
		return cmp.Or(err, errors.New("dry run"))
	}
	_, err = dialer.DialContext(t.Context(), "tcp", address)
	return allowed, err
}

func TestNoSpellingOfThisMachineIsReached(t *testing.T) {
	server, reached := inner(t)
	port := server.URL[strings.LastIndex(server.URL, ":"):]
	for _, host := range []string{
		"127.0.0.1", "localhost", "0.0.0.0", "[::]", "[::1]", "[::ffff:127.0.0.1]", "[::ffff:7f00:1]", "[::127.0.0.1]", "[64:ff9b::7f00:1]",
		"[2002:7f00:1::]", "127.1", "0x7f000001", "2130706433", "0177.0.0.1", "0",
	} {
		if allowed, _ := dryDial(t, rebinding(t), host+port); allowed {
			t.Errorf("%s is allowed, want it blocked", host)
		}
	}
	if err := post(t, Guard{}, nil, server.URL); !errors.Is(err, ErrBlocked) {
		t.Errorf("got %v, want an address that is not allowed", err)
	}
	if n := reached.Load(); n != 0 {
		t.Errorf("the inner service was reached %d times", n)
	}
	if err := post(t, Guard{Private: true}, nil, server.URL); err != nil || reached.Load() != 1 {
		t.Errorf("with private addresses allowed: got %v", err)
	}
}

func TestAProxyOfTheEnvironmentIsIgnored(t *testing.T) {
	server, reached := inner(t)
	t.Setenv("HTTP_PROXY", server.URL)
	t.Setenv("HTTPS_PROXY", server.URL)
	transport := Guard{}.Transport(nil, nil)
	transport.DialContext = func(_ context.Context, _, address string) (net.Conn, error) {
		return nil, errors.New("dial " + address)
	}
	if err := postThrough(t, transport, "http://a.example:9/"); err == nil || err.Error() != "dial a.example:9" || reached.Load() != 0 {
		t.Errorf("got %v, the proxy was reached %d times", err, reached.Load())
	}
}

// rebinding is a name server that answers a public address first and 127.0.0.1
// from then on.
func rebinding(t *testing.T) *net.Resolver {
	t.Helper()
	socket, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	t.Cleanup(func() {
		_ = socket.Close()
		wg.Wait()
	})
	wg.Go(func() {
		b := make([]byte, 512)
		asked := 0
		for {
			n, from, err := socket.ReadFrom(b)
			if err != nil {
				return
			}
			ip := []byte{192, 0, 2, 1} // documentation: nobody answers there, and the guard refuses it, too
			if asked++; asked > 1 {
				ip = []byte{127, 0, 0, 1}
			}
			_, _ = socket.WriteTo(dnsAnswer(b[:n], ip), from)
		}
	})
	return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, "udp", socket.LocalAddr().String())
	}}
}

// dnsAnswer answers a query for an A record with one address, and any other with
// none (RFC 1035 §4.1).
func dnsAnswer(query, ip []byte) []byte {
	end := 12
	for end < len(query) && query[end] != 0 {
		end += int(query[end]) + 1
	}
	end += 5
	out := append([]byte(nil), query[:end]...)
	out[2], out[3] = 0x84, 0
	clear(out[6:12])
	if binary.BigEndian.Uint16(query[end-4:]) != 1 {
		return out
	}
	out[7] = 1
	return append(append(out, 0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4), ip...)
}

func TestANameThatChangesItsAddressGainsNothing(t *testing.T) {
	server, reached := inner(t)
	port := server.URL[strings.LastIndex(server.URL, ":"):]
	resolver := rebinding(t)
	for range 4 {
		if allowed, err := dryDial(t, resolver, "rebind.example"+port); allowed || !errors.Is(err, ErrBlocked) {
			t.Errorf("got %v, want an address that is not allowed", err)
		}
	}
	if n := reached.Load(); n != 0 {
		t.Errorf("the inner service was reached %d times", n)
	}
}
