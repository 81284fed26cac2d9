package client

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"
)

func TestOnlyCloseTellsTheServerThatTheMemberHasLeft(t *testing.T) {
	giveUp := func(t *testing.T, s *Subscription) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := s.Next(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want the context's error", err)
		}
	}
	for name, c := range map[string]struct {
		use  func(t *testing.T, s *Subscription)
		want ws.StatusCode // that ends the first connection; 0 is none
	}{
		"Close":               {func(_ *testing.T, s *Subscription) { s.Close() }, ws.StatusNormalClosure},
		"Close after Next":    {func(t *testing.T, s *Subscription) { giveUp(t, s); s.Close() }, ws.StatusNormalClosure},
		"Next after Next":     {func(t *testing.T, s *Subscription) { giveUp(t, s); giveUp(t, s) }, 0},
		"no Close after Next": {giveUp, 0},
		"Close during Next": {func(t *testing.T, s *Subscription) {
			time.AfterFunc(time.Second, s.Close)
			if _, err := s.Next(t.Context()); !errors.Is(err, ErrClosed) {
				t.Errorf("got %v, want %v", err, ErrClosed)
			}
		}, ws.StatusNormalClosure},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				codes := make(chan ws.StatusCode, 2)
				client := inBubble(t, Options{}, func(w http.ResponseWriter, r *http.Request) {
					conn, _, _, err := ws.UpgradeHTTP(r, w)
					if err != nil {
						return
					}
					_, _ = wsutil.ReadClientText(conn)
					_ = wsutil.WriteServerText(conn, []byte(`{"id":1,"subscribed":{"cursor":"c"}}`))
					var code ws.StatusCode
					if messages, err := wsutil.ReadClientMessage(conn, nil); err == nil && messages[0].OpCode == ws.OpClose {
						code, _ = ws.ParseCloseFrameData(messages[0].Payload)
					}
					codes <- code
				})
				c.use(t, subscribe(t, client, SubscribeOptions{OnDisconnect: func(err error) { t.Errorf("got the failure %v, want none", err) }}))
				if got := <-codes; got != c.want {
					t.Errorf("got the close code %d, want %d", got, c.want)
				}
			})
		})
	}
}
