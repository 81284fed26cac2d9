package command

import (
	"errors"
	"reflect"
	"testing"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/internal/consumer"
	"github.com/pushd/pushd/broker/internal/lanes"
	"github.com/pushd/pushd/broker/internal/scheduled"
	"github.com/pushd/pushd/protocol"
)

// Parts of the frozen entries.
const (
	idKeyBytes    = "\x63\x00\x00\x00\x00\x00\x00\x00"
	eventBytes    = "\x01a\x02\x03\x01i\x04\x01t\x00" + "\x01\x01h\x01v" + "\x01d"
	extendedBytes = "\x01a\x00\x00\x00\x00\x00\x00" + "\x40\x01\x03ann" + "\x01d"
	roomBytes     = "\x01\x01a\x05\x06"
	editBytes     = "\x02" + "\x00\x01a\x021h\x03log\x05\x06" + "\x01\x01b\x00\x00\x00\x00"
	holdBytes     = "\x06reject\x00" + "\x02\x01w\x01\x02**\x01x\x00"

	conditionalBytes = "\x07" + "\x08" + "\x01p\x01\x02" + eventBytes
	endBytes         = "\x08" + extendedBytes
	stepBytes        = "\x11" + "\x02\x01k\x05\x06" + eventBytes
	batchBytes       = "\x20" + "\x09\x00\x00\x00\x00\x00\x00\x00\x02\x01" + eventBytes
)

var (
	frozenEvent    = protocol.Event{Topic: "a", Offset: 2, Epoch: 3, ID: "i", Time: 4, Type: "t", Headers: []protocol.Header{{Name: "h", Value: "v"}}, Data: []byte("d")}
	frozenExtended = protocol.Event{Topic: "a", Sender: "ann", End: true, Data: []byte("d")}
	frozenRooms    = []Room{{"a", 5, 6}}

	conditionalProposal = Proposal{Event: frozenEvent, Named: true, IfMatch: new(uint64(8)), Producer: &protocol.Producer{ID: "p", Epoch: 1, Seq: 2}}
	endProposal         = Proposal{Event: frozenExtended}
	stepProposal        = Proposal{Event: frozenEvent, Named: true, Step: &scheduled.Step{Action: scheduled.StoreAfter, Key: "k", Time: 5, Limit: 6}}
	batchProposal       = Proposal{Event: frozenEvent, Batch: &lanes.Batch{Lane: 9, Number: 2, Events: 1}}
)

func publishOf(key uint64, rooms []Room, proposals ...Proposal) Command {
	return Command{Kind: Publish, Time: 7, IDKey: key, Proposals: proposals, Rooms: rooms}
}

func changeOf(rules Rules) Command {
	c := PolicyChange{Sequence: 3, Revision: 9, Suspended: true, Rules: rules, Edits: []catalog.PolicyEdit{
		{Policy: protocol.Policy{Pattern: "a", MaxAge: "1h", Presence: "log", MaxEvents: 5, MaxBytes: 6}},
		{Policy: protocol.Policy{Pattern: "b"}, Delete: true},
	}}
	if rules != RulesWithoutHolds {
		c.Edits[0].Policy.WhenFull, c.Holders = protocol.WhenFullReject, []Holder{{"w", []string{"**"}}, {ID: "x"}}
	}
	return Command{Kind: SetPolicies, Policies: c}
}

// frozenEntries has every version of every kind that a release has written. encode is nil for those that are only read.
var frozenEntries = []struct {
	entry  string
	want   Command
	encode func(c *Command) []byte
}{
	{"\x01\x01\x07\x01" + conditionalBytes, publishOf(0, nil, conditionalProposal), nil},
	{"\x02\x01\x07" + idKeyBytes + "\x01" + conditionalBytes, publishOf(99, nil, conditionalProposal), nil},
	{"\x03\x01\x07\x01" + endBytes, publishOf(0, nil, endProposal), nil},
	{"\x04\x01\x07" + idKeyBytes + "\x01" + endBytes, publishOf(99, nil, endProposal), nil},
	{"\x05\x01\x07\x01" + endBytes + roomBytes, publishOf(0, frozenRooms, endProposal), nil},
	{"\x06\x01\x07" + idKeyBytes + "\x01" + endBytes + roomBytes, publishOf(99, frozenRooms, endProposal), nil},
	{"\x09\x01\x07\x01" + stepBytes + "\x00", publishOf(0, []Room{}, stepProposal), nil},
	{"\x0a\x01\x07" + idKeyBytes + "\x02" + endBytes + stepBytes + roomBytes, publishOf(99, frozenRooms, endProposal, stepProposal), nil},
	{"\x0b\x01\x07\x01" + batchBytes + "\x00", publishOf(0, []Room{}, batchProposal), encodePublish},
	{
		"\x0c\x01\x07" + idKeyBytes + "\x04" + batchBytes + conditionalBytes + endBytes + stepBytes + roomBytes,
		publishOf(99, frozenRooms, batchProposal, conditionalProposal, endProposal, stepProposal), encodePublish,
	},
	{"\x01\x02\x07\x01a", Command{Kind: Delete, Time: 7, Topic: "a"}, func(c *Command) []byte { return EncodeDelete(c.Time, c.Topic) }},
	{
		"\x01\x03\x07\x01" + "\x01\x01w\x02" + "\x05\x09\x00\x00\x00\x00",
		Command{Kind: Consumers, Time: 7, Consumers: []consumer.Change{{Kind: consumer.Put, ID: "w", Epoch: 2, State: []byte{9, 0, 0, 0, 0}}}},
		func(c *Command) []byte { return EncodeConsumers(c.Time, c.Consumers) },
	},
	{
		"\x01\x0a\x07\x01\x01a\x02\x03",
		Command{Kind: Forget, Time: 7, Unused: []UnusedTopic{{"a", 2, 3}}},
		func(c *Command) []byte { return EncodeForget(c.Time, c.Unused) },
	},
	{
		"\x01\x0b\x07\x02\x03\x04",
		Command{Kind: CompareChecksum, Time: 7, Checksum: Checksum{2, 3, 4}},
		func(c *Command) []byte { return EncodeChecksum(c.Time, c.Checksum) },
	},
	{"\x01\x0c\x07\x08\x01" + eventBytes, Command{Kind: Restore, Time: 7, Backup: BackupPart{8, []protocol.Event{frozenEvent}}}, nil},
	{
		"\x03\x0c\x07\x08\x01" + extendedBytes,
		Command{Kind: Restore, Time: 7, Backup: BackupPart{8, []protocol.Event{frozenExtended}}},
		func(c *Command) []byte { return EncodeRestore(c.Time, &c.Backup) },
	},
	{"\x01\x0d\x07\xac\x02", Command{Kind: LoseQuorum, Time: 7, Leap: 300}, nil}, // the writer chooses the leap
	{"\x01\x0e\x00\x03\x09\x01" + editBytes, changeOf(RulesWithoutHolds), encodeChange},
	{"\x05\x0e\x00\x03\x09\x01" + editBytes + holdBytes, changeOf(RulesWithoutTrims), encodeChange},
	{"\x07\x0e\x00\x03\x09\x01" + editBytes + holdBytes, changeOf(RulesWithTrims), encodeChange},
	{
		"\x07\x0f\x00\x03\x02\x01a\x05\x03b.c\xac\x02",
		Command{Kind: TrimTopics, Trim: Trim{Sequence: 3, Topics: []TrimmedTopic{{"a", 5}, {"b.c", 300}}}},
		func(c *Command) []byte { return c.Trim.Encode() },
	},
	{
		"\x09\x10\x07\x02\x03",
		Command{Kind: PublishDue, Time: 7, Due: scheduled.Budget{Events: 2, Bytes: 3}},
		func(c *Command) []byte { return EncodePublishDue(c.Time, c.Due.Events, c.Due.Bytes) },
	},
	{
		"\x01\x11\x07\x01a\x02\x02\x03\x04",
		Command{Kind: EraseEvents, Time: 7, Erase: Erase{"a", 2, []uint64{3, 4}}},
		func(c *Command) []byte { return c.Erase.Encode(c.Time) },
	},
	{"\x01\x12\x07\x05", Command{Kind: ForgetIDs, Time: 7, Since: 5}, func(c *Command) []byte { return EncodeForgetIDs(c.Time, c.Since) }},
	{
		"\x01\x14\x00\x03\x04\x02\x05\x06",
		Command{Kind: Split, Split: SplitStep{SplitCommit, 4, catalog.Split{Child: 2, Position: 5, Attempt: 6}}},
		func(c *Command) []byte { return c.Split.Encode() },
	},
}

func encodeChange(c *Command) []byte { return c.Policies.Encode() }

func encodePublish(c *Command) []byte {
	entry := AppendPublishHead(nil, c.Time, c.IDKey, len(c.Proposals))
	for i := range c.Proposals {
		entry = AppendProposal(entry, &c.Proposals[i])
	}
	return AppendRooms(entry, c.Rooms)
}

func TestEveryReleasedEntryKeepsItsBytes(t *testing.T) {
	for _, c := range frozenEntries {
		if got, err := Decode([]byte(c.entry), nil); err != nil || !reflect.DeepEqual(got, c.want) {
			t.Errorf("version %d, kind %d: got %+v, %v, want %+v", c.entry[0], c.entry[1], got, err, c.want)
		}
		if c.encode == nil {
			continue
		}
		if got := string(c.encode(&c.want)); got != c.entry {
			t.Errorf("got the entry %q, want %q", got, c.entry)
		}
	}
}

func TestAnUnknownVersionOrKindStopsAReplica(t *testing.T) {
	for _, entry := range [][]byte{{0, byte(Delete), 7}, {newestVersion + 1, byte(Delete), 7}, {1, 255, 7}} {
		if _, err := Decode(entry, nil); !errors.Is(err, ErrNewer) {
			t.Errorf("%x: got %v, want %v", entry, err, ErrNewer)
		}
	}
}
