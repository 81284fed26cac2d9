package leaders

import (
	"context"
	"encoding/binary"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/pushd/pushd/protocol/wire"
)

// A start like latest or -1 has to come after everything that any node has acknowledged. So a node asks the leaders,
// itself included, how far they are, and each leader asks its quorum whether it still leads.
// One question to a node is under way at a time. Readers that come meanwhile share the next one.

// nodeQuestions are the questions to one node.
type nodeQuestions struct {
	asked *positionQuestion // the question under way
	next  *positionQuestion // collects partitions; nil: no reader waits
}

type positionQuestion struct {
	partitions []uint16
	done       chan struct{}     // closed once the node has answered or failed
	answered   map[uint16]uint64 // the positions of the partitions that the node leads
}

// HasAllAcked reports whether the replica here certainly has everything that was acknowledged. Without a round trip,
// only a partition's single replica does.
func (s *Set) HasAllAcked(partition uint16) bool { return s.Confirms(endedContext, partition) }

// Confirms reports whether a quorum confirms that this node leads a partition. Its replica then has everything that was
// acknowledged before the call.
func (s *Set) Confirms(ctx context.Context, partition uint16) bool {
	log := s.Log(partition)
	return log != nil && log.Confirm(ctx) == nil
}

// endedContext makes calls return at once.
var endedContext = func() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}()

// LearnPositions returns once this node knows the position of everything that was acknowledged before the call, or once
// a leader has been silent for Timeout. certain is false if one was silent.
func (s *Set) LearnPositions(ctx context.Context, partitions []uint16) (certain bool) {
	caller := ctx
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	for certain = true; ; {
		byLeader := s.byLeader(partitions)
		questions := map[string]*positionQuestion{}
		for leader, list := range byLeader {
			questions[leader] = s.askPositions(leader, list)
		}
		partitions = nil
		for leader, list := range byLeader {
			if s.IsSilent(list[0], leader) {
				certain = false
				continue
			}
			left := questions[leader].await(ctx, list, &s.Acked)
			if len(left) > 0 && ctx.Err() != nil {
				if caller.Err() == nil {
					s.noteSilent(leader, left)
				}
				certain = false
				continue
			}
			for _, id := range left {
				if now, _ := s.Leader(id); now == leader {
					s.AskLeader(ctx, id, leader)
				}
			}
			partitions = append(partitions, left...)
		}
		if len(partitions) == 0 {
			return certain
		}
		select {
		case <-ctx.Done():
		case <-time.After(askPause):
		}
	}
}

// byLeader groups the partitions whose leaders have to be asked.
func (s *Set) byLeader(partitions []uint16) map[string][]uint16 {
	groups := map[string][]uint16{}
	for _, id := range partitions {
		if !s.HasAllAcked(id) {
			leader, _ := s.Leader(id)
			groups[leader] = append(groups[leader], id)
		}
	}
	return groups
}

// askPositions adds partitions to the next question to a node.
func (s *Set) askPositions(node string, partitions []uint16) *positionQuestion {
	s.mu.Lock()
	defer s.mu.Unlock()
	to := s.nodes[node]
	if to == nil {
		to = &nodeQuestions{}
		s.nodes[node] = to
	}
	if to.next == nil {
		to.next = &positionQuestion{done: make(chan struct{})}
	}
	q := to.next
	for _, id := range partitions {
		if !slices.Contains(q.partitions, id) {
			q.partitions = append(q.partitions, id)
		}
	}
	if to.asked == nil {
		to.asked, to.next = q, nil
		if !s.Go(func(ctx context.Context) { s.sendQuestions(ctx, node, to) }) {
			close(q.done)
			delete(s.nodes, node)
		}
	}
	return q
}

// sendQuestions sends one question after the other to a node until no reader waits.
func (s *Set) sendQuestions(ctx context.Context, node string, to *nodeQuestions) {
	for q := to.asked; q != nil; {
		asked := time.Now()
		answered := s.askNode(ctx, node, q.partitions)
		s.mu.Lock()
		if answered != nil {
			maps.DeleteFunc(s.silent, func(_ uint16, leader string) bool { return leader == node })
		}
		for id, position := range answered {
			delete(s.silent, id)
			s.confirmed[id] = s.confirmed[id].with(confirmation{asked, position})
		}
		q.answered = answered
		close(q.done)
		to.asked, to.next = to.next, nil
		if q = to.asked; q == nil {
			delete(s.nodes, node)
		}
		s.mu.Unlock()
	}
}

// askNode asks one node. It returns the positions of the partitions that the node leads, nil if it has not answered.
func (s *Set) askNode(ctx context.Context, node string, partitions []uint16) (answered map[uint16]uint64) {
	if node == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	req := binary.AppendUvarint(nil, uint64(len(partitions)))
	for _, id := range partitions {
		req = binary.AppendUvarint(req, uint64(id))
	}
	answer, err := s.AskPositions(ctx, node, req)
	if err != nil {
		return nil
	}
	answered = map[uint16]uint64{}
	r := wire.NewBinaryReader(answer)
	for _, id := range partitions {
		leads, position, leader := r.Byte() == 1, r.Uvarint(), r.Text(maxNodeName)
		switch {
		case r.Err() != nil:
			return answered
		case leads:
			s.NoteLeader(id, node)
			answered[id] = position
		case leader != "":
			s.NoteLeader(id, leader)
		}
	}
	return answered
}

// await waits for the answer, and advances acked. It returns the partitions that the node has not answered for.
func (q *positionQuestion) await(ctx context.Context, partitions []uint16, acked *Acked) (left []uint16) {
	select {
	case <-q.done:
	case <-ctx.Done():
		return partitions
	}
	for _, id := range partitions {
		if position, ok := q.answered[id]; ok {
			acked.Advance(id, position)
		} else {
			left = append(left, id)
		}
	}
	return left
}

// noteSilent notes that a leader is silent, so that readers do not wait for it until it answers. leader is "" if these
// partitions have none.
func (s *Set) noteSilent(leader string, partitions []uint16) {
	if leader != "" {
		partitions = nil
		for id := range s.Catalog().Partitions {
			if led, _ := s.Leader(uint16(id)); led == leader {
				partitions = append(partitions, uint16(id))
			}
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range partitions {
		s.silent[id] = leader
	}
}

// IsSilent reports whether a partition's leader did not answer when it was last asked.
func (s *Set) IsSilent(partition uint16, leader string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	silent, is := s.silent[partition]
	return is && silent == leader
}

// Positions answers another node's question. For each partition it says how far the partition is if this node leads it,
// or else which node does. end returns the position of the last event of a replica here.
func (s *Set) Positions(ctx context.Context, req []byte, end func(partition uint16) uint64) (answer []byte, err error) {
	r := wire.NewBinaryReader(req)
	parts := make([][]byte, r.Count(maxPartitions, 1))
	var confirming sync.WaitGroup
	for i := range parts {
		id := uint16(r.Uvarint())
		confirming.Go(func() {
			log := s.Log(id)
			switch {
			case log == nil:
				parts[i] = wire.AppendBytes([]byte{0, 0}, "")
			case log.Confirm(ctx) != nil:
				leader, _ := log.Leader()
				parts[i] = wire.AppendBytes([]byte{0, 0}, leader)
			default:
				parts[i] = wire.AppendBytes(binary.AppendUvarint([]byte{1}, end(id)), "")
			}
		})
	}
	confirming.Wait()
	return slices.Concat(parts...), r.Err()
}
