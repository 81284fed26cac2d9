package edge

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/pushd/pushd/edge/auth"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

func TestAnUnavailableIssuerIsTemporaryOnEveryTransport(t *testing.T) {
	issuer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) }))
	defer issuer.Close()
	s := newSite(t, func(o *Options) {
		o.Auth, o.Limits.FailedLogins = openTestAuth(t, auth.Options{JWKSURL: issuer.URL, Issuer: "provider", Audience: "us"}, testSecret, ""), 1
	})
	text := tokenOf(t, `{"alg":"RS256","kid":"new"}`, `{"sub":"ann"}`)
	for _, a := range []answer{
		s.get(followA, bearer(text)...),
		s.get(followA+"&wait=1s", bearer(text)...),
		s.get(followA, slices.Concat(bearer(text), webSocketHeaders, []string{"Sec-WebSocket-Protocol", wire.SubprotocolJSON})...),
		s.do(http.MethodPost, "/v1/topics/a/events", "x", bearer(text)...),
	} {
		if a.wantProblem(protocol.Overloaded); a.Header.Get("Retry-After") == "" {
			t.Errorf("%s: got no Retry-After", a.what)
		}
	}
	s.stream(followA+"&after=earliest", bearer(text)...).wantRefusal(protocol.Overloaded)
	if got := s.stream(followA, bearer(text)...).block(); !strings.Contains(got, `"code":"overloaded"`) || strings.Contains(got, "\nid:") {
		t.Errorf("got %q, want only the error, since an unknown client gets no cursor", got)
	}
	c := s.dialAs("/v1/events", token(t, forUs(ann(mayAll))), wire.SubprotocolJSON)
	c.send(fmt.Sprintf(`{"id":1,"refresh":{"token":%q}}`, text), `{"id":2,"ping":{}}`)
	c.wantError(protocol.Overloaded)
	c.wantPong()
}

func TestALongPollContinuesWhenThePermissionsOfItsKeyChange(t *testing.T) {
	key, line, _ := auth.NewAPIKey("reader", map[string][]string{"**": {"sub"}}, nil)
	s := newGuarded(t, string(line))
	r := s.raw()
	r.write(getAt(followA+"&after=latest&wait=50s", "Authorization: Bearer "+key+"\r\n"))
	<-s.opened
	rewrite(t, s.options.Auth.Options.KeysFile, strings.Replace(string(line), "**", "a", 1))
	s.options.Auth.LookAtFiles()
	s.get(followA+"&after="+r.answer().page().Cursor, bearer(key)...).want(200)
}
