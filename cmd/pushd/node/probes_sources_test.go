package node

import (
	"fmt"
	"testing"
	"time"
)

func TestManyAddressesDoNotDisplaceARegularChecker(t *testing.T) {
	var p probes
	checker, now := probeSource{host: "checker"}, time.Now()
	p.note(checker, false, now.Add(-time.Second))
	p.note(checker, false, now)
	for i := range 10 * maxProbeSources {
		p.note(probeSource{host: fmt.Sprint(i)}, true, now)
	}
	if !p.waiting(now) || len(p.sources) > maxProbeSources+1 {
		t.Errorf("got waiting=%t with %d sources, want to wait with at most %d", p.waiting(now), len(p.sources), maxProbeSources+1)
	}
	if p.waiting(now.Add(time.Minute)) {
		t.Error("it waits for a checker that has gone")
	}
}
