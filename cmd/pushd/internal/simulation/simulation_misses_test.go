package simulation

import (
	"context"
	"time"
	_ "unsafe" // for go:linkname
)

// forceMisses is paging.ForceMisses, which only the broker's packages can import, and which must not become public API.
//
//go:linkname forceMisses github.com/pushd/pushd/broker/internal/paging.ForceMisses
func forceMisses(dir string, seed uint64) (stop func())

// endSegments ends the active segment of each partition that has a leader. Only a sealed segment can miss pages, and no
// history fills one.
func (s *sim) endSegments() {
	ctx, cancel := context.WithTimeout(s.Context(), time.Second)
	defer cancel()
	for _, i := range s.up() {
		n := s.node(i)
		for id := 0; n != nil && id < s.partitions; id++ {
			if splitter, ok := n.Broker.Splitter(uint16(id)); ok {
				_, _ = splitter.Prepare(ctx) // followers refuse
			}
		}
	}
}
