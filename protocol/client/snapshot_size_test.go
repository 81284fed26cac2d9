package client

import (
	"io"
	"net/http"
	"testing"
	"testing/synctest"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

func TestARestoreFitsTheDefaultBodyLimitOfNginx(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const events = 2000
		event := protocol.Event{Topic: "a", Epoch: 1, Offset: 1, Data: make([]byte, 2000)}
		received := 0
		r := restore{client: inBubble(t, Options{}, func(w http.ResponseWriter, r *http.Request) {
			body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, 1<<20))
			if err != nil {
				w.WriteHeader(http.StatusRequestEntityTooLarge)
				return
			}
			received += len(body)
			_, _ = io.WriteString(w, "{}")
		})}
		for range events {
			if err := r.add(t.Context(), &event); err != nil {
				t.Fatal(err)
			}
		}
		if err, want := r.send(t.Context()), events*len(wire.AppendSnapshotEvent(nil, &event)); err != nil || received != want {
			t.Errorf("got %v and %d bytes, want %d", err, received, want)
		}
	})
}
