package scheduled

import (
	"slices"

	"golang.org/x/sync/errgroup"
)

// Source is [View.List] for one partition, which may be on another node.
type Source func(after Name, most Budget) (Page, error)

// Merge returns the first events after a name from several partitions. It asks each for twice its share of the budget,
// and again if that was too little, so that a page costs about the same with any number of partitions.
func Merge(sources []Source, after Name, most Budget) (merged Page, err error) {
	n := max(2, len(sources))
	share := Budget{Events: max(1, 2*most.Events/n), Bytes: max(1, 2*most.Bytes/n)}
	pages := make([]Page, len(sources))
	var asking errgroup.Group
	for i, list := range sources {
		asking.Go(func() (err error) {
			pages[i], err = list(after, share)
			return err
		})
	}
	if err := asking.Wait(); err != nil {
		return Page{}, err
	}
	for i := firstOf(pages); i >= 0 && most.Take(pages[i].Items[0]); i = firstOf(pages) {
		item := pages[i].Items[0]
		merged.Items, pages[i].Items = append(merged.Items, item), pages[i].Items[1:]
		if len(pages[i].Items) == 0 && pages[i].More && !most.IsSpent() {
			if pages[i], err = sources[i](item.Name, most); err != nil {
				return Page{}, err
			}
		}
	}
	merged.More = slices.ContainsFunc(pages, func(p Page) bool { return p.More || len(p.Items) > 0 })
	return merged, nil
}

// firstOf returns the index of the page that has the least name, or -1 if all are empty.
func firstOf(pages []Page) int {
	first := -1
	for i, p := range pages {
		if len(p.Items) > 0 && (first < 0 || lessByName(p.Items[0], pages[first].Items[0])) {
			first = i
		}
	}
	return first
}
