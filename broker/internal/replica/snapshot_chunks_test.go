package replica

import (
	"bytes"
	"fmt"
	"testing"
)

func TestAStateOfSeveralChunksKeepsEveryTopic(t *testing.T) {
	const n, format = 4 * stateChunk / 200, "t.%0200d"
	f := newFixture(t)
	f.store(n, n, format)
	f.check(f.p.Restore(bytes.NewReader(snapOf(t, f.p).Bytes()), ""))
	if got := f.p.TopicCount(); got != n {
		t.Fatalf("got %d topics, want %d", got, n)
	}
	for i := range n {
		f.wantEvents(fmt.Sprintf(format, i), 1)
	}
}
