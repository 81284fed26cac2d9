package presencelog

import (
	"slices"
	"strings"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/protocol"
)

// Scheme selects the recorded topics, and names their records. It must be safe for concurrent use.
type Scheme interface {
	// Names returns the prefix of all records and the types of their events.
	Names() (prefix, occupied, vacated, joined, left, count string)
	// Version returns a comparable value that changes with the selection, nil if that is empty.
	Version() any
	// Record returns the name of a topic's record, "" if the topic is not recorded. If summed,
	// the record has no members but the sum of their infos, which are numbers.
	Record(topic string) (record string, summed bool)
	// Topic is the inverse of Record. It returns "" for a name that is not a record.
	Topic(record string) string
}

// names are the results of [Scheme.Names].
type names struct{ prefix, occupied, vacated, joined, left, count string }

// byPolicy records the topics whose policy asks for it.
type byPolicy func() *catalog.Catalog

func (byPolicy) Names() (prefix, occupied, vacated, joined, left, count string) {
	return Prefix, recordOccupied, recordVacated, recordJoined, recordLeft, ""
}

// Version relies on the catalog copying its policies at each change.
func (current byPolicy) Version() any {
	if list := current().Policies; slices.ContainsFunc(list, func(p protocol.Policy) bool { return p.Presence == "log" }) {
		return &list[0]
	}
	return nil
}

func (current byPolicy) Record(topic string) (record string, summed bool) {
	if p, _ := current().Policy(topic); p.Presence == "log" && !protocol.IsSystemTopic(topic) {
		return Prefix + topic, false
	}
	return "", false
}

func (byPolicy) Topic(record string) string { return strings.TrimPrefix(record, Prefix) }
