package segment

import "testing"

func TestASearchFindsTheSameFromEveryGuess(t *testing.T) {
	for n := range 40 {
		for want := range n + 1 {
			for guess := range n + 3 {
				if got := searchNear(n, guess, func(i int) bool { return i >= want }); got != want {
					t.Fatalf("among %d from %d: got %d, want %d", n, guess, got, want)
				}
			}
		}
	}
}
