package edge

import (
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gobwas/ws"
	"github.com/golang-jwt/jwt/v5"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/edge/auth"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

func tokenFor(t *testing.T, sub string) string {
	return token(t, jwt.MapClaims{"sub": sub, "exp": in(3600), "cap": map[string][]string{"**": {"*"}}})
}

// summaryOf returns the fields of a user that are not zero, without times.
func summaryOf(u protocol.User) string {
	fields := []string{fmt.Sprint(u.Transports)}
	for i, n := range []uint64{uint64(u.Connections), u.Requests, u.Published, u.Sent, u.Gaps} {
		if n > 0 {
			fields = append(fields, fmt.Sprintf("%s=%d", []string{"connections", "requests", "published", "sent", "gaps"}[i], n))
		}
	}
	if c := u.LastClose; c != nil {
		fields = append(fields, fmt.Sprintf("closed=%s:%s", c.Transport, c.Reason))
	}
	return strings.Join(fields, " ")
}

// wantUser waits for the summary of a user, since the node sees a close after its client.
func (s *site) wantUser(id protocol.UserID, want string) {
	s.t.Helper()
	got := ""
	for began := time.Now(); got != want; {
		list := s.Users("n1", protocol.UserQuery{Sub: id.Name()}, nil).Users
		if at := slices.IndexFunc(list, func(u protocol.User) bool { return u.UserID == id }); at >= 0 {
			got = summaryOf(list[at])
		}
		if time.Since(began) > deadline {
			s.t.Fatalf("%+v: got %q, want %q", id, got, want)
		}
	}
}

func subject(name string) protocol.UserID { return protocol.UserID{Sub: name} }

func TestEveryTransportCountsForItsUser(t *testing.T) {
	for name, prepare := range map[string]func(*site) *site{"HTTP/1.1": func(s *site) *site { return s }, "HTTP/2": (*site).overHTTP2} {
		t.Run(name, func(t *testing.T) {
			s := prepare(newGuarded(t, ""))
			as := func(sub string) []string { return bearer(tokenFor(t, sub)) }
			socket := s.dialAs("/v1/events?topic=a", tokenFor(t, "socket"), wire.SubprotocolJSON)
			socket.push()
			stream := s.stream("/v1/events?topic=a", as("stream")...)
			stream.first()
			shared := s.stream("/v1/events?subscribe=topic%3Da", as("shared")...)
			shared.first()
			waiting := s.raw()
			waiting.write(getAt("/v1/events?topic=a&after=earliest&wait=50s&limit=1", "Authorization: Bearer "+tokenFor(t, "waits")+"\r\n"))
			s.wantUser(subject("waits"), "[long_poll] connections=1 requests=1")

			s.publishAs(tokenFor(t, "backend"), "a", "one")
			s.do(http.MethodPost, "/v1/events", `[{"topic":"a","data":2},{"topic":"b","data":3},{"topic":"$no"}]`, as("backend")...)
			s.get("/v1/events?topic=a", as("polls")...).want(200)
			s.do(http.MethodHead, "/v1/events?topic=a", "", as("polls")...).want(200)
			socket.event()
			socket.event()
			socket.send(`{"id":1,"publish":{"topic":"b","data":4}}`, `{"id":2,"history":{"topic":"b"}}`)

			s.wantUser(subject("backend"), "[http] requests=2 published=3")
			s.wantUser(subject("polls"), "[poll] requests=2 sent=2")
			s.wantUser(subject("waits"), "[long_poll] requests=1 sent=1")
			s.wantUser(subject("socket"), "[websocket] connections=1 requests=3 published=1 sent=4")
			s.wantUser(subject("stream"), "[sse] connections=1 requests=1 sent=2")
			s.wantUser(subject("shared"), "[sse] connections=1 requests=1 sent=2")
			stream.stop()
			s.wantUser(subject("stream"), "[sse] requests=1 sent=2 closed=sse:client_closed")
		})
	}
}

func TestRepeatedRequestsOnOneConnectionCountForEachUser(t *testing.T) {
	s := newGuarded(t, "")
	proxy, tokens := s.raw(), map[string]string{"ann": tokenFor(t, "ann"), "bob": tokenFor(t, "bob")}
	cursor := s.get("/v1/events?topic=b", bearer(tokenFor(t, "other"))...).page().Cursor
	s.publishAs(tokenFor(t, "other"), "b", "x")
	for range 5 { // the later ones take shortcuts
		proxy.ask("POST /v1/topics/a/events HTTP/1.1\r\nHost: x\r\nContent-Length: 1\r\nAuthorization: Bearer "+tokens["ann"]+"\r\n\r\nx", 201)
		proxy.ask(getAt("/v1/events?topic=b&after="+cursor, "Authorization: Bearer "+tokens["bob"]+"\r\n"), 200)
	}
	s.wantUser(subject("ann"), "[http] requests=5 published=5")
	s.wantUser(subject("bob"), "[poll] requests=5 sent=5")
}

func TestAClientWithoutANameIsItsAddress(t *testing.T) {
	local := protocol.UserID{Addr: "127.0.0.1"}
	forwarded := []string{"X-Forwarded-For", "192.0.2.7"}
	direct := newSite(t, func(o *Options) { o.AnyHost = true })
	direct.get("/readyz").want(200)
	direct.get("/v1/events?topic=a", forwarded...).want(200)
	direct.dialJSON("/v1/events?topic=a&member=ann").push()
	direct.wantUser(local, "[poll] requests=1")
	direct.wantUser(subject("ann"), "[websocket] connections=1 requests=1")

	proxied := newSite(t, trusting("127.0.0.0/8", 0))
	proxied.get("/v1/events?topic=a", forwarded...).want(200)
	proxied.get("/v1/topics", forwarded...).want(200)
	proxied.get("/v1/events?topic=a").want(200)
	proxied.wantUser(protocol.UserID{Addr: "192.0.2.7"}, "[poll http] requests=2")
	proxied.wantUser(local, "[poll] requests=1")
}

func TestAnAPIKeyIsNotTheUserOfTheSameName(t *testing.T) {
	key, line, err := auth.NewAPIKey("ann", mayAll, nil)
	if err != nil {
		t.Fatal(err)
	}
	s := newGuarded(t, string(line))
	s.publishAs(key, "a", "x")
	s.get("/v1/events?topic=a", bearer(tokenFor(t, "ann"))...).want(200)
	s.wantUser(protocol.UserID{Key: "ann"}, "[http] requests=1 published=1")
	s.wantUser(subject("ann"), "[poll] requests=1 sent=1")
}

func TestAPusherConnectionMovesToTheUserWhoSignsIn(t *testing.T) {
	s, _ := newPusherSite(t, func(o *Options) { o.Presence = newTestPresence() })
	c, data := s.dialPusher("protocol=7"), `{"id":"ann"}`
	c.subscribe("private-a")
	c.send(fmt.Sprintf(`{"event":"pusher:signin","data":{"auth":"key:%s","user_data":%q}}`, pusherSignature(c.socketID+"::user::"+data), data))
	c.expect("signin_success")
	event := `{"name":"e","channel":"private-a","data":"1"}`
	s.do(http.MethodPost, signedTarget("events", event), event).want(200)
	c.expect(`"e"`)
	withheld := `{"name":"own","channel":"private-a","data":"1","socket_id":"` + c.socketID + `"}`
	s.do(http.MethodPost, signedTarget("events", withheld), withheld).want(200)
	s.do(http.MethodPost, signedTarget("events", event), event).want(200)
	c.expect(`"e"`)
	s.wantUser(protocol.UserID{Addr: "127.0.0.1"}, "[websocket http] requests=6 published=3")
	s.wantUser(subject("ann"), "[websocket] connections=1 sent=2")
	s.do(http.MethodPost, signedTarget("users/ann/terminate_connections", "{}"), "{}").want(200)
	s.wantUser(subject("ann"), "[websocket] sent=2 closed=websocket:disconnected")
}

func TestTheLastCloseHasItsReason(t *testing.T) {
	disconnect := func(s *site) {
		id, _ := ParseConnectionID(s.Connections("n1", protocol.ConnectionQuery{Sub: "ann", Limit: 1}).Connections[0].ID)
		s.Disconnect(id)
	}
	for want, end := range map[string]func(*site){
		"disconnected":  disconnect,
		"shutting_down": func(s *site) { s.drain(t.Context(), 0) },
		"token_expired": func(s *site) {
			revoke(t, catalog.NewStateMachine(), s.options.Auth, catalog.Revocation{ID: "ann", Before: in(60)})
			s.options.Auth.OnRevoked()
		},
	} {
		for _, transport := range []string{"websocket", "sse"} {
			t.Run(want+"/"+transport, func(t *testing.T) {
				s, text := newGuarded(t, ""), tokenFor(t, "ann")
				if transport == "sse" {
					s.stream("/v1/events?topic=a", bearer(text)...).first()
				} else {
					s.dialAs("/v1/events?topic=a", text, wire.SubprotocolJSON).push()
				}
				end(s)
				s.wantUser(subject("ann"), fmt.Sprintf("[%s] requests=1 closed=%[1]s:%s", transport, want))
			})
		}
	}
}

func TestASocketsOwnEndHasItsReason(t *testing.T) {
	for want, frame := range map[string]ws.Frame{
		"client_closed":  ws.NewCloseFrame(ws.NewCloseFrameBody(ws.StatusGoingAway, "")),
		"protocol_error": ws.NewTextFrame([]byte{0xff}),
	} {
		s := newSite(t)
		c := s.dialJSON("/v1/events?topic=a&member=ann")
		c.push()
		c.frame(frame)
		s.wantUser(subject("ann"), "[websocket] requests=1 closed=websocket:"+want)
	}
}

func TestAStalledSubscriberIsTooSlow(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for a stall")
	}
	s := newSite(t, func(o *Options) { o.Limits.StallTimeout = time.Second })
	s.dialJSON("/v1/events?topic=a&member=ann").push()
	for began := time.Now(); time.Since(began) < deadline; {
		s.publishText("a", strings.Repeat("x", 60<<10))
		if c := s.Users("n1", protocol.UserQuery{Sub: "ann"}, nil).Users[0].LastClose; c != nil {
			if c.Reason != protocol.ClosedTooSlow {
				t.Errorf("got the reason %s, want too_slow", c.Reason)
			}
			return
		}
	}
	t.Error("the subscriber was not closed")
}

func TestACloseIsLoggedAtTheDebugLevel(t *testing.T) {
	file, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = file.Close() })
	s := newGuarded(t, "", func(o *Options) {
		o.Log = slog.New(slog.NewTextHandler(file, &slog.HandlerOptions{Level: slog.LevelDebug}))
	})
	stream := s.stream("/v1/events?topic=a", bearer(tokenFor(t, "ann\nx"))...)
	stream.first()
	stream.stop()
	s.wantUser(subject("ann\nx"), "[sse] requests=1 closed=sse:client_closed")
	s.loops.FlushUsers() // the line follows the count
	const want = `msg="connection closed" sub="ann\nx" transport=sse reason=client_closed`
	if got, _ := os.ReadFile(file.Name()); strings.Count(string(got), want) != 1 {
		t.Errorf("got %s, want one line with %s", got, want)
	}
}

func TestGapsAreCountedByUserAndByReason(t *testing.T) {
	s := newGuarded(t, "")
	ann := tokenFor(t, "ann")
	s.publishAs(ann, "few.a", "1")
	cursor := s.get("/v1/events?topic=few.a", bearer(tokenFor(t, "other"))...).page().Cursor
	for range 4 {
		s.publishAs(ann, "few.a", "later")
	}
	s.get("/v1/events?topic=few.a&after="+cursor, bearer(tokenFor(t, "polls"))...).want(200)
	s.stream("/v1/events?topic=few.a&after="+cursor, bearer(tokenFor(t, "stream"))...).first()
	s.wantUser(subject("polls"), "[poll] requests=1 sent=2 gaps=1")
	s.wantUser(subject("stream"), "[sse] connections=1 requests=1 sent=2 gaps=1")
	s.waitStats("two gaps, which count as deliveries too", func(got Stats) bool {
		return got.Gaps["expired"] == 2 && got.Delivered["sse"] == 3
	})
}

func TestTheListOfUsersNeedsAdminAndChecksItsQuery(t *testing.T) {
	s := newRejecting(t)
	s.get("/v1/users", bearer(s.user)...).want(403)
	s.get("/v1/users?sort=name", bearer(s.admin)...).wantProblem(protocol.BadRequest)
	s.get("/v1/users?limit=0", bearer(s.admin)...).wantProblem(protocol.BadRequest)
	got := s.get("/v1/users?sub=ann&sort=requests&limit=1", bearer(s.admin)...).want(200)
	var list protocol.UserList
	got.into(&list)
	if len(list.Users) != 1 || list.Users[0].Recent.Requests != 3 || list.CompleteSince.IsZero() || strings.Contains(got.Body, "eyJ") {
		t.Errorf("got %s, want ann's three refused requests, and no token", got.Body)
	}
}

func TestAConnectionListsItsFilters(t *testing.T) {
	s := newSite(t)
	c := s.dialJSON("/v1/events?topic=a,b.*&type=paid&header.Region=eu")
	c.push()
	c.send(`{"id":1,"subscribe":{"topics":["c"]}}`)
	c.push()
	got := s.Connections("n1", protocol.ConnectionQuery{Topic: "c", Limit: 1}).Connections[0].Filters
	if want := []string{"a,b.*?header.region=eu&type=paid"}; !slices.Equal(got, want) {
		t.Errorf("got the filters %q, want %q", got, want)
	}
}

func TestARejectionNamesTheUserOfEveryValidSignature(t *testing.T) {
	s := newRejecting(t)
	claims := func(sub string, exp int) jwt.MapClaims {
		return jwt.MapClaims{"sub": sub, "exp": in(exp), "cap": mayAll}
	}
	revoked, notYet := token(t, claims("revoked", 3600)), claims("early", 3600)
	notYet["nbf"] = in(1800)
	var ticket protocol.Ticket
	s.do(http.MethodPost, "/v1/tickets", "", bearer(revoked)...).want(201).into(&ticket)
	revoke(t, catalog.NewStateMachine(), s.options.Auth, catalog.Revocation{ID: "revoked", Before: in(60)})
	wantSub := func(want string) {
		t.Helper()
		if got := s.list().Rejections[0]; got.Sub != want {
			t.Errorf("got %+v, want the sub %q", got, want)
		}
	}
	malformed := token(t, jwt.MapClaims{"sub": "malformed", "exp": in(3600), "cap": 5})
	s.get("/v1/events?topic=a", bearer(malformed[:strings.LastIndexByte(malformed, '.')+1]+strings.Repeat("A", 43))...).want(401)
	wantSub("")
	for want, text := range map[string]string{
		"expired": token(t, claims("expired", -3600)), "revoked": revoked, "early": token(t, notYet), "malformed": malformed, "": s.forged,
	} {
		s.get("/v1/events?topic=a", bearer(text)...).want(401)
		wantSub(want)
		s.do(http.MethodPost, "/v1/topics/a/events", "x", bearer(text)...).want(401)
		wantSub(want)
		s.dialAs("/v1/events?topic=a", text, wire.SubprotocolJSON).read()
		wantSub(want)
	}
	s.wantUser(subject("expired"), "[websocket poll http] requests=3")
	s.get("/v1/events?topic=b&ticket=" + ticket.Ticket).want(401)
	wantSub("revoked")
}

func TestAnIssuersMistakeDisplacesNoOtherRejection(t *testing.T) {
	s := newRejecting(t)
	s.get("/v1/events?topic=x", bearer(s.user)...).want(403)
	for i := range 300 {
		s.get("/v1/events?topic=a", bearer(token(t, jwt.MapClaims{"sub": fmt.Sprint("u", i)}))...).wantProblem(protocol.BadToken)
	}
	if list := s.list().Rejections; list[len(list)-1].Sub != "ann" || list[0].Sub != "u299" {
		t.Errorf("got rejections from %+v to %+v, want the newest and ann's", list[0], list[len(list)-1])
	}
}
