package broker

import "time"

// Storage describes the segment files of a replica.
type Storage struct {
	Bytes int64 // a file that is shared with another partition counts in both
	// Shared is set while the files may still have events that a split has given to another partition.
	Shared bool
}

// Storage returns the storage of this node's replica of a partition, or the zero value if it has none.
func (b *Broker) Storage(partition uint16) (s Storage) {
	if p := b.replica(partition); p != nil {
		s.Bytes, s.Shared = p.Size()
	}
	return s
}

// LogTime returns the time of the newest entry in this node's replica of a partition, or the zero value if it has none.
// It never goes back, and no event is stamped earlier.
func (b *Broker) LogTime(partition uint16) time.Time {
	if p := b.replica(partition); p != nil {
		return p.LogTime()
	}
	return time.Time{}
}
