package usage

import (
	"slices"
	"strings"
	"testing"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/protocol"
)

func FuzzAMarkCoversAllPartitionsOrIsRefused(f *testing.F) {
	for _, seed := range []string{"7.9", "7", "", "7.x", "7.-1", "1.2.3.4.5.6", strings.Repeat("1.", 99) + "1"} {
		f.Add(seed)
	}
	routing := catalog.Routing{Base: 2, Splits: 3}
	f.Fuzz(func(t *testing.T, text string) {
		m, err := ParseMark(text, routing)
		if protocol.CodeOf(err) == protocol.BadRequest {
			return
		}
		again, err := ParseMark(m.String(), routing)
		if len(m) < routing.Count() || len(m) > catalog.MaxPartitions || !slices.Equal(m, again) {
			t.Errorf("%q: got %v, and from its text %v (%v), want the same position for each partition", text, m, again, err)
		}
	})
}
