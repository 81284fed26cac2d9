package control

import (
	"fmt"
	"testing"

	"github.com/pushd/pushd/cluster"
)

func TestARetestTriesBothOfTwoNodesButOnlyOneOfMore(t *testing.T) {
	for count, want := range []int{0, 1, 2, 1, 1, 1} {
		others := make([]cluster.Node, count)
		for i := range others {
			others[i].ID = fmt.Sprint(i)
		}
		if got := retestTargets(others); len(got) != want {
			t.Errorf("of %d other nodes, it tries %d, want %d", count, len(got), want)
		}
	}
}
