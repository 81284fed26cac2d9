package netpoll

import (
	"errors"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

// A loop ends a connection when its read fails. Without that, it would get HungUp in every turn and never sleep.
func TestAFailedWriteAlsoFailsTheNextRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewGoroutinePoller()
		server, client := net.Pipe()
		fd, err := p.Add(Incoming{Conn: server}, 1)
		if err = errors.Join(err, server.SetWriteDeadline(time.Now())); err != nil {
			t.Fatal(err)
		}
		if _, err := p.Write(fd, [][]byte{{'x'}}); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if got := p.Wait(nil, time.Time{}, false); len(got) != 1 || !got[0].HungUp || !got[0].Readable {
			t.Errorf("got %+v, want one event that is readable and hung up", got)
		}
		if _, err := p.Read(fd, make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("got %v from a read, want the error of the write", err)
		}
		p.Close(fd)
		_ = client.Close()
		p.End()
	})
}
