package pushsite

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/internal/pushservice"
)

// Run runs a subtest, to which the site and its nodes report their failures.
func (s *Site) Run(name string, test func(*Site)) {
	reportTo := func(t testing.TB) {
		for _, p := range s.Nodes {
			p.T = t
		}
	}
	passed := s.T.(*testing.T).Run(name, func(t *testing.T) {
		reportTo(t)
		defer reportTo(s.T)
		test(&Site{T: t, Keys: s.Keys, Nodes: s.Nodes, Logs: s.Logs, logStart: len(s.Logs.String())})
	})
	if !passed {
		s.T.FailNow() // what it has left unsent would fail the others
	}
}

// HasFailedOver reports whether a leader was lost during the subtest, as happens on a busy machine. Messages can then be
// repeated or deferred, because delivery is at-least-once.
func (s *Site) HasFailedOver() bool {
	logs := s.Logs.String()[s.logStart:]
	return slices.ContainsFunc([]string{"failing over", "leadership lost", "web push could not settle"}, func(sign string) bool {
		return strings.Contains(logs, sign)
	})
}

// IsCount reports whether got is want, or is more because of a failover.
func (s *Site) IsCount(got, want int) bool { return got == want || got > want && s.HasFailedOver() }

// Command runs pushctl, whose output may contain no endpoint.
func (s *Site) Command(args ...string) string {
	s.T.Helper()
	out, errs, code := harness.Pushd(s.T, strings.NewReader(s.Keys.admin), s.commandLine(args...)...)
	if code != 0 {
		s.T.Fatalf("pushctl %v: got exit code %d: %s%s", args, code, out, errs)
	}
	WantNoEndpoint(s.T, fmt.Sprint("the output of ", args), out+errs)
	return out
}

// Follower returns a node that does not lead a topic. A new topic's leader is unknown, but is never the edge node.
func (s *Site) Follower(topic string) *harness.Process {
	s.T.Helper()
	if status, _ := s.Request(s.Nodes[0], "GET /v1/topics/"+topic); status == http.StatusNotFound {
		return s.Nodes[3]
	}
	return harness.Another(s.Nodes[:3], harness.LeaderOf(s.T, s.Nodes[:3], topic))
}

// User registers a new device at a node that does not lead its list.
func (s *Site) User(service *pushservice.Service, topic string) *User {
	s.T.Helper()
	u := &User{Device: service.Subscribe(), Topic: topic}
	s.Register(s.Follower("$webpush.devices."+topic), u)
	return u
}

// Tell stores one event for a user's topic, at a node that does not lead it.
func (s *Site) Tell(u *User, label string, header ...string) {
	s.T.Helper()
	s.Follower(u.Topic).Store(u.Topic, u.Payload(label), header...)
}

// DeviceIDs returns those of a topic, sorted.
func (s *Site) DeviceIDs(p *harness.Process, topic string) (ids []string) {
	s.T.Helper()
	var list struct{ Devices []struct{ ID string } }
	s.Decode(s.Want(p, http.StatusOK, "GET /v1/topics/"+topic+"/devices"), &list)
	for _, d := range list.Devices {
		ids = append(ids, d.ID)
	}
	slices.Sort(ids)
	return ids
}

// WantDevices asks every node.
func (s *Site) WantDevices(topic string, users ...*User) {
	s.T.Helper()
	var want []string
	for _, u := range users {
		want = append(want, u.ID)
	}
	slices.Sort(want)
	for _, p := range s.Nodes {
		if got := s.DeviceIDs(p, topic); !slices.Equal(got, want) {
			s.T.Errorf("the devices of %s at %s: got %q, want %q", topic, p.Name, got, want)
		}
	}
}

// WaitPostponed waits until first attempts have ended, and n retries wait for their next attempt.
func (s *Site) WaitPostponed(n int) {
	s.T.Helper()
	s.WaitFinished(PushConsumer)
	s.Nodes[0].WaitUpTo(harness.SlowWithin, "postponed retries", func() error {
		response := s.Want(s.Nodes[0], http.StatusOK, "GET "+RetryConsumer+"/events?limit=1000&state=retrying")
		if got := strings.Count(response, `"next_attempt"`); got < n {
			return fmt.Errorf("got %d, want %d", got, n)
		}
		return nil
	})
}
