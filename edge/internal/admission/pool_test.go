package admission

import (
	"slices"
	"testing"
)

func TestAFullPoolDropsItsOldestHolders(t *testing.T) {
	p := &Pool{Limit: func() int { return 100 }}
	var dropped []string
	hold := func(name string, bytes int) *Hold {
		h := p.Hold(func() { dropped = append(dropped, name) })
		h.Resize(bytes)
		return h
	}
	want := func(names ...string) {
		t.Helper()
		if !slices.Equal(dropped, names) || p.Dropped.Load() != uint64(len(names)) {
			t.Fatalf("got %v dropped and %d counted, want %v", dropped, p.Dropped.Load(), names)
		}
	}
	a, b, c := hold("a", 40), hold("b", 30), hold("c", 30)
	want()
	c.Resize(31)
	want("a")
	a.Resize(90) // it no longer counts
	a.Release()
	want("a")
	b.Resize(70)
	want("a", "b")
	c.Resize(1000) // alone, it may exceed the limit
	want("a", "b")
	c.Release()
	c.Release()
	hold("d", 50)
	hold("e", 50)
	want("a", "b")
}
