package consumer

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// Consumer is a named reader whose progress is replicated with the partition that it reads.
type Consumer struct {
	ID    string
	Epoch uint64 // raised when the consumer starts over: progress of an older epoch is ignored
	Made  int64  // nanoseconds since 1970, by the log's time
	State State
}

// State is a consumer's progress in one partition. The consumer has finished all events up to Floor, except those in
// Open. Applying a state twice does no harm.
type State struct {
	Floor   uint64
	Until   uint64      // position at which the consumer ends; 0: never
	Hold    int64       // no deliveries before this time, at the request of the endpoint; milliseconds since 1970
	Failing int64       // milliseconds since 1970; every attempt since then has failed; 0: the endpoint works
	Open    []OpenEvent // by position

	Gaps    []protocol.Gap // that no pull has reported yet
	Partial bool           // Open lists only what has changed since the previous state; never set in a state that was read

	Redelivery Redelivery // zero unless the consumer reads dead letters
}

// OpenEvent is an event at or before the floor that the consumer has not finished. If workers pull the events, First
// identifies the latest lease, and more Tries than Attempts mean that it lasts until Next.
type OpenEvent struct {
	Position uint64
	Topic    string // if set, all later events of the topic up to the floor are open, too
	Attempts uint64 // that failed
	First    int64  // milliseconds since 1970 of the first of them; 0: none
	Next     int64  // milliseconds since 1970 when to try again
	Tries    uint64 // all attempts, those under way included; at least Attempts
	Backoff  bool   // Next is the end of a backoff, and not of an explicit delay; only in a partition with holds
	Finished bool   // in a partial state: the event is no longer open
}

// GoBack returns the state of a consumer that goes back to a start. What it had not finished stays open, even if the start
// is later.
func (s State) GoBack(start State) State {
	open := slices.Concat(start.Open, s.Open)
	slices.SortFunc(open, func(a, b OpenEvent) int { // of the same event, the one that stands for later ones comes first
		return cmp.Or(cmp.Compare(a.Position, b.Position), cmp.Compare(b.Topic, a.Topic))
	})
	s.Floor, s.Open = min(s.Floor, start.Floor), nil
	covered, last := map[string]bool{}, uint64(0)
	for _, o := range open {
		if o.Position > s.Floor {
			break
		}
		if len(s.Open) == MaxOpenEvents {
			s.Floor = o.Position - 1
			break
		}
		if o.Position != last && !covered[o.Topic] {
			s.Open, last = append(s.Open, o), o.Position
			covered[o.Topic] = o.Topic != ""
		}
	}
	return s
}

const (
	MaxOpenEvents    = 2048   // events at or before its floor that a consumer may have open in one partition
	MaxGaps          = 512    // of one state
	MaxChanges       = 1024   // changes of consumers in one log entry
	maxConsumers     = 40_000 // of one partition
	maxIDBytes       = 255
	maxConsumerState = 1 << 20 // bytes
)

// ReservedOpenEvents is how many events a parallel consumer may have open beyond [MaxOpenEvents], one for each topic.
const ReservedOpenEvents = 512

// flags of an encoded OpenEvent.
const (
	openTopic = 1 << iota // a topic follows
	openTried             // attempts, times and tries follow
	openFinished
)

// Sections that may follow the open events.
const (
	sectionGaps       = 1
	sectionPatch      = 2 // a later, partial state
	sectionRedelivery = 3
)

// statusBits is how far the encoded number of tries is shifted. Old states have an HTTP status in the
// bits below, which no node reads. statusBackoff is no HTTP status.
const (
	statusBits    = 10
	statusBackoff = 1
)

// AppendState writes the binary form.
func AppendState(dst []byte, s *State) []byte {
	dst = wire.AppendUvarints(dst, s.Floor, s.Until, uint64(s.Hold), uint64(s.Failing), uint64(len(s.Open)))
	last := uint64(0)
	for i := range s.Open {
		dst = appendOpenEvent(dst, &s.Open[i], last)
		last = s.Open[i].Position
	}
	if len(s.Gaps) > 0 {
		dst = binary.AppendUvarint(append(dst, sectionGaps), uint64(len(s.Gaps)))
	}
	for _, g := range s.Gaps {
		dst = wire.AppendBytes(wire.AppendUvarints(wire.AppendBytes(dst, g.Topic), g.Epoch, g.From, g.To), g.Reason)
	}
	return appendRedelivery(dst, &s.Redelivery)
}

func appendOpenEvent(dst []byte, o *OpenEvent, last uint64) []byte {
	dst = binary.AppendUvarint(append(dst, openTopic*wire.Bit(o.Topic != "")|openTried*wire.Bit(o.Tries > 0)|openFinished*wire.Bit(o.Finished)), o.Position-last)
	if o.Topic != "" {
		dst = wire.AppendBytes(dst, o.Topic)
	}
	if o.Tries > 0 {
		dst = wire.AppendUvarints(dst, o.Attempts, uint64(o.First), uint64(o.Next), o.Tries<<statusBits|statusBackoff*uint64(wire.Bit(o.Backoff)))
	}
	return dst
}

// ReadState reads the binary form, and applies the patches that follow it. b must contain nothing else.
func ReadState(b []byte) (s State, err error) {
	var versions []OpenEvent
	s, err = readPatched(wire.NewBinaryReader(b), func(o OpenEvent) { versions = append(versions, o) })
	slices.SortStableFunc(versions, func(a, b OpenEvent) int { return cmp.Compare(a.Position, b.Position) })
	s.Open = versions[:0]
	for i, o := range versions {
		if latest := i+1 == len(versions) || versions[i+1].Position != o.Position; latest && !o.Finished {
			s.Open = append(s.Open, o)
		}
	}
	if len(s.Open) == 0 {
		s.Open = nil
	}
	return s, err
}

// isState reports whether [ReadState] accepts b. Every replica checks every change, so it keeps no open event.
func isState(b []byte) bool {
	_, err := readPatched(wire.NewSharedReader(b), func(OpenEvent) {})
	return err == nil
}

// readPatched reads a state and its patches. It passes their open events to visit, and returns the rest of the last one.
func readPatched(r *wire.BinaryReader, visit func(OpenEvent)) (s State, err error) {
	s, err = readState(r, visit)
	for err == nil && len(r.Rest()) > 0 {
		if r.Byte() != sectionPatch {
			return s, wire.ErrBinary
		}
		s, err = readState(r, visit)
	}
	return s, err
}

func readState(r *wire.BinaryReader, visit func(OpenEvent)) (s State, err error) {
	s.Floor, s.Until, s.Hold, s.Failing = r.Uvarint(), r.Uvarint(), int64(r.Uvarint()), int64(r.Uvarint())
	last := uint64(0)
	for range r.Count(MaxOpenEvents+ReservedOpenEvents, 2) {
		flags := r.Byte()
		o := OpenEvent{Position: last + r.Uvarint(), Finished: flags&openFinished != 0}
		if o.Position <= last {
			return s, wire.ErrBinary
		}
		if flags&openTopic != 0 {
			o.Topic = r.Text(protocol.MaxTopicBytes)
		}
		if flags&openTried != 0 {
			o.Attempts, o.First, o.Next = r.Uvarint(), int64(r.Uvarint()), int64(r.Uvarint())
			tries := r.Uvarint()
			o.Tries, o.Backoff = max(o.Attempts, tries>>statusBits), tries%(1<<statusBits) == statusBackoff
		}
		visit(o)
		last = o.Position
	}
	if rest := r.Rest(); len(rest) > 0 && rest[0] == sectionGaps {
		r.Byte()
		for range r.Count(MaxGaps, 5) {
			s.Gaps = append(s.Gaps, protocol.Gap{Topic: r.Text(protocol.MaxTopicBytes), Epoch: r.Uvarint(), From: r.Uvarint(), To: r.Uvarint(), Reason: protocol.GapReason(r.Text(maxIDBytes))})
		}
	}
	if rest := r.Rest(); len(rest) > 0 && rest[0] == sectionRedelivery {
		r.Byte()
		s.Redelivery = readRedelivery(r)
	}
	return s, r.Err()
}

// Entry is a consumer as a partition stores it. Its state stays encoded, since it is rarely read.
type Entry struct {
	Epoch uint64
	Made  int64
	State []byte
}

// patch appends a partial state, so that its cost does not depend on the number of open events. The leader sends a whole
// state from time to time.
func (e *Entry) patch(partial []byte) {
	if e.State = append(append(e.State, sectionPatch), partial...); len(e.State) > maxConsumerState {
		merged, _ := ReadState(e.State) // Apply has checked each part
		e.State = AppendState(nil, &merged)
	}
}

// Change is one change in a consumers command.
type Change struct {
	Kind  ChangeKind
	ID    string
	Epoch uint64
	State []byte
}

type ChangeKind byte

const (
	Put      ChangeKind = 1 // create it, or start over in a higher epoch
	Progress ChangeKind = 2 // replace its state, in the same epoch only
	Delete   ChangeKind = 3
	Patch    ChangeKind = 4 // apply a partial state, in the same epoch only
)

func ReadConsumerChanges(r *wire.BinaryReader) []Change {
	changes := make([]Change, r.Count(MaxChanges, 4))
	for i := range changes {
		changes[i] = Change{ChangeKind(r.Byte()), r.Text(maxIDBytes), r.Uvarint(), r.Bytes(maxConsumerState)}
	}
	return changes
}

// Set holds a partition's consumers by id.
type Set map[string]*Entry

// Apply applies changes. now is the time of the log. It returns the last refusal, nil if there was none.
func (cs Set) Apply(changes []Change, now int64) (refused error) {
	for _, change := range changes {
		c := cs[change.ID]
		if change.Kind != Delete && !isState(change.State) {
			continue // no node could decode the state
		}
		switch {
		case change.Kind == Delete && c != nil && (change.Epoch == 0 || c.Epoch <= change.Epoch):
			delete(cs, change.ID)
		case change.Kind == Progress && c != nil && c.Epoch == change.Epoch:
			c.State = slices.Clone(change.State)
		case change.Kind == Patch && c != nil && c.Epoch == change.Epoch:
			c.patch(change.State)
		case change.Kind == Put && c == nil && len(cs) >= maxConsumers:
			refused = protocol.Conflict.Errorf("the partition has reached its limit of %d consumers", maxConsumers)
		case change.Kind == Put && (c == nil || c.Epoch < change.Epoch):
			cs[change.ID] = &Entry{change.Epoch, now, slices.Clone(change.State)}
		}
	}
	return refused
}

// Get returns a consumer.
func (cs Set) Get(id string) (c Consumer, ok bool) {
	e := cs[id]
	if e == nil {
		return c, false
	}
	state, err := ReadState(e.State)
	return Consumer{ID: id, Epoch: e.Epoch, Made: e.Made, State: state}, err == nil // Apply refuses a state that can not be decoded
}

// List returns the consumers by id.
func (cs Set) List() (list []Consumer) {
	for _, id := range slices.Sorted(maps.Keys(cs)) {
		if c, ok := cs.Get(id); ok {
			list = append(list, c)
		}
	}
	return list
}

// Append writes the consumers for a snapshot.
func (cs Set) Append(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(cs)))
	for _, id := range slices.Sorted(maps.Keys(cs)) { // the same bytes at every replica
		c := cs[id]
		dst = wire.AppendUvarints(wire.AppendBytes(dst, id), c.Epoch, uint64(c.Made))
		dst = wire.AppendBytes(dst, c.State)
	}
	return dst
}

// Read adds the consumers that Append has written.
func (cs Set) Read(r *wire.BinaryReader) {
	for range r.Count(maxConsumers, 4) {
		id := r.Text(maxIDBytes)
		cs[id] = &Entry{r.Uvarint(), int64(r.Uvarint()), slices.Clone(r.Bytes(maxConsumerState))}
	}
}
