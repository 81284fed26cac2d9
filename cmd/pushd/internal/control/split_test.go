package control

import (
	"context"
	"fmt"
	"testing"

	"github.com/pushd/pushd/broker/catalog"
)

// thawingParent is frozen for a number of reads. Then it applies the entry that ends the attempt, as a new leader
// does with an entry of the former one.
type thawingParent struct {
	frozenReads int
	commits     bool // the entry; otherwise it cancels
	prepared    bool
}

func (p *thawingParent) Frozen() bool {
	p.frozenReads--
	return p.frozenReads >= 0
}

func (p *thawingParent) Splits() []catalog.Split {
	frozen := p.Frozen()
	if frozen || !p.commits {
		return nil
	}
	return []catalog.Split{{Child: 1}}
}

func (p *thawingParent) Prepare(context.Context) (uint64, error) {
	p.prepared = true
	return 0, nil
}

func TestAnAttemptThatEndsWhileItIsSettledIsLeftToTheNextStep(t *testing.T) {
	for _, commits := range []bool{false, true} {
		for reads := 1; reads <= 3; reads++ {
			t.Run(fmt.Sprintf("commits=%t after %d reads", commits, reads), func(t *testing.T) {
				parent := &thawingParent{frozenReads: reads, commits: commits}
				settled := new(splitter).settle(t.Context(), parent, &catalog.Catalog{Partitions: [][]string{{"a"}}})
				if settled || !parent.prepared {
					t.Errorf("settled is %t and prepared is %t, want false and true", settled, parent.prepared)
				}
			})
		}
	}
}
