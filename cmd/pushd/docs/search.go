package docs

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// maxHits bounds what a search returns.
const maxHits = 30

// A Hit is a section of the guide that a search has found.
type Hit struct {
	Page    string // its name
	Title   string // of the page
	Heading string // of the section; "" for the beginning of the page
	Anchor  string // of the heading
	Excerpt string // the line that matches best
}

// section is the text between two headings.
type section struct {
	Hit
	level     int // of the heading; 0 for the beginning of the page
	lines     []string
	generated bool
}

// sections are all sections of the guide, in reading order.
var sections = sync.OnceValue(func() []section {
	var list []section
	for _, p := range Pages() {
		ids := newHeadingIDs()
		now := section{Hit: Hit{Page: p.Name, Title: p.Title}, generated: p.Group == generatedGroup}
		code := false
		for line := range strings.SplitSeq(read(p.Name), "\n") {
			code = code != strings.HasPrefix(line, "```")
			level, heading, ok := strings.Cut(line, " ")
			if code || !ok || level == "" || strings.Trim(level, "#") != "" {
				now.lines = append(now.lines, line)
				continue
			}
			anchor := ids.of(heading)
			if level == "#" {
				continue // the page's title
			}
			list = append(list, now)
			now.Heading, now.Anchor, now.lines = strings.ReplaceAll(heading, "`", ""), anchor, nil
			now.level = len(level)
		}
		list = append(list, now)
	}
	return list
})

// Search finds the sections that contain all words, the best first. Those of generated
// pages come last: they name every feature many times, and explain none.
func Search(words string) []Hit {
	terms := strings.Fields(strings.ToLower(words))
	if len(terms) == 0 {
		return nil
	}
	type scored struct {
		section
		score int
	}
	var found []scored
	for _, s := range sections() {
		if score, excerpt := s.match(terms); score > 0 {
			s.Excerpt = excerpt
			found = append(found, scored{s, score})
		}
	}
	slices.SortStableFunc(found, func(a, b scored) int {
		switch {
		case a.generated == b.generated:
			return cmp.Compare(b.score, a.score)
		case a.generated:
			return 1
		}
		return -1
	})
	hits := make([]Hit, 0, maxHits)
	for _, f := range found[:min(len(found), maxHits)] {
		hits = append(hits, f.Hit)
	}
	return hits
}

// match scores the section, 0 if a term is missing, and returns the line with
// most of the terms. A term in a heading counts more than one in the text,
// and several terms count most as a phrase.
func (s *section) match(terms []string) (score int, excerpt string) {
	title, heading := strings.ToLower(s.Title), strings.ToLower(s.Heading)
	seen := make([]bool, len(terms))
	best := -1 // if only the heading matches, the first line of text is the excerpt
	for i, t := range terms {
		for at, weight := range map[string]int{title: 10, heading: 20} {
			if strings.Contains(at, t) {
				seen[i] = true
				score += weight
			}
		}
	}
	for _, line := range s.lines {
		lower, n := strings.ToLower(line), 0
		for i, t := range terms {
			if strings.Contains(lower, t) {
				seen[i] = true
				n++
			}
		}
		if n > best && line != "" && !strings.HasPrefix(line, "```") {
			best, excerpt = n, line
		}
		score += n
	}
	if slices.Contains(seen, false) {
		return 0, ""
	}
	phrase := strings.Join(terms, " ")
	hasPhrase := func(line string) bool { return strings.Contains(strings.ToLower(line), phrase) }
	if len(terms) > 1 && (hasPhrase(title) || hasPhrase(heading) || slices.ContainsFunc(s.lines, hasPhrase)) {
		score += 40
	}
	return score, clip(plain(excerpt), terms)
}

// markup matches a link, a code span or bold text, and captures its content.
var markup = regexp.MustCompile(`\[([^\[\]]+)\]\([^)\s]+\)|` + "`([^`]+)`" + `|\*\*(\w[^*]*)\*\*`)

// plain is a line of Markdown as text.
func plain(line string) string {
	if row, ok := strings.CutPrefix(line, "| "); ok {
		line = strings.ReplaceAll(strings.TrimRight(row, "| "), " | ", " · ")
	}
	return strings.ReplaceAll(markup.ReplaceAllString(strings.TrimPrefix(line, "- "), "$1$2$3"), "`", "")
}

// clip shortens text to the words around the first search term.
func clip(text string, terms []string) string {
	const most, lead = 24, 8 // words in total, and before the term
	words := strings.Fields(text)
	at := slices.IndexFunc(words, func(word string) bool {
		return slices.ContainsFunc(terms, func(t string) bool { return strings.Contains(strings.ToLower(word), t) })
	})
	if from := min(at-lead, len(words)-most); from > 0 {
		words = words[from:]
		words[0] = "…" + words[0]
	}
	if len(words) > most {
		return strings.Join(words[:most], " ") + "…"
	}
	return strings.Join(words, " ")
}
