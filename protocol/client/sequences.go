package client

import (
	"context"
	"slices"
	"sync"

	"github.com/pushd/pushd/protocol"
)

// sequences tracks the publishes of producers that are in progress. Each is retried on its own, so a later
// sequence number can reach a server before one that it has refused for now.
type sequences struct {
	mu   sync.Mutex // guards open
	open map[producerKey][]*numbered
}

type producerKey struct {
	topic, id string
	epoch     uint64
}

// numbered is one publish of a producer.
type numbered struct {
	seq  uint64
	done chan struct{}
	err  error // set before done is closed
}

// inOrder calls send. If that has overtaken earlier publishes of this client, it waits for them and calls it again,
// or returns the error of one that has failed.
func (s *sequences) inOrder(ctx context.Context, topic string, p protocol.Producer, send func() error) (err error) {
	key, mine := producerKey{topic, p.ID, p.Epoch}, &numbered{seq: p.Seq, done: make(chan struct{})}
	s.add(key, mine)
	defer func() { s.finish(key, mine, err) }()
	for {
		earlier := s.before(key, p.Seq) // also those that finish while the refusal is on its way
		if err = send(); protocol.CodeOf(err) != protocol.SequenceMismatch {
			return err
		}
		if earlier = append(earlier, s.before(key, p.Seq)...); len(earlier) == 0 {
			return err
		}
		for _, n := range earlier {
			select {
			case <-n.done:
			case <-ctx.Done():
				return ctx.Err()
			}
			if n.err != nil {
				return n.err
			}
		}
	}
}

func (s *sequences) add(key producerKey, n *numbered) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open == nil {
		s.open = map[producerKey][]*numbered{}
	}
	s.open[key] = append(s.open[key], n)
}

func (s *sequences) before(key producerKey, seq uint64) []*numbered {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(s.open[key]), func(n *numbered) bool { return n.seq >= seq })
}

func (s *sequences) finish(key producerKey, n *numbered, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open[key] = slices.DeleteFunc(s.open[key], func(other *numbered) bool { return other == n }); len(s.open[key]) == 0 {
		delete(s.open, key)
	}
	n.err = err
	close(n.done)
}
