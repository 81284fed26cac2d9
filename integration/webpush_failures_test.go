//go:build ci

package integration

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/pushd/pushd/integration/internal/pushservice"
)

const (
	pushRequestsPerService = 64 // in flight on one node
	pushRequestTimeout     = 10 * time.Second
)

func numberLabels(n int) (labels []string) {
	for i := range n {
		labels = append(labels, strconv.Itoa(i))
	}
	return labels
}

func (s *pushSite) eraseDeadLetters() {
	s.t.Helper()
	s.want(s.nodes[0], http.StatusNoContent, "DELETE "+pushConsumer+"/dead-letters")
	s.want(s.nodes[0], http.StatusNoContent, "DELETE "+retryConsumer+"/dead-letters")
}

func (s *pushSite) testRemoval() {
	statuses := []int{http.StatusNotFound, http.StatusGone, http.StatusBadRequest, http.StatusUnauthorized, http.StatusForbidden}
	users := s.users(s.service(pushservice.Options{}), len(statuses), sameTopic("user.refused"))
	for i, u := range users {
		u.Respond(pushservice.Response{Status: statuses[i]})
	}
	s.tell(users[0], "refused")
	s.finish()
	s.wantDevices("user.refused", users[2:]...)
	if got := s.deadLetters(retryConsumer); !s.isCount(len(got), 3) {
		s.t.Errorf("got the dead letters %+v, want one for each remaining device", got)
	}
	for _, u := range users {
		u.Respond(pushservice.Response{})
	}
	s.tell(users[0], "accepted")
	s.finish()
	for _, u := range users[:2] {
		s.wantReceived(u)
	}
	for _, u := range users[2:] {
		s.wantReceived(u, "accepted")
	}
	s.eraseDeadLetters()
}

func (s *pushSite) testFailingDevice() {
	service := s.service(pushservice.Options{})
	users := s.users(service, 3, sameTopic("user.partly"))
	failing := users[0]
	failing.Respond(pushservice.Response{Status: http.StatusInternalServerError, RetryAfter: "3600"})
	s.tell(failing, "hello")
	s.waitPostponed(1)
	before := service.Counts().Requests
	s.want(s.nodes[3], http.StatusOK, "POST "+retryConsumer+"/retry {}")
	s.waitCounts(service, "another attempt", func(c pushservice.Counts) bool { return c.Requests > before && c.InFlight == 0 })
	failing.Respond(pushservice.Response{})
	s.finish()
	for _, u := range users {
		if repeats := s.wantReceived(u, "hello"); !s.isCount(repeats, 0) {
			s.t.Errorf("device %s: got %d repeats, want none", u.id, repeats)
		}
	}
}

func (s *pushSite) testPushDeadLetters() {
	users := s.users(s.service(pushservice.Options{}), 2, sameTopic("user.dead"))
	refused := users[0]
	refused.Respond(pushservice.Response{Status: http.StatusForbidden})
	s.tell(refused, "hello")
	s.tell(refused, strings.Repeat("x", 4000))
	s.finish()
	if got := s.deadLetters(pushConsumer); !s.isCount(len(got), 1) || got[0].Headers["pushd-dead-topic"] != "user.dead" || got[0].Headers["pushd-dead-error"] == "" {
		s.t.Errorf("got %+v, want the oversized event with its topic and an error", got)
	}
	letters := s.deadLetters(retryConsumer)
	if !s.isCount(len(letters), 1) {
		s.t.Fatalf("got the dead letters %+v, want one", letters)
	}
	for _, want := range []string{"user.dead", refused.id, "403"} {
		if got := fmt.Sprint(letters[0].Headers, string(letters[0].Data)); !strings.Contains(got, want) {
			s.t.Errorf("got the dead letter %s, want it to name %s", got, want)
		}
	}
	s.command("consumers", "dead-letters", "webpush-retry")

	refused.Respond(pushservice.Response{})
	s.command("consumers", "redeliver", "webpush-retry")
	s.nodes[0].waitUpTo(slowWithin, "the redelivery", func() error {
		if len(refused.Payloads()) == 0 {
			return fmt.Errorf("got %+v", refused.Requests())
		}
		return nil
	})
	s.finish()
	for _, u := range users {
		if repeats := s.wantReceived(u, "hello"); !s.isCount(repeats, 0) {
			s.t.Errorf("device %s: got %d repeats, want none", u.id, repeats)
		}
	}
	s.eraseDeadLetters()
}

// The silent service's events must outnumber the requests that all nodes may have in flight.
func (s *pushSite) testSilentService(events int) {
	silent, healthy := s.service(pushservice.Options{HTTP2: true}), s.service(pushservice.Options{})
	waiting, served := s.users(silent, 12, ownTopics("user.silent")), s.users(healthy, 12, ownTopics("user.healthy"))
	backlog := numberLabels(events / len(waiting))
	silent.Respond(pushservice.Response{Silent: true})
	watch := startWatch()
	s.notify(s.nodes[3], waiting, backlog...)
	s.waitCounts(silent, "a node at its limit", func(c pushservice.Counts) bool { return c.Peak >= pushRequestsPerService })
	s.notify(s.nodes[3], served, "a", "b")
	s.waitCounts(healthy, "the healthy service's messages", func(c pushservice.Counts) bool {
		return c.Accepted >= 2*len(served) || c.Accepted > 0 && s.hasFailedOver() // deferred ones queue behind the backlog
	})
	watch.wantWithin(s.t, pushRequestTimeout/2, "served")
	slots := len(s.nodes) * pushRequestsPerService
	s.nodes[0].waitUpTo(slowWithin, "the backlog to be set aside", func() error {
		if c := s.consumer(pushConsumer); c.Lag.Events > uint64(slots) {
			return fmt.Errorf("got %+v", c)
		}
		return nil
	})
	got := silent.Counts()
	if rounds := 1 + int(watch.elapsed()/pushRequestTimeout); got.Requests > rounds*slots || rounds == 1 && got.Peak > pushRequestsPerService {
		s.t.Errorf("got %+v after %v, want at most %d requests per node and timeout", got, watch.elapsed(), pushRequestsPerService)
	}

	silent.Respond(pushservice.Response{})
	s.finish()
	for _, u := range waiting {
		s.wantReceived(u, backlog...)
	}
	for _, u := range served {
		s.wantReceived(u, "a", "b")
	}
}

func (s *pushSite) testPushBackup() {
	service := s.service(pushservice.Options{})
	users := s.users(service, 6, func(i int) string { return fmt.Sprint("user.saved", i/2) })
	topics, failing, removed := []*pushUser{users[0], users[2], users[4]}, users[1], users[5]
	s.want(s.nodes[3], http.StatusNoContent, "DELETE /v1/topics/"+removed.topic+"/devices/"+removed.id)
	failing.Respond(pushservice.Response{Status: http.StatusServiceUnavailable, RetryAfter: "3600"})
	s.notify(s.nodes[3], topics, "before")
	s.waitPostponed(1)
	file := filepath.Join(s.t.TempDir(), "backup")
	s.command("snapshot", "save", file)
	s.want(s.nodes[3], http.StatusNoContent, "DELETE /v1/topics/"+failing.topic+"/devices") // so only the copy can deliver the retry
	s.finish()
	failing.Respond(pushservice.Response{})

	restored := startWatchedPushSite(s.t, s.keys, "--partitions", "2")
	restored.command("snapshot", "restore", file)
	restored.notify(restored.nodes[3], topics, "after")
	restored.finish()
	for _, u := range users[:5] {
		s.wantReceived(u, "before", "after")
	}
	s.wantReceived(removed)
	restored.wantDevices(failing.topic, users[:2]...)
	restored.wantDevices(removed.topic, users[4])
}
