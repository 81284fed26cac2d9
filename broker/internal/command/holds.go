package command

import (
	"encoding/binary"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// versionHolds is added to version 1 or 2 of an entry that ends with a part about holds: the rooms of a publish, or the
// holders of a policy change. Such an entry may have extended events.
const versionHolds = 4

const (
	maxHolders        = 1 << 20 // of one change; more than the catalog can hold
	maxHolderTopics   = 1 << 16
	maxHolderIDBytes  = 255
	maxWhenFullLength = 32
)

// Room limits what one log entry may add to a topic that is nearly full. The leader decides it, because replicas differ
// in what they retain at one log index. Duplicates and the topic's end need no room.
type Room struct {
	Topic      string
	LastOffset uint64 // the highest offset that an event may get
	Bytes      uint64 // the topic is full once the entry has added this much to it
}

// AppendRooms completes a publish command, after its proposals.
func AppendRooms(entry []byte, rooms []Room) []byte {
	entry[0] = baseVersion(entry[0]) + versionNumbered
	entry = binary.AppendUvarint(entry, uint64(len(rooms)))
	for _, room := range rooms {
		entry = wire.AppendUvarints(wire.AppendBytes(entry, room.Topic), room.LastOffset, room.Bytes)
	}
	return entry
}

// baseVersion returns the version, 1 or 2, whose head an entry has.
func baseVersion(v byte) byte { return (v-1)%2 + 1 }

func readRooms(r *wire.BinaryReader) []Room {
	rooms := make([]Room, r.Count(MaxEvents, 3))
	for i := range rooms {
		rooms[i] = Room{r.Text(protocol.MaxTopicBytes), r.Uvarint(), r.Uvarint()}
	}
	return rooms
}

// EachTopic visits the topic of each proposal of a well-formed publish command, with the proposal's encoded size. The
// topic is a part of the entry.
func EachTopic(entry []byte, visit func(topic []byte, size int)) {
	r := wire.NewBinaryReader(entry[2:])
	if r.Uvarint(); baseVersion(entry[0]) == versionMakesID {
		r.Fixed64()
	}
	for range r.Count(MaxEvents, MinProposalBytes) {
		before := len(r.Rest())
		skipConditions(r)
		event := *r
		r.SkipEvent()
		visit(event.Bytes(protocol.MaxTopicBytes), before-len(r.Rest()))
	}
}

// Holder is a reader whose unfinished events the default limits keep. As an edit, it replaces the holder with the same
// ID, or removes it if Topics is empty.
type Holder struct {
	ID     string
	Topics []string
}

// appendHolds encodes what a change has beyond the fields of [RulesWithoutHolds].
func (c *PolicyChange) appendHolds(dst []byte) []byte {
	for _, e := range c.Edits {
		dst = wire.AppendBytes(dst, e.Policy.WhenFull)
	}
	dst = binary.AppendUvarint(dst, uint64(len(c.Holders)))
	for _, h := range c.Holders {
		dst = binary.AppendUvarint(wire.AppendBytes(dst, h.ID), uint64(len(h.Topics)))
		for _, topic := range h.Topics {
			dst = wire.AppendBytes(dst, topic)
		}
	}
	return dst
}

func (c *PolicyChange) readHolds(r *wire.BinaryReader) {
	for i := range c.Edits {
		c.Edits[i].Policy.WhenFull = string(r.Bytes(maxWhenFullLength))
	}
	for range r.Count(maxHolders, 2) {
		h := Holder{ID: string(r.Bytes(maxHolderIDBytes))}
		for range r.Count(maxHolderTopics, 2) {
			h.Topics = append(h.Topics, string(r.Bytes(protocol.MaxTopicBytes)))
		}
		c.Holders = append(c.Holders, h)
	}
}
