package client

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/protocol"
)

// stallDials lets the selected dials hang, as they do when packets are dropped.
func stallDials(t *testing.T, c *Client, stalls func(n int32, addr string) bool) {
	var dials atomic.Int32
	dial := c.dial
	c.connectBy(func(ctx context.Context, network, addr string) (net.Conn, error) {
		if stalls(dials.Add(1), addr) {
			<-t.Context().Done()
			return nil, net.ErrClosed
		}
		return dial(ctx, network, addr)
	})
}

func TestAnAttemptWithoutAConnectionHasNotActed(t *testing.T) {
	for _, refused := range []int32{0, 2} {
		synctest.Test(t, func(t *testing.T) {
			c := inBubble(t, Options{MaxWait: time.Second}, nil)
			stallDials(t, c, func(n int32, _ string) bool { return n > refused })
			if _, err := c.Publish(t.Context(), "a", nil); !errors.Is(err, ErrUnreachable) || mayHaveActed(err) {
				t.Errorf("after %d refused dials: got %v, want %v and nothing sent", refused, err, ErrUnreachable)
			}
		})
	}
}

func TestAnAttemptWithoutAConnectionDoesNotHideOneThatMayHaveActed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := inBubble(t, Options{MaxWait: 4 * time.Second}, hang)
		stallDials(t, c, func(n int32, _ string) bool { return n > 1 })
		if _, err := c.Publish(t.Context(), "a", nil); !mayHaveActed(err) {
			t.Errorf("got %v, want the first attempt's timeout", err)
		}
	})
}

func TestAnEphemeralEventSkipsAServerThatAcceptsNoConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := inBubble(t, Options{}, nil, stored)
		stallDials(t, c, func(_ int32, addr string) bool { return addr == "server-0:80" })
		if _, err := c.PublishEvent(t.Context(), Event{Topic: "a"}, PublishOptions{Ack: protocol.AckNone}); err != nil {
			t.Errorf("got %v, want the second server to take it", err)
		}
	})
}

func TestADeadlineThatHasPassedIsNotAnUnreachableServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 0)
		defer cancel()
		if _, err := inBubble(t, Options{}, stored).Publish(ctx, "a", nil); !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, ErrUnreachable) {
			t.Errorf("got %v, want only %v", err, context.DeadlineExceeded)
		}
	})
}
