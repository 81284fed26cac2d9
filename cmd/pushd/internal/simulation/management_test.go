package simulation

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
)

// managementRequest is a request and the status that it must get. {id} stands for the id of the newest webhook.
type managementRequest struct {
	method, path, body string
	status             int
}

var managementRequests = []managementRequest{
	{"POST", "/v1/webhooks", `{"url":"http://` + webhookAt + `/","topics":["a"]}`, http.StatusCreated},
	{"GET", "/v1/webhooks", "", http.StatusOK},
	{"PATCH", "/v1/webhooks/{id}", `{"topics":["a","b"]}`, http.StatusOK},
	{"POST", "/v1/webhooks/{id}/pause", "", http.StatusOK},
	{"POST", "/v1/webhooks/{id}/replay", `{"after":"earliest"}`, http.StatusOK},
	{"POST", "/v1/webhooks/{id}/resume", "", http.StatusOK},
	{"POST", "/v1/webhooks/{id}/rotate-secret", `{}`, http.StatusOK},
	{"GET", "/v1/webhooks/{id}/attempts", "", http.StatusOK},
	{"GET", "/v1/webhooks/{id}/dead-letters", "", http.StatusOK},
	{"POST", "/v1/webhooks/{id}/dead-letters/redeliver", `{}`, http.StatusAccepted},
	{"DELETE", "/v1/webhooks/{id}/dead-letters", "", http.StatusNoContent},
	{"GET", "/v1/cluster/webhooks", "", http.StatusOK},
	{"DELETE", "/v1/webhooks/{id}", "", http.StatusNoContent},
	{"PUT", "/v1/consumers/mailer", `{"topics":["jobs.*"]}`, http.StatusCreated},
	{"GET", "/v1/consumers/mailer", "", http.StatusOK},
	{"PATCH", "/v1/consumers/mailer", `{"topics":["jobs.*","mail.*"]}`, http.StatusOK},
	{"GET", "/v1/consumers/mailer/events", "", http.StatusOK},
	{"POST", "/v1/consumers/mailer/retry", `{}`, http.StatusOK},
	{"POST", "/v1/consumers/mailer/replay", `{"after":"earliest"}`, http.StatusOK},
	{"DELETE", "/v1/consumers/mailer", "", http.StatusNoContent},
	{"PUT", "/v1/policies/a", `{"max_events":5}`, http.StatusOK},
	{"DELETE", "/v1/policies/a", "", http.StatusNoContent},
	{"POST", "/v1/revocations", `{"sub":"ann"}`, http.StatusCreated},
	{"DELETE", "/v1/revocations?sub=ann", "", http.StatusNoContent},
	{"GET", "/v1/topics", "", http.StatusOK},
	{"DELETE", "/v1/topics/" + simTopic, "", http.StatusNoContent},
	{"GET", "/v1/connections", "", http.StatusOK},
	{"GET", "/v1/topics/a/presence", "", http.StatusOK},
	{"POST", "/v1/cluster/rebalance", "", http.StatusAccepted},
	{"POST", "/v1/cluster/split", `{"partitions":6,"dry_run":true}`, http.StatusOK},
}

// The network has a delay, so that the pause begins at another step of each request in every round.
func TestAPauseOfAllNodesOnlyDelaysManagementRequests(t *testing.T) {
	if testing.Short() {
		t.Skip("plays minutes of whole nodes")
	}
	const rounds = 12
	inSim(t, func(t *testing.T, s *sim) {
		time.Sleep(time.Until(time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC))) // nodes reject a revocation from the year 2000
		s.partitions = 3
		s.found()
		for i := range simFounders {
			s.net.Degrade(host(i), 0, time.Millisecond)
		}
		for round := range number("PUSHD_ROUNDS", rounds) {
			if err := s.publishAt(0, simTopic, fmt.Sprint(round)); err != nil {
				t.Fatal(err)
			}
			var hook protocol.Webhook
			for _, r := range managementRequests {
				s.within(time.Minute, "the cluster whole", s.whole)
				after := time.Duration(s.chance.Int64N(int64(15 * time.Millisecond)))
				resumed := s.pauseAll(after)
				status, body := s.requestAt(round%simFounders, r.method, strings.ReplaceAll(r.path, "{id}", hook.ID), r.body)
				<-resumed
				if status != r.status {
					t.Errorf("%s %s, paused after %v: got %d %s, want %d", r.method, r.path, after, status, body, r.status)
				}
				if hook.ID == "" {
					_ = json.Unmarshal(body, &hook) // without an id, the next requests fail
				}
			}
		}
	})
}

// A repair needs the report of every replica.
func TestAPauseOfOneNodeOnlyDelaysARepair(t *testing.T) {
	inSim(t, func(t *testing.T, s *sim) {
		s.partitions = 1
		s.found()
		for paused := range simFounders {
			s.within(time.Minute, "the cluster whole", s.whole)
			time.Sleep(10 * time.Second) // the replicas are compared
			s.net.Pause(host(paused))
			time.AfterFunc(1100*time.Millisecond, func() { s.net.Resume(host(paused)) })
			status, body := s.requestAt((paused+1)%simFounders, "POST", "/v1/cluster/partitions/0/repair", "{}")
			if status != http.StatusAccepted {
				t.Errorf("with node %d paused: got %d %s, want 202", paused, status, body)
			}
		}
	})
}

// pauseAll freezes all nodes for a second, after a while.
func (s *sim) pauseAll(after time.Duration) (resumed <-chan struct{}) {
	done := make(chan struct{})
	time.AfterFunc(after, func() {
		defer close(done)
		for i := range simFounders {
			s.net.Pause(host(i))
		}
		time.Sleep(time.Second)
		for i := range simFounders {
			s.net.Resume(host(i))
		}
	})
	return done
}
