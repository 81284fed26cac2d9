package usage

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/pushd/pushd/protocol"
)

const (
	pageTime  = 2 * time.Second // after which a page ends with the rows that are complete
	spareRows = 16              // that a step may add to its partition's share of a page
)

// Source takes a step in one partition.
type Source func(Query) (Step, error)

// cursor is how far a partition has been scanned.
type cursor struct {
	source Source
	from   string
}

// Page returns at most limit rows that follow another, from the topics with a prefix. It takes no step once ctx has ended.
func Page(ctx context.Context, sources []Source, prefix, after string, limit int) (protocol.UsageList, error) {
	var cursors []*cursor // of the partitions that have more topics, the one that is furthest behind first
	for _, source := range sources {
		cursors = append(cursors, &cursor{source, startAfter(prefix, after)})
	}
	rows, complete := []protocol.Usage{}, 0
	for began := time.Now(); len(cursors) > 0 && complete < limit && (complete == 0 || time.Since(began) < pageTime); {
		if ctx.Err() != nil {
			return protocol.UsageList{}, context.Cause(ctx)
		}
		step, err := cursors[0].source(Query{Prefix: prefix, From: cursors[0].from, Rows: limit/len(sources) + spareRows})
		if err != nil {
			return protocol.UsageList{}, err
		}
		rows, cursors = merge(rows, step.Rows), advance(cursors, step.Next)
		complete = len(rows)
		if len(cursors) > 0 {
			complete, _ = find(rows, nameOf(groupOf(prefix, cursors[0].from)))
		}
	}
	page := protocol.UsageList{Usage: rows[:min(complete, limit)]}
	if len(cursors) > 0 || len(rows) > limit {
		page.Next = page.Usage[len(page.Usage)-1].Name
	}
	return page, nil
}

// startAfter returns the least name of a topic whose row follows another name.
func startAfter(prefix, after string) string {
	if after < prefix {
		return prefix
	}
	if stem, isGroup := strings.CutSuffix(groupOf(prefix, after), "."); isGroup && after >= stem+".**" && len(stem) >= len(prefix) {
		return stem + "/" // the byte after the dot
	}
	return after + "\x00"
}

// advance moves the first cursor to its next topic, or drops it at the end.
func advance(cursors []*cursor, next string) []*cursor {
	if next == "" {
		return cursors[1:]
	}
	cursors[0].from = next
	slices.SortStableFunc(cursors, func(a, b *cursor) int { return strings.Compare(a.from, b.from) })
	return cursors
}

// merge adds more rows to sorted ones.
func merge(rows, more []protocol.Usage) []protocol.Usage {
	for _, row := range more {
		if i, found := find(rows, row.Name); found {
			add(&rows[i], row)
		} else {
			rows = slices.Insert(rows, i, row)
		}
	}
	return rows
}

func find(rows []protocol.Usage, name string) (index int, found bool) {
	return slices.BinarySearchFunc(rows, name, func(row protocol.Usage, name string) int { return strings.Compare(row.Name, name) })
}
