package client

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"

	"github.com/pushd/pushd/protocol/wire"
)

func TestEachJoinHasTheAgeOfItsStatus(t *testing.T) {
	for _, via := range []Transport{WebSocket, SSE} {
		synctest.Test(t, func(t *testing.T) {
			joins := make(chan string, 10)
			c := inBubble(t, Options{}, func(w http.ResponseWriter, r *http.Request) {
				if via == SSE {
					joins <- r.FormValue("status") + " " + r.FormValue("status_age_ms")
					w.Header().Set("Content-Type", "text/event-stream")
					_, _ = io.WriteString(w, "id: c\n\n")
					_ = http.NewResponseController(w).Flush()
					<-r.Context().Done()
					return
				}
				conn, _, _, _ := ws.UpgradeHTTP(r, w)
				text, _ := wsutil.ReadClientText(conn)
				var command wire.Command
				_ = json.Unmarshal(text, &command)
				joins <- command.Subscribe.Options.Get("status") + " " + command.Subscribe.Options.Get("status_age_ms")
				_ = wsutil.WriteServerText(conn, []byte(`{"id":1,"subscribed":{"cursor":"c"}}`))
				_, _ = io.Copy(io.Discard, conn)
			})
			sub := subscribe(t, c, SubscribeOptions{Transport: via, Presence: &Presence{Member: "ann", Status: []byte("1")}})
			readForASecond := func() { // the deadline closes the connection
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				_, _ = sub.Next(ctx)
			}
			readForASecond()
			readForASecond()
			if err := sub.SetStatus(nil); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute)
			readForASecond()
			if got, want := []string{<-joins, <-joins, <-joins}, []string{"1 0", "1 1000", "null 60000"}; !slices.Equal(got, want) {
				t.Errorf("%s: got %q, want %q", via, got, want)
			}
		})
	}
}
