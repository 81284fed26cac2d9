package edge

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// rejecting is a site with a user who may use only the topic "mine".
type rejecting struct {
	*site
	user, forged, admin string
}

func newRejecting(t *testing.T) rejecting {
	user := token(t, ann(map[string][]string{"mine": {"*"}}))
	return rejecting{newGuarded(t, ""), user, user[:strings.LastIndexByte(user, '.')+1] + strings.Repeat("A", 43), token(t, ann(everything))}
}

func (s rejecting) list() (list protocol.RejectionList) {
	s.get("/v1/rejections", bearer(s.admin)...).want(200).into(&list)
	return list
}

func (s rejecting) wantNewest(summary, cause string) {
	s.t.Helper()
	r := s.list().Rejections[0]
	if got := fmt.Sprint(r.Operation, " ", r.Transport, " ", r.Code, " ", r.Topic, " ", r.Sub, " ", r.Count); got != summary || !strings.Contains(r.Detail, cause) {
		s.t.Errorf("got %s (%s), want %s (%s)", got, r.Detail, summary, cause)
	}
}

func TestEveryTransportListsItsRejections(t *testing.T) {
	s := newRejecting(t)
	user, forged, want := s.user, s.forged, s.wantNewest
	socket := s.dialAs("/v1/events", user, wire.SubprotocolJSON)
	s.publishAs(user, "mine", "accepted")
	s.get("/v1/rejections", bearer(user)...).want(403)
	if got := s.list().Rejections; got == nil || len(got) > 0 {
		t.Fatalf("got %v, want an empty list", got)
	}

	s.get("/v1/events?topic=mine&topic=x", bearer(user)...).want(403)
	want("subscribe http forbidden x ann 1", `the permission sub for "x" is missing`)
	s.get("/v1/topics/x/events?wait=5s", bearer(user)...).want(403)
	want("subscribe long_poll forbidden x ann 1", "permission sub")
	s.get("/v1/topics/x/events", append(bearer(forged), "Accept", "text/event-stream")...).want(401)
	want("subscribe sse bad_token x  1", "signing key")
	s.get("/v1/events?subscribe=topic%3Dy", bearer(user)...).want(200)
	want("subscribe long_poll forbidden y ann 1", "permission sub")
	s.dialJSON("/v1/events?member=mallory").wantClose(wire.CloseBadToken)
	want("connect websocket unauthorized   1", "requires authentication")
	s.dialAs("/v1/topics/x/events", user, wire.SubprotocolJSON).wantClose(wire.CloseForbidden)
	want("subscribe websocket forbidden x ann 1", "permission sub")
	socket.send(`{"id":1,"subscribe":{"topics":["z.*"]}}`)
	socket.wantError(protocol.Forbidden)
	want("subscribe websocket forbidden z.* ann 1", "permission sub")
	socket.send(`{"id":2,"publish":{"topic":"z","data":"private"}}`)
	socket.wantError(protocol.Forbidden)
	want("publish websocket forbidden z ann 1", "permission pub")
	s.do(http.MethodPost, "/v1/topics/z/end", "", bearer(user)...).want(403)
	want("publish http forbidden z ann 1", "permission end")
	s.do(http.MethodPost, "/v1/tickets", "", bearer(forged)...).want(401)
	want("connect http bad_token   1", "signing key")
	for method, op := range map[string]string{"POST": "publish", "GET": "subscribe"} {
		s.do(http.MethodOptions, "/v1/topics/x/events", "", "Origin", "https://app.example", "Access-Control-Request-Method", method).want(403)
		want(op+" http origin_not_allowed x  1", "https://app.example")
	}
	s.do(http.MethodPost, "/v1/events", `[{"topic":"y","data":"private"}]`, bearer(user)...).want(207)
	want("publish http forbidden y ann 1", "permission pub")

	s.do(http.MethodPost, "/v1/topics/mine/end", "", bearer(user)...).want(201)
	socket.send(`{"id":3,"publish":{"topic":"mine","data":1}}`)
	socket.wantError(protocol.TopicEnded)
	want("publish websocket topic_ended mine ann 1", "has ended")
	for topic, code := range map[string]protocol.Code{"z": protocol.Forbidden, "mine": protocol.TopicEnded} {
		known := s.raw() // repeated requests take a shortcut
		for range 4 {
			known.ask("POST /v1/topics/"+topic+"/events HTTP/1.1\r\nHost: x\r\nContent-Length: 7\r\nAuthorization: Bearer "+user+"\r\n\r\nprivate", code.Status())
		}
		want(fmt.Sprintf("publish http %s %s ann 4", code, topic), topic)
	}
}

func TestRejectionsHoldNoCredentialsOrPayloads(t *testing.T) {
	s := newRejecting(t)
	user, admin := s.user, s.admin
	s.dialJSON("/v1/events?member=mallory").wantClose(wire.CloseBadToken)
	s.do(http.MethodPost, "/v1/events", `[{"topic":"mine","private":1},{"topic":"z","data":"private"}]`, bearer(user)...).want(207)
	s.get("/v1/topics/mine/events?access_token=" + user).want(400)
	s.get("/v1/topics/mine/events?after=private", bearer(user)...).want(400)
	s.get("/v1/topics/"+user+"/events", bearer(user)...).want(403)
	s.do(http.MethodPost, "/v1/topics/a/events", "x", append(bearer(admin), "If-Match", "private")...).want(400)
	text, _ := json.Marshal(s.list())
	if i := slices.IndexFunc(append(strings.Split(user, "."), "private", "mallory"), func(secret string) bool { return strings.Contains(string(text), secret) }); i >= 0 {
		t.Errorf("the list has secret %d: %s", i, text)
	}
}
