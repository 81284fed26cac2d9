package httpconn

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/edge/internal/edgetest"
	"github.com/pushd/pushd/edge/limits"
)

func TestAResponseIsSentForAsLongAsItsClientReads(t *testing.T) {
	const stall = 30 * time.Second
	for _, connection := range []string{"keep-alive", "close"} {
		for pause, want := range map[time.Duration]bool{stall / 3: true, 3 * stall: false} {
			synctest.Test(t, func(t *testing.T) {
				l, p := edgetest.NewLoop(t.Error), &paths{}
				s := &Server{Router: p, Handler: p, Running: t.Context(), Limiter: &limits.Conns{}, IdleTimeout: time.Minute, StallTimeout: stall}
				c := l.Dial()
				s.Accept(c.Conn)
				c.Input, c.Slow, c.Full = "GET / HTTP/1.1\r\nHost: x\r\nConnection: "+connection+"\r\n\r\n", true, true
				for l.Settle(); c.Conn.Backlog() > 0; c.Full = true {
					l.Pass(pause)
					c.Full = false
					l.Turn() // one byte
				}
				if got := strings.HasSuffix(c.Got, "<handler>"); got != want {
					t.Errorf("%s, a byte every %v: got %q, want it complete: %v", connection, pause, c.Got, want)
				}
			})
		}
	}
}
