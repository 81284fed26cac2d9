package auth

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/pushd/pushd/protocol"
)

// tokenWith signs a token that has these claims, as JSON without the braces.
func tokenWith(t testing.TB, fields string) string {
	t.Helper()
	c := jwt.MapClaims{"exp": in(3600)}
	if err := json.Unmarshal([]byte("{"+fields+"}"), &c); err != nil {
		t.Fatal(err)
	}
	return token(t, c)
}

func TestTokensAndTheirTicketsGetPermissionsFromEverySource(t *testing.T) {
	personal := Options{DefaultCap: "users.{sub}=sub,hist news=sub"}
	var rooms []string
	for i := range 240 {
		rooms = append(rooms, fmt.Sprintf(`"rooms.%036d=*"`, i))
	}
	for _, c := range []struct {
		options                 Options
		claims, allowed, denied string
	}{
		{Options{}, `"cap":"{\"a\":[\"sub\"]}"`, "a", "b"},
		{Options{}, `"cap":["k=v=hist, sub","b=pub"]`, "k=v", "b"},
		{Options{}, `"cap":"[\"a=sub\"]"`, "a", "b"},
		{Options{}, `"cap":"b=pub a=sub"`, "a", "b"},
		{Options{}, `"cap":[` + strings.Join(rooms, ",") + `]`, fmt.Sprintf("rooms.%036d", 239), "b"},
		{Options{}, `"cap":["a=sub"],"groups":"` + strings.Repeat("g", 200*39) + `"`, "a", "b"},
		{Options{CapClaim: "https://x.example/cap"}, `"https://x.example/cap":["a=sub"],"cap":["b=sub"]`, "a", "b"},
		{Options{CapClaim: "app_metadata.cap"}, `"app_metadata":{"cap":["a=sub"]},"cap":7`, "a", "b"},
		{Options{Audience: "app", AudienceClaim: "client_id"}, `"client_id":"app","cap":["a=sub"]`, "a", "b"},
		{Options{Public: "**=sub"}, `"sub":"ann"`, "a", "$presence.a"},
		{personal, `"sub":"auth0|a.b"`, "users.auth0~7Ca~2Eb", "users.ann"},
		{personal, `"sub":"*"`, "users.~2A", "users.ann"},
		{personal, `"sub":"` + strings.Repeat("x", 300) + `"`, "news", "users.x"},
		{Options{DefaultCap: "user{sub}=sub,news=sub"}, `"sub":""`, "news", "user"},
		{Options{DefaultCap: "{sub}=*"}, `"sub":"$cluster"`, "~24cluster", "$cluster"},
		{Options{RoleCap: "api://x/read/a.{sub}=sub,write/b=sub"}, `"sub":"ann","scope":"openid api://x/read"`, "a.ann", "b"},
		{Options{RoleCap: "Sales%20EU/a=sub Sales/b=sub", RoleClaim: "access.my.app.roles"}, `"access":{"my.app":{"roles":["Sales EU"]}},"scope":"Sales"`, "a", "b"},
	} {
		a, text := openTestAuth(t, c.options, testSecret, ""), tokenWith(t, c.claims)
		p, err := a.known(text)
		if err != nil {
			t.Fatalf("%.80s: %v", c.claims, err)
		}
		seal, _ := TicketSeal([]byte("secret"))
		ticket, ok := OpenTicket(seal, new(TicketFor(p, text, time.Now())).Seal(seal))
		if !ok {
			t.Fatalf("%.80s: the ticket cannot be opened", c.claims)
		}
		holder, err := a.TicketHolder(t.Context(), &ticket)
		if err != nil {
			t.Fatalf("%.80s: ticket: %v", c.claims, err)
		}
		for _, who := range []*Principal{p, holder} {
			if !who.may(Subscribe, c.allowed) || who.may(Subscribe, c.denied) {
				t.Errorf("%.80s (ticket: %v): want sub on %s and not on %s", c.claims, who.byTicket, c.allowed, c.denied)
			}
		}
	}
}

func TestATicketHasOnlyTheClaimsOfASubscriber(t *testing.T) {
	a := openTestAuth(t, Options{}, testSecret, "")
	text := tokenWith(t, `"exp":9999999999,"iat":5,"jti":7,"groups":["x"],"cap":["a=end,sub","b=*","$webhooks=own"]`)
	p, err := a.known(text)
	if err != nil {
		t.Fatal(err)
	}
	const want = `{"exp":9999999999,"iat":5,"jti":"7","cap":{"a":["sub"],"b":["*"]}}` + "\n"
	ticket := TicketFor(p, text, time.Now())
	if string(ticket.claims) != want {
		t.Errorf("got %s, want %s", ticket.claims, want)
	}
	holder, _ := a.TicketHolder(t.Context(), &ticket)
	for _, r := range []rights{End, Own} {
		wantCode(t, "* includes "+r.name(), p.Require(r, "b"), "")
		wantCode(t, "a ticket lacks "+r.name(), holder.Require(r, "b"), protocol.Forbidden)
	}
}

func TestMalformedClaimsAreRejected(t *testing.T) {
	a := openTestAuth(t, Options{Audience: "app", AudienceClaim: "azp"}, testSecret, "")
	for claims, want := range map[string]string{
		`"azp":"other"`:         "azp must be",
		`"cap":["a=sub","pub"]`: "cap", `"cap":["a="]`: "cap", `"cap":[1]`: "cap", `"cap":"{"`: "cap", `"cap":["a=read"]`: "not a permission",
		`"cap":"{\"a\":[],\"a\":[\"*\"]}"`: "twice",
	} {
		if _, err := a.known(tokenWith(t, `"aud":"app",`+claims)); protocol.CodeOf(err) != protocol.BadToken || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want bad_token about %s", claims, err, want)
		}
	}
}

func TestUnsafePermissionSettingsAreRejected(t *testing.T) {
	const keys = "https://issuer.example/keys"
	for o, want := range map[Options]string{
		{Public: "a=pub"}:                       "only the read permissions",
		{Public: "a=*"}:                         "only the read permissions",
		{Public: "$**=sub"}:                     "system topics",
		{Public: "a.{sub}=sub"}:                 "--auth-default-cap",
		{Public: "scores.**"}:                   "pattern=permissions",
		{DefaultCap: "a.{email}=sub"}:           "only placeholder",
		{DefaultCap: "${sub}=*"}:                "system topic",
		{JWKSURL: keys}:                         "--auth-issuer and --auth-audience",
		{JWKSURL: keys, Issuer: "us"}:           "--auth-audience",
		{JWKSURL: keys, Audience: "app"}:        "--auth-issuer",
		{RoleCap: "a=sub"}:                      "role/pattern",
		{RoleClaim: "roles"}:                    "--auth-role-cap",
		{AudienceClaim: "azp"}:                  "requires --auth-audience",
		{CapClaim: "sub"}:                       "another meaning",
		{JWKSURL: "http://issuer.example/keys"}: "--auth-jwks-allow-http",
	} {
		if _, err := Open(o); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: got %v, want %s", o, err, want)
		}
	}
}

func TestAPIKeysGetPublicButNotDefaultPermissions(t *testing.T) {
	key, line, _ := NewAPIKey("ann", nil, nil)
	p, err := openTestAuth(t, Options{Public: "a=sub", DefaultCap: "b=sub {sub}=sub"}, "", string(line)).known(key)
	if err != nil || !p.may(Subscribe, "a") || p.may(Subscribe, "b") || p.may(Subscribe, "ann") {
		t.Errorf("got %+v and %v, want sub on a only", p, err)
	}
}

func FuzzPermissionEntries(f *testing.F) {
	for _, seed := range []string{"a.**=sub,hist;b= sub", `["a=*"]`, `{"a":["sub"]}`, "$**=sub", "=", ""} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		quoted, _ := json.Marshal(text)
		_ = json.Unmarshal(quoted, new(capClaim)) // must not panic
		p, _ := newPolicy(Options{Public: text, DefaultCap: text, RoleCap: "r/" + text})
		for _, g := range p.public {
			if g.rights&^readRights != 0 || g.pattern.Match("$cluster") || g.everySystem("$cluster") {
				t.Errorf("%q makes %+v public", text, g)
			}
		}
	})
}
