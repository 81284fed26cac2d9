package peer

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"syscall"
	"testing"
	"time"
)

func quietPair(t *testing.T) (a, b net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if a, err = net.Dial("tcp", l.Addr().String()); err == nil {
		b, err = l.Accept()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = a.Close(), b.Close() })
	return quiet(a), quiet(b)
}

func TestAQuietConnectionCarriesMoreThanItsSocketHolds(t *testing.T) {
	a, b := quietPair(t)
	_ = bare(a).(*net.TCPConn).SetWriteBuffer(64 << 10)
	want := make([]byte, 2<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(want)
	go func() {
		defer a.Close()
		if n, err := a.Write(want); n != len(want) || err != nil {
			t.Errorf("write: got %d, %v, want %d", n, err, len(want))
		}
	}()
	if got, err := io.ReadAll(b); err != nil || !bytes.Equal(got, want) {
		t.Errorf("got %d bytes, %v, want the %d that were written", len(got), err, len(want))
	}
}

func TestAQuietConnectionReturnsTheUsualErrors(t *testing.T) {
	a, b := quietPair(t)
	check := func(want error, call func([]byte) (int, error)) {
		t.Helper()
		if n, err := call(make([]byte, 1)); n != 0 || !errors.Is(err, want) {
			t.Errorf("got %d, %v, want 0, %v", n, err, want)
		}
	}
	_ = a.SetReadDeadline(time.Now().Add(time.Millisecond))
	check(os.ErrDeadlineExceeded, a.Read)
	_ = a.SetReadDeadline(time.Time{})
	_ = bare(b).(*net.TCPConn).SetLinger(0)
	_ = b.Close()
	check(syscall.ECONNRESET, a.Read)
	check(syscall.EPIPE, a.Write)
	check(net.ErrClosed, b.Read)
}
