package poll

import (
	"net/url"
	"strings"
	"testing"

	"github.com/pushd/pushd/broker"
)

func TestTheNextLinkHasTheSameQueryWithTheNewCursor(t *testing.T) {
	for target, want := range map[string]string{
		"/v1/events?topic=a":                                   "?after=C&topic=a",
		"/v1/topics/a.b/events":                                "?after=C",
		"/v1/events?after=B&topic=a,b.**&limit=5&ticket=t":     "?after=C&topic=a,b.**&limit=5",
		"/v1/events?after&&topic=a":                            "?after=C&topic=a",
		"/v1/events?topic=a&x=%3E%22&after=B":                  "?after=C&topic=a&x=%3E%22",
		"/v1/events?topic=a&x=>\"&ticket=t":                    "?after=C&topic=a&x=%3E%22",
		"http://host/v1/events?topic=a":                        "?after=C&topic=a",
		"/v1/events?topic=a&%61fter=B&t%69cket=t":              "?after=C&topic=a",
		"/v1/events?topic=a&topic=b&wait=25s&presence=1&x=a+b": "?after=C&presence=1&topic=a&topic=b&wait=25s&x=a+b",
	} {
		got := "<?after=C" + string(appendNextQuery(nil, target)) + `>; rel="next"`
		if got != "<"+want+`>; rel="next"` {
			t.Errorf("%s: got %s, want %s", target, got, want)
		}
		base := &url.URL{Scheme: "https", Host: "x", Path: "/prefix/v1/events"}
		if next, err := base.Parse(strings.TrimSuffix(strings.TrimPrefix(got, "<"), `>; rel="next"`)); err != nil || next.Path != base.Path {
			t.Errorf("%s: got %v, %v, want a link that keeps the path below a proxy's prefix", target, next, err)
		}
	}
}

func TestAPollsAnswerIsMadeInPlace(t *testing.T) {
	p := &poll{Plan: Plan{next: []byte("&topic=a"), ifNoneMatch: []string{`W/"C"`}}}
	dst := make([]byte, 0, 4<<10)
	for name, b := range map[string]*broker.Batch{"304": {Cursor: "C"}, "200": {Cursor: "D"}} {
		if n := testing.AllocsPerRun(100, func() { dst = p.appendAnswer(dst[:0], b) }); n > 1 { // the joined tags
			t.Errorf("%s: got %v allocations, want 1 at most", name, n)
		}
	}
}

func BenchmarkPollAnswer(b *testing.B) {
	p := &poll{Plan: Plan{next: []byte("&topic=a"), ifNoneMatch: []string{`W/"C"`}}}
	dst := make([]byte, 0, 4<<10)
	b.ReportAllocs()
	for b.Loop() {
		dst = p.appendAnswer(dst[:0], &broker.Batch{Cursor: "C"})
	}
}
