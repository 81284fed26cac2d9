package broker

import (
	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/internal/command"
)

// EncodeLostQuorum returns the log entry with which a partition goes on without the replicas that had its quorum.
func EncodeLostQuorum(now int64) []byte { return command.EncodeLostQuorum(now) }

// EntryTime returns the leader's time of a partition's log entry, in nanoseconds since 1970; 0 if it is not an entry.
func EntryTime(entry []byte) int64 {
	c, err := command.Decode(entry, nil)
	if err != nil {
		return 0
	}
	return c.Time
}

// EncodeShard returns the log entry that restricts a recovered partition to its topics.
func EncodeShard(s catalog.Shard) []byte {
	return command.SplitStep{Phase: command.SplitForce, Modulus: s.Modulus}.Encode()
}

// FreesSpace reports whether a full disk must still accept a log entry, because retention or deletion depends on it.
func FreesSpace(entry []byte) bool {
	c, err := command.Decode(entry, nil)
	return err == nil && c.Kind != command.Publish && c.Kind != command.PublishDue && c.Kind != command.Restore && c.Kind != command.Consumers
}
