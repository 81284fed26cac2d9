package presencelog

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// Types of the events in a record.
const (
	recordJoined   = "joined"
	recordLeft     = "left"
	recordOccupied = "occupied" // the first member is about to join
	recordVacated  = "vacated"  // the last member has left
)

// entry is the payload of an event in a record.
type entry struct {
	Topic  string           `json:"topic"`
	Member *protocol.Member `json:"member,omitempty"`
	Count  int              `json:"count"` // behind this event
}

// record keeps one topic's record up to date. It stores events only directly after
// the offset that it has read, so that of two leaders at most one can store them.
type record struct {
	of     *Recorder
	topic  string
	name   string              // of the record
	summed bool                // see [Scheme.Record]
	seen   map[string]struct{} // who was there since this began
	sure   bool                // that all who are anywhere were, when it last looked

	// The state that the record describes, up to the offset last.
	last     uint64
	members  map[string]protocol.Member
	occupied bool
	sum      int                 // of a summed record
	expired  time.Time           // joins before this were recorded, but are not retained; zero: all are
	gone     map[string]struct{} // those whose leave is retained, while joins are not
}

func newRecord(of *Recorder, topic string) *record {
	name, summed := of.Scheme.Record(topic)
	return &record{of: of, topic: topic, name: name, summed: summed, seen: map[string]struct{}{}}
}

func (r *record) mine() bool {
	leader, _ := r.of.leader(r.name)
	return r.name != "" && leader == r.of.NodeID && r.of.Records(r.topic)
}

// step stores the missing events.
func (r *record) step(ctx context.Context, loaded *bool) error {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	if !*loaded {
		if err := r.load(ctx); err != nil {
			return err
		}
		*loaded = true
	}
	there, listed, all := r.of.Presence.RollCall(ctx, r.topic)
	return r.update(ctx, there.Members, listed, all)
}

// update stores the events that lead to a list of members. listed and all are those of [record.lacking].
func (r *record) update(ctx context.Context, there []protocol.Member, listed, all bool) error {
	r.sure = all
	r.recall(there)
	for {
		batch := r.lacking(there, listed, all)
		if len(batch) == 0 {
			return nil
		}
		if err := r.store(ctx, batch); err != nil {
			return err
		}
	}
}

// load reads the existing record.
func (r *record) load(ctx context.Context) error {
	*r = record{of: r.of, topic: r.topic, name: r.name, summed: r.summed, seen: r.seen, members: map[string]protocol.Member{}, gone: map[string]struct{}{}}
	info, err := r.of.Broker.Topic(ctx, r.name)
	if errors.Is(err, &protocol.Error{Code: protocol.NoSuchTopic}) {
		return nil
	}
	if err != nil {
		return err
	}
	if info.FirstOffset > 1 {
		r.last, r.expired = info.FirstOffset-1, time.Now().Add(-recordLag)
	}
	if err := r.read(ctx); err != nil {
		return err
	}
	if r.last < info.LastOffset { // the subscription may be behind, or the events may just have expired
		return fmt.Errorf("read %s up to offset %d of %d", r.name, r.last, info.LastOffset)
	}
	return nil
}

// read applies the retained events.
func (r *record) read(ctx context.Context) error {
	selector, err := protocol.ParseSelector(r.name)
	if err != nil {
		return err
	}
	sub, err := r.of.Broker.Subscribe([]protocol.Selector{selector}, wire.Start{Kind: wire.StartEarliest}, broker.SubscribeOptions{})
	if err != nil {
		return err
	}
	defer sub.Close()
	sub.Settle(ctx)
	for {
		b, err := sub.Pull(protocol.MaxPageEvents)
		if err != nil {
			return err
		}
		for _, item := range b.Items {
			if item.Event != nil {
				r.begins(&item.Event.Event)
				r.take(&item.Event.Event)
			}
		}
		if len(b.Items) == 0 && b.UpToDate {
			return nil
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if len(b.Items) == 0 {
			sub.Settle(ctx) // not up to date: pulling alone does not wait
		}
	}
}

// begins notes the time of the oldest retained event.
func (r *record) begins(e *protocol.Event) {
	if at := time.Unix(0, e.Time); at.Before(r.expired) {
		r.expired = at
	}
}

// recall adds members whose join events are no longer retained. Only those still present can be recalled, so the record
// misses the leave of such a member during a change of leader.
func (r *record) recall(there []protocol.Member) {
	for _, m := range there {
		if _, gone := r.gone[m.ID]; !gone && m.Since.Before(r.expired) {
			if r.occupied = true; !r.summed {
				r.members[m.ID] = m
			}
		}
	}
	r.expired, r.gone = time.Time{}, nil
}

// take applies an event of the record.
func (r *record) take(e *protocol.Event) {
	r.last = max(r.last, e.Offset)
	var v entry
	if json.Unmarshal(e.Data, &v) != nil {
		return
	}
	switch e.Type {
	case r.of.names.occupied:
		r.occupied = true
	case r.of.names.vacated:
		r.occupied, r.sum = false, 0
	case r.of.names.count:
		r.occupied, r.sum = true, v.Count
	case r.of.names.joined:
		r.members[v.Member.ID] = *v.Member
		delete(r.gone, v.Member.ID)
	case r.of.names.left:
		delete(r.members, v.Member.ID)
		delete(r.seen, v.Member.ID)
		if !r.expired.IsZero() {
			r.gone[v.Member.ID] = struct{}{}
		}
	}
}

// lacking returns the missing events, at most one batch. A missing member
// counts as departed only if the list is complete for it.
func (r *record) lacking(there []protocol.Member, listed, all bool) (out []protocol.Event) {
	count := len(r.members)
	add := func(kind string, m *protocol.Member) {
		if len(out) < protocol.MaxBatchEvents {
			out = append(out, r.event(kind, m, count))
		}
	}
	if len(there) > 0 && !r.occupied {
		add(r.of.names.occupied, nil)
	}
	if r.summed && len(there) > 0 {
		if count = sumOf(there); count > r.sum || 0 < count && count < r.sum && listed {
			add(r.of.names.count, nil)
		}
		return out
	}
	here := make(map[string]struct{}, len(there))
	for i := range there {
		m := &there[i]
		here[m.ID], r.seen[m.ID] = struct{}{}, struct{}{}
		if _, known := r.members[m.ID]; !known {
			count++
			add(r.of.names.joined, m)
		}
	}
	for id, m := range r.members {
		_, still := here[id]
		_, seen := r.seen[id]
		if !still && (all || listed && seen) {
			count--
			m.Connections, m.Nodes = 0, []string{}
			add(r.of.names.left, &m)
		}
	}
	if all && len(there) == 0 && r.occupied {
		add(r.of.names.vacated, nil)
	}
	return out
}

func sumOf(members []protocol.Member) (sum int) {
	for i := range members {
		if info := members[i].Info; len(info) > 0 {
			n, _ := strconv.Atoi(string(info)) // other values add nothing
			sum += n
		}
	}
	return sum
}

func (r *record) event(kind string, m *protocol.Member, count int) protocol.Event {
	data, err := json.Marshal(entry{r.topic, m, count})
	if err != nil {
		panic(fmt.Sprintf("presencelog: encoding an entry of %s: %v", r.name, err))
	}
	return protocol.Event{Topic: r.name, Type: kind, ContentType: "application/json", Data: data}
}

// store appends some events, from the first on, and applies those that were stored.
func (r *record) store(ctx context.Context, events []protocol.Event) error {
	stored, err := r.of.Broker.AppendAsLeader(ctx, r.last, events)
	for _, e := range events[:stored] {
		e.Offset = r.last + 1
		r.take(&e)
	}
	return err
}
