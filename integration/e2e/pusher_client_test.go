package e2e

import (
	"bufio"
	"cmp"
	"crypto/hmac"
	"crypto/md5"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"

	"github.com/pushd/pushd/integration/internal/harness"
)

// pusherApp is an app on one node, as a test uses it. Its key is ID-key and its secret ID-secret.
type pusherApp struct {
	t    testing.TB
	id   string
	node *harness.Process
}

func (a pusherApp) sign(message string) string {
	mac := hmac.New(sha256.New, []byte(a.id+"-secret"))
	mac.Write([]byte(message))
	return fmt.Sprintf("%x", mac.Sum(nil))
}

// call sends a GET, or a POST if there is a body. The target's query must be sorted.
func (a pusherApp) call(target, body string) string {
	path, extra, _ := strings.Cut("/apps/"+a.id+target, "?")
	method, query := http.MethodGet, fmt.Sprintf("auth_key=%s-key&auth_timestamp=%d&auth_version=1.0", a.id, time.Now().Unix())
	if body != "" {
		method, query = http.MethodPost, fmt.Sprintf("%s&body_md5=%x", query, md5.Sum([]byte(body)))
	}
	query = strings.TrimSuffix(query+"&"+extra, "&")
	signed := url.URL{Path: path, RawQuery: query + "&auth_signature=" + a.sign(method+"\n"+path+"\n"+query)}
	status, response, err := a.node.Do(a.t.Context(), method, signed.String(), body, "Origin", "https://elsewhere.example")
	if err != nil {
		return err.Error()
	}
	return fmt.Sprint(status, " ", strings.TrimSpace(string(response)))
}

// fitsEllipses reports whether a text equals a pattern in which … stands for anything.
func fitsEllipses(text, pattern string) bool {
	return text == pattern || regexp.MustCompile("^"+strings.ReplaceAll(regexp.QuoteMeta(pattern), "…", ".*")+"$").MatchString(text)
}

func (a pusherApp) want(target, body, want string) {
	a.t.Helper()
	if got := a.call(target, body); !fitsEllipses(got, want) {
		a.t.Fatalf("%s %.200s: got %s, want %s", target, body, got, want)
	}
}

func (a pusherApp) trigger(channel, data, excluded string) {
	a.t.Helper()
	a.want("/events", fmt.Sprintf(`{"name":"e","channel":%q,"data":%q,"socket_id":%q}`, channel, data, excluded), "200 {}")
}

// pusherSocket is a client without an SDK.
type pusherSocket struct {
	pusherApp
	conn        net.Conn
	in          *bufio.Reader
	subprotocol string
	socketID    string
	closeReason string
}

func (a pusherApp) dial(query string, d ws.Dialer) *pusherSocket {
	a.t.Helper()
	conn, buffered, handshake, err := d.Dial(a.t.Context(), "ws://"+a.node.Client+"/app/"+a.id+"-key?"+query)
	if err != nil {
		a.t.Fatal(err)
	}
	a.t.Cleanup(func() { _ = conn.Close() })
	return &pusherSocket{pusherApp: a, conn: conn, in: cmp.Or(buffered, bufio.NewReaderSize(conn, 512)), subprotocol: handshake.Protocol}
}

// connect returns a socket that is subscribed to the channels.
func (a pusherApp) connect(channels ...string) *pusherSocket {
	a.t.Helper()
	s := a.dial("protocol=7", ws.Dialer{})
	s.socketID = strings.Split(s.expect(`connection_established {"socket_id":"….…","activity_timeout":30}`), `"`)[3]
	for _, channel := range channels {
		s.subscribe(channel, "").expect("subscription_succeeded " + channel + " {}")
	}
	return s
}

func (s *pusherSocket) send(format string, args ...any) *pusherSocket {
	_ = wsutil.WriteClientText(s.conn, fmt.Appendf(nil, format, args...)) // the next read reports it
	return s
}

func (s *pusherSocket) auth(suffix string) string { return s.id + "-key:" + s.sign(s.socketID+suffix) }

func (s *pusherSocket) subscribe(channel, data string) *pusherSocket {
	return s.send(`{"event":"pusher:subscribe","data":{"channel":%q,"auth":%q,"channel_data":%q}}`, channel, s.auth(strings.TrimSuffix(":"+channel+":"+data, ":")), data)
}

// unsubscribe returns when the node has handled the message.
func (s *pusherSocket) unsubscribe(channel string) {
	s.t.Helper()
	s.send(`{"event":"pusher:unsubscribe","data":{"channel":%q}}`, channel).ping()
}

func (s *pusherSocket) ping() {
	s.t.Helper()
	s.send(`{"event":"pusher:ping"}`).expect("pong {}")
}

func (s *pusherSocket) signIn(data string) *pusherSocket {
	return s.send(`{"event":"pusher:signin","data":{"auth":%q,"user_data":%q}}`, s.auth("::user::"+data), data)
}

// next returns the next message as "EVENT CHANNEL DATA USER", without the event's prefix.
func (s *pusherSocket) next() string {
	_ = s.conn.SetReadDeadline(time.Now().Add(time.Minute))
	f, err := readWholeFrame(s.in)
	switch {
	case err != nil:
		return err.Error()
	case f.Header.OpCode == ws.OpPing:
		_ = wsutil.WriteClientMessage(s.conn, ws.OpPong, nil)
		return s.next()
	case f.Header.OpCode == ws.OpClose:
		_ = s.conn.Close()
		code, reason := ws.ParseCloseFrameData(f.Payload)
		s.closeReason = reason
		return fmt.Sprint("close ", code)
	}
	var m map[string]string
	if err := json.Unmarshal(f.Payload, &m); err != nil { // only an error may have a field that is not a string
		return strings.Replace(string(f.Payload), `{"event":"pusher:error","data":{"code":`, "error ", 1)
	}
	event := strings.TrimPrefix(strings.TrimPrefix(m["event"], "pusher:"), "pusher_internal:")
	return strings.TrimSpace(strings.TrimSpace(event+" "+m["channel"]) + " " + m["data"] + " " + m["user_id"])
}

// expect checks the next messages and returns the last.
func (s *pusherSocket) expect(patterns ...string) (got string) {
	s.t.Helper()
	for _, want := range patterns {
		if got = s.next(); !fitsEllipses(got, want) {
			s.t.Fatalf("on %s: got %.300s, want %.300s", s.node.Name, got, want)
		}
	}
	return got
}

// await skips the messages that fit a pattern until one fits want.
func (s *pusherSocket) await(skipped, want string) {
	s.t.Helper()
	for got := s.next(); !fitsEllipses(got, want); got = s.next() {
		if !fitsEllipses(got, skipped) {
			s.t.Fatalf("on %s: got %.300s, want %s", s.node.Name, got, want)
		}
	}
}

// readWholeFrame reads one WebSocket frame from a node.
func readWholeFrame(r io.Reader) (f ws.Frame, err error) {
	if f.Header, err = ws.ReadHeader(r); err == nil {
		f.Payload = make([]byte, f.Header.Length)
		_, err = io.ReadFull(r, f.Payload)
	}
	return f, err
}
