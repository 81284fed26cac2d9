package client

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gobwas/ws"
)

// trickle writes a kilobyte per second.
func trickle(w io.Writer, b []byte) {
	for part := range slices.Chunk(b, 1000) {
		if _, err := w.Write(part); err != nil {
			return
		}
		if f, ok := w.(http.Flusher); ok {
			f.Flush()
		}
		time.Sleep(time.Second)
	}
}

func TestAnEventThatTakesMinutesToDownloadArrives(t *testing.T) {
	large := fmt.Sprintf(`{"topic":"a","offset":1,"data":%q,"cursor":"c1"}`, strings.Repeat("x", 120_000))
	serve := func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Header.Get("Upgrade") != "":
			upgrade(w, r, func(k talk) {
				k.hear()
				trickle(k.conn, ws.MustCompileFrame(ws.NewTextFrame([]byte(`{"event":`+large+`}`))))
			})
		case r.Header.Get("Accept") == "text/event-stream":
			w.Header().Set("Content-Type", "text/event-stream")
			trickle(w, []byte("data: "+large+"\n\n"))
		default:
			trickle(w, []byte(`{"events":[`+large+`],"cursor":"c1"}`))
		}
	}
	for _, via := range transports {
		synctest.Test(t, func(t *testing.T) {
			defer time.Sleep(time.Minute) // until the server has finished
			ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
			defer cancel()
			s, err := inBubble(t, Options{}, serve).Subscribe(ctx, SubscribeOptions{Topics: []string{"a"}, Transport: via})
			if err != nil {
				t.Fatalf("%s: %v", via, err)
			}
			defer s.Close()
			if e, err := s.Next(ctx); err != nil || e.Offset != 1 {
				t.Errorf("%s: got offset %d, %v, want the event", via, e.Offset, err)
			}
		})
	}
}
