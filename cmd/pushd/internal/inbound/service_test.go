package inbound

import (
	"bytes"
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/edge/api"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/input"
	"github.com/pushd/pushd/protocol/wire"
)

const (
	oldSecret = "whsec_C2FVsBQIhrscChlQIMV+b5sSYspob7oD"
	newSecret = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"
)

type fixture struct {
	api.Publisher
	Service
	log      bytes.Buffer
	stored   []protocol.Event
	noQuorum bool

	publishing *api.Publishing // nil: the fixture stores events itself
}

func newFixture(t testing.TB, secrets ...string) *fixture {
	f := new(fixture)
	f.Log = slog.New(slog.NewTextHandler(&f.log, nil))
	f.configure(t, secrets...)
	return f
}

func (f *fixture) configure(t testing.TB, secrets ...string) {
	list := []Source{
		{Scheme: "github", KeepHeaders: []string{"X-Kept", "X-Long"}},
		{Scheme: "stripe"},
		{Scheme: "standard"},
		{Scheme: "hmac", Header: "X-Signature", Prefix: "v=", Encoding: "base64", IDHeader: "X-Id", TypeHeader: "X-Type"},
		{Scheme: "token", Header: "Authorization", Prefix: "Bearer", IDHeader: "X-Id"},
	}
	for i := range list {
		list[i].Name, list[i].Topic = list[i].Scheme, "in"
		for _, text := range secrets {
			secret, _ := input.ParseSecret(text)
			list[i].Secrets = append(list[i].Secrets, secret)
		}
		if err := list[i].Check(); err != nil {
			t.Fatal(err)
		}
	}
	f.SetSources(list)
}

func (f *fixture) PublishBatch(ctx context.Context, list []protocol.Publish) []broker.Result {
	if f.noQuorum {
		<-ctx.Done()
		return []broker.Result{{Err: ctx.Err()}}
	}
	f.stored = append(f.stored, list[0].Event)
	return []broker.Result{{Published: protocol.Published{ID: list[0].Event.ID, Cursor: "cursor"}}}
}

func (f *fixture) route() api.Route {
	return f.Route(cmp.Or(f.publishing, &api.Publishing{Broker: f, EventBytes: 1000, Published: new(atomic.Uint64)}))
}

// request takes headers as lines.
func (f *fixture) request(method, source string, body io.Reader, headers string) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequest(method, "/v1/sources/"+source+"?type=x&ack=none", body)
	r.SetPathValue("name", source)
	for line := range strings.Lines(headers) {
		name, value, _ := strings.Cut(line, ": ")
		r.Header.Add(name, strings.TrimSpace(value))
	}
	if err := f.route().Methods[method](w, r); err != nil {
		api.WriteProblem(w, err)
	}
	return w
}

func (f *fixture) post(source, body, headers string) *httptest.ResponseRecorder {
	return f.request(http.MethodPost, source, strings.NewReader(body), headers)
}

func mac(key []byte, text string) []byte {
	m := hmac.New(sha256.New, key)
	m.Write([]byte(text))
	return m.Sum(nil)
}

// sign returns the headers that prove a body to a scheme, after a signature that does not.
func sign(scheme, secret, body string, at time.Time) string {
	b64, wrong := base64.StdEncoding.EncodeToString, make([]byte, sha256.Size)
	switch scheme {
	case "github":
		return "X-Hub-Signature-256: sha256=" + hex.EncodeToString(mac([]byte(secret), body))
	case "stripe":
		return fmt.Sprintf("Stripe-Signature: t=%d,v1=%x,v1=%x", at.Unix(), wrong, mac([]byte(secret), fmt.Sprint(at.Unix(), ".", body)))
	case "standard":
		key, _ := base64.StdEncoding.DecodeString(secret[len("whsec_"):])
		return fmt.Sprintf("Webhook-Id: m\nWebhook-Timestamp: %d\nWebhook-Signature: v1,%s v1,%s", at.Unix(), b64(wrong), b64(mac(key, fmt.Sprint("m.", at.Unix(), ".", body))))
	case "hmac":
		return "X-Signature: v=" + b64(mac([]byte(secret), body))
	}
	return "Authorization: Bearer " + secret
}

func TestEverySchemeAcceptsOnlyItsSecrets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, now := newFixture(t, newSecret, oldSecret), time.Now()
		for scheme := range schemes {
			signsBody, signsTime := scheme != "token", scheme == "stripe" || scheme == "standard"
			for name, c := range map[string]struct {
				headers string
				valid   bool
			}{
				"the first secret":  {sign(scheme, newSecret, "{}", now), true},
				"the second secret": {sign(scheme, oldSecret, "{}", now), true},
				"another secret":    {sign(scheme, "whsec_"+strings.Repeat("A", 32), "{}", now), false},
				"no headers":        {"", false},
				"another body":      {sign(scheme, newSecret, "{} ", now), !signsBody},
				"300 s ago":         {sign(scheme, newSecret, "{}", now.Add(-300*time.Second)), true},
				"301 s ago":         {sign(scheme, newSecret, "{}", now.Add(-301*time.Second)), !signsTime},
				"in 301 s":          {sign(scheme, newSecret, "{}", now.Add(301*time.Second)), !signsTime},
				"a Basic password":  {"Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte("user:"+oldSecret)), !signsBody},
			} {
				f.stored = nil
				w := f.post(scheme, "{}", c.headers)
				if want := map[bool]int{true: 200, false: 401}[c.valid]; w.Code != want || (f.stored != nil) != c.valid || strings.Contains(w.Body.String(), "cursor") {
					t.Errorf("%s with %s: got %d %s and %d events, want %d", scheme, name, w.Code, w.Body, len(f.stored), want)
				}
			}
		}
	})
}

func TestAVerifiedRequestIsAlwaysStored(t *testing.T) {
	const asJSON, event = "Content-Type: application/json\n", "X-GitHub-Event: issues\n"
	long := strings.Repeat("x", 250)
	for _, c := range [][4]string{
		{"github", `{"action": "opened"}`, asJSON + event + "X-GitHub-Delivery: 1", "github/1 issues.opened application/json []"},
		{"github", `{"Action":"a","x":{"action":"b"},"":"c"}`, event, " issues  []"},
		{"github", "payload=%7B%22action%22%3A%22a%22%7D", event + "Content-Type: application/x-www-form-urlencoded", " issues.a application/x-www-form-urlencoded []"},
		{"github", `{"action":`, asJSON + event, " issues application/octet-stream []"},
		{"github", "", "Content-Type: " + long + long, "  application/octet-stream []"},
		{"github", "", "X-GitHub-Delivery: " + long, fmt.Sprintf("github/%x   []", sha256.Sum256([]byte(long)))},
		{"github", "", "X-Kept: a\nX-Kept: b\nX-Long: " + strings.Repeat("x", protocol.MaxHeaderBytes) + "\nCe-Time: never\nX-Other: c\nPushd-Header-D: d\nPushd-Event-Id: e\nIf-Match: 7\nTraceparent: f", "   [{x-kept a, b}]"},
		{"github", "", "X-Kept: \xff", "   []"},
		{"stripe", `{"id":"evt","type":"invoice.paid"}`, "", "stripe/evt invoice.paid  []"},
		{"stripe", `{"id":{},"type":"pushd.end"}`, "", "   []"},
		{"standard", `{"id":"not this","type":"a\nb"}`, "", "standard/m   []"},
		{"hmac", `{"id":"not this"}`, "X-Id: 1\nX-Type: t", "hmac/1 t  []"},
	} {
		f := newFixture(t, newSecret)
		if w := f.post(c[0], c[1], sign(c[0], newSecret, c[1], time.Now())+"\n"+c[2]); w.Code != http.StatusOK {
			t.Fatalf("%q: got %d %s, want 200", c, w.Code, w.Body)
		}
		if e := f.stored[0]; fmt.Sprint(e.ID, " ", e.Type, " ", e.ContentType, " ", e.Headers) != c[3] || string(e.Data) != c[1] {
			t.Errorf("%q: got %+v", c, e)
		}
	}
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(b []byte) (int, error) { return f(b) }

func TestARequestWithoutASignatureIsRefusedBeforeItsBody(t *testing.T) {
	body := readerFunc(func([]byte) (int, error) { t.Error("the body was read"); return 0, io.EOF })
	for scheme := range schemes {
		w := newFixture(t, newSecret).request(http.MethodPost, scheme, body, "")
		if challenge := w.Header().Get("WWW-Authenticate"); w.Code != http.StatusUnauthorized || strings.HasPrefix(challenge, "Basic") != (scheme == "token") {
			t.Errorf("%s: got %d with the challenge %q, want 401, and Basic only for a token", scheme, w.Code, challenge)
		}
	}
}

func TestASecretThatIsRemovedDuringAnUploadNoLongerCounts(t *testing.T) {
	for scheme := range schemes {
		f := newFixture(t, oldSecret)
		body := readerFunc(func([]byte) (int, error) { f.configure(t, newSecret); return 0, io.EOF })
		if w := f.request(http.MethodPost, scheme, body, sign(scheme, oldSecret, "", time.Now())); w.Code != http.StatusUnauthorized {
			t.Errorf("%s: got %d, want 401", scheme, w.Code)
		}
	}
}

func TestFailuresAreCountedAndLoggedOncePerPeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, token := newFixture(t, newSecret), sign("token", newSecret, "", time.Time{})
		f.noQuorum = true
		began := time.Now()
		if w := f.post("token", "", token); w.Code != http.StatusServiceUnavailable || time.Since(began) >= 8*time.Second {
			t.Errorf("without a quorum: got %d after %v, want 503 within 8 s", w.Code, time.Since(began))
		}
		for i := range 20 {
			if a, b := f.post(fmt.Sprint(i), "", "").Code, f.post("token", strings.Repeat("x", 1001), token).Code; a != 404 || b != 413 {
				t.Fatalf("got %d and %d, want 404 and 413", a, b)
			}
			time.Sleep(time.Second)
		}
		f.configure(t, oldSecret)
		counts := f.Requests()
		if got := fmt.Sprint(counts[Outcome{"token", "failed"}], counts[Outcome{"token", "too_large"}], counts[Outcome{"", "no_such_source"}], len(counts)); got != "1 20 20 26" {
			t.Errorf("got the counts and series %s, want 1 20 20 26", got)
		}
		if got := strings.Count(f.log.String(), "\n"); got != 5 {
			t.Errorf("got %d lines, want 5:\n%s", got, &f.log)
		}
	})
}

func TestOnlyAKnownSourceAnswersTheHandshake(t *testing.T) {
	for source, want := range map[string]string{"github": "sender.example", "other": ""} {
		w := newFixture(t, newSecret).request(http.MethodOptions, source, nil, "WebHook-Request-Origin: sender.example")
		if got := w.Header().Get("WebHook-Allowed-Origin"); got != want {
			t.Errorf("%s: got the consent %q, want %q", source, got, want)
		}
	}
}

func FuzzRequest(f *testing.F) {
	for scheme := range schemes {
		f.Add(`{"id":"1","type":"t","action":"a"}`, "Content-Type: application/json\n"+sign(scheme, oldSecret, "", time.Unix(1e9, 0)))
	}
	f.Fuzz(func(t *testing.T, body, headers string) {
		if len(body) > 1000 {
			return
		}
		for scheme := range schemes {
			node := newFixture(t, newSecret)
			if w := node.post(scheme, body, headers); w.Code != http.StatusUnauthorized {
				t.Fatalf("%s without the secret: got %d, want 401", scheme, w.Code)
			}
			if w := node.post(scheme, body, sign(scheme, newSecret, body, time.Now())+"\n"+headers); w.Code != http.StatusOK {
				t.Fatalf("%s: got %d %s, want 200", scheme, w.Code, w.Body)
			}
			if err := wire.CheckEvent(&node.stored[0], 1000); err != nil || string(node.stored[0].Data) != body {
				t.Fatalf("%s: got %+v, %v, want a valid event with the body", scheme, node.stored[0], err)
			}
		}
	})
}
