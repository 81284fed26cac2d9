package cli

import (
	"strings"
	"testing"
)

func TestUsersStayOnTheirLinesAndSayWhatTheyLack(t *testing.T) {
	serveJSON(t, `{"missing":["n3"],"complete_since":"2026-01-02T03:04:05Z","users":[
		{"sub":"x\ny\u001b[2J","nodes":["n1","n2"],"transports":["sse"],"requests":9,"recent":{"requests":7},"last_seen":"2026-01-02T04:00:00Z",
		 "last_close":{"time":"2026-01-02T04:00:00Z","transport":"sse","reason":"too_slow"}},
		{"key":"backend","nodes":["n1"],"transports":["http"],"published":5,"last_seen":"2026-01-02T04:00:00Z"}]}`)
	out, talk, code := runWithInput("", "users --sort requests")
	lines := strings.Split(strings.TrimSpace(out), "\n")
	if code != exitOK || len(lines) != 3 || strings.Contains(out, "\x1b") {
		t.Fatalf("got exit code %d and %q, want a heading and two escaped rows", code, out)
	}
	for i, want := range []string{
		"USER KIND LAST MINUTE CONNECTIONS REQUESTS",
		"sub 7 0 9 0 0 0 sse n1,n2 2026-01-02T04:00:00Z - 2026-01-02T04:00:00Z sse too_slow",
		"backend key 0 0 0 5 0 0 http n1 2026-01-02T04:00:00Z - -",
	} {
		if got := strings.Join(strings.Fields(lines[i]), " "); !strings.Contains(got, want) {
			t.Errorf("got the line %q, want %q in it", got, want)
		}
	}
	if !strings.Contains(talk, "excludes n3") || !strings.Contains(talk, "before 2026-01-02T03:04:05Z may be missing") {
		t.Errorf("got %q, want the missing node and the time", talk)
	}
}
