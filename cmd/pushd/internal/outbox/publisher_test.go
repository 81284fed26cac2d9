package outbox

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
	"github.com/pushd/pushd/protocol/wire"
)

// batchServer answers batches as pushd does: after a failure, it stores no later event of that topic and request.
type batchServer struct {
	refuse           func(topic, id string) protocol.Code // "": the event is stored
	requests, events int
	stored           []string // ids, with repetitions
}

func (s *batchServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.requests++
	var answer wire.BatchResult
	failed := map[string]protocol.Code{}
	for lines := json.NewDecoder(r.Body); lines.More(); s.events++ {
		var e struct{ Topic, ID string }
		if lines.Decode(&e) != nil {
			return
		}
		if failed[e.Topic] == "" {
			failed[e.Topic] = s.refuse(e.Topic, e.ID)
		}
		var result wire.PublishResult
		if code := failed[e.Topic]; code != "" {
			result.Error = &wire.Problem{Code: code}
		} else {
			s.stored = append(s.stored, e.ID)
		}
		answer.Results = append(answer.Results, result)
	}
	_ = json.NewEncoder(w).Encode(answer)
}

// publisher returns one that sends through the real client, beginning with batches of a size.
func (s *batchServer) publisher(t *testing.T, size int) *publisher {
	server := httptest.NewServer(s)
	t.Cleanup(server.Close)
	c, err := client.New(client.Options{Servers: []string{server.URL}, BatchErrors: true, OnBacklogFull: func(error) bool { return false }})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return &publisher{send: c.PublishBatch, size: size}
}

// publishRound publishes a row for each topic, with its index as the id.
func publishRound(t *testing.T, p *publisher, topics []string) []row {
	t.Helper()
	rows := make([]row, len(topics))
	for i, topic := range topics {
		rows[i].event = client.Event{Topic: topic, ID: strconv.Itoa(i)}
	}
	if err := p.publish(t.Context(), rows); err != nil {
		t.Fatal(err)
	}
	return rows
}

func TestManyDeniedTopicsShareRequests(t *testing.T) {
	for _, code := range []protocol.Code{protocol.MemoryFull, protocol.BacklogFull, protocol.Forbidden} {
		var topics, want []string
		for i := range maxRows {
			if topics = append(topics, fmt.Sprint("new.", i/2)); i%100 == 99 {
				topics[i], want = "old", append(want, strconv.Itoa(i))
			}
		}
		s := &batchServer{refuse: func(topic, _ string) protocol.Code {
			if topic == "old" {
				return ""
			}
			return code
		}}
		for i, r := range publishRound(t, s.publisher(t, 1), topics) {
			if old := r.event.Topic == "old"; r.published != old || (r.denied == nil) != old || r.rejected != nil {
				t.Fatalf("%s: row %d: got %+v, want published = %v, and denied otherwise", code, i, r, old)
			}
		}
		if s.requests > 15 || !slices.Equal(s.stored, want) {
			t.Errorf("%s: got %v in %d requests, want %v in at most 15", code, s.stored, s.requests, want)
		}
	}
}

func TestOnlyTheFirstRowOfADeniedTopicIsRetried(t *testing.T) {
	s := &batchServer{refuse: func(string, string) protocol.Code { return protocol.BacklogFull }}
	p := s.publisher(t, 1)
	const rounds = 10
	for range rounds {
		publishRound(t, p, slices.Repeat([]string{"full"}, minRows))
	}
	if s.events != rounds {
		t.Errorf("got %d events in %d rounds, want one in each", s.events, rounds)
	}
}

func TestEachRowOfAMixedBatchGetsItsOwnOutcome(t *testing.T) {
	codes := map[string]protocol.Code{"1": protocol.MemoryFull, "3": protocol.BadHeader, "6": protocol.BacklogFull}
	topics := strings.Fields("a new a b new b a b a new")
	want := "published denied published rejected denied published denied published denied denied"
	for size := 1; size <= len(topics); size++ {
		s := &batchServer{refuse: func(_, id string) protocol.Code { return codes[id] }}
		var got []string
		for _, r := range publishRound(t, s.publisher(t, size), topics) {
			for outcome, has := range map[string]bool{"published": r.published, "denied": r.denied != nil, "rejected": r.rejected != nil} {
				if has {
					got = append(got, outcome)
				}
			}
		}
		if strings.Join(got, " ") != want || !slices.Equal(slices.Compact(s.stored), []string{"0", "2", "5", "7"}) {
			t.Errorf("size %d: got %v and the events %v, want %s", size, got, s.stored, want)
		}
	}
}
