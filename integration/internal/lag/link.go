package lag

import (
	"bytes"
	"cmp"
	"context"
	"net"
	"sync"
	"testing"
	"time"
)

// Link is the quality of a network.
type Link struct {
	RoundTrip  time.Duration
	PieceBytes int           // the most that arrives at once; 0: 32 KiB
	PerByte    time.Duration // 0: no limit on bandwidth
}

// Forward listens on addr until the test ends, and forwards TCP connections to target, which need not listen yet. It
// returns the address with its port.
func (l Link) Forward(t testing.TB, addr, target string) string {
	t.Helper()
	listener, err := net.Listen("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	running.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			running.Go(func() { l.forwardLate(t.Context(), client, target) })
		}
	})
	t.Cleanup(func() {
		_ = listener.Close()
		running.Wait()
	})
	return listener.Addr().String()
}

func (l Link) forwardLate(ctx context.Context, client net.Conn, target string) {
	defer func() { _ = client.Close() }()
	server, err := new(net.Dialer).DialContext(ctx, "tcp", target)
	if err != nil {
		return
	}
	defer func() { _ = server.Close() }()
	defer context.AfterFunc(ctx, func() { _, _ = client.Close(), server.Close() })()
	var directions sync.WaitGroup
	directions.Go(func() { l.copyLate(server, client) })
	directions.Go(func() { l.copyLate(client, server) })
	directions.Wait()
}

// copyLate copies until from ends, and then closes to. Each piece arrives half a round trip after the link has sent it.
func (l Link) copyLate(to, from net.Conn) {
	type piece struct {
		data []byte
		due  time.Time
	}
	inTransit := make(chan piece, 256)
	go func() {
		defer close(inTransit)
		var sent time.Time
		for buffer := make([]byte, cmp.Or(l.PieceBytes, 32<<10)); ; {
			n, err := from.Read(buffer)
			if err != nil {
				return
			}
			sent = time.Now().Add(max(time.Until(sent), 0) + time.Duration(n)*l.PerByte)
			inTransit <- piece{bytes.Clone(buffer[:n]), sent.Add(l.RoundTrip / 2)}
		}
	}()
	for p := range inTransit {
		sleep(time.Until(p.due))
		_, _ = to.Write(p.data) // after a failure, the other direction closes from
	}
	_ = to.Close()
}
