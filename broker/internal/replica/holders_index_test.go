package replica

import (
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/pushd/pushd/broker/internal/command"
	"github.com/pushd/pushd/protocol"
)

func TestEditedHoldersMatchLikeTheirSelectors(t *testing.T) {
	selector := rapid.StringMatching(`(\$s\.)?((a|ab|a-|\*)\.){0,2}(a|ab|\*|\*\*)`)
	rapid.Check(t, func(t *rapid.T) {
		h := &holders{}
		model := map[string][]string{}
		for range 5 {
			var change command.PolicyChange
			edits := rapid.MapOf(rapid.StringMatching(`wh_[a-e]`), rapid.SliceOfN(selector, 0, 4)).Draw(t, "edits")
			for id, list := range edits {
				change.Holders = append(change.Holders, command.Holder{ID: id, Topics: list})
			}
			maps.Copy(model, edits)
			h, _ = h.edit(&change)
			topic := rapid.StringMatching(`(\$s\.)?((a|ab|a-)\.){0,2}(a|ab)`).Draw(t, "topic")
			var want []string
			for id, list := range model {
				for _, text := range list {
					if s, err := protocol.ParseSelector(text); err == nil && s.Match(topic) {
						want = append(want, id)
					}
				}
			}
			if got := slices.Sorted(h.dropping.of(topic)); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
				t.Fatalf("holders of %s among %v: got %v, want %v", topic, model, got, want)
			}
		}
	})
}
