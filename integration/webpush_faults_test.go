//go:build ci

package integration

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/pushd/pushd/integration/internal/pushservice"
	"github.com/pushd/pushd/protocol"
)

// pushLeasesPerNode bounds the events that a crash repeats.
const pushLeasesPerNode = 256

// wantAllReceived returns the number of repeats.
func (s *pushSite) wantAllReceived(users []*pushUser, labels ...string) (repeats int) {
	s.t.Helper()
	for _, u := range users {
		repeats += s.wantReceived(u, labels...)
	}
	for _, path := range []string{pushConsumer, retryConsumer} {
		if got := s.consumer(path).DeadLetters; got > 0 {
			s.t.Errorf("%s: got %d dead letters, want none: %+v", path, got, s.deadLetters(path)[0])
		}
	}
	return repeats
}

// leasesOf counts the events that a node holds.
func (s *pushSite) leasesOf(p *process) (n int) {
	s.t.Helper()
	for _, path := range []string{pushConsumer, retryConsumer} {
		var list protocol.ConsumerEventList
		s.decode(s.want(s.nodes[0], http.StatusOK, "GET "+path+"/events?state=leased&limit=1000"), &list)
		for _, e := range list.Events {
			if strings.Contains(e.Worker, p.name) {
				n++
			}
		}
	}
	return n
}

// occupy sends events to a silent service until a node holds some, and returns their labels.
func (s *pushSite) occupy(p *process, users []*pushUser) (labels []string) {
	s.t.Helper()
	s.nodes[0].waitUpTo(slowWithin, "leases of "+p.name, func() error {
		if s.leasesOf(p) > 0 {
			return nil
		}
		labels = append(labels, fmt.Sprint("held", len(labels)))
		s.notify(p, users, labels[len(labels)-1])
		return fmt.Errorf("none after %d events", len(labels)*len(users))
	})
	return labels
}

// The edge node leads nothing, so the leaders still know whose leases they hold.
func (s *pushSite) testGracefulStop() {
	service, edge := s.service(pushservice.Options{}), s.nodes[3]
	users := s.users(service, 8, ownTopics("user.stopped"))
	service.Respond(pushservice.Response{Silent: true})
	labels := s.occupy(edge, users)
	watch := startWatch()
	edge.stop()
	if n := s.leasesOf(edge); !s.isCount(n, 0) {
		s.t.Errorf("the stopped node holds %d leases, want none", n)
	}
	service.Respond(pushservice.Response{})
	s.finish()
	watch.wantWithin(s.t, 14*time.Second, "delivered")
	for _, u := range users {
		s.wantReceived(u, labels...)
	}
}

// The services hold their responses at the kill, so the node dies with requests that it cannot acknowledge.
func (s *pushSite) testKilledNode(usersPerService int) {
	plain, secure := s.service(pushservice.Options{}), s.service(pushservice.Options{HTTP2: true})
	respond := func(r pushservice.Response) {
		plain.Respond(r)
		secure.Respond(r)
	}
	users := append(s.users(plain, usersPerService, ownTopics("user.plain")), s.users(secure, usersPerService, ownTopics("user.secure"))...)
	victim, before := s.nodes[2], numberLabels(5)
	s.notify(s.nodes[3], users, before...)
	respond(pushservice.Response{Silent: true})
	later := append(s.occupy(victim, users[usersPerService-4:usersPerService+4]), "after")
	victim.kill()
	watch := startWatch()
	respond(pushservice.Response{})
	s.notify(s.nodes[3], users, later...) // the ids of those that are stored make them duplicates
	labels := slices.Concat(before, later)
	messages := len(users) * len(labels)
	s.nodes[0].waitUpTo(slowWithin, "the messages", func() error { // cheaper than asking the nodes until the leases expire
		if got := plain.Counts().Accepted + secure.Counts().Accepted; got < messages {
			return fmt.Errorf("got %d, want %d", got, messages)
		}
		return nil
	})
	s.finish()
	watch.wantWithin(s.t, 25*time.Second, "delivered")
	s.wantAllReceived(users, labels...)
	repeats := plain.Counts().Requests + secure.Counts().Requests - messages
	if s.t.Logf("%d requests for %d messages were repeated", repeats, messages); repeats > pushLeasesPerNode {
		s.t.Errorf("got %d repeats, want at most %d", repeats, pushLeasesPerNode)
	}
	serveAll([]*process{victim})
	s.wantDevices(users[0].topic, users[0])
}

// Users register and get events throughout the split, and retries from before it are still pending.
func (s *pushSite) testSplit(topics int) {
	healthy, failing := s.service(pushservice.Options{}), s.service(pushservice.Options{})
	users, waiting := s.users(healthy, topics, ownTopics("user.split")), s.users(failing, topics, ownTopics("user.split"))
	failing.Respond(pushservice.Response{Status: http.StatusServiceUnavailable, RetryAfter: "3600"})
	labels := []string{"before"}
	s.notify(s.nodes[3], users, labels...)
	s.waitPostponed(len(waiting))
	failing.Respond(pushservice.Response{})

	var joined []*pushUser
	s.nodes[1].beginSplit(2 * partitions)
	pace := time.Tick(400 * time.Millisecond)
	s.nodes[1].waitUpTo(slowWithin, "the end of the split", func() error {
		<-pace
		round := len(labels)
		labels = append(labels, fmt.Sprint("during", round))
		s.notify(s.nodes[round%len(s.nodes)], users, labels[round])
		added := s.users(healthy, len(s.nodes), sameTopic(fmt.Sprint("user.joined", round)))
		s.notify(s.nodes[3], added[:1], "welcome")
		joined = append(joined, added...)
		status, err := s.nodes[1].status()
		if err == nil && (len(status.Partitions) != 2*partitions || status.Spreading) {
			err = fmt.Errorf("got %d partitions: %s", len(status.Partitions), status.SplitProgress)
		}
		return err
	})
	labels = append(labels, "after")
	s.notify(s.nodes[3], users, "after")
	s.finish()
	repeats := s.wantAllReceived(slices.Concat(users, waiting), labels...) + s.wantAllReceived(joined, "welcome")
	s.t.Logf("%d rounds of events, %d repeats", len(labels), repeats)
	for i, u := range users {
		s.wantDevices(u.topic, u, waiting[i])
	}
}
