package auth

import (
	"crypto/ed25519"
	"encoding/base64"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/pushd/pushd/protocol"
)

// subscribable lists the topics among a, b and c to which a principal may subscribe.
func subscribable(p *Principal) (topics string) {
	for topic := range strings.SplitSeq("abc", "") {
		if p.may(Subscribe, topic) {
			topics += topic
		}
	}
	return topics
}

func TestAStringIsOneRoleExceptInScopeAndScp(t *testing.T) {
	for claim, want := range map[string]struct{ role, scope string }{
		`"Billing Admin"`:     {"b", "b"},
		`["Billing Admin"]`:   {"b", "b"},
		`"Admin"`:             {"a", "a"},
		`"Sales Admin"`:       {"", "a"},
		`["Sales Admin"]`:     {"", ""},
		`{"Admin":false}`:     {"", ""},
		`[7,{},null,"Admin"]`: {"a", "a"},
		`true`:                {"", ""},
	} {
		for name, want := range map[string]string{"role": want.role, "scope": want.scope, "scp": want.scope} {
			a := openTestAuth(t, Options{RoleClaim: name, RoleCap: "Admin/a=sub Billing%20Admin/b=sub"}, testSecret, "")
			p, err := a.known(tokenWith(t, `"`+name+`":`+claim))
			if err != nil {
				t.Errorf("%s %s: %v", name, claim, err)
			} else if got := subscribable(p); got != want {
				t.Errorf("%s %s: got %q, want %q", name, claim, got, want)
			}
		}
	}
}

// issuedBy returns the options for a provider's keys. Its tokens need [forUs].
func issuedBy(url string) Options { return Options{JWKSURL: url, Issuer: "provider", Audience: "us"} }

func forUs(c jwt.MapClaims) jwt.MapClaims {
	c["iss"], c["aud"] = "provider", "us"
	return c
}

func TestAProvidersTokenMustBeForThisTenantAndApplication(t *testing.T) {
	public, private, _ := ed25519.GenerateKey(nil)
	o := issuedBy(newIssuer(t, publicJWK(t, "k", public)).URL)
	o.AudienceClaim = "client_id"
	a := openTestAuth(t, o, "", "")
	for _, c := range []struct {
		issuer, claim, audience string
		want                    protocol.Code
	}{
		{"provider", "aud", "us", ""},
		{"provider", "client_id", "us", ""},
		{"provider", "aud", "them", protocol.BadToken},
		{"tenant", "aud", "us", protocol.BadToken},
	} {
		_, err := a.Identify(t.Context(), signed(t, jwt.SigningMethodEdDSA, private, "k", jwt.MapClaims{"exp": in(60), "iss": c.issuer, c.claim: c.audience}))
		wantCode(t, fmt.Sprint(c), err, c.want)
	}
}

func TestATicketHasThePermissionsThatItsTokenHasNow(t *testing.T) {
	before := Options{CapClaim: "own", RoleCap: "editor/a=sub,hist editor/b=sub other/c=sub"}
	issuer, text := openTestAuth(t, before, testSecret, ""), tokenWith(t, `"scope":"openid editor","own":["a=sub"]`)
	p, _ := issuer.known(text)
	ticket := TicketFor(p, text, time.Now())
	released := ticket // 0.14 adds the roles' permissions to cap
	released.claims = []byte(`{"exp":9999999999,"cap":{"a":["hist","sub"],"b":["sub"]},"pushd":{"cap_claim":"own","role_claim":"scope","roles":["editor"],"own":{"a":["sub"],"b":null}}}`)
	for _, after := range []Options{
		before,
		{CapClaim: "own"},
		{CapClaim: "own", RoleCap: "editor/c=sub"},
		{RoleCap: "editor/b=sub"},
		{CapClaim: "own", RoleCap: before.RoleCap, RoleClaim: "groups"},
	} {
		a := openTestAuth(t, after, testSecret, "")
		want, _ := a.known(text)
		for _, ticket := range []Ticket{ticket, released} {
			got, err := a.TicketHolder(t.Context(), &ticket)
			if err != nil {
				t.Fatal(err)
			}
			if subscribable(got) != subscribable(want) || got.may(History, "a") != want.may(History, "a") {
				t.Errorf("%s with cap claim %q, roles %q in %q: got %v, want %v", ticket.claims, after.CapClaim, after.RoleCap, after.RoleClaim, got.grants, want.grants)
			}
		}
	}
}

func TestOnlyAccessTokensOfDistinctUsersAreValid(t *testing.T) {
	a := openTestAuth(t, Options{}, testSecret, "")
	for _, c := range []struct{ typ, claims, refusal string }{
		{"logout+jwt", `"sub":"ann"`, "access token"},
		{"application/SecEvent+JWT", `"sub":"ann"`, "access token"},
		{"JWT", `"events":{"http:\/\/schemas.openid.net\/event\/backchannel-logout":{}}`, "access token"},
		{"at+jwt", `"events":{"summit":"speaker"}`, ""},
		{"JWT", `"events":["summit"]`, ""},
		{"JWT", `"sub":"\ud800"`, "Unicode"},
		{"JWT", `"sub":"\ufffd\udc00"`, "Unicode"},
		{"JWT", "\"sub\":\"a\xff\"", "Unicode"},
		{"JWT", "\"sub\":\"\ufffd" + `\uFFFD\\ufffd\ud83d\ude00"`, ""},
		{"JWT", `"sub":42`, "must be a string"},
	} {
		encode := base64.RawURLEncoding.EncodeToString
		text := encode([]byte(`{"alg":"HS256","typ":"`+c.typ+`"}`)) + "." + encode(fmt.Appendf(nil, `{"exp":%d,%s}`, in(60), c.claims))
		signature, _ := jwt.SigningMethodHS256.Sign(text, []byte(testSecret))
		_, err := a.known(text + "." + encode(signature))
		if (err == nil) != (c.refusal == "") || !strings.Contains(fmt.Sprint(err), c.refusal) {
			t.Errorf("typ %s, %s: got %v, want %q", c.typ, c.claims, err, c.refusal)
		}
	}
}
