package replica

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/pushd/pushd/broker/internal/command"
	"github.com/pushd/pushd/broker/internal/segment"
	"github.com/pushd/pushd/protocol"
)

// recordedState returns an empty replica with the segments of testdata/states/VERSION, and the state that names them. The
// files are frozen. Each version has the contents of the one before, and the parts that it adds.
func recordedState(t *testing.T, version byte) (f *fixture, state []byte) {
	f = newEmptyFixture(t)
	f.check(os.CopyFS(f.p.dir, os.DirFS(fmt.Sprint("testdata/states/", version))))
	path := filepath.Join(f.p.dir, "state")
	state, err := os.ReadFile(path)
	f.check(errors.Join(err, os.Remove(path)))
	if state[0] != version {
		t.Fatalf("got version %d, want %d", state[0], version)
	}
	return f, state
}

// recordedParts are in the recorded states from a version on, and in no earlier one.
var recordedParts = []struct {
	since byte
	name  string
	has   func(p *Replica) bool
}{
	{2, "a deleted topic", func(p *Replica) bool { return p.topics.Find("gone").Deleted() == 4 && len(p.deletedTopics) == 1 }},
	{2, "a consumer", func(p *Replica) bool {
		c, ok := p.Consumer(worker)
		return ok && c.State.Floor == 2 && len(c.State.Open) == 1
	}},
	{2, "forgotten topics", func(p *Replica) bool { return p.forgotten == 1 && p.tombstones.Dropped.Overlaps("old.1") }},
	{3, "policies", func(p *Replica) bool { return !p.IsHeld() && policyOfA(p).MaxEvents == 5 }},
	{4, "an extended event", func(p *Replica) bool { return p.extended && p.topics.Find("ended").Ended() }},
	{4, "the names of forgotten topics", func(p *Replica) bool { return !p.tombstones.Dropped.Overlaps("inbox.ann") }},
	{4, "a freeze", func(p *Replica) bool {
		step, frozen := p.Freeze()
		return frozen && step.Modulus == 2 && step.Attempt == 20
	}},
	{4, "a removal outside the log", func(p *Replica) bool { return p.policies.unlogged.upTo == 3 }},
	{5, "when_full", func(p *Replica) bool { return policyOfA(p).WhenFull == protocol.WhenFullReject }},
	{5, "a holder", func(p *Replica) bool { return p.Policies().holders.refusing.covers("a") }},
	{5, "the rules of holds", func(p *Replica) bool { return p.Policies().Rules() >= command.RulesWithoutTrims }},
	{5, "the progress before a replay", func(p *Replica) bool { return p.beforeRewind[worker].firstUnfinished("a") == 2 }},
	{6, "the rules of trims", func(p *Replica) bool { return p.Policies().Rules() == command.RulesWithTrims }},
	{6, "the time of a restore", func(p *Replica) bool { return p.restoredAt == p.time }},
	{7, "a pending event", func(p *Replica) bool { return p.PendingStats(p.now()).Events == 1 }},
	{8, "a lane", func(p *Replica) bool { return len(p.lanes.Append(nil)) > 1 }},
	{9, "an erasure", func(p *Replica) bool { return p.Erasures() == 1 }},
}

func policyOfA(p *Replica) protocol.Policy {
	policy, _ := p.Policies().list.Policy("a")
	return policy
}

func (f *fixture) wantRecordedParts(version byte) {
	f.t.Helper()
	for _, part := range recordedParts {
		if got, want := part.has(f.p), version >= part.since; got != want {
			f.t.Errorf("%s: got %v, want %v", part.name, got, want)
		}
	}
	if got := f.take(2, "a"); got[1] != "2" || (got[0] == "1") != (version < 9) {
		f.t.Errorf("got the events %q, want 1 unless it is erased, and 2", got)
	}
}

func TestAStateOfEveryVersionOpensAndIsWrittenAgainWhole(t *testing.T) {
	for version := byte(2); version <= 9; version++ {
		t.Run(fmt.Sprint(version), func(t *testing.T) {
			f, state := recordedState(t, version)
			if got, err := StateTime(bytes.NewReader(state)); err != nil || got != f.now.UnixNano() {
				t.Errorf("got the time %d, %v, want %d", got, err, f.now.UnixNano())
			}
			f.check(f.p.Restore(bytes.NewReader(state), ""))
			f.wantRecordedParts(version)

			written := snapOf(t, f.p).Bytes()
			if written[0] == version && !bytes.Equal(written, state) {
				t.Errorf("the format has changed without a new version: got %x, want %x", written, state)
			}
			f.check(f.p.Restore(bytes.NewReader(written), ""))
			f.wantRecordedParts(version)

			f.p.lineage.Store(new(lineage)) // a frozen replica stores nothing
			repeated := command.Proposal{Event: protocol.Event{Topic: "a", ID: "first"}, Named: true}
			next := command.Proposal{Event: protocol.Event{Topic: "a", ID: "third"}, Producer: &protocol.Producer{ID: "p", Epoch: 1, Seq: 1}}
			entry := command.AppendProposal(command.AppendProposal(command.AppendPublishHead(nil, f.now.UnixNano(), 0, 2), &repeated), &next)
			if got := f.p.Apply(0, entry).([]command.Result); !got[0].Duplicate || got[1].Err != nil || got[1].Offset != 3 {
				t.Errorf("got %+v, want the id to be a duplicate, and the producer to continue", got)
			}
		})
	}
}

// withTrailer returns a state of version 2 with other bytes after the consumers.
func withTrailer(state, trailer []byte) *bytes.Reader {
	b := slices.Concat(state[:len(state)-2-crc32.Size], trailer)
	return bytes.NewReader(binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, crcTable)))
}

func TestEveryReleasedStateTrailerOpens(t *testing.T) {
	for name, c := range map[string]struct {
		trailer            []byte
		remove             bool // the first segment, without listing it
		events, lostQuorum uint64
		err                error
	}{
		"none":                         {events: 2},
		"none, segment removed":        {remove: true, events: 1},
		"lost quorum":                  {trailer: []byte{1}, events: 2, lostQuorum: 1},
		"lost quorum, segment removed": {trailer: []byte{1}, remove: true, events: 1, lostQuorum: 1},
		"complete":                     {trailer: []byte{0, 1}, events: 2},
		"complete, segment lost":       {trailer: []byte{0, 1}, remove: true, err: segment.ErrDamaged},
	} {
		t.Run(name, func(t *testing.T) {
			f, state := recordedState(t, 2)
			p := f.p
			if c.remove {
				segment.Remove(p.SegmentPath(segment.Name(1)))
			}
			if err := p.Restore(withTrailer(state, c.trailer), ""); !errors.Is(err, c.err) {
				t.Fatalf("got %v, want %v", err, c.err)
			}
			if c.err != nil {
				return
			}
			if got := p.topics.Find("a").Events(); got != c.events || p.lostQuorum != c.lostQuorum {
				t.Errorf("got %d events and lost quorum %d, want %d and %d", got, p.lostQuorum, c.events, c.lostQuorum)
			}
			if got := p.Removed(segment.Name(1)); got != c.remove {
				t.Errorf("the snapshot may be sent without the first segment: got %v, want %v", got, c.remove)
			}
			if got := p.policies.unlogged.upTo > 0; got != c.remove {
				t.Errorf("has a removal outside the log: got %v, want %v", got, c.remove)
			}
		})
	}
}
