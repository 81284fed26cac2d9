package edge

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/pushd/pushd/edge/auth"
	"github.com/pushd/pushd/protocol"
)

func TestClaimsCountByTheirExactNames(t *testing.T) {
	s := newGuarded(t, "")
	const far, all = `"exp":9999999999`, `{"**":["*"],"$**":["*"]}`
	for claims, code := range map[string]protocol.Code{
		`{` + far + `,"cap":` + all + `}`:                            "",
		`{` + far + `,"cap":{},"Cap":` + all + `}`:                   protocol.Forbidden,
		`{` + far + `,"CAP":` + all + `}`:                            protocol.Forbidden,
		`{` + far + `,"cap":{},"cap":` + all + `}`:                   protocol.BadToken,
		`{` + far + `,"cap":{"a":["sub"],"a":["hist","sub"]}}`:       protocol.BadToken,
		`{` + far + `,"exp":1,"cap":` + all + `}`:                    protocol.BadToken,
		`{"exp":1,"Exp":9999999999,"cap":` + all + `}`:               protocol.TokenExpired,
		`{"Exp":9999999999,"cap":` + all + `}`:                       protocol.BadToken,
		`{` + far + `,"cap":` + all + `} {"cap":{}}`:                 protocol.BadToken,
		`{` + far + `,"ca\u0070":` + all + `}`:                       "",
		`{` + far + `,"cap":{},"ca\u0070":` + all + `}`:              protocol.BadToken,
		`{` + far + `,"cap":{"a":["sub"]},"\u017fub":"x","cap2":{}}`: protocol.Forbidden, // no hist
	} {
		got := s.get("/v1/topics/a/events", bearer(tokenOf(t, headerHS256, claims))...)
		if code == "" {
			got.want(200)
			continue
		}
		got.wantProblem(code)
	}
	for _, header := range []string{`{"alg":"none","alg":"HS256"}`, `{"alg":"HS256","kid":"a","kid":"b"}`, `{"Alg":"HS256"}`} {
		s.get("/v1/topics/a/events", bearer(tokenOf(t, header, `{`+far+`,"cap":`+all+`}`))...).wantProblem(protocol.BadToken)
	}
}

func TestAWrongClaimIsNamed(t *testing.T) {
	s := newGuarded(t, "")
	for claims, want := range map[string]string{
		`{"sub":42}`:                  "sub is a number; it must be a string",
		`{"cap":{"room":"sub"}}`:      `cap: the permissions of \"room\" are a string`,
		`{"cap":["room"]}`:            `\"room\" must have the form pattern=permissions`,
		`{"cap":["a b=sub"]}`:         `cap: entry \"a b=sub\"`,
		`{"cap":[1]}`:                 "cap is a list; it must be an object",
		`{"cap":{"room":["fly"]}}`:    `\"fly\" is not a permission`,
		`{"exp":"tomorrow"}`:          "exp is a string; it must be a number of seconds",
		`{"aud":{}}`:                  "aud is an object",
		`{"sub":"a","sub":"b"}`:       `\"sub\" appears twice`,
		`{"cap":{"a":[],"a":["*"]}}`:  `cap: \"a\" appears twice`,
		`{"cap":{"room":["sub", 1]}}`: `the permissions of \"room\" are a list; they must be a list of strings`,
	} {
		if !strings.Contains(claims, `"exp"`) {
			claims = `{"exp":9999999999,` + claims[1:]
		}
		got := s.do(http.MethodGet, "/v1/topics/a/events", "", bearer(tokenOf(t, headerHS256, claims))...)
		if got.wantProblem(protocol.BadToken); !strings.Contains(got.Body, want) {
			t.Errorf("%s: got %s, want %s", claims, got.Body, want)
		}
	}
}

func TestTheLoopServesOthersWhileATokenIsChecked(t *testing.T) {
	asked, release := make(chan struct{}), make(chan struct{})
	issuer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		close(asked)
		<-release
		_, _ = io.WriteString(w, `{"keys":[{"kty":"OKP","crv":"Ed25519","kid":"other","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}]}`)
	}))
	defer issuer.Close()
	s := newSite(t, func(o *Options) {
		o.loops, o.Auth = 1, openTestAuth(t, auth.Options{JWKSURL: issuer.URL, Issuer: "provider", Audience: "us"}, testSecret, "")
	})
	const path = "/v1/topics/a/events?wait=1ms"
	known, answers := token(t, forUs(ann(mayAll))), make(chan answer)
	go func() { answers <- s.get(path, bearer(tokenOf(t, `{"alg":"RS256","kid":"new"}`, `{"sub":"bob"}`))...) }()
	<-asked
	s.get(path, bearer(known)...).want(200)
	close(release)
	if got := <-answers; got.Status != 401 {
		t.Errorf("a token whose key nobody knows: got %d, want 401", got.Status)
	}
}
