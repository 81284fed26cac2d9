//go:build ci

package e2e

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/internal/pushservice"
	"github.com/pushd/pushd/integration/internal/pushsite"
)

// The parts share a cluster and its two consumers, so each leaves nothing to be sent.
func TestWebPushOnACluster(t *testing.T) {
	t.Parallel()
	s := startWatchedPushSite(t, pushsite.NewKeys(t))
	s.CreateConsumer()
	s.Run("every node serves the same devices", testEveryNode)
	s.Run("concurrent registrations are all kept", testConcurrentRegistrations)
	s.Run("the least recently registered device is replaced", testReplacement)
	s.Run("a logout ends a user's messages", testLogout)
	s.Run("only 404 and 410 remove a device", testRemoval)
	s.Run("a failing device is retried alone", testFailingDevice)
	s.Run("dead letters are redelivered", testPushDeadLetters)
	s.Run("a silent service delays no other", func(s *pushsite.Site) { testSilentService(s, 360) })
	s.Run("an endpoint stays secret", testSecrecy)
	s.Run("a backup has devices and retries", testPushBackup)
	s.Run("a killed node loses no message", func(s *pushsite.Site) { testKilledNode(s, 4) })
	s.Run("a split keeps devices and retries", func(s *pushsite.Site) { testSplit(s, 8) })
	s.Run("a stopped node releases its leases", testGracefulStop)
}

func sameTopic(topic string) func(int) string { return func(int) string { return topic } }

func testEveryNode(s *pushsite.Site) {
	service := s.Service(pushservice.Options{HTTP2: true})
	var users []*pushsite.User
	for _, p := range s.Nodes {
		u := &pushsite.User{Device: service.Subscribe(), Topic: "user.everywhere"}
		if status, response := s.Request(p, u.Registration()); status != http.StatusCreated && !s.HasFailedOver() {
			s.T.Errorf("register at %s: got %d %s, want 201", p.Name, status, response)
		}
		s.Want(harness.Another(s.Nodes, p), http.StatusOK, u.Registration())
		s.Register(p, u)
		users = append(users, u)
		s.WantDevices(u.Topic, users...)
	}
	s.Tell(users[0], "first", "Pushd-Header-Push-Ttl", "1h", "Pushd-Header-Push-Urgency", "high", "Pushd-Header-Push-Collapse", "order 7")
	s.Finish()
	listing := s.Command("devices", "ls", "user.everywhere")
	for _, u := range users {
		got := u.Requests()
		if !s.IsCount(len(got), 1) || got[0].TTL > time.Hour || got[0].TTL < time.Hour-harness.SlowWithin || got[0].Urgency != "high" || len(got[0].Topic) != 32 {
			s.T.Errorf("got %+v, want one message with a TTL of an hour, high urgency and a topic", got)
		}
		if !strings.Contains(listing, u.ID) {
			s.T.Errorf("got %s, want device %s", listing, u.ID)
		}
	}
	s.Command("devices", "rm", "user.everywhere", users[0].ID)
	s.Tell(users[0], "second")
	s.Finish()
	s.WantReceived(users[0], "first")
	for _, u := range users[1:] {
		s.WantReceived(u, "first", "second")
	}
}

func testConcurrentRegistrations(s *pushsite.Site) {
	service := s.Service(pushservice.Options{})
	users := s.Users(service, 20, sameTopic("user.twenty"))
	s.WantDevices("user.twenty", users...)
	s.Tell(users[0], "hello")
	s.Finish()
	for _, u := range users {
		s.WantReceived(u, "hello")
	}

	later := s.Users(service, 30, sameTopic("user.twenty"))
	kept := s.DeviceIDs(s.Nodes[3], "user.twenty")
	later = slices.DeleteFunc(later, func(u *pushsite.User) bool { return !slices.Contains(kept, u.ID) })
	if len(kept) != 20 || len(later) != 20 {
		s.T.Errorf("after 30 more: got %d devices, %d of them new, want 20 new ones", len(kept), len(later))
	}
}

func testReplacement(s *pushsite.Site) {
	const topic = "user.replaced"
	service := s.Service(pushservice.Options{})
	first, second, third := s.User(service, topic), s.User(service, topic), s.User(service, topic)
	others := s.Users(service, 17, sameTopic(topic))
	others = append(others, s.User(service, topic))
	s.WantDevices(topic, append(others, second, third)...)
	s.Want(s.Nodes[3], http.StatusOK, second.Registration())
	others = append(others, s.User(service, topic))
	s.WantDevices(topic, append(others, second)...)
	s.Tell(first, "hello")
	s.Finish()
	s.WantReceived(first)
	s.WantReceived(second, "hello")
	s.WantReceived(third)
}

// The browser keeps its subscription, and one of the first user's messages awaits a retry at the logout.
func testLogout(s *pushsite.Site) {
	browser := s.Service(pushservice.Options{}).Subscribe()
	ann, bob := &pushsite.User{Device: browser, Topic: "user.ann"}, &pushsite.User{Device: browser, Topic: "user.bob"}
	as := func(name string) []string {
		return []string{"Authorization", "Bearer " + harness.MustRun(s.T, "token", "--key-file", s.Keys.Auth, "--sub", name, "--cap", "user."+name+"=sub,push")}
	}
	asAnn, asBob := as("ann"), as("bob")
	s.Register(s.Nodes[3], ann, asAnn...)
	s.Tell(ann, "before")
	s.Finish()
	browser.Respond(pushservice.Response{Status: http.StatusServiceUnavailable, RetryAfter: "3600"})
	s.Tell(ann, "pending")
	s.WaitPostponed(1)

	logout := "DELETE /v1/topics/user.ann/devices/" + ann.ID
	for _, request := range []string{logout, "GET /v1/topics/user.ann/devices", "DELETE /v1/topics/user.ann/devices", ann.Registration()} {
		s.Want(s.Nodes[3], http.StatusForbidden, request, asBob...)
	}
	s.Want(s.Follower("$webpush.devices.user.ann"), http.StatusNoContent, logout, asAnn...)
	browser.Respond(pushservice.Response{})
	s.Tell(ann, "after the logout")
	s.Register(s.Nodes[3], bob, asBob...)
	s.Tell(ann, "after the login")
	s.Tell(bob, "welcome")
	s.Finish()
	if got, want := slices.Compact(browser.Payloads()), []string{ann.Payload("before"), bob.Payload("welcome")}; !slices.Equal(got, want) {
		s.T.Errorf("got %q, want %q", got, want)
	}
	s.WantDevices(ann.Topic)
	s.WantDevices(bob.Topic, bob)
}
