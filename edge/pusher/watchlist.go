package pusher

import (
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/pushd/pushd/edge/api"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

const (
	online  = "online"
	offline = "offline"
)

// watchlist tells a connection when other users go online or offline.
type watchlist struct {
	client *client
	topics []string // of the watched users
	told   []string // the status that the client has for each; nil until the sign-in has succeeded
	cut    bool     // the list exceeded the limit

	mu     sync.Mutex // guards status
	status []string   // of each topic; "" while it is unknown
}

// newWatchlist returns nil for an empty list. It omits IDs that could not sign in.
func newWatchlist(c *client, ids []userID) *watchlist {
	if len(ids) == 0 {
		return nil
	}
	w := &watchlist{client: c, cut: len(ids) > maxWatchlist}
	for _, id := range ids[:min(len(ids), maxWatchlist)] {
		if topic, err := topicOf(c.app.id, userPrefix+string(id)); err == nil && !slices.Contains(w.topics, topic) {
			w.topics = append(w.topics, topic)
		}
	}
	w.status = make([]string, len(w.topics))
	return w
}

func statusOf(members int) string {
	if members > 0 {
		return online
	}
	return offline
}

func (w *watchlist) watch(ctx context.Context, p api.Presence) ([]api.Attendance, error) {
	watches, lists, err := p.Enter(ctx, api.Entry{Topics: w.topics, Tell: w.changed})
	w.mu.Lock()
	defer w.mu.Unlock()
	for i, list := range lists {
		if w.status[i] == "" { // a change is newer than the list
			w.status[i] = statusOf(list.Count)
		}
	}
	return watches, err
}

func (w *watchlist) changed(c *wire.PresenceChange) {
	w.mu.Lock()
	w.status[slices.Index(w.topics, c.Topic)] = statusOf(c.Count)
	w.mu.Unlock()
	w.client.post(w.send)
}

// start sends the status of all users.
func (w *watchlist) start() {
	if w.cut {
		w.client.reject(codeWatchlistCut, protocol.BadRequest.Errorf("the watchlist is too long; only its first %d users are watched", maxWatchlist))
	}
	w.told = make([]string, len(w.topics))
	w.send()
}

// send sends what the client does not know yet.
func (w *watchlist) send() {
	news := map[string][]string{}
	w.mu.Lock()
	for i, told := range w.told {
		if status := w.status[i]; status != told {
			w.told[i] = status
			news[status] = append(news[status], quote(strings.TrimPrefix(channelOf(w.topics[i]), userPrefix)))
		}
	}
	w.mu.Unlock()
	var events []string
	for _, status := range []string{online, offline} {
		if ids := news[status]; ids != nil {
			events = append(events, `{"name":"`+status+`","user_ids":[`+strings.Join(ids, ",")+`]}`)
		}
	}
	if events != nil {
		w.client.push(frame{event: "pusher_internal:watchlist_events", data: `{"events":[` + strings.Join(events, ",") + `]}`}.append(nil))
	}
}
