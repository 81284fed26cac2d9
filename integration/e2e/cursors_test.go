package e2e

import (
	"fmt"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol/wire"
)

// commandOnce sends one WebSocket command with the node's token and returns the reply.
func commandOnce(p *harness.Process, command string) ([]byte, error) {
	dialer := ws.Dialer{Protocols: []string{wire.SubprotocolJSON}, Header: ws.HandshakeHeaderHTTP{"Authorization": {"Bearer " + p.Token}}}
	conn, _, _, err := dialer.Dial(p.T.Context(), "ws://"+p.Client+"/v1/events")
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(harness.ReadyWithin))
	if err := wsutil.WriteClientText(conn, []byte(command)); err != nil {
		return nil, err
	}
	return wsutil.ReadServerText(conn)
}

func TestNoDuplicateExposesHistoryWithoutPermission(t *testing.T) {
	t.Parallel()
	secrets := filepath.Join(t.TempDir(), "auth.key")
	harness.MustRun(t, "keygen", secrets)
	p := harness.StartNode(t, "a", "--auth-hs256-key-file", secrets)
	ann := harness.MustRun(t, "token", "--key-file", secrets, "--sub", "ann", "--cap", "room=sub,pub,hist")
	bob := harness.MustRun(t, "token", "--key-file", secrets, "--sub", "bob", "--cap", "room=sub,pub")
	post := func(path, body string, header ...string) func() ([]byte, error) {
		return func() ([]byte, error) {
			_, text, err := p.Do(t.Context(), http.MethodPost, path, body, header...)
			return text, err
		}
	}
	const room, cloud = "/v1/topics/room/events", `{"specversion":"1.0","source":"s","type":"t","data":1,"id":`
	for name, publish := range map[string]func() ([]byte, error){
		"id":          post(room, "x", "Pushd-Event-Id", "1"),
		"large":       post(room+"?id=2", strings.Repeat("x", 100_000)),
		"producer":    post(room, "x", "Pushd-Producer", "p", "Pushd-Producer-Seq", "0"),
		"batch key":   post("/v1/events", `{"topic":"room","data":1}`, "Idempotency-Key", "3"),
		"cloud":       post(room, cloud+`"4"}`, "Content-Type", "application/cloudevents+json"),
		"cloud batch": post(room, "["+cloud+`"5"}]`, "Content-Type", "application/cloudevents-batch+json"),
		"websocket": func() ([]byte, error) {
			return commandOnce(p, `{"id":1,"publish":{"topic":"room","data":1,"event_id":"6"}}`)
		},
	} {
		cursorAs := func(token string, duplicate bool) string {
			p.Token = token
			text, err := publish()
			cursor := regexp.MustCompile(`"cursor":"([^"]+)"`).FindSubmatch(text)
			if cursor == nil || !strings.Contains(string(text), fmt.Sprint(`"duplicate":`, duplicate)) {
				t.Fatalf("%s: got %s, %v, want a cursor and duplicate %v", name, text, err, duplicate)
			}
			return string(cursor[1])
		}
		original := cursorAs(ann, false)
		p.Store("room", "history")
		for range 2 { // a repeated request takes a faster path
			if got := cursorAs(ann, true); got != original {
				t.Errorf("%s with hist: got cursor %s, want %s", name, got, original)
			}
			if got := p.Page("topic=room&after=" + cursorAs(bob, true)).Events; len(got) != 0 {
				t.Errorf("%s without hist: got %d earlier events, want none", name, len(got))
			}
		}
	}
}
