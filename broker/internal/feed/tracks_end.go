package feed

// TracksEnd reports whether [Feed.HasEnd] is conclusive for a topic.
func (f *Feed) TracksEnd(topic string) bool {
	f.mu.RLock()
	defer f.mu.RUnlock()
	i := f.interests.All[topic]
	return i != nil && i.known && i.counted
}
