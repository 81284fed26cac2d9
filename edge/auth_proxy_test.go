package edge

import (
	"encoding/base64"
	"net/http"
	"testing"

	"github.com/pushd/pushd/edge/auth"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

func TestAProxysOwnAuthorizationDoesNotHideTheCredential(t *testing.T) {
	s, text := newGuarded(t, ""), token(t, ann(mayAll))
	var ticket protocol.Ticket
	s.do(http.MethodPost, "/v1/tickets", "", bearer(text)...).want(201).into(&ticket)
	for _, proxy := range []string{"Basic YTpi", "Negotiate YTpi"} {
		cookie := []string{"Authorization", proxy, "Cookie", "pushd_token=" + text}
		s.get(followA, cookie...).want(200)
		s.do(http.MethodPost, "/v1/topics/a/events", "x", cookie...).want(201)
		s.get(followA, append(cookie, "Origin", "https://elsewhere.example")...).wantProblem(protocol.OriginNotAllowed)
		s.get(followA+"&ticket="+ticket.Ticket, "Authorization", proxy).want(200)
		s.get(followA, append(bearer(text), "Authorization", proxy)...).want(200)
		c := s.dialWith(http.Header{"Authorization": {proxy}}, "/v1/events", wire.SubprotocolJSON, wire.TokenSubprotocol+base64.RawURLEncoding.EncodeToString([]byte(text)))
		c.send(`{"id":1,"ping":{}}`)
		c.wantPong()
	}
	s.get(followA, "Authorization", "Bearer junk", "Cookie", "pushd_token="+text).wantProblem(protocol.BadToken)
}

func TestARequestWithOnlyAProxysAuthorizationIsAGuests(t *testing.T) {
	s := newSite(t, func(o *Options) {
		o.Auth = openTestAuth(t, auth.Options{Public: "scores.**=sub,hist"}, testSecret, "")
	})
	const public, private = "/v1/events?topic=scores.a", "/v1/events?topic=a"
	for _, proxy := range []string{"Basic YTpi", "Negotiate YTpi", `Digest username="a", realm="b"`} {
		for _, wait := range []string{"", "&wait=1ms"} {
			s.get(public+wait, "Authorization", proxy).want(200)
			s.get(private+wait, "Authorization", proxy).wantProblem(protocol.Unauthorized)
		}
		if got := s.stream(public, "Authorization", proxy).resp.StatusCode; got != 200 {
			t.Errorf("%s: got %d for a stream, want 200", proxy, got)
		}
		c := s.dialWith(http.Header{"Authorization": {proxy}}, "/v1/events", wire.SubprotocolJSON)
		c.send(`{"id":1,"ping":{}}`)
		c.wantPong()
		s.do(http.MethodPost, "/v1/topics/scores.a/events", "x", "Authorization", proxy).wantProblem(protocol.Unauthorized)
		s.do(http.MethodPost, "/v1/tickets", "", "Authorization", proxy).wantProblem(protocol.Unauthorized)
		s.get(public, "Authorization", proxy, "Authorization", "Bearer junk").wantProblem(protocol.BadToken)
	}
	s.get(public, "Authorization", token(t, ann(mayAll))).wantProblem(protocol.BadToken) // without a scheme
}
