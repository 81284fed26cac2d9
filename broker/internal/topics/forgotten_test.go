package topics

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/pushd/pushd/protocol/wire"
)

func TestForgottenTopicsStayCoveredWithinTheLimit(t *testing.T) {
	chance, f := rand.New(rand.NewPCG(3, 4)), Forgotten{}
	var selectors []string
	for range 20_000 {
		segments := []string{"job"}
		for range chance.IntN(6) {
			segments = append(segments, fmt.Sprint(chance.IntN(30)))
		}
		name, i := strings.Join(segments, "."), chance.IntN(len(segments))
		f.Add(name)
		segments[i] = "*"
		selectors = append(selectors, name, strings.Join(segments, "."), strings.Join(segments[:i+1], ".")+"*")
	}
	var restored Forgotten
	restored.Read(wire.NewBinaryReader(f.Append(nil)))
	if !bytes.Equal(restored.Append(nil), f.Append(nil)) || f.nodes != forgottenNodes || f.Overlaps("inbox.ann") {
		t.Errorf("got %d nodes and %d after a restore, want the same full set of jobs", f.nodes, restored.nodes)
	}
	for _, s := range selectors {
		if !restored.Overlaps(s) {
			t.Fatalf("%s is not covered", s)
		}
	}
}

func FuzzForgotten(f *testing.F) {
	f.Add([]byte("\x02\x05job.*\x02a."))
	f.Fuzz(func(t *testing.T, state []byte) {
		var set Forgotten
		set.Read(wire.NewBinaryReader(state))
		if set.Add("a.b"); !set.Overlaps("a.b") || set.nodes > forgottenNodes {
			t.Errorf("got %d nodes, want a bounded set that covers a.b", set.nodes)
		}
	})
}
