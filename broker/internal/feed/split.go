package feed

import "github.com/pushd/pushd/protocol"

// Restart ends the feed of a partition that was split. Its readers are woken, and start a new one.
func (s *Set) Restart(partition uint16) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if f := s.feeds[partition]; f != nil {
		delete(s.feeds, partition)
		f.mu.Lock()
		defer f.mu.Unlock()
		f.ended = true
		close(f.restarted)
	}
}

// Modulus identifies the topics that the partition had when the feed started. The feed serves no others.
func (f *Feed) Modulus() uint16 { return f.routing.Shard(f.partition).Modulus }

// touches reports whether a selector may cover topics of the feed.
func (f *Feed) touches(selector protocol.Selector) bool {
	if f.set.Routing == nil {
		return selector.Pattern() || f.set.Node.PartitionOf(selector.String()) == f.partition
	}
	return selector.Pattern() || f.routing.PartitionOf(selector.String()) == f.partition
}
