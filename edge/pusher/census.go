package pusher

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/pushd/pushd/protocol"
)

// question is a request to every node about its own connections.
type question struct {
	App       string   `json:"app,omitempty"`
	Topics    []string `json:"topics,omitempty"` // describe these channels
	List      bool     `json:"list,omitempty"`   // or all whose name starts with Prefix
	Prefix    string   `json:"prefix,omitempty"`
	Members   bool     `json:"members,omitempty"`   // include their user IDs
	Stats     bool     `json:"stats,omitempty"`     // return the figures of all apps
	Terminate string   `json:"terminate,omitempty"` // close this user's connections

	partial bool // the asking node accepts a result without the silent nodes
}

// census is the response of one node, or the sum of several.
type census struct {
	Channels map[string]usage `json:"channels,omitempty"` // occupied ones, by topic
	Stats    map[string]Stats `json:"stats,omitempty"`
	TooLarge bool             `json:"too_large,omitempty"`
}

type usage struct {
	Subscriptions int      `json:"n"`
	Members       []string `json:"m,omitempty"`
}

// size estimates the length in JSON.
func (u usage) size() int {
	n := len(`"":{"n":1000,"m":[]},`)
	for _, id := range u.Members {
		n += len(id) + len(`"",`)
	}
	return n
}

// Answer responds to another node's call of [Options.Ask].
func (s *Service) Answer(request []byte) ([]byte, error) {
	var q question
	if err := json.Unmarshal(request, &q); err != nil {
		return nil, protocol.BadJSON.Errorf("query about Pusher connections: %v", err)
	}
	return json.Marshal(s.answer(q))
}

func (s *Service) answer(q question) *census {
	own := &census{Channels: map[string]usage{}}
	if q.Stats {
		own.Stats = s.Stats()
	}
	a := s.app(q.App)
	if a == nil {
		return own
	}
	for _, c := range a.registry.connectionsOf(q.Terminate) {
		c.post(func() { c.terminate(q.Terminate) })
	}
	if q.List {
		q.Topics = slices.DeleteFunc(a.registry.topics(), func(topic string) bool {
			channel := channelOf(topic)
			return isUser(channel) || !strings.HasPrefix(channel, q.Prefix)
		})
	}
	size := 0
	for _, topic := range q.Topics {
		if u := a.registry.usage(topic, q.Members); u.Subscriptions > 0 {
			own.Channels[topic] = u
			if size += len(topic) + u.size(); size > maxCensusBytes {
				return &census{TooLarge: true}
			}
		}
	}
	return own
}

// survey sums the responses of all nodes, and names the living nodes that gave none.
func (s *Service) survey(ctx context.Context, q question) (total *census, missing []string) {
	if q.partial {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, partialTimeout)
		defer cancel()
	}
	total = &census{Channels: map[string]usage{}, Stats: map[string]Stats{}}
	total.add(s.answer(q))
	request, _ := json.Marshal(q) // it has only strings and booleans
	responses, missing := s.options.Ask(ctx, request)
	for _, response := range responses {
		var part census
		if err := json.Unmarshal(response, &part); err != nil {
			missing = append(missing, "(invalid response)")
		}
		total.add(&part)
	}
	return total, missing
}

func (c *census) add(part *census) {
	c.TooLarge = c.TooLarge || part.TooLarge
	for id, stats := range part.Stats {
		c.Stats[id] = c.Stats[id].plus(stats)
	}
	for topic, u := range part.Channels {
		sum := c.Channels[topic]
		members := append(sum.Members, u.Members...)
		slices.Sort(members)
		c.Channels[topic] = usage{sum.Subscriptions + u.Subscriptions, slices.Compact(members)}
	}
}

// ask requires a complete census unless q is partial, because Pusher's responses cannot mark an incomplete one.
func (r *request) ask(q question) (*census, error) {
	q.App = r.app.id
	total, missing := r.app.service.survey(r.Context(), q)
	switch {
	case len(missing) > 0 && !q.partial:
		return total, protocol.Overloaded.Errorf("no response from node %s; retry", strings.Join(missing, ", "))
	case total.TooLarge:
		return total, errTooManyChannels()
	}
	return total, nil
}

func errTooManyChannels() error {
	return protocol.TooManyTopics.Errorf("the response would be too large; ask for fewer channels, for example with filter_by_prefix")
}
