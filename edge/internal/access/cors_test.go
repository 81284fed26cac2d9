package access

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestWhichPagesMayUseANode(t *testing.T) {
	const own, friend, foreign = "https://push.example.com", "https://app.example.com", "https://evil.example"
	named := &Origins{Listed: []string{friend}, AnyHost: true, Cookies: true}
	for _, c := range []struct {
		of           *Origins
		method, page string
		host         string
		refused      bool
		lets, cookie string // Access-Control-Allow-Origin and -Credentials
	}{
		{of: named, method: http.MethodPost, host: "push.example.com"},
		{of: named, method: http.MethodPost, host: "push.example.com", page: own, lets: own, cookie: "true"},
		{of: named, method: http.MethodPost, host: "push.example.com", page: friend, lets: friend, cookie: "true"},
		{of: named, method: http.MethodPost, host: "push.example.com", page: "http://localhost:3000", lets: "http://localhost:3000"},
		{of: named, method: http.MethodPost, host: "push.example.com", page: foreign, refused: true},
		{of: named, method: http.MethodPost, host: "push.example.com", page: "null", refused: true},
		{of: named, method: http.MethodGet, host: "push.example.com", page: foreign}, // the browser keeps the answer from the page
		{of: &Origins{Listed: []string{"*"}, Cookies: true}, method: http.MethodPost, host: "push.example.com", page: foreign, lets: foreign},
	} {
		r := httptest.NewRequest(c.method, "/v1/events", nil)
		r.Host = c.host
		if c.page != "" {
			r.Header.Set("Origin", c.page)
		}
		w := httptest.NewRecorder()
		err := c.of.Check(w, r)
		h := w.Header()
		if (err != nil) != c.refused || h.Get("Access-Control-Allow-Origin") != c.lets || h.Get("Access-Control-Allow-Credentials") != c.cookie {
			t.Errorf("%s by a page of %q to %s: got %v, allowed %q, cookies %q; want refused %v, %q, %q",
				c.method, c.page, c.host, err, h.Get("Access-Control-Allow-Origin"), h.Get("Access-Control-Allow-Credentials"), c.refused, c.lets, c.cookie)
		}
	}
}

func TestListedOriginsMatchAsBrowsersWriteThem(t *testing.T) {
	o := &Origins{AnyHost: true, Listed: []string{"HTTPS://App.Example.com:443/", "https://*.example.org", "capacitor://app", "example.net", "https://*"}}
	for page, want := range map[string]bool{
		"https://app.example.com": true, "https://a.example.org": true, "https://a.b.example.org": true, "capacitor://app": true,
		"http://app.example.com": false, "https://example.org": false, "https://notexample.org": false, "https://a.example.org.test": false,
		"https://a.example.org:8443": false, "http://a.example.org": false, "https://a.test/.example.org": false, "https://example.net": false,
	} {
		r := httptest.NewRequest(http.MethodPost, "http://push.test/v1/events", nil)
		r.Header.Set("Origin", page)
		if err := o.Check(httptest.NewRecorder(), r); (err == nil) != want || o.trusts(page, r.Host) != want {
			t.Errorf("%s: got %v, cookies %v, want allowed %v", page, err, o.trusts(page, r.Host), want)
		}
	}
}
