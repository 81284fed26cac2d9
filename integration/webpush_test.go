//go:build ci

package integration

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/pushservice"
)

// The parts share a cluster and its two consumers, so each leaves nothing to be sent.
func TestWebPushOnACluster(t *testing.T) {
	t.Parallel()
	s := startWatchedPushSite(t, newPushKeys(t))
	s.createConsumer()
	s.run("every node serves the same devices", (*pushSite).testEveryNode)
	s.run("concurrent registrations are all kept", (*pushSite).testConcurrentRegistrations)
	s.run("the least recently registered device is replaced", (*pushSite).testReplacement)
	s.run("a logout ends a user's messages", (*pushSite).testLogout)
	s.run("only 404 and 410 remove a device", (*pushSite).testRemoval)
	s.run("a failing device is retried alone", (*pushSite).testFailingDevice)
	s.run("dead letters are redelivered", (*pushSite).testPushDeadLetters)
	s.run("a silent service delays no other", func(s *pushSite) { s.testSilentService(360) })
	s.run("an endpoint stays secret", (*pushSite).testSecrecy)
	s.run("a backup has devices and retries", (*pushSite).testPushBackup)
	s.run("a killed node loses no message", func(s *pushSite) { s.testKilledNode(4) })
	s.run("a split keeps devices and retries", func(s *pushSite) { s.testSplit(8) })
	s.run("a stopped node releases its leases", (*pushSite).testGracefulStop)
}

// run runs a subtest, to which the site and its nodes report their failures.
func (s *pushSite) run(name string, test func(*pushSite)) {
	reportTo := func(t testing.TB) {
		for _, p := range s.nodes {
			p.t = t
		}
	}
	passed := s.t.(*testing.T).Run(name, func(t *testing.T) {
		reportTo(t)
		defer reportTo(s.t)
		test(&pushSite{t: t, keys: s.keys, nodes: s.nodes, logs: s.logs, logStart: len(s.logs.String())})
	})
	if !passed {
		s.t.FailNow() // what it has left unsent would fail the others
	}
}

// hasFailedOver reports whether a leader was lost during the subtest, as happens on a busy machine. Messages can then be
// repeated or deferred, because delivery is at-least-once.
func (s *pushSite) hasFailedOver() bool {
	logs := s.logs.String()[s.logStart:]
	return slices.ContainsFunc([]string{"failing over", "leadership lost", "web push could not settle"}, func(sign string) bool {
		return strings.Contains(logs, sign)
	})
}

// isCount reports whether got is want, or is more because of a failover.
func (s *pushSite) isCount(got, want int) bool { return got == want || got > want && s.hasFailedOver() }

// command runs pushctl, whose output may contain no endpoint.
func (s *pushSite) command(args ...string) string {
	s.t.Helper()
	out, errs, code := pushd(s.t, strings.NewReader(s.keys.admin), s.commandLine(args...)...)
	if code != 0 {
		s.t.Fatalf("pushctl %v: got exit code %d: %s%s", args, code, out, errs)
	}
	wantNoEndpoint(s.t, fmt.Sprint("the output of ", args), out+errs)
	return out
}

// follower returns a node that does not lead a topic. A new topic's leader is unknown, but is never the edge node.
func (s *pushSite) follower(topic string) *process {
	s.t.Helper()
	if status, _ := s.request(s.nodes[0], "GET /v1/topics/"+topic); status == http.StatusNotFound {
		return s.nodes[3]
	}
	return another(s.nodes[:3], leaderOf(s.t, s.nodes[:3], topic))
}

// user registers a new device at a node that does not lead its list.
func (s *pushSite) user(service *pushservice.Service, topic string) *pushUser {
	s.t.Helper()
	u := &pushUser{Device: service.Subscribe(), topic: topic}
	s.register(s.follower("$webpush.devices."+topic), u)
	return u
}

// tell stores one event for a user's topic, at a node that does not lead it.
func (s *pushSite) tell(u *pushUser, label string, header ...string) {
	s.t.Helper()
	s.follower(u.topic).store(u.topic, u.payload(label), header...)
}

// deviceIDs returns those of a topic, sorted.
func (s *pushSite) deviceIDs(p *process, topic string) (ids []string) {
	s.t.Helper()
	var list struct{ Devices []struct{ ID string } }
	s.decode(s.want(p, http.StatusOK, "GET /v1/topics/"+topic+"/devices"), &list)
	for _, d := range list.Devices {
		ids = append(ids, d.ID)
	}
	slices.Sort(ids)
	return ids
}

// wantDevices asks every node.
func (s *pushSite) wantDevices(topic string, users ...*pushUser) {
	s.t.Helper()
	var want []string
	for _, u := range users {
		want = append(want, u.id)
	}
	slices.Sort(want)
	for _, p := range s.nodes {
		if got := s.deviceIDs(p, topic); !slices.Equal(got, want) {
			s.t.Errorf("the devices of %s at %s: got %q, want %q", topic, p.name, got, want)
		}
	}
}

func sameTopic(topic string) func(int) string { return func(int) string { return topic } }

func (s *pushSite) testEveryNode() {
	service := s.service(pushservice.Options{HTTP2: true})
	var users []*pushUser
	for _, p := range s.nodes {
		u := &pushUser{Device: service.Subscribe(), topic: "user.everywhere"}
		if status, response := s.request(p, u.registration()); status != http.StatusCreated && !s.hasFailedOver() {
			s.t.Errorf("register at %s: got %d %s, want 201", p.name, status, response)
		}
		s.want(another(s.nodes, p), http.StatusOK, u.registration())
		s.register(p, u)
		users = append(users, u)
		s.wantDevices(u.topic, users...)
	}
	s.tell(users[0], "first", "Pushd-Header-Push-Ttl", "1h", "Pushd-Header-Push-Urgency", "high", "Pushd-Header-Push-Collapse", "order 7")
	s.finish()
	listing := s.command("devices", "ls", "user.everywhere")
	for _, u := range users {
		got := u.Requests()
		if !s.isCount(len(got), 1) || got[0].TTL > time.Hour || got[0].TTL < time.Hour-slowWithin || got[0].Urgency != "high" || len(got[0].Topic) != 32 {
			s.t.Errorf("got %+v, want one message with a TTL of an hour, high urgency and a topic", got)
		}
		if !strings.Contains(listing, u.id) {
			s.t.Errorf("got %s, want device %s", listing, u.id)
		}
	}
	s.command("devices", "rm", "user.everywhere", users[0].id)
	s.tell(users[0], "second")
	s.finish()
	s.wantReceived(users[0], "first")
	for _, u := range users[1:] {
		s.wantReceived(u, "first", "second")
	}
}

func (s *pushSite) testConcurrentRegistrations() {
	service := s.service(pushservice.Options{})
	users := s.users(service, 20, sameTopic("user.twenty"))
	s.wantDevices("user.twenty", users...)
	s.tell(users[0], "hello")
	s.finish()
	for _, u := range users {
		s.wantReceived(u, "hello")
	}

	later := s.users(service, 30, sameTopic("user.twenty"))
	kept := s.deviceIDs(s.nodes[3], "user.twenty")
	later = slices.DeleteFunc(later, func(u *pushUser) bool { return !slices.Contains(kept, u.id) })
	if len(kept) != 20 || len(later) != 20 {
		s.t.Errorf("after 30 more: got %d devices, %d of them new, want 20 new ones", len(kept), len(later))
	}
}

func (s *pushSite) testReplacement() {
	const topic = "user.replaced"
	service := s.service(pushservice.Options{})
	first, second, third := s.user(service, topic), s.user(service, topic), s.user(service, topic)
	others := s.users(service, 17, sameTopic(topic))
	others = append(others, s.user(service, topic))
	s.wantDevices(topic, append(others, second, third)...)
	s.want(s.nodes[3], http.StatusOK, second.registration())
	others = append(others, s.user(service, topic))
	s.wantDevices(topic, append(others, second)...)
	s.tell(first, "hello")
	s.finish()
	s.wantReceived(first)
	s.wantReceived(second, "hello")
	s.wantReceived(third)
}

// The browser keeps its subscription, and one of the first user's messages awaits a retry at the logout.
func (s *pushSite) testLogout() {
	browser := s.service(pushservice.Options{}).Subscribe()
	ann, bob := &pushUser{Device: browser, topic: "user.ann"}, &pushUser{Device: browser, topic: "user.bob"}
	as := func(name string) []string {
		return []string{"Authorization", "Bearer " + mustRun(s.t, "token", "--key-file", s.keys.auth, "--sub", name, "--cap", "user."+name+"=sub,push")}
	}
	asAnn, asBob := as("ann"), as("bob")
	s.register(s.nodes[3], ann, asAnn...)
	s.tell(ann, "before")
	s.finish()
	browser.Respond(pushservice.Response{Status: http.StatusServiceUnavailable, RetryAfter: "3600"})
	s.tell(ann, "pending")
	s.waitPostponed(1)

	logout := "DELETE /v1/topics/user.ann/devices/" + ann.id
	for _, request := range []string{logout, "GET /v1/topics/user.ann/devices", "DELETE /v1/topics/user.ann/devices", ann.registration()} {
		s.want(s.nodes[3], http.StatusForbidden, request, asBob...)
	}
	s.want(s.follower("$webpush.devices.user.ann"), http.StatusNoContent, logout, asAnn...)
	browser.Respond(pushservice.Response{})
	s.tell(ann, "after the logout")
	s.register(s.nodes[3], bob, asBob...)
	s.tell(ann, "after the login")
	s.tell(bob, "welcome")
	s.finish()
	if got, want := slices.Compact(browser.Payloads()), []string{ann.payload("before"), bob.payload("welcome")}; !slices.Equal(got, want) {
		s.t.Errorf("got %q, want %q", got, want)
	}
	s.wantDevices(ann.topic)
	s.wantDevices(bob.topic, bob)
}

// waitPostponed waits until first attempts have ended, and n retries wait for their next attempt.
func (s *pushSite) waitPostponed(n int) {
	s.t.Helper()
	s.waitFinished(pushConsumer)
	s.nodes[0].waitUpTo(slowWithin, "postponed retries", func() error {
		response := s.want(s.nodes[0], http.StatusOK, "GET "+retryConsumer+"/events?limit=1000&state=retrying")
		if got := strings.Count(response, `"next_attempt"`); got < n {
			return fmt.Errorf("got %d, want %d", got, n)
		}
		return nil
	})
}
