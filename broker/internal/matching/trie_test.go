package matching

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/pushd/pushd/protocol"
)

func heapBytes() int {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

// longest fills a pattern with segments of one byte, up to the limit.
func longest(prefix string) string {
	return prefix + strings.Repeat(".a", (protocol.MaxTopicBytes-len(prefix))/2-1) + ".*"
}

// shapes are the sets of patterns that take the least and the most memory.
var shapes = map[string]struct {
	pattern func(i int) string
	passing func(pattern string) []string // are added and removed again
}{
	"the shortest":      {pattern: func(int) string { return "*" }},
	"one for each user": {pattern: func(i int) string { return fmt.Sprint("users.", i, ".**") }},
	"the most segments": {pattern: func(i int) string { return longest(fmt.Sprint(i)) }},
	"the longest segment": {pattern: func(i int) string {
		return fmt.Sprintf("%0*d.*", protocol.MaxTopicBytes-2, i)
	}},
	"each one branches": {pattern: func(i int) string {
		return longest(strings.Join(strings.Split(fmt.Sprintf("%011b", i), ""), "."))
	}},
	"after branches at every segment": {
		pattern: func(i int) string { return longest(fmt.Sprint(i)) },
		passing: func(pattern string) (list []string) {
			for end := len(pattern) - 2; pattern[end-1] == 'a'; end -= 2 {
				list = append(list, pattern[:end]+".**")
			}
			return list
		},
	},
	"after many siblings": {
		pattern: func(i int) string { return fmt.Sprint(i/2, ".", i%2, "x.*") },
		passing: func(pattern string) (list []string) {
			first, _, _ := strings.Cut(pattern, ".")
			for i := range 100 {
				list = append(list, fmt.Sprint(first, ".", i, ".*"))
			}
			return list
		},
	},
}

func TestATrieTakesNoMoreThanItsPatternsCost(t *testing.T) {
	const count = 2000
	for name, c := range shapes {
		var trie Trie[int]
		cost, before := 0, heapBytes()
		for i := range count {
			pattern := c.pattern(i)
			if _, err := protocol.ParseSelector(pattern); err != nil {
				t.Fatal(err)
			}
			trie.Add(pattern, i)
			cost += Cost(pattern)
			if c.passing == nil {
				continue
			}
			passing := c.passing(pattern)
			for _, other := range passing {
				trie.Add(other, i)
			}
			for _, other := range passing {
				trie.Remove(other, i)
			}
		}
		taken := heapBytes() - before
		runtime.KeepAlive(&trie)
		t.Logf("%s: %d bytes per pattern, at a cost of %d", name, taken/count, cost/count)
		if taken > cost {
			t.Errorf("%s: got %d bytes per pattern, want at most its cost of %d", name, taken/count, cost/count)
		}
	}
}

func TestATrieFindsWhatAScanFinds(t *testing.T) {
	chance := rand.New(rand.NewPCG(1, 2))
	name := func(segments ...string) string {
		list := []string{[]string{"a", "ab", "$s", segments[len(segments)-1]}[chance.IntN(4)]}
		for range chance.IntN(5) {
			list = append(list, segments[chance.IntN(len(segments))])
		}
		return strings.Join(list, ".")
	}
	var trie Trie[string]
	held := map[string]protocol.Selector{}
	for range 20_000 {
		text := name("a", "ab", "**", "*")
		selector, err := protocol.ParseSelector(text)
		if err != nil {
			continue
		}
		if chance.IntN(4) == 0 {
			trie.Add(text, text)
			held[text] = selector
		} else {
			trie.Remove(text, text)
			delete(held, text)
		}
		topic := name("a", "ab", "b")
		var want []string
		for text, s := range held {
			if s.Match(topic) {
				want = append(want, text)
			}
		}
		slices.Sort(want)
		if got := slices.Sorted(trie.Matching(topic)); !slices.Equal(got, want) {
			t.Fatalf("%s among %q: got %q, want %q", topic, slices.Sorted(maps.Keys(held)), got, want)
		}
	}
	for text := range held {
		trie.Remove(text, text)
	}
	if trie.Len() != 0 {
		t.Errorf("got %d first segments after all selectors were removed, want 0", trie.Len())
	}
}
