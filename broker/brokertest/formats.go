package brokertest

import (
	"github.com/pushd/pushd/broker/internal/command"
	"github.com/pushd/pushd/broker/internal/segment"
)

// SegmentName returns the name of the segment file that begins at a position.
func SegmentName(first uint64) string { return segment.Name(first) }

// TrimEntry returns the log entry that removes each topic's events up to a position, under the policies of a sequence number.
func TrimEntry(sequence uint64, upTo map[string]uint64) []byte {
	trim := command.Trim{Sequence: sequence}
	for name, position := range upTo {
		trim.Topics = append(trim.Topics, command.TrimmedTopic{Name: name, UpTo: position})
	}
	return trim.Encode()
}

// Proposals returns the events of a log entry.
func Proposals(entry []byte) ([]command.Proposal, error) {
	c, err := command.Decode(entry, nil)
	return c.Proposals, err
}
