package node

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/pushd/pushd/protocol"
)

func TestPagesOfActiveTopicsListEachTopicOnce(t *testing.T) {
	firstAfter := func(names map[string]bool, after string, n int) []string {
		later := slices.DeleteFunc(slices.Sorted(maps.Keys(names)), func(name string) bool { return name <= after })
		return later[:min(n, len(later))]
	}
	for seed := range uint64(500) {
		random := rand.New(rand.NewPCG(seed, 0))
		stored, subscribed, limit := map[string]bool{}, map[string]bool{}, 1+random.IntN(4)
		var want, got []protocol.TopicInfo
		for i := range 10 {
			info, kind := protocol.TopicInfo{Topic: fmt.Sprint("t", i), FirstOffset: 1}, random.IntN(4)
			if kind&1 != 0 {
				stored[info.Topic], info.Events = true, 1
			}
			if kind&2 != 0 {
				info.HasMembers = random.IntN(2) == 0
				subscribed[info.Topic] = info.HasMembers
			}
			if kind != 0 {
				want = append(want, info)
			}
		}
		for after, more := "", true; more; more = after != "" {
			var page protocol.TopicList
			for i, name := range firstAfter(stored, after, limit+1) {
				if i == limit {
					page.Next = page.Topics[i-1].Topic
				} else {
					page.Topics = append(page.Topics, protocol.TopicInfo{Topic: name, FirstOffset: 1, Events: 1})
				}
			}
			active := map[string]bool{}
			for _, name := range firstAfter(subscribed, after, limit+1) {
				active[name] = subscribed[name]
			}
			page = withActive(page, active, limit, func(string) uint16 { return 0 })
			got, after = append(got, page.Topics...), page.Next
		}
		if !slices.Equal(got, want) {
			t.Fatalf("seed %d: got %v, want %v", seed, got, want)
		}
	}
}
