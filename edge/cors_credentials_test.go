package edge

import (
	"net/http"
	"testing"
)

func TestListedOriginsMaySendCredentialsToANodeWithoutKeys(t *testing.T) {
	s := newSite(t, func(o *Options) { o.Origins = []string{"https://app.example", "https://*.example.org", "*"} })
	for origin, want := range map[string]string{
		"https://app.example": "true", "https://a.example.org": "true", "https://other.example": "", "http://localhost:3000": "",
	} {
		const path, allowed = "/v1/topics/a/events", "Access-Control-Allow-Credentials"
		headers := []string{"Origin", origin, "Cookie", "pushd_token=stale"} // a node without keys reads no cookie
		s.get(path, headers...).want(200).wantHeader(allowed, want)
		s.do(http.MethodPost, path, "x", headers...).want(201).wantHeader(allowed, want)
		s.do(http.MethodOptions, path, "", "Origin", origin, "Access-Control-Request-Method", "POST").want(204).wantHeader(allowed, want)
	}
}
