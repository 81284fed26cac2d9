package simulation

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/witness"
)

// If a long poll returned as soon as it had local events, a busy partition would starve those on other nodes.
func TestALongPollIncludesThePartitionsOfOtherNodes(t *testing.T) {
	inSim(t, func(t *testing.T, world *sim) {
		s := site{world, 4}
		s.build()
		placed := s.node(0).Catalog.Current().Partitions
		if !slices.ContainsFunc(placed, func(replicas []string) bool { return !slices.Contains(replicas, s.node(0).Dir.NodeID) }) {
			t.Fatalf("the node has every partition of %v", placed)
		}
		client := http.Client{Transport: &http.Transport{DialContext: s.witnessOptions(0, nil).Dial}}
		defer client.CloseIdleConnections()
		get := func(path string) (body, cursor string) {
			request, _ := http.NewRequest(http.MethodGet, s.node(0).ClientURL()+path, nil)
			request.Header.Set("Authorization", "Bearer "+witness.AdminKey)
			response, err := client.Do(request)
			if err != nil {
				t.Fatal(err)
			}
			defer response.Body.Close()
			text, _ := io.ReadAll(response.Body)
			return string(text), response.Header.Get("Pushd-Cursor")
		}
		s.net.Degrade(host(0), 0, 5*time.Millisecond)
		_, cursor := get("/v1/events?topic=*")
		for p := range placed {
			s.wrong(s.publishAt(0, s.topicOf(uint16(p)), fmt.Sprint("event-", p)))
		}
		time.Sleep(500 * time.Millisecond)
		if body, _ := get("/v1/events?topic=*&wait=5s&after=" + cursor); strings.Count(body, `"data":"event-`) != len(placed) {
			t.Errorf("got %s, want an event of each partition", body)
		}
	})
}
