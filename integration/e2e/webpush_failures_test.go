//go:build ci

package e2e

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/internal/pushservice"
	"github.com/pushd/pushd/integration/internal/pushsite"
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

func eraseDeadLetters(s *pushsite.Site) {
	s.T.Helper()
	s.Want(s.Nodes[0], http.StatusNoContent, "DELETE "+pushsite.PushConsumer+"/dead-letters")
	s.Want(s.Nodes[0], http.StatusNoContent, "DELETE "+pushsite.RetryConsumer+"/dead-letters")
}

func testRemoval(s *pushsite.Site) {
	statuses := []int{http.StatusNotFound, http.StatusGone, http.StatusBadRequest, http.StatusUnauthorized, http.StatusForbidden}
	users := s.Users(s.Service(pushservice.Options{}), len(statuses), sameTopic("user.refused"))
	for i, u := range users {
		u.Respond(pushservice.Response{Status: statuses[i]})
	}
	s.Tell(users[0], "refused")
	s.Finish()
	s.WantDevices("user.refused", users[2:]...)
	if got := s.DeadLetters(pushsite.RetryConsumer); !s.IsCount(len(got), 3) {
		s.T.Errorf("got the dead letters %+v, want one for each remaining device", got)
	}
	for _, u := range users {
		u.Respond(pushservice.Response{})
	}
	s.Tell(users[0], "accepted")
	s.Finish()
	for _, u := range users[:2] {
		s.WantReceived(u)
	}
	for _, u := range users[2:] {
		s.WantReceived(u, "accepted")
	}
	eraseDeadLetters(s)
}

func testFailingDevice(s *pushsite.Site) {
	service := s.Service(pushservice.Options{})
	users := s.Users(service, 3, sameTopic("user.partly"))
	failing := users[0]
	failing.Respond(pushservice.Response{Status: http.StatusInternalServerError, RetryAfter: "3600"})
	s.Tell(failing, "hello")
	s.WaitPostponed(1)
	before := service.Counts().Requests
	s.Want(s.Nodes[3], http.StatusOK, "POST "+pushsite.RetryConsumer+"/retry {}")
	s.WaitCounts(service, "another attempt", func(c pushservice.Counts) bool { return c.Requests > before && c.InFlight == 0 })
	failing.Respond(pushservice.Response{})
	s.Finish()
	for _, u := range users {
		if repeats := s.WantReceived(u, "hello"); !s.IsCount(repeats, 0) {
			s.T.Errorf("device %s: got %d repeats, want none", u.ID, repeats)
		}
	}
}

func testPushDeadLetters(s *pushsite.Site) {
	users := s.Users(s.Service(pushservice.Options{}), 2, sameTopic("user.dead"))
	refused := users[0]
	refused.Respond(pushservice.Response{Status: http.StatusForbidden})
	s.Tell(refused, "hello")
	s.Tell(refused, strings.Repeat("x", 4000))
	s.Finish()
	if got := s.DeadLetters(pushsite.PushConsumer); !s.IsCount(len(got), 1) || got[0].Headers["pushd-dead-topic"] != "user.dead" || got[0].Headers["pushd-dead-error"] == "" {
		s.T.Errorf("got %+v, want the oversized event with its topic and an error", got)
	}
	letters := s.DeadLetters(pushsite.RetryConsumer)
	if !s.IsCount(len(letters), 1) {
		s.T.Fatalf("got the dead letters %+v, want one", letters)
	}
	for _, want := range []string{"user.dead", refused.ID, "403"} {
		if got := fmt.Sprint(letters[0].Headers, string(letters[0].Data)); !strings.Contains(got, want) {
			s.T.Errorf("got the dead letter %s, want it to name %s", got, want)
		}
	}
	s.Command("consumers", "dead-letters", "webpush-retry")

	refused.Respond(pushservice.Response{})
	s.Command("consumers", "redeliver", "webpush-retry")
	s.Nodes[0].WaitUpTo(harness.SlowWithin, "the redelivery", func() error {
		if len(refused.Payloads()) == 0 {
			return fmt.Errorf("got %+v", refused.Requests())
		}
		return nil
	})
	s.Finish()
	for _, u := range users {
		if repeats := s.WantReceived(u, "hello"); !s.IsCount(repeats, 0) {
			s.T.Errorf("device %s: got %d repeats, want none", u.ID, repeats)
		}
	}
	eraseDeadLetters(s)
}

// The silent service's events must outnumber the requests that all nodes may have in flight.
func testSilentService(s *pushsite.Site, events int) {
	silent, healthy := s.Service(pushservice.Options{HTTP2: true}), s.Service(pushservice.Options{})
	waiting, served := s.Users(silent, 12, pushsite.OwnTopics("user.silent")), s.Users(healthy, 12, pushsite.OwnTopics("user.healthy"))
	backlog := numberLabels(events / len(waiting))
	silent.Respond(pushservice.Response{Silent: true})
	watch := harness.StartWatch()
	s.Notify(s.Nodes[3], waiting, backlog...)
	s.WaitCounts(silent, "a node at its limit", func(c pushservice.Counts) bool { return c.Peak >= pushRequestsPerService })
	s.Notify(s.Nodes[3], served, "a", "b")
	s.WaitCounts(healthy, "the healthy service's messages", func(c pushservice.Counts) bool {
		return c.Accepted >= 2*len(served) || c.Accepted > 0 && s.HasFailedOver() // deferred ones queue behind the backlog
	})
	watch.WantWithin(s.T, pushRequestTimeout/2, "served")
	slots := len(s.Nodes) * pushRequestsPerService
	s.Nodes[0].WaitUpTo(harness.SlowWithin, "the backlog to be set aside", func() error {
		if c := s.Consumer(pushsite.PushConsumer); c.Lag.Events > uint64(slots) {
			return fmt.Errorf("got %+v", c)
		}
		return nil
	})
	got := silent.Counts()
	if rounds := 1 + int(watch.Elapsed()/pushRequestTimeout); got.Requests > rounds*slots || rounds == 1 && got.Peak > pushRequestsPerService {
		s.T.Errorf("got %+v after %v, want at most %d requests per node and timeout", got, watch.Elapsed(), pushRequestsPerService)
	}

	silent.Respond(pushservice.Response{})
	s.Finish()
	for _, u := range waiting {
		s.WantReceived(u, backlog...)
	}
	for _, u := range served {
		s.WantReceived(u, "a", "b")
	}
}

func testPushBackup(s *pushsite.Site) {
	service := s.Service(pushservice.Options{})
	users := s.Users(service, 6, func(i int) string { return fmt.Sprint("user.saved", i/2) })
	topics, failing, removed := []*pushsite.User{users[0], users[2], users[4]}, users[1], users[5]
	s.Want(s.Nodes[3], http.StatusNoContent, "DELETE /v1/topics/"+removed.Topic+"/devices/"+removed.ID)
	failing.Respond(pushservice.Response{Status: http.StatusServiceUnavailable, RetryAfter: "3600"})
	s.Notify(s.Nodes[3], topics, "before")
	s.WaitPostponed(1)
	file := filepath.Join(s.T.TempDir(), "backup")
	s.Command("snapshot", "save", file)
	s.Want(s.Nodes[3], http.StatusNoContent, "DELETE /v1/topics/"+failing.Topic+"/devices") // so only the copy can deliver the retry
	s.Finish()
	failing.Respond(pushservice.Response{})

	restored := startWatchedPushSite(s.T, s.Keys, "--partitions", "2")
	restored.Command("snapshot", "restore", file)
	restored.Notify(restored.Nodes[3], topics, "after")
	restored.Finish()
	for _, u := range users[:5] {
		s.WantReceived(u, "before", "after")
	}
	s.WantReceived(removed)
	restored.WantDevices(failing.Topic, users[:2]...)
	restored.WantDevices(removed.Topic, users[4])
}
