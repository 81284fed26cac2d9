package api

import (
	"context"
	"net/http"
	"time"

	"github.com/pushd/pushd/edge/auth"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// Presence knows which members are in which topics. Its errors are *[protocol.Error]
// values.
type Presence interface {
	// Enter adds a connection of a member to topics. After an error, it is in none of them. With [Entry.Tell], it
	// returns the members of each topic.
	Enter(ctx context.Context, e Entry) ([]Attendance, []protocol.PresenceList, error)
	List(ctx context.Context, topic, after string, limit int) (protocol.PresenceList, error)
	Count(ctx context.Context, topic string) (int, error)
	// UnconnectedBytes estimates the memory of the members that have no connection to this node: those in their grace
	// period, and those of other nodes. It must not block.
	UnconnectedBytes() int64
}

// Attendance is one connection's presence in one topic.
type Attendance interface {
	// Update replaces the member's info.
	Update(info []byte)
	// SetStatus replaces the member's status. JSON null clears it.
	SetStatus(status []byte)
	// Resync requests a change with Members, which arrives in order with the other changes.
	Resync()
	// Leave ends the presence after grace, unless the member has come back by then.
	Leave(grace time.Duration)
}

// Entry has the arguments of [Presence.Enter].
type Entry struct {
	Topics []string
	ID     string // "": the connection is no member, and only gets changes
	Info   []byte // nil keeps the member's info
	Status []byte // nil keeps the member's status; JSON null clears it
	// StatusSet is when the client set Status; zero means now.
	StatusSet time.Time
	// Capacity, unless 0, rejects a new member of a topic that has this many, and makes the
	// first lists complete.
	Capacity int
	Tell     func(*wire.PresenceChange) // gets each later change, and must not block; may be nil
}

type presenceAPI struct{ Presence }

// PresenceRoutes returns the route of a topic's members.
func PresenceRoutes(p Presence) []Route {
	return []Route{{
		Path: "/v1/topics/{topic}/presence", Guests: true, Permission: "pres on the topic", Methods: On(http.MethodGet, presenceAPI{p}.get),
		Options: Takes(http.MethodGet, "count_only", "after", "limit"),
	}}
}

// get answers GET /v1/topics/{topic}/presence?count_only=&after=&limit=.
func (a presenceAPI) get(w http.ResponseWriter, r *http.Request) error {
	q, err := ParseQuery(r)
	if err != nil {
		return err
	}
	limit := 0
	countOnly, err := ParseBool(q, "count_only")
	if err == nil && !countOnly {
		limit, err = ParseLimit(q.Get("limit"), protocol.MaxPageMembers)
	}
	if err != nil {
		return err
	}
	topic := r.PathValue("topic")
	if err := PrincipalOf(r).Require(auth.Presence, topic); err != nil {
		return err
	}
	list, err := MembersOf(r.Context(), a.Presence, topic, q.Get("after"), limit)
	if err != nil {
		return err
	}
	w.Header().Set("Cache-Control", "no-store")
	WriteBody(w, http.StatusOK, "application/json", append(wire.AppendPresence(nil, &list), '\n'))
	return nil
}

// MembersOf returns a page of a topic's members. If limit is 0, it returns only their
// number.
func MembersOf(ctx context.Context, p Presence, topic, after string, limit int) (list protocol.PresenceList, err error) {
	if err := protocol.CheckTopic(topic); err != nil {
		return list, err
	}
	if limit > 0 {
		return p.List(ctx, topic, after, limit)
	}
	list.Topic = topic
	list.Count, err = p.Count(ctx, topic)
	return list, err
}
