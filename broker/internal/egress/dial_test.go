package egress

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// slowResolver responds to each query after a delay, with the addresses of its type.
func slowResolver(delay time.Duration, addrs ...string) *net.Resolver {
	serve := func(conn net.Conn) {
		defer conn.Close()
		var size uint16
		_ = binary.Read(conn, binary.BigEndian, &size) // a failure leaves the lookup without a response
		query := make([]byte, size)
		_, err := io.ReadFull(conn, query)
		if err == nil {
			response := responseWith(query, addrs)
			_, _ = conn.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(response))), response...))
		}
	}
	began := time.Now()
	return &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		if time.Since(began) >= delay {
			go serve(server)
		}
		return client, nil
	}}
}

func responseWith(query []byte, addrs []string) []byte {
	out := dnsAnswer(query, nil)
	if out[7] == 1 {
		out = out[:len(out)-12]
	}
	out[7] = 0
	kind := out[len(out)-3]
	for _, addr := range addrs {
		ip := net.ParseIP(addr)
		if v4 := ip.To4(); v4 != nil {
			ip = v4
		}
		if (len(ip) == 4) == (kind == 1) {
			out[7]++
			out = append(append(out, 0xc0, 12, 0, kind, 0, 1, 0, 0, 0, 0, 0, byte(len(ip))), ip...)
		}
	}
	return out
}

// dialSilentHost returns when each address was tried, and when the dial gave up. No packet is sent to them.
func dialSilentHost(t *testing.T, delay time.Duration, addrs ...string) (tried []time.Duration, took time.Duration, err error) {
	_, _ = slowResolver(0).LookupHost(t.Context(), "host.example.") // package net makes its channels outside the bubble
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		dialer, began := Guard{}.dialer(slowResolver(delay, addrs...)), time.Now()
		dialer.ControlContext = func(ctx context.Context, _, _ string, _ syscall.RawConn) error {
			mu.Lock()
			tried = append(tried, time.Since(began))
			mu.Unlock()
			<-ctx.Done()
			return ctx.Err()
		}
		_, err = dialer.DialContext(t.Context(), "tcp", "host.example.:443")
		took = time.Since(began)
	})
	return tried, took, err
}

func TestASilentNameServerLeavesTheTimeToConnect(t *testing.T) {
	tried, took, err := dialSilentHost(t, time.Millisecond, "127.0.0.2")
	if len(tried) != 1 || tried[0] == 0 || took != tried[0]+connectTimeout {
		t.Errorf("tried to connect after %v and gave up after %v with %v, want %v after the lookup", tried, took, err, connectTimeout)
	}
}

func TestALookupWithoutAnyResponseEnds(t *testing.T) {
	tried, took, err := dialSilentHost(t, time.Hour)
	_, isLookup := errors.AsType[*net.DNSError](err)
	if len(tried) > 0 || took > lookupTimeout || !isLookup {
		t.Errorf("got %v after %v, want a failed lookup within %v", err, took, lookupTimeout)
	}
}

func TestASilentAddressLeavesTimeForTheNext(t *testing.T) {
	tried, took, _ := dialSilentHost(t, 0, "127.0.0.2", "127.0.0.3")
	if got, want := fmt.Sprint(tried, took), "[0s 2.5s] 5s"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestAHostIsReachedByEitherAddressFamily(t *testing.T) {
	listener, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	_, port, _ := net.SplitHostPort(listener.Addr().String())
	dialer := Guard{Private: true}.dialer(slowResolver(0, "::1", "127.0.0.1"))
	dialer.ControlContext = func(ctx context.Context, network, _ string, _ syscall.RawConn) error {
		if network == "tcp6" {
			<-ctx.Done()
		}
		return ctx.Err()
	}
	conn, err := dialer.DialContext(t.Context(), "tcp", "host.example.:"+port)
	if err != nil {
		t.Fatal(err)
	}
	_ = conn.Close()
}
