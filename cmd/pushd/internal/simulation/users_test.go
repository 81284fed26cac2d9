package simulation

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

// publishFrom publishes events on a node, with a request each, as a proxy does for the client at an address.
func (s *sim) publishFrom(address string, node, events int) {
	s.Helper()
	proxy := &http.Transport{DialContext: s.witnessOptions(0, nil).Dial}
	defer proxy.CloseIdleConnections()
	for range events {
		r, _ := http.NewRequestWithContext(s.Context(), http.MethodPost, "http://"+host(node)+":7340/v1/topics/a/events", strings.NewReader("1"))
		r.Header.Set("X-Forwarded-For", address)
		response, err := proxy.RoundTrip(r)
		if err != nil {
			s.Fatal(err)
		}
		_ = response.Body.Close()
	}
}

func TestUsersAreMergedWholeOverAllNodes(t *testing.T) {
	const busy, rival = "192.0.2.1", "192.0.2.2"
	inSim(t, func(t *testing.T, s *sim) {
		s.found()
		s.publishFrom(busy, 0, 5)
		s.publishFrom(busy, 1, 1)
		s.publishFrom(rival, 1, 2) // so that node 1 has another first user
		api, err := client.New(client.Options{Servers: []string{"http://" + host(2) + ":7340"}, Dial: s.witnessOptions(0, nil).Dial})
		if err != nil {
			t.Fatal(err)
		}
		defer api.Close()
		wantFirst := func(q protocol.UserQuery, want string) protocol.UserList {
			t.Helper()
			q.Sort, q.Limit = protocol.SortPublished, 1
			list, err := api.Admin().Users(t.Context(), q)
			if err != nil || len(list.Users) != 1 {
				t.Fatalf("%+v: got %+v and %v, want one user", q, list, err)
			}
			if u := list.Users[0]; fmt.Sprint(u.Addr, " ", u.Published, " ", len(u.Nodes)) != want || list.Missing != nil {
				t.Errorf("%+v: got %+v, want %s from all nodes", q, list, want)
			}
			return list
		}
		first := wantFirst(protocol.UserQuery{}, busy+" 6 2")
		wantFirst(protocol.UserQuery{Node: s.name(1)}, rival+" 2 1")
		wantFirst(protocol.UserQuery{Sub: rival}, rival+" 2 1")
		_, err = api.Admin().Users(t.Context(), protocol.UserQuery{Node: "unknown"})
		if protocol.CodeOf(err) != protocol.NoSuchNode {
			t.Errorf("got %v for an unknown node, want %s", err, protocol.NoSuchNode)
		}

		s.Crash(0)
		time.Sleep(time.Minute)
		list, err := api.Admin().Users(t.Context(), protocol.UserQuery{})
		if err != nil || fmt.Sprint(list.Missing) != "["+s.name(0)+"]" {
			t.Errorf("got %+v and %v, want the dead node as missing", list, err)
		}
		s.Start(0)
		s.within(time.Minute, "a list that is complete since the restart", func() bool {
			list, err := s.node(1).Users(t.Context(), protocol.UserQuery{Sub: busy, Limit: 1})
			return err == nil && list.CompleteSince.After(first.CompleteSince) && list.Users[0].Published == 1
		})

		stopped := time.Now()
		s.Stop(1)
		time.Sleep(time.Second)
		list, err = api.Admin().Users(t.Context(), protocol.UserQuery{Sub: rival})
		if err != nil || len(list.Users) > 0 || list.CompleteSince.Before(stopped) {
			t.Errorf("got %+v and %v, want no user, and a list that is complete only since %v", list, err, stopped)
		}
	})
}
