package gaptest

import (
	"cmp"
	"os"
	"slices"
	"strings"
	"testing"
)

// TestHistories runs random scripts under the oracle. PUSHD_SEED is the first seed, and PUSHD_HISTORIES their number.
func TestHistories(t *testing.T) {
	count := "300"
	if testing.Short() {
		count = "30"
	}
	first := number(cmp.Or(os.Getenv("PUSHD_SEED"), "1"))
	for seed := first; seed < first+number(cmp.Or(os.Getenv("PUSHD_HISTORIES"), count)); seed++ {
		commands := history(uint64(seed))
		if transcript, v := run(t, commands); v != nil {
			transcript, v = shrink(t, commands, transcript, v)
			t.Fatalf("seed %d: %v\n%s", seed, v, transcript)
		}
	}
}

// shrink removes commands and words for as long as a violation of the same kind remains.
func shrink(t *testing.T, commands []string, transcript string, v *violation) (string, *violation) {
	accept := func(shorter []string) bool {
		text, found := run(t, shorter)
		if found == nil || found.kind != v.kind {
			return false
		}
		commands, transcript, v = shorter, text, found
		return true
	}
	for _, size := range []int{16, 4, 1, 1, 1} {
		for i := len(commands) - size; i >= 0; i -= size {
			accept(slices.Delete(slices.Clone(commands), i, i+size))
		}
		for i := 0; size == 1 && i < len(commands); i++ {
			words := strings.Fields(commands[i])
			for j := len(words) - 1; j >= cmp.Or(requiredWords[words[0]], len(words)) && len(words) > requiredWords[words[0]]+1; j-- {
				fewer, shorter := slices.Delete(slices.Clone(words), j, j+1), slices.Clone(commands)
				if shorter[i] = strings.Join(fewer, " "); accept(shorter) {
					words = fewer
				}
			}
		}
	}
	return transcript, v
}

// requiredWords says how many words precede the list, for the commands that take one.
var requiredWords = map[string]int{"publish": 1, "purge": 1, "watch": 1, "select": 2, "subscribe": 3, "policy": 2, "consumer": 3}
