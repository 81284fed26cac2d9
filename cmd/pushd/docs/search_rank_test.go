package docs

import (
	"slices"
	"strings"
	"testing"
)

func TestAPhraseRanksAboveItsScatteredWords(t *testing.T) {
	terms := []string{"rate", "limit"}
	phrase := section{Hit: Hit{Heading: "Retries"}, lines: []string{"Clients honor a Rate limit."}}
	scattered := section{Hit: Hit{Title: "Limits", Heading: "Memory limits"}, lines: []string{"The generated files set no limit."}}
	got, _ := phrase.match(terms)
	if other, _ := scattered.match(terms); got <= other || other == 0 {
		t.Errorf("got score %d for the phrase and %d for scattered words, want both found and the phrase first", got, other)
	}
}

func TestAnExcerptShowsTheMatch(t *testing.T) {
	filler := func(n int) string { return strings.Repeat(" x", n) }
	for line, want := range map[string]string{
		"| `shop.**` | a **pattern**, like `a.**` |": "shop.** · a pattern, like a.**",
		"- Only the heading matches.":                "Only the heading matches.",
		filler(90) + " Pattern" + filler(90):         "…x" + filler(7) + " Pattern" + filler(15) + "…",
	} {
		s := section{Hit: Hit{Heading: "Patterns"}, lines: []string{"", line}}
		if _, got := s.match([]string{"pattern"}); got != want {
			t.Errorf("%q: got %q, want %q", line, got, want)
		}
	}
}

func TestAnExcerptShowsOnlyTheTextOfLinks(t *testing.T) {
	if got, want := plain("See [tokens](auth.md#tokens) and [limits](limits.md) for `[1]`"), "See tokens and limits for [1]"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestGeneratedPagesRankLast(t *testing.T) {
	generated := func(h Hit) bool { return slices.Contains([]string{"commands", "configuration", "http-api"}, h.Page) }
	for _, words := range []string{"keygen", "jwks", "tickets"} { // each is in a heading of a generated page, or often in one section
		hits := Search(words)
		first := slices.IndexFunc(hits, generated)
		if first < 1 || slices.ContainsFunc(hits[first:], func(h Hit) bool { return !generated(h) }) {
			t.Errorf("%q: got %v, want written pages, then generated ones", words, hits)
		}
	}
}
