package command

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/pushd/pushd/broker/internal/consumer"
	"github.com/pushd/pushd/broker/internal/lanes"
	"github.com/pushd/pushd/broker/internal/leap"
	"github.com/pushd/pushd/broker/internal/scheduled"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// A command is one entry of a partition's log: what every replica applies. It has a version, a kind, the leader's time
// in nanoseconds since 1970, and the fields of its kind.
const (
	version        = 1
	versionMakesID = 2 // a publish; the key for generated event ids follows the time
	newestVersion  = versionInheritance
)

const (
	MaxEvents = 1024 // events of one log entry
	// MinProposalBytes is the size of a proposal without an id and data, for a topic of one letter.
	MinProposalBytes = 11
	MaxForgotten     = 4096     // topics in one log entry that forgets them
	maxDetailBytes   = 12 << 20 // of an error that one node tells another
)

// ErrNewer says that a newer pushd has written the entry.
var ErrNewer = errors.New("the log was written by a newer version of pushd")

type Kind byte

const (
	Publish         Kind = 1  // count, proposals
	Delete          Kind = 2  // topic
	Consumers       Kind = 3  // count, changes of consumers
	Forget          Kind = 10 // count, then name, epoch and last position of topics
	CompareChecksum Kind = 11 // first position, size and checksum of a full segment
	Restore         Kind = 12 // number of the restore, count, events with their offsets and times
	LoseQuorum      Kind = 13 // how far positions leap
	SetPolicies     Kind = 14 // a change of the retention policies; its time is 0
)

// flags of a proposal.
const (
	flagNamed    = 1 << iota // the publisher has chosen the event's id
	flagIfMatch              // the expected last offset follows
	flagProducer             // a producer's id, epoch and sequence number follow
	flagMakeID               // the event has no id yet
	flagStep                 // a step follows
	flagBatch                // the lane, number and size of a batch follow
)

// Proposal is one publish as the log carries it.
type Proposal struct {
	// Event.Offset is not an offset yet. It is a random number that identifies this publish, or 0 if the publish is
	// sent only once. With it, a replica can tell apart a retry, which a node sends if it got no answer, and a
	// duplicate from the publisher.
	//
	// If the event has no id, all replicas generate the same one when they store it.
	Event    protocol.Event
	Named    bool               // the publisher has chosen the id, which replicas have to remember
	IfMatch  *uint64            // store only if this is the topic's last offset; nil: in any case
	Producer *protocol.Producer // nil: the publisher does not number its events

	// Step, unless nil, changes the topic's pending events instead of publishing. The Time of its [Result] is the due
	// time, and the Offset is 1 if the key was pending.
	Step *scheduled.Step

	// Batch, unless nil, numbers this proposal and some that follow it, so that replicas apply them once.
	Batch *lanes.Batch
}

// IsRepeatable reports whether replicas recognise a second copy of the event.
func (p *Proposal) IsRepeatable() bool { return p.Named || p.Producer != nil || p.Event.End }

// IsPublish reports whether a number identifies this publish. An event that was stored with that number is then no
// duplicate: its node has only sent the publish again.
func (p *Proposal) IsPublish(number uint64) bool { return number != 0 && number == p.Event.Offset }

// Size returns about how many bytes the proposal takes in the log.
func (p *Proposal) Size() int {
	n := 64 + len(p.Event.Topic) + len(p.Event.ID) + len(p.Event.Type) + len(p.Event.ContentType) + len(p.Event.Sender) + len(p.Event.Data)
	if p.Step != nil {
		n += 16 + len(p.Step.Key)
	}
	for _, h := range p.Event.Headers {
		n += len(h.Name) + len(h.Value) + 4
	}
	return n
}

func AppendProposal(dst []byte, p *Proposal) []byte {
	dst = append(dst, flagNamed*wire.Bit(p.Named)|flagIfMatch*wire.Bit(p.IfMatch != nil)|flagProducer*wire.Bit(p.Producer != nil)|
		flagMakeID*wire.Bit(p.Event.ID == "")|flagStep*wire.Bit(p.Step != nil)|flagBatch*wire.Bit(p.Batch != nil))
	if p.IfMatch != nil {
		dst = binary.AppendUvarint(dst, *p.IfMatch)
	}
	if p.Producer != nil {
		dst = wire.AppendBytes(dst, p.Producer.ID)
		dst = wire.AppendUvarints(dst, p.Producer.Epoch, p.Producer.Seq)
	}
	if p.Step != nil {
		dst = p.Step.Append(dst)
	}
	if p.Batch != nil {
		dst = p.Batch.Append(dst)
	}
	return wire.AppendEvent(dst, &p.Event)
}

func ReadProposal(r *wire.BinaryReader) (p Proposal) {
	flags := r.Byte()
	p.Named = flags&flagNamed != 0
	if flags&flagIfMatch != 0 {
		offset := r.Uvarint()
		p.IfMatch = &offset
	}
	if flags&flagProducer != 0 {
		p.Producer = &protocol.Producer{ID: r.Text(protocol.MaxLabelBytes), Epoch: r.Uvarint(), Seq: r.Uvarint()}
	}
	if flags&flagStep != 0 {
		p.Step = new(scheduled.ReadStep(r))
	}
	if flags&flagBatch != 0 {
		p.Batch = new(lanes.ReadBatch(r, MaxEvents))
	}
	p.Event = r.ReadEvent()
	return p
}

// SkipProposal skips an encoded proposal. It fails where ReadProposal would fail.
func SkipProposal(r *wire.BinaryReader) {
	skipConditions(r)
	r.SkipEvent()
}

// skipConditions skips what precedes a proposal's event.
func skipConditions(r *wire.BinaryReader) (flags byte) {
	flags = r.Byte()
	if flags&flagIfMatch != 0 {
		r.Uvarint()
	}
	if flags&flagProducer != 0 {
		r.Bytes(protocol.MaxLabelBytes)
		r.Uvarint()
		r.Uvarint()
	}
	if flags&flagStep != 0 {
		scheduled.ReadStep(r)
	}
	if flags&flagBatch != 0 {
		lanes.ReadBatch(r, MaxEvents)
	}
	return flags
}

func appendHead(dst []byte, kind Kind, now int64) []byte {
	return binary.AppendUvarint(append(dst, version, byte(kind)), uint64(now))
}

// AppendPublishHead begins a publish command. n encoded proposals have to follow. key is [Command.IDKey].
func AppendPublishHead(dst []byte, now int64, key uint64, n int) []byte {
	at := len(dst)
	if dst = appendHead(dst, Publish, now); key != 0 {
		dst[at] = versionMakesID
		dst = binary.LittleEndian.AppendUint64(dst, key)
	}
	return binary.AppendUvarint(dst, uint64(n))
}

func EncodeDelete(now int64, topic string) []byte {
	return wire.AppendBytes(appendHead(nil, Delete, now), topic)
}

func EncodeForget(now int64, list []UnusedTopic) []byte {
	dst := binary.AppendUvarint(appendHead(nil, Forget, now), uint64(len(list)))
	for _, t := range list {
		dst = wire.AppendUvarints(wire.AppendBytes(dst, t.Name), t.Epoch, t.LastPosition)
	}
	return dst
}

func EncodeChecksum(now int64, c Checksum) []byte {
	dst := appendHead(nil, CompareChecksum, now)
	return wire.AppendUvarints(dst, c.First, uint64(c.Size), uint64(c.Sum))
}

// Command is a decoded entry. The fields of its kind are set.
type Command struct {
	Kind      Kind
	Time      int64
	IDKey     uint64 // key for generated event ids; 0 in an old entry, whose events all have ids
	Proposals []Proposal
	Rooms     []Room
	Topic     string
	Consumers []consumer.Change
	Unused    []UnusedTopic
	Checksum  Checksum
	Backup    BackupPart
	Leap      uint64
	Policies  PolicyChange
	Split     SplitStep
	Trim      Trim
	Due       scheduled.Budget
	Erase     Erase
	Since     int64 // of [ForgetIDs]
}

// Decode reads an entry. Strings share the memory of the entry, which must never change. room is used for the proposals
// if it is large enough.
func Decode(entry []byte, room []Proposal) (c Command, err error) {
	r := wire.NewSharedReader(entry)
	v := r.Byte()
	if v == 0 || v > newestVersion {
		return c, fmt.Errorf("%w: log entry of version %d, this pushd reads %d; upgrade this node", ErrNewer, v, newestVersion)
	}
	if c.Kind, c.Time = Kind(r.Byte()), int64(r.Uvarint()); baseVersion(v) == versionMakesID {
		c.IDKey = r.Fixed64()
	}
	switch c.Kind {
	case Publish:
		c.Proposals = room[:0]
		for range r.Count(MaxEvents, MinProposalBytes) {
			c.Proposals = append(c.Proposals, ReadProposal(r))
		}
		if v > versionHolds {
			c.Rooms = readRooms(r)
		}
	case Delete:
		c.Topic = r.Text(protocol.MaxTopicBytes)
	case Consumers:
		c.Consumers = consumer.ReadConsumerChanges(r)
	case Forget:
		c.Unused = make([]UnusedTopic, r.Count(MaxForgotten, 3))
		for i := range c.Unused {
			c.Unused[i] = UnusedTopic{r.Text(protocol.MaxTopicBytes), r.Uvarint(), r.Uvarint()}
		}
	case Restore:
		c.Backup = readBackupPart(r)
	case CompareChecksum:
		c.Checksum = Checksum{r.Uvarint(), int64(r.Uvarint()), uint32(r.Uvarint())}
	case SetPolicies:
		c.Policies = ReadPolicyChange(r, rulesOf(v))
	case TrimTopics:
		c.Trim = readTrim(r)
	case EraseEvents:
		c.Erase = readErase(r)
	case ForgetIDs:
		c.Since = int64(r.Uvarint())
	case PublishDue:
		c.Due = scheduled.Budget{Events: int(r.Uvarint()), Bytes: int(r.Uvarint())}
	case Split:
		c.Split = ReadSplitStep(r)
	case LoseQuorum:
		c.Leap = r.Uvarint()
	default:
		return c, fmt.Errorf("%w: log entry of kind %d; upgrade this node", ErrNewer, c.Kind)
	}
	return c, r.Err()
}

// Result is what Apply returns for one publish.
type Result struct {
	Offset, Epoch, Position uint64
	Time                    int64
	Duplicate               bool
	Err                     error
}

// Checksum is the checksum of a full segment.
type Checksum struct {
	First uint64 // the segment's first position
	Size  int64
	Sum   uint32
}

// UnusedTopic names a topic that is to be forgotten, as it was when the leader found it unused.
type UnusedTopic struct {
	Name                string
	Epoch, LastPosition uint64
}

// BackupPart is the part of a backup that one log entry restores.
type BackupPart struct {
	Restore uint64 // number of the restore
	Events  []protocol.Event
}

func EncodeRestore(now int64, part *BackupPart) []byte {
	dst := wire.AppendUvarints(appendHead(nil, Restore, now), part.Restore, uint64(len(part.Events)))
	for i := range part.Events {
		dst = wire.AppendEvent(dst, &part.Events[i])
	}
	dst[0] += versionExtended
	return dst
}

func readBackupPart(r *wire.BinaryReader) BackupPart {
	part := BackupPart{Restore: r.Uvarint(), Events: make([]protocol.Event, r.Count(MaxEvents, 9))}
	for i := range part.Events {
		part.Events[i] = r.ReadEvent()
	}
	return part
}

// EncodeLostQuorum returns the log entry with which a partition goes on without the replicas that had its quorum. A
// partition may lose all replicas, and begin at position 0 again, more than once. So a later leap goes further: by
// 100,000 positions a second.
func EncodeLostQuorum(now int64) []byte {
	return binary.AppendUvarint(appendHead(nil, LoseQuorum, now), leap.At(now))
}

const maxCodeBytes = 255 // of an error's code

func EncodeConsumers(now int64, changes []consumer.Change) []byte {
	dst := binary.AppendUvarint(appendHead(nil, Consumers, now), uint64(len(changes)))
	for _, c := range changes {
		dst = wire.AppendBytes(append(dst, byte(c.Kind)), c.ID)
		dst = wire.AppendBytes(binary.AppendUvarint(dst, c.Epoch), c.State)
	}
	return dst
}
