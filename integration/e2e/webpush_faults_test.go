//go:build ci

package e2e

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/internal/pushservice"
	"github.com/pushd/pushd/integration/internal/pushsite"
	"github.com/pushd/pushd/protocol"
)

// pushLeasesPerNode bounds the events that a crash repeats.
const pushLeasesPerNode = 256

// wantAllReceived returns the number of repeats.
func wantAllReceived(s *pushsite.Site, users []*pushsite.User, labels ...string) (repeats int) {
	s.T.Helper()
	for _, u := range users {
		repeats += s.WantReceived(u, labels...)
	}
	for _, path := range []string{pushsite.PushConsumer, pushsite.RetryConsumer} {
		if got := s.Consumer(path).DeadLetters; got > 0 {
			s.T.Errorf("%s: got %d dead letters, want none: %+v", path, got, s.DeadLetters(path)[0])
		}
	}
	return repeats
}

// leasesOf counts the events that a node holds.
func leasesOf(s *pushsite.Site, p *harness.Process) (n int) {
	s.T.Helper()
	for _, path := range []string{pushsite.PushConsumer, pushsite.RetryConsumer} {
		var list protocol.ConsumerEventList
		s.Decode(s.Want(s.Nodes[0], http.StatusOK, "GET "+path+"/events?state=leased&limit=1000"), &list)
		for _, e := range list.Events {
			if strings.Contains(e.Worker, p.Name) {
				n++
			}
		}
	}
	return n
}

// occupy sends events to a silent service until a node holds some, and returns their labels.
func occupy(s *pushsite.Site, p *harness.Process, users []*pushsite.User) (labels []string) {
	s.T.Helper()
	s.Nodes[0].WaitUpTo(harness.SlowWithin, "leases of "+p.Name, func() error {
		if leasesOf(s, p) > 0 {
			return nil
		}
		labels = append(labels, fmt.Sprint("held", len(labels)))
		s.Notify(p, users, labels[len(labels)-1])
		return fmt.Errorf("none after %d events", len(labels)*len(users))
	})
	return labels
}

// The edge node leads nothing, so the leaders still know whose leases they hold.
func testGracefulStop(s *pushsite.Site) {
	service, edge := s.Service(pushservice.Options{}), s.Nodes[3]
	users := s.Users(service, 8, pushsite.OwnTopics("user.stopped"))
	service.Respond(pushservice.Response{Silent: true})
	labels := occupy(s, edge, users)
	watch := harness.StartWatch()
	edge.Stop()
	if n := leasesOf(s, edge); !s.IsCount(n, 0) {
		s.T.Errorf("the stopped node holds %d leases, want none", n)
	}
	service.Respond(pushservice.Response{})
	s.Finish()
	watch.WantWithin(s.T, 14*time.Second, "delivered")
	for _, u := range users {
		s.WantReceived(u, labels...)
	}
}

// The services hold their responses at the kill, so the node dies with requests that it cannot acknowledge.
func testKilledNode(s *pushsite.Site, usersPerService int) {
	plain, secure := s.Service(pushservice.Options{}), s.Service(pushservice.Options{HTTP2: true})
	respond := func(r pushservice.Response) {
		plain.Respond(r)
		secure.Respond(r)
	}
	users := append(s.Users(plain, usersPerService, pushsite.OwnTopics("user.plain")), s.Users(secure, usersPerService, pushsite.OwnTopics("user.secure"))...)
	victim, before := s.Nodes[2], numberLabels(5)
	s.Notify(s.Nodes[3], users, before...)
	respond(pushservice.Response{Silent: true})
	later := append(occupy(s, victim, users[usersPerService-4:usersPerService+4]), "after")
	victim.Kill()
	watch := harness.StartWatch()
	respond(pushservice.Response{})
	s.Notify(s.Nodes[3], users, later...) // the ids of those that are stored make them duplicates
	labels := slices.Concat(before, later)
	messages := len(users) * len(labels)
	s.Nodes[0].WaitUpTo(harness.SlowWithin, "the messages", func() error { // cheaper than asking the nodes until the leases expire
		if got := plain.Counts().Accepted + secure.Counts().Accepted; got < messages {
			return fmt.Errorf("got %d, want %d", got, messages)
		}
		return nil
	})
	s.Finish()
	watch.WantWithin(s.T, 25*time.Second, "delivered")
	wantAllReceived(s, users, labels...)
	repeats := plain.Counts().Requests + secure.Counts().Requests - messages
	if s.T.Logf("%d requests for %d messages were repeated", repeats, messages); repeats > pushLeasesPerNode {
		s.T.Errorf("got %d repeats, want at most %d", repeats, pushLeasesPerNode)
	}
	harness.ServeAll([]*harness.Process{victim})
	s.WantDevices(users[0].Topic, users[0])
}

// Users register and get events throughout the split, and retries from before it are still pending.
func testSplit(s *pushsite.Site, topics int) {
	healthy, failing := s.Service(pushservice.Options{}), s.Service(pushservice.Options{})
	users, waiting := s.Users(healthy, topics, pushsite.OwnTopics("user.split")), s.Users(failing, topics, pushsite.OwnTopics("user.split"))
	failing.Respond(pushservice.Response{Status: http.StatusServiceUnavailable, RetryAfter: "3600"})
	labels := []string{"before"}
	s.Notify(s.Nodes[3], users, labels...)
	s.WaitPostponed(len(waiting))
	failing.Respond(pushservice.Response{})

	var joined []*pushsite.User
	s.Nodes[1].BeginSplit(2 * harness.Partitions)
	pace := time.Tick(400 * time.Millisecond)
	s.Nodes[1].WaitUpTo(harness.SlowWithin, "the end of the split", func() error {
		<-pace
		round := len(labels)
		labels = append(labels, fmt.Sprint("during", round))
		s.Notify(s.Nodes[round%len(s.Nodes)], users, labels[round])
		added := s.Users(healthy, len(s.Nodes), sameTopic(fmt.Sprint("user.joined", round)))
		s.Notify(s.Nodes[3], added[:1], "welcome")
		joined = append(joined, added...)
		status, err := s.Nodes[1].Status()
		if err == nil && (len(status.Partitions) != 2*harness.Partitions || status.Spreading) {
			err = fmt.Errorf("got %d partitions: %s", len(status.Partitions), status.SplitProgress)
		}
		return err
	})
	labels = append(labels, "after")
	s.Notify(s.Nodes[3], users, "after")
	s.Finish()
	repeats := wantAllReceived(s, slices.Concat(users, waiting), labels...) + wantAllReceived(s, joined, "welcome")
	s.T.Logf("%d rounds of events, %d repeats", len(labels), repeats)
	for i, u := range users {
		s.WantDevices(u.Topic, u, waiting[i])
	}
}
