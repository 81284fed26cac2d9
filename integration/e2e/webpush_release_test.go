//go:build release

package e2e

import (
	"net/http"
	"slices"
	"testing"

	"github.com/pushd/pushd/integration/internal/aged"
	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/internal/pushservice"
	"github.com/pushd/pushd/integration/internal/pushsite"
)

// The events outnumber the leases of all nodes, and so the repeats that a crash may cause. The test has a deadline, so it
// does not share the cores with other clusters.
func TestWebPushSurvivesFaultsUnderLoad(t *testing.T) {
	s := startWatchedPushSite(t, pushsite.NewKeys(t))
	s.CreateConsumer()
	s.Run("a silent service", func(s *pushsite.Site) { testSilentService(s, 1200) })
	s.Run("a killed node", func(s *pushsite.Site) { testKilledNode(s, 200) })
	s.Run("a split", func(s *pushsite.Site) { testSplit(s, 50) })
}

func TestWebPushRetriesSurviveARestartOfAllNodes(t *testing.T) {
	t.Parallel()
	s := startWatchedPushSite(t, pushsite.NewKeys(t))
	s.CreateConsumer()
	service := s.Service(pushservice.Options{})
	users := s.Users(service, 100, pushsite.OwnTopics("user."))
	service.Respond(pushservice.Response{Status: http.StatusServiceUnavailable})
	s.Notify(s.Nodes[3], users, "a", "b")
	s.WaitFinished(pushsite.PushConsumer)
	for _, p := range s.Nodes {
		p.Kill()
	}
	service.Respond(pushservice.Response{})
	harness.ServeAll(s.Nodes)
	s.WaitFinished(pushsite.PushConsumer)
	s.WaitFinished(pushsite.RetryConsumer)
	wantAllReceived(s, users, "a", "b")
}

// Each request to the silent service ends at its timeout, whose error the HTTP client reports with the URL.
func TestWebPushAbandonsASilentRequest(t *testing.T) {
	t.Parallel()
	s := startWatchedPushSite(t, pushsite.NewKeys(t))
	s.CreateConsumer()
	services := []*pushservice.Service{s.Service(pushservice.Options{}), s.Service(pushservice.Options{HTTP2: true})}
	users := []*pushsite.User{s.User(services[0], "user.ann"), s.User(services[1], "user.ann")}
	for _, service := range services {
		service.Respond(pushservice.Response{Silent: true})
	}
	s.Tell(users[0], "hello")
	s.WaitFinished(pushsite.PushConsumer)
	lookEverywhere(s, "user.ann")
	for _, service := range services {
		service.Respond(pushservice.Response{})
	}
	s.Finish()
	wantAllReceived(s, users, "hello")
	s.WantDevices("user.ann", users...)
}

// Two full nodes run the release, so they lead partitions and form a quorum without the new build.
func TestWebPushWorksBesideNodesOfARelease(t *testing.T) {
	t.Parallel()
	program, keys := aged.BuildCommit(t, aged.LastWithoutWebPush), pushsite.NewKeys(t)
	s := pushsite.New(t, keys)
	old := s.Nodes[:2]
	for _, p := range old {
		p.Program, p.Args = program, p.Args[:len(p.Args)-len(keys.PushFlags())]
	}
	s.Serve()
	s.CreateConsumer()
	upgraded := &pushsite.Site{T: t, Keys: keys, Nodes: s.Nodes[2:]}
	service := upgraded.Service(pushservice.Options{})
	users := upgraded.Users(service, 30, pushsite.OwnTopics("user."))
	token := harness.MustRun(t, "token", "--key-file", keys.Auth, "--sub", "ann", "--cap", "user.0=sub,push")
	for _, p := range old {
		s.Want(p, http.StatusNotFound, "GET /v1/webpush")
		s.Want(p, http.StatusNotFound, users[0].Registration())
		s.Want(p, http.StatusUnauthorized, "GET /v1/topics/user.0/events", "Authorization", "Bearer "+token)
	}
	users[0].Respond(pushservice.Response{Status: http.StatusServiceUnavailable, RetryAfter: "3600"})
	gone := upgraded.Users(service, 1, sameTopic("user.1"))[0]
	gone.Respond(pushservice.Response{Status: http.StatusGone})
	labels := []string{"mixed"}
	s.Notify(old[0], users, labels...)
	s.WaitFinished(pushsite.PushConsumer)
	s.WaitCounts(service, "the messages", func(c pushservice.Counts) bool { return c.Accepted >= len(users)-1 })
	upgraded.WantDevices("user.1", users[1])

	for _, p := range old {
		p.Stop()
		labels = append(labels, "without "+p.Name)
		s.Notify(s.Nodes[3], users[1:], labels[len(labels)-1])
		p.Program, p.Args = harness.Binary, slices.Concat(p.Args, keys.PushFlags())
		harness.ServeAll([]*harness.Process{p})
	}
	users[0].Respond(pushservice.Response{})
	s.Finish()
	wantAllReceived(s, users[:1], "mixed")
	wantAllReceived(s, users[1:], labels...)
	s.WantDevices("user.0", users[0])
}
