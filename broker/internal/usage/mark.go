package usage

import (
	"strconv"
	"strings"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/protocol"
)

// A Mark is a position in each partition, by id. Topics that were deleted after it still count as published.
type Mark []uint64

// ParseMark reads the text of a mark, and completes it for the partitions that were split off since.
func ParseMark(text string, routing catalog.Routing) (Mark, error) {
	invalid := protocol.BadRequest.Errorf("deleted_since is %s; send %s, or the mark of an earlier response", protocol.Quote(text), protocol.UsageNow)
	var m Mark
	for part := range strings.SplitSeq(text, ".") {
		position, err := strconv.ParseUint(part, 10, 64)
		if err != nil || len(m) == max(catalog.MaxPartitions, routing.Count()) {
			return nil, invalid
		}
		m = append(m, position)
	}
	if len(m) < routing.Base {
		return nil, invalid
	}
	for len(m) < routing.Count() {
		m = append(m, m[routing.Parent(uint16(len(m)))]) // a child continues its parent's positions
	}
	return m, nil
}

func (m Mark) String() string {
	parts := make([]string, len(m))
	for i, position := range m {
		parts[i] = strconv.FormatUint(position, 10)
	}
	return strings.Join(parts, ".")
}
