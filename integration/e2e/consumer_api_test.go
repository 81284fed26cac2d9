package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol/wire"
)

// workerSite is a cluster whose requests go to three nodes and an edge node in turn.
type workerSite struct {
	*customerSite
	worker string // a token that has only pull, for all consumers
}

func TestConsumersOverHTTP(t *testing.T) {
	harness.Smoke(t)
	t.Parallel()
	key := filepath.Join(t.TempDir(), "auth.key")
	harness.MustRun(t, "keygen", key)
	s := &workerSite{customerSite: newCustomerSite(t, key, 3)}
	edge := harness.StartNode(t, "edge", "join", s.nodes[0].Gossip, "--role", "edge", "--auth-hs256-key-file", key, "--webhook-allow-http", "--webhook-allow-private")
	edge.Token, s.worker = s.admin, s.token(t, "worker", "$consumers.*=pull")
	s.nodes = append(s.nodes, edge)
	for _, p := range s.nodes {
		p.Wait("consumers", func() error { return p.Check("/v1/consumers") })
	}
	t.Run("are managed", s.testManagement)
	t.Run("lease events", s.testLeases)
	t.Run("keep the order", s.testOrder)
	t.Run("lose nothing to retention", s.testRetention)
	t.Run("redeliver dead letters", s.testRedelivery)
	t.Run("share redelivery with webhooks", s.testWebhookRedelivery)
	t.Run("need permissions", s.testWorkerPermissions)
	t.Run("survive a backup", s.testConsumerBackup)
	t.Run("survive a crash", s.testCrash)
}

func (s *workerSite) create(t *testing.T, name, fields string) {
	t.Helper()
	s.want(t, 201, s.admin, fmt.Sprintf(`PUT /v1/consumers/%s {"topics":["%[1]s.*"]%s}`, name, fields))
}

func (s *workerSite) send(t *testing.T, topic string, payloads ...string) {
	t.Helper()
	for _, p := range payloads {
		s.want(t, 201, s.admin, "POST /v1/topics/"+topic+"/events "+p, "Content-Type", "text/plain")
	}
}

// pull leases one event for an hour, and expects "PAYLOAD#ATTEMPT". With "" it expects none, and does not wait.
func (s *workerSite) pull(t *testing.T, name, want string) wire.LeasedEnvelope {
	t.Helper()
	body := `{"wait":"20s","lease":"1h"}`
	if want == "" {
		body = ""
	}
	return s.pullWith(t, name, body, want)
}

func (s *workerSite) pullWith(t *testing.T, name, body, want string) (e wire.LeasedEnvelope) {
	t.Helper()
	var pulled wire.Pulled
	text, got := s.want(t, 200, s.worker, "POST /v1/consumers/"+name+"/pull "+body), ""
	err := json.Unmarshal([]byte(text), &pulled)
	for _, e = range pulled.Events {
		got += fmt.Sprint(strings.Trim(string(e.Data), `"`), "#", e.Attempt)
	}
	if err != nil || got != want || pulled.Events == nil || e.Cursor != "" {
		t.Fatalf("pull from %s: got %s, %v, want %q and no cursor", name, text, err, want)
	}
	return e
}

// settle sends an action such as "mail/ack".
func (s *workerSite) settle(t *testing.T, status int, action, fields string, receipts ...string) string {
	t.Helper()
	list, _ := json.Marshal(receipts)
	return s.want(t, status, s.worker, fmt.Sprintf(`POST /v1/consumers/%s {"receipts":%s%s}`, action, list, fields))
}

func (s *workerSite) testManagement(t *testing.T) {
	const path = "/v1/consumers/Mail_1"
	for _, bad := range []string{`{}`, `{"topics":["a"],"lease":"999ms"}`, `{"topics":["a"],"lease":"13h"}`, `{"topics":["a"],"ordering":"x"}`, `{"topics":["a"],"max_attempts":-1}`, `{"topics":["a"],"after":"x"}`, `{"topics":["a"],"url":"x"}`} {
		s.want(t, 400, s.admin, "PUT "+path+" "+bad)
	}
	s.want(t, 400, s.admin, "PUT /v1/consumers/"+strings.Repeat("n", 65)+` {"topics":["a"]}`)
	s.send(t, "Mail_1.a", "old")
	s.create(t, "Mail_1", "")
	wantOccurrences(t, s.want(t, 200, s.admin, "GET "+path), `"ordering":"parallel","lease":"30s","lease_ms":30000,"max_attempts":24,"state":"active","state_reason":""`, 1)
	s.want(t, 200, s.admin, "PUT "+path+` {"topics":["Mail_1.*"],"after":"earliest","lease":"5s","max_attempts":3}`)
	wantOccurrences(t, s.want(t, 200, s.admin, "GET /v1/consumers"), `"lease_ms":5000,"max_attempts":3`, 1)
	s.pull(t, "Mail_1", "")
	for _, other := range []string{`["b"]`, `["Mail_1.*"],"types":["t"]`, `["Mail_1.*"],"ordering":"ordered"`} {
		s.want(t, 409, s.admin, "PUT "+path+` {"topics":`+other+"}")
	}
	s.want(t, 200, s.admin, "POST "+path+`/replay {"after":"earliest"}`)
	old := s.pull(t, "Mail_1", "old#1")
	s.settle(t, 200, "Mail_1/nack", `,"dead":true`, old.Receipt)
	s.await(t, s.admin, path+"/dead-letters", `"old"`)
	s.want(t, 204, s.admin, "DELETE "+path)
	for _, request := range []string{"GET %s", "DELETE %s", "POST %s/pull", `POST %s/ack {"receipts":["r"]}`, `POST %s/replay {"after":"-1"}`, "GET %s/dead-letters", "POST %s/dead-letters/redeliver"} {
		wantOccurrences(t, s.want(t, 404, s.admin, fmt.Sprintf(request, path)), `"code":"no_such_consumer"`, 1)
	}
	s.create(t, "Mail_1", `,"after":-1`)
	s.pull(t, "Mail_1", "old#1")
	s.settle(t, 207, "Mail_1/ack", "", old.Receipt)
	wantOccurrences(t, s.want(t, 200, s.admin, "GET "+path+"/dead-letters"), `"events":[]`, 1)
}

func (s *workerSite) testLeases(t *testing.T) {
	s.create(t, "lease", `,"max_attempts":9`)
	s.send(t, "lease.a", "x")
	first := s.pullWith(t, "lease", `{"wait":"20s","lease":"1s"}`, "x#1")
	second := s.pull(t, "lease", "x#2")
	wantOccurrences(t, s.want(t, 200, s.admin, "GET /v1/consumers/lease"), `"leased":1`, 1)
	for _, action := range []string{"ack", "nack", "extend"} {
		got := s.settle(t, 207, "lease/"+action, "", first.Receipt, "forged")
		wantOccurrences(t, got, `{"results":[{"error":{"code":"lease_lost"`, 1)
		wantOccurrences(t, got, `"bad_receipt"`, 1)
	}
	s.pull(t, "lease", "")
	s.settle(t, 200, "lease/extend", `,"lease":"1s"`, second.Receipt)
	s.settle(t, 200, "lease/nack", `,"release":true`, s.pull(t, "lease", "x#3").Receipt)
	s.settle(t, 200, "lease/nack", `,"delay":"0s"`, s.pull(t, "lease", "x#3").Receipt)
	last := s.pull(t, "lease", "x#4")
	for range s.nodes {
		wantOccurrences(t, s.settle(t, 200, "lease/ack", "", last.Receipt), `{"results":[{}]}`, 1)
	}
	wantOccurrences(t, s.want(t, 200, s.admin, "GET /v1/consumers/lease"), `"lag":{"events":0,"oldest_ms":0},"leased":0`, 1)
	s.want(t, 200, s.worker, `POST /v1/consumers/lease/ack {"receipts":[]}`)
	for i := range s.nodes { // an acknowledged publish is visible to a pull that does not wait
		s.send(t, fmt.Sprint("lease.", i), "now")
		s.pullWith(t, "lease", "", "now#1")
		s.turn++
	}
}

func (s *workerSite) testOrder(t *testing.T) {
	s.create(t, "order", `,"ordering":"ordered"`)
	s.send(t, "order.a", "a1", "a2")
	first := s.pullWith(t, "order", `{"wait":"20s","limit":100}`, "a1#1")
	s.send(t, "order.b", "b1")
	s.pull(t, "order", "b1#1")
	s.pull(t, "order", "")
	s.settle(t, 200, "order/ack", "", first.Receipt)
	s.pull(t, "order", "a2#1")
}

func (s *workerSite) testRetention(t *testing.T) {
	const path = "/v1/consumers/few"
	s.want(t, 200, s.admin, `PUT /v1/policies/few.a {"max_events":4}`)
	s.create(t, "few", `,"ordering":"ordered"`)
	s.send(t, "few.a", "1", "2", "3")
	s.await(t, s.admin, path, `"state_reason":"retention will soon remove events`)
	s.send(t, "few.a", "4", "5")
	s.await(t, s.admin, path+"/dead-letters", `"data":"1"`)
	var pulled string
	pullUntil := func(what, text string) {
		s.nodes[0].Wait(what, func() error {
			if pulled += s.want(t, 200, s.worker, "POST "+path+`/pull {"wait":"1s"}`); !strings.Contains(pulled, text) {
				return fmt.Errorf("got %s", pulled)
			}
			return nil
		})
	}
	s.want(t, 202, s.admin, "POST "+path+"/dead-letters/redeliver")
	pullUntil("the expired event", `"data":"1"`)
	s.want(t, 204, s.admin, "DELETE /v1/topics/few.a")
	pullUntil("a gap for the deleted events", `"reason":"deleted"`)
}

func (s *workerSite) testRedelivery(t *testing.T) {
	const letters = "/v1/consumers/dead/dead-letters"
	s.create(t, "dead", `,"max_attempts":1`)
	s.send(t, "dead.a", "x")
	e := s.pull(t, "dead", "x#1")
	for range 2 {
		s.settle(t, 200, "dead/nack", "", e.Receipt)
		s.await(t, s.admin, letters, `"x"`)
		s.await(t, s.admin, "/v1/consumers/dead", `"lag":{"events":0,`)
		s.want(t, 202, s.admin, "POST "+letters+"/redeliver")
		again := s.pull(t, "dead", "x#1")
		if again.Topic != e.Topic || again.Offset != e.Offset || again.ID != e.ID {
			t.Errorf("got %+v, want the topic, offset and id of %+v", again, e)
		}
		e = again
	}
	s.settle(t, 200, "dead/ack", "", e.Receipt)
	s.want(t, 202, s.admin, "POST "+letters+"/redeliver {}")
	s.pullWith(t, "dead", `{"wait":"300ms"}`, "")
	s.want(t, 400, s.admin, "POST "+letters+`/redeliver {"after":"nonsense"}`)
	s.want(t, 202, s.admin, "POST "+letters+`/redeliver {"after":"earliest"}`)
	s.pull(t, "dead", "x#1")
}

func (s *workerSite) testWebhookRedelivery(t *testing.T) {
	var fixed atomic.Bool
	to := harness.NewReceiver(t, func(int, harness.Delivery) int {
		if fixed.Load() {
			return http.StatusOK
		}
		return http.StatusInternalServerError
	})
	letters := "/v1/webhooks/" + s.register(t, s.admin, to, `"topics":["acme.a"],"owner":"acme","verify":false,"max_attempts":1`).ID + "/dead-letters"
	s.send(t, "acme.a", "x")
	s.await(t, s.acme, letters, `"x"`)
	fixed.Store(true)
	s.want(t, 404, s.other, "POST "+letters+"/redeliver")
	denied := s.want(t, 403, s.token(t, "acme", "$webhooks=own", "acme.**=sub"), "POST "+letters+`/redeliver {"after":"latest"}`)
	wantOccurrences(t, denied, "after=latest", 0) // that advice cannot help here
	s.want(t, 202, s.acme, "POST "+letters+"/redeliver")
	if got := to.Wait("the redelivery", harness.AtLeast(2)); got[1].Body != "x" || got[1].Header.Get("webhook-id") != got[0].Header.Get("webhook-id") {
		t.Errorf("got %+v, want the event twice with one webhook-id", got)
	}
}

func (s *workerSite) testWorkerPermissions(t *testing.T) {
	const path = "/v1/consumers/own"
	manager := s.token(t, "manager", "$consumers=admin", "own.*=sub")
	s.want(t, 403, manager, "PUT "+path+` {"topics":["other"]}`)
	s.want(t, 403, manager, "PUT "+path+` {"topics":["own.*"],"after":"earliest"}`)
	s.want(t, 201, manager, "PUT "+path+` {"topics":["own.*"]}`)
	for _, request := range []string{`POST %s/replay {"after":"earliest"}`, "GET %s/dead-letters", "POST %s/dead-letters/redeliver", "POST %s/pull", `POST %s/ack {"receipts":[]}`} {
		s.want(t, 403, manager, fmt.Sprintf(request, path))
	}
	for _, request := range []string{"GET /v1/consumers", "DELETE " + path, "GET /v1/cluster/consumers", "GET /v1/topics/own.a/events", "GET /v1/topics/$consumer.dead.own/events"} {
		s.want(t, 403, s.worker, request)
	}
	for request, ofManager := range map[string]int{
		"GET %s/events": 200, "POST %s/retry": 200, `PATCH %s {"lease":"1m"}`: 200, `PATCH %s {"topics":["own.a"]}`: 403, "DELETE %s/dead-letters": 403,
	} {
		s.want(t, 403, s.worker, fmt.Sprintf(request, path))
		s.want(t, ofManager, manager, fmt.Sprintf(request, path))
	}
	for _, request := range []string{"GET %s/events", "POST %s/retry"} {
		s.want(t, 403, s.token(t, "outsider", "$consumers=admin"), fmt.Sprintf(request, path))
	}
	for _, bad := range []string{"GET %s/events?state=dead", "GET %s/events?limit=1001", `POST %s/retry {"topic":""}`, `POST %s/retry {"offset":1}`, `PATCH %s {"ordering":"ordered"}`, `PATCH %s {"max_attempts":-1}`} {
		s.want(t, 400, s.admin, fmt.Sprintf(bad, path))
	}
	s.want(t, 403, s.admin, "POST /v1/topics/$consumer.dead.own/events x")
	s.want(t, 200, s.token(t, "reader", "$consumer.dead.own=sub,hist"), "GET /v1/topics/$consumer.dead.own/events")
	s.want(t, 403, s.token(t, "user", "**=*"), "POST "+path+"/pull")
	one := s.token(t, "one", "$consumers.own=*")
	s.want(t, 200, one, "POST "+path+"/pull")
	s.want(t, 200, one, "GET "+path)
	s.want(t, 403, one, "GET /v1/consumers/lease")
	s.want(t, 403, one, "POST /v1/consumers/lease/pull")
	s.await(t, s.admin, "/v1/rejections", `"operation":"pull","transport":"http","topic":"$consumers.lease","sub":"one"`)
}

func (s *workerSite) testConsumerBackup(t *testing.T) {
	s.create(t, "saved", `,"ordering":"ordered","lease":"7s"`)
	s.send(t, "saved.a", "done", "failed", "pending")
	s.settle(t, 200, "saved/ack", "", s.pull(t, "saved", "done#1").Receipt)
	s.settle(t, 200, "saved/nack", `,"dead":true`, s.pull(t, "saved", "failed#1").Receipt)
	s.pull(t, "saved", "pending#1")
	file := filepath.Join(t.TempDir(), "all.snapshot")
	wantOccurrences(t, s.snapshot(t, "save", file), "pushdsnp\x10", 1)

	restored := &workerSite{newCustomerSite(t, s.key, 1, "--partitions", "2"), s.worker}
	restored.snapshot(t, "restore", file)
	restored.snapshot(t, "restore", file, "--force")
	wantOccurrences(t, restored.want(t, 200, s.admin, "GET /v1/consumers/saved"), `"ordering":"ordered","lease":"7s"`, 1)
	restored.settle(t, 200, "saved/ack", "", restored.pull(t, "saved", "pending#1").Receipt)
	restored.want(t, 202, s.admin, "POST /v1/consumers/saved/dead-letters/redeliver")
	restored.pull(t, "saved", "failed#1")

	_, stderr, code := harness.Pushd(t, strings.NewReader(s.token(t, "backup", "**=sub,hist", "$webhook.**=sub,hist", "$presence.**=sub,hist", "$cluster=admin", "$topics=admin", "$policies=admin")),
		"snapshot", "save", file, "--server", s.nodes[0].URL(""), "--token-file", "-")
	if code != 0 || !strings.Contains(stderr, "consumers are not saved") {
		t.Errorf("without permissions for consumers: got exit code %d, %s, want a snapshot and a warning", code, stderr)
	}
}

func (s *workerSite) testCrash(t *testing.T) {
	s.create(t, "crash", "")
	s.send(t, "crash.a", "acked", "held")
	s.settle(t, 200, "crash/ack", "", s.pull(t, "crash", "acked#1").Receipt)
	held := s.pull(t, "crash", "held#1")
	leader := harness.LeaderOf(t, s.nodes, "crash.a")
	leader.Kill()
	s.nodes = []*harness.Process{harness.Another(s.nodes, leader)}
	s.nodes[0].Store("crash.a", "new", "Content-Type", "text/plain")
	s.pull(t, "crash", "new#1")
	s.settle(t, 200, "crash/ack", "", held.Receipt)
	s.pull(t, "crash", "")
}
