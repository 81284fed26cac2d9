package replica

import "testing"

func TestOnlyANodeThatACollectionCanSaveWaitsForOne(t *testing.T) {
	for name, c := range map[string]struct {
		use  heapUse
		want bool
	}{
		"garbage beyond the limit":      {heapUse{limit: 217, held: 230, heap: 215, live: 190}, true},
		"garbage that seems to be live": {heapUse{limit: 217, held: 245, heap: 235, live: 228}, true},
		"garbage within the limit":      {heapUse{limit: 217, held: 216, heap: 205, live: 120}, false},
		"no garbage":                    {heapUse{limit: 217, held: 230, heap: 219, live: 218}, false},
		"data far above the limit":      {heapUse{limit: 217, held: 600, heap: 580, live: 500}, false},
	} {
		if got := c.use.needsCollection(); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
