package simulation

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/url"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// outsider is an HTTP client on a host that no fault touches.
func (s *sim) outsider() *http.Client {
	return &http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
		return s.net.Dial(ctx, "10.0.1.1", addr)
	}}}
}

func (s *sim) getAt(i int, path string) (status int, body []byte) {
	s.Helper()
	return s.requestAt(i, http.MethodGet, path, "")
}

func (s *sim) requestAt(i int, method, path, content string) (status int, body []byte) {
	s.Helper()
	req, _ := http.NewRequest(method, s.node(i).ClientURL()+path, strings.NewReader(content))
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Idempotency-Key", "same")
	resp, err := s.outsider().Do(req)
	if err != nil {
		s.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	if body, err = io.ReadAll(resp.Body); err != nil {
		s.Fatal(err)
	}
	return resp.StatusCode, body
}

func (s *sim) pageAt(i int, query string) (page wire.Page) {
	s.Helper()
	status, body := s.getAt(i, "/v1/topics/"+simTopic+"/events?"+query)
	if err := json.Unmarshal(body, &page); err != nil || status != http.StatusOK {
		s.Fatalf("?%s: got %d %s", query, status, body)
	}
	return page
}

// isolated returns a cluster with an edge in which one node was just cut off, and has missed the topic's second event.
// cursor follows the first event.
func (s *sim) isolated(role string) (node int, cursor string) {
	s.edges = true
	s.found()
	s.start(simFounders)
	s.within(time.Minute, "the cluster whole", s.whole)
	s.fillTopic(simTopic, 1)
	node = map[string]int{"leader": s.leader(), "follower": (s.leader() + 1) % simFounders, "edge": simFounders}[role]
	page := s.pageAt(node, "after=earliest")
	if !page.UpToDate || len(page.Events) != 1 {
		s.Fatalf("before the cut: got %+v, want one event, up to date", page)
	}
	s.net.Cut([]string{host(node)}, s.others(node))
	if err := s.publishAt((node+1)%simFounders, simTopic, "second"); err != nil {
		s.Fatal(err)
	}
	return node, page.Cursor
}

func forEachRole(t *testing.T, test func(t *testing.T, s *sim, node int, cursor string), roles ...string) {
	for _, role := range roles {
		t.Run(role, func(t *testing.T) {
			inSim(t, func(t *testing.T, s *sim) {
				node, cursor := s.isolated(role)
				test(t, s, node, url.QueryEscape(cursor))
			})
		})
	}
}

func TestANodeThatIsCutOffIsNeverUpToDate(t *testing.T) {
	forEachRole(t, func(t *testing.T, s *sim, node int, cursor string) {
		acked := time.Now()
		for time.Since(acked) < 5*time.Second {
			queries := []string{"after=-1", "after=earliest", "after=-1&wait=1s"}
			if node != simFounders {
				queries = append(queries, "before=latest")
			}
			if time.Since(acked) > time.Second {
				queries = append(queries, "after="+cursor, "after="+cursor+"&wait=1s")
			}
			for _, query := range queries {
				if page := s.pageAt(node, query); page.UpToDate {
					t.Fatalf("?%s, %v after the second event: got %d events and up_to_date", query, time.Since(acked), len(page.Events))
				}
			}
			time.Sleep(100 * time.Millisecond)
		}
		s.Heal()
		s.within(time.Minute, "the second event, up to date", func() bool {
			page := s.pageAt(node, "after="+cursor)
			return page.UpToDate && len(page.Events) == 1
		})
	}, "leader", "follower", "edge")
}

func TestALongPollThatWasCutOffWhileItWaitedIsNotUpToDate(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.found()
		follower := (s.leader() + 1) % simFounders
		if page := s.pageAt(follower, "after=latest&wait=55s"); !page.UpToDate {
			t.Error("a long poll on a healthy follower timed out without up_to_date")
		}
		time.AfterFunc(5*time.Second, func() { s.net.Cut([]string{host(follower)}, s.others(follower)) })
		if page := s.pageAt(follower, "after=latest&wait=10s"); page.UpToDate {
			t.Error("got up_to_date 5 s after the cut")
		}
	})
}

func TestPollsWithACursorDoNotWaitForTheLeader(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.found()
		leader := s.leader()
		follower := (leader + 1) % simFounders
		s.net.Degrade(host(leader), 0, 20*time.Millisecond)
		query := "after=" + url.QueryEscape(s.pageAt(follower, "after=latest").Cursor)
		for range 20 {
			time.Sleep(1700 * time.Millisecond)
			began := time.Now()
			if page := s.pageAt(follower, query); !page.UpToDate || time.Since(began) >= 20*time.Millisecond {
				t.Fatalf("got up_to_date %v after %v, want true without a round trip", page.UpToDate, time.Since(began))
			}
		}
	})
}

func TestASubscriberWithoutHistoryGetsNoOlderEventFromANodeThatIsBehind(t *testing.T) {
	forEachRole(t, func(t *testing.T, s *sim, node int, _ string) {
		time.Sleep(10 * time.Millisecond)
		selectors, _ := protocol.ParseSelectors([]string{simTopic})
		sub, err := s.node(node).Broker.Subscribe(selectors, wire.Start{Kind: wire.StartLatest}, broker.SubscribeOptions{OnlyNew: true})
		if err != nil {
			t.Fatal(err)
		}
		defer sub.Close()
		sub.Settle(t.Context())
		time.Sleep(3 * time.Second)
		if err := s.publishAt((node+1)%simFounders, simTopic, "third"); err != nil {
			t.Fatal(err)
		}
		s.Heal()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if b, err := sub.Next(ctx, 1); err != nil || b.Items[0].Event.ID != "third" {
			t.Errorf("got %+v, %v, want the event that followed the subscription", b.Items, err)
		}
	}, "leader", "follower", "edge")
}

func TestANodeThatIsCutOffListsOnlyWhenAskedForItsStaleState(t *testing.T) {
	forEachRole(t, func(t *testing.T, s *sim, node int, _ string) {
		for _, path := range []string{"/v1/topics", "/v1/topics/" + simTopic, "/v1/policies", "/v1/revocations", "/v1/webhooks", "/v1/cluster/webhooks"} {
			if status, body := s.getAt(node, path); status != http.StatusServiceUnavailable || !bytes.Contains(body, []byte("stale=1")) {
				t.Errorf("%s: got %d %s, want 503 that names stale=1", path, status, body)
			}
			if status, body := s.getAt(node, path+"?stale=1"); status != http.StatusOK {
				t.Errorf("%s?stale=1: got %d %s, want 200", path, status, body)
			}
		}
	}, "leader", "follower")
}

func TestANodeThatIsCutOffNeitherDeniesNorConfirmsAWebhookOrConsumer(t *testing.T) {
	const hookSpec, consumerSpec = `{"url":"http://` + webhookAt + `/","topics":["a"]}`, `{"topics":["a"]}`
	inSim(t, func(t *testing.T, s *sim) {
		s.found()
		time.Sleep(5 * time.Second)
		cut, other := (s.leader()+1)%simFounders, s.leader()
		change := func(method, path, content string) (made protocol.Webhook) {
			status, body := s.requestAt(other, method, path, content)
			if _ = json.Unmarshal(body, &made); status >= 300 {
				t.Fatalf("%s %s: got %d %s", method, path, status, body)
			}
			return made
		}
		deleted := "/v1/webhooks/" + change("POST", "/v1/webhooks", hookSpec).ID
		change("PUT", "/v1/consumers/deleted", consumerSpec)
		time.Sleep(time.Second)
		s.net.Cut([]string{host(cut)}, s.others(cut))
		time.Sleep(10 * time.Second)
		change("DELETE", deleted, "")
		change("DELETE", "/v1/consumers/deleted", "")
		change("PUT", "/v1/consumers/new", consumerSpec)
		hook, err := s.node(other).Webhooks.Create(t.Context(), protocol.WebhookSpec{URL: "http://" + webhookAt + "/", Topics: []string{"a"}})
		if err != nil {
			t.Fatal(err)
		}
		created := "/v1/webhooks/" + hook.ID
		for _, r := range [][3]string{
			{"GET", created},
			{"DELETE", created},
			{"GET", created + "/attempts"},
			{"GET", created + "/dead-letters"},
			{"POST", created + "/pause"},
			{"GET", deleted + "/attempts"},
			{"POST", deleted + "/test"},
			{"POST", "/v1/webhooks", hookSpec},
			{"POST", "/v1/cluster/webhooks", `{"id":"` + path.Base(deleted) + `","spec":` + hookSpec + `}`},
			{"POST", "/v1/consumers/new/pull", "{}"},
			{"DELETE", "/v1/consumers/new"},
			{"PUT", "/v1/consumers/deleted", consumerSpec},
		} {
			if status, body := s.requestAt(cut, r[0], r[1], r[2]); status != http.StatusServiceUnavailable {
				t.Errorf("%s %s: got %d %s, want 503", r[0], r[1], status, body)
			}
		}
		for _, path := range []string{deleted, deleted + "/attempts", "/v1/webhooks", "/v1/cluster/webhooks", "/v1/consumers", "/v1/consumers/deleted", "/v1/cluster/consumers"} {
			if status, body := s.getAt(cut, path+"?stale=1"); status != http.StatusOK || !bytes.Contains(body, []byte(`"a"`)) && !strings.HasSuffix(path, "attempts") {
				t.Errorf("%s?stale=1: got %d %s, want what the node had before the cut", path, status, body)
			}
		}
		s.Heal()
		s.within(time.Minute, "the new webhook, and not the deleted one", func() bool {
			found, _ := s.getAt(cut, created)
			missing, _ := s.getAt(cut, deleted)
			return found == http.StatusOK && missing == http.StatusNotFound
		})
	})
}

func TestANodeThatIsCutOffIsNotReady(t *testing.T) {
	forEachRole(t, func(t *testing.T, s *sim, node int, _ string) {
		s.within(30*time.Second, "the node not ready", func() bool { return s.node(node).Ready() != nil })
		s.Heal()
		s.within(2*time.Minute, "the node ready again", func() bool { return s.node(node).Ready() == nil })
	}, "leader", "follower", "edge")
}

func TestAttemptsSayThatANodeDidNotRespond(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.found()
		time.Sleep(5 * time.Second)
		cut, other := (s.leader()+1)%simFounders, s.leader()
		hook, err := s.node(other).Webhooks.Create(t.Context(), protocol.WebhookSpec{URL: "http://" + webhookAt + "/", Topics: []string{"a"}})
		if err != nil {
			t.Fatal(err)
		}
		want := func(when string, incomplete bool) {
			for _, node := range []int{other, cut} {
				status, body := s.getAt(node, "/v1/webhooks/"+hook.ID+"/attempts?stale=1")
				if status != http.StatusOK || bytes.Contains(body, []byte(`"incomplete":true`)) != incomplete {
					t.Errorf("%s, at node %d: got %d %s, want incomplete %v", when, node, status, body, incomplete)
				}
			}
		}
		want("before the cut", false)
		s.net.Cut([]string{host(cut)}, s.others(cut))
		want("right after the cut", true)
		time.Sleep(30 * time.Second)
		want("after gossip has declared the other side dead", true)
	})
}

func TestAStaleListDoesNotWaitForALeaderPerWebhook(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.found()
		time.Sleep(5 * time.Second)
		for range 100 {
			if _, err := s.node(0).Webhooks.Create(t.Context(), protocol.WebhookSpec{URL: "http://" + webhookAt + "/", Topics: []string{"a"}}); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Second)
		s.net.Cut([]string{host(0)}, s.others(0))
		time.Sleep(15 * time.Second)
		took := func(limit string) time.Duration {
			began := time.Now()
			if status, body := s.getAt(0, "/v1/webhooks?stale=1&limit="+limit); status != http.StatusOK {
				t.Fatalf("got %d %s", status, body)
			}
			return time.Since(began)
		}
		if one, all := took("1"), took("100"); all > one+100*time.Millisecond {
			t.Errorf("one webhook took %v of simulated time, and 100 took %v", one, all)
		}
	})
}

func TestANodeThatHasNotJoinedRefusesAChangeOnlyTemporarily(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.start(1)
		req, _ := http.NewRequest(http.MethodDelete, s.node(1).ClientURL()+"/v1/revocations?sub=ann", nil)
		resp, err := s.outsider().Do(req)
		if err != nil {
			t.Fatal(err)
		}
		_ = resp.Body.Close()
		if resp.StatusCode != http.StatusServiceUnavailable {
			t.Errorf("got %s, want 503", resp.Status)
		}
	})
}
