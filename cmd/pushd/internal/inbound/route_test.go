package inbound

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/edge/api"
)

func TestTheURLsThatProvidersUse(t *testing.T) {
	for request, want := range map[string]string{
		"POST github": "200 github in", "POST github/": "200 github in", "GET github": "200 github in", "HEAD github/": "200 github in",
		"GET other": "404 other ", "POST other/": "404 other ", "POST github/hunter2": "404 github in",
	} {
		f := newFixture(t, newSecret)
		method, path, _ := strings.Cut(request, " ")
		w, r := httptest.NewRecorder(), httptest.NewRequest(method, "/v1/sources/"+path+"?delay=1&type=x", strings.NewReader("{}"))
		r.Header.Set("X-Hub-Signature-256", fmt.Sprintf("sha256=%x", mac([]byte(newSecret), "{}")))
		route := api.NewRoutes([]api.Route{f.route()}).Find(r)
		if err := route.Methods[method](w, r); err != nil {
			api.WriteProblem(w, err)
		}
		name, topic := route.Source(r)
		if got := fmt.Sprint(w.Code, " ", name, " ", topic); got != want || (f.stored != nil) != (method == http.MethodPost && w.Code == http.StatusOK) {
			t.Errorf("%s: got %q and %d events, want %q", request, got, len(f.stored), want)
		}
		if log := f.log.String(); (log != "") != (w.Code != http.StatusOK) || strings.Contains(log+w.Body.String(), "hunter2") {
			t.Errorf("%s: got the log %q and %s, want a line for each refusal, and nothing after the name", request, log, w.Body)
		}
	}
}

func TestACopyOfTheCredentialIsNotStored(t *testing.T) {
	f := newFixture(t, newSecret)
	headers := fmt.Sprintf("%s\nX-Kept: %x\nX-Long: other", sign("github", newSecret, "{}", time.Time{}), mac([]byte(newSecret), "{}"))
	if f.post("github", "{}", headers); fmt.Sprint(f.stored[0].Headers) != "[{x-long other}]" {
		t.Errorf("got the headers %v, want only x-long", f.stored[0].Headers)
	}
}

func TestAProviderThatNoSchemeVerifiesIsNamed(t *testing.T) {
	for header, value := range map[string]string{"X-Slack-Signature": strings.Repeat("ab", 32), "Paddle-Signature": "ts=1;h1=ab", "X-Vercel-Signature": strings.Repeat("ab", 20)} {
		f, source := newFixture(t, newSecret), Source{Name: "s", Scheme: "hmac", Topic: "in", Header: header, Secrets: secretsOf(t, newSecret)}
		f.SetSources([]Source{source})
		if w := f.post("s", "{}", header+": "+value); w.Code != http.StatusUnauthorized || !strings.Contains(w.Body.String(), "no scheme supports") || len(source.Warnings()) != 1 {
			t.Errorf("%s: got %d %s and the warnings %q, want the reason in both", header, w.Code, w.Body, source.Warnings())
		}
	}
}

func TestTheListHasNoSecret(t *testing.T) {
	list := newFixture(t, newSecret, oldSecret).List()
	text, _ := json.Marshal(list[0])
	if want := `{"name":"github","scheme":"github","topic":"in","secrets":2,"keep_headers":["X-Kept","X-Long"],"rejected":0}`; len(list) != len(schemes) || string(text) != want {
		t.Errorf("got %d sources, first %s, want %d, first %s", len(list), text, len(schemes), want)
	}
}
