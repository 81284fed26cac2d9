//go:build release

package clients

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"
)

// firefoxPushService speaks Firefox's WebSocket protocol for push, and forwards each POST to an endpoint unread.
type firefoxPushService struct {
	*httptest.Server

	mu       sync.Mutex // guards what follows, and writes to conn
	conn     net.Conn   // nil until Firefox has said hello
	channels map[string]bool
}

func startFirefoxPushService(t *testing.T) *firefoxPushService {
	s := &firefoxPushService{channels: map[string]bool{}}
	routes := http.NewServeMux()
	routes.HandleFunc("GET /", s.serveFirefox)
	routes.HandleFunc("POST /push/{channel}", s.forward)
	s.Server = httptest.NewServer(routes)
	t.Cleanup(s.Close)
	return s
}

func (s *firefoxPushService) serveFirefox(w http.ResponseWriter, r *http.Request) {
	conn, _, _, err := ws.HTTPUpgrader{Protocol: func(name string) bool { return name == "push-notification" }}.Upgrade(r, w)
	if err != nil {
		return
	}
	defer conn.Close()
	for {
		var request struct{ MessageType, ChannelID string }
		if text, err := wsutil.ReadClientText(conn); err != nil || json.Unmarshal(text, &request) != nil {
			return
		}
		s.respond(conn, request.MessageType, request.ChannelID)
	}
}

func (s *firefoxPushService) respond(conn net.Conn, kind, channel string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	response := map[string]any{"messageType": kind, "status": http.StatusOK, "channelID": channel}
	switch kind {
	case "hello":
		s.conn = conn
		response["uaid"], response["use_webpush"] = "0123456789abcdef0123456789abcdef", true
	case "register":
		s.channels[channel] = true
		response["pushEndpoint"] = s.URL + "/push/" + channel
	case "unregister":
		s.channels[channel] = false
	default:
		return
	}
	s.send(response)
}

func (s *firefoxPushService) forward(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.channels[r.PathValue("channel")] {
		w.WriteHeader(http.StatusGone)
		return
	}
	s.send(map[string]any{
		"messageType": "notification", "channelID": r.PathValue("channel"), "version": rand.Text(),
		"data": base64.RawURLEncoding.EncodeToString(body), "headers": map[string]string{"encoding": r.Header.Get("Content-Encoding")},
	})
	w.WriteHeader(http.StatusCreated)
}

// send needs the mutex. A message that is lost fails the test that waits for it.
func (s *firefoxPushService) send(message map[string]any) {
	text, _ := json.Marshal(message) // strings, numbers and booleans
	_ = wsutil.WriteServerText(s.conn, text)
}

// state returns whether Firefox has connected, how many subscriptions it has created, and how many of them it still has.
func (s *firefoxPushService) state() (connected bool, created, active int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, on := range s.channels {
		if on {
			active++
		}
	}
	return s.conn != nil, len(s.channels), active
}
