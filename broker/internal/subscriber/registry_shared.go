package subscriber

// isNamedByOthers reports whether another subscriber names the only topic of s. It stops at the first one.
func (r *registry) isNamedByOthers(s *Subscription) bool {
	topic := s.selectors[0].String()
	shard, hash := r.shard(topic)
	shard.mu.RLock()
	defer shard.mu.RUnlock()
	for node := shard.first[hash]; node != nil; node = node.next {
		if node.reader != s && node.reader.names(topic) {
			return true
		}
	}
	return false
}
