package cli

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
)

// serveUsage responds to each request with the next body, and begins again after the last.
func serveUsage(t *testing.T, bodies ...string) {
	var requests atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, bodies[int(requests.Add(1)-1)%len(bodies)])
	}))
	t.Cleanup(server.Close)
	t.Setenv("PUSHD_SERVER", server.URL)
}

func TestUsageListsTheLargestRowsOfAllPages(t *testing.T) {
	serveUsage(t,
		`{"usage":[{"name":"t.a.**","topics":9,"events":2,"bytes":50},{"name":"t.b","topics":1,"events":9,"bytes":10}],"next":"t.b"}`,
		`{"usage":[{"name":"t.c.**","topics":2,"events":1,"bytes":900}]}`)
	for flags, want := range map[string]string{
		"":              "t.c.** 2 1 900 t.a.** 9 2 50",
		"--sort events": "t.b 1 9 10 t.a.** 9 2 50",
		"--sort topics": "t.a.** 9 2 50 t.c.** 2 1 900",
	} {
		out, talk, code := runWithInput("", "usage --limit 2 "+flags)
		if got := strings.Join(strings.Fields(out), " "); code != exitOK || got != "NAME TOPICS EVENTS BYTES "+want || !strings.Contains(talk, "showing 2 of 3 rows") {
			t.Errorf("%q: got exit code %d, %q and %q, want %q and the number of rows", flags, code, got, talk, want)
		}
	}
}

func TestUsageWithAnIntervalSortsByTheChange(t *testing.T) {
	serveUsage(t,
		`{"usage":[{"name":"busy","topics":1,"events":5,"published":5},{"name":"large.**","topics":900,"events":900,"bytes":9000,"published":900}]}`,
		`{"usage":[{"name":"busy","topics":1,"events":5,"published":45},{"name":"large.**","topics":890,"events":890,"bytes":8900,"published":890},
			{"name":"new.**","topics":20,"events":20,"bytes":200,"published":20}]}`)
	out, _, _ := runWithInput("", "usage --interval 10ms --sort events -o json")
	var got struct{ Usage []usageRow }
	if err := json.Unmarshal([]byte(out), &got); err != nil || len(got.Usage) != 3 {
		t.Fatalf("got %q, %v, want three rows", out, err)
	}
	perEvent := got.Usage[0].PerSecond.Events / 40
	for i, want := range [][]float64{{0, 40, 0}, {20, 20, 200}, {-10, 0, -100}} {
		rates := got.Usage[i].PerSecond
		near := func(rate, change float64) bool { return max(rate/perEvent-change, change-rate/perEvent) < 0.001 }
		if !slices.EqualFunc([]float64{rates.Topics, rates.Events, rates.Bytes}, want, near) || perEvent > 100 {
			t.Errorf("row %d, %s: got %+v, want %v in at least 10ms", i, got.Usage[i].Name, *rates, want)
		}
	}
}

func TestUsageWithAnIntervalKeepsOneMarkForAllPages(t *testing.T) {
	marks := make(chan string, 10)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		marks <- r.FormValue("deleted_since")
		body := `{"usage":[],"mark":"7"}`
		if r.FormValue("after") == "" {
			body = `{"usage":[{"name":"a"}],"next":"a","mark":"7"}`
		}
		_, _ = io.WriteString(w, body)
	}))
	defer server.Close()
	t.Setenv("PUSHD_SERVER", server.URL)
	runWithInput("", "usage --interval 1ms")
	close(marks)
	var got []string
	for mark := range marks {
		got = append(got, mark)
	}
	if want := []string{"now", "7", "7", "7"}; !slices.Equal(got, want) {
		t.Errorf("got the marks %q, want %q", got, want)
	}
}

func TestUsageRefusesBadFlags(t *testing.T) {
	serveUsage(t, `{"usage":[]}`)
	for _, flags := range []string{"--sort name", "--limit 0", "--interval 0s", "--interval -1s"} {
		if _, talk, code := runWithInput("", "usage "+flags); code != exitUsage || !strings.Contains(talk, strings.Fields(flags)[0]) {
			t.Errorf("%s: got exit code %d and %q, want a usage error about the flag", flags, code, talk)
		}
	}
	if out, _, code := runWithInput("", "usage -o json"); code != exitOK || !strings.Contains(out, `"usage": []`) {
		t.Errorf("without topics: got exit code %d and %q, want an empty list", code, out)
	}
}
