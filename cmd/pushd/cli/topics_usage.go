package cli

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/internal/usage"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

const defaultUsageRows = 20

// usageRow is a row of pushctl usage.
type usageRow struct {
	protocol.Usage

	PerSecond *usageAmounts `json:"per_second,omitempty"`
}

// usageAmounts are the three numbers by which rows can be sorted.
type usageAmounts struct {
	Topics float64 `json:"topics"`
	Events float64 `json:"events"`
	Bytes  float64 `json:"bytes"`
}

var usageOrders = map[string]func(usageAmounts) float64{
	"topics": func(a usageAmounts) float64 { return a.Topics },
	"events": func(a usageAmounts) float64 { return a.Events },
	"bytes":  func(a usageAmounts) float64 { return a.Bytes },
}

func usageCommand() *cli.Command {
	c := listNoun("usage", "add up topics, events and bytes by prefix, largest first", usageFlags, withClient(0, listUsage))
	c.Description = "A row covers the topics that agree up to the first dot after the prefix. Bytes are those of one replica.\n" +
		"With --interval, EVENTS/S counts publishes, while TOPICS/S and BYTES/S are net growth."
	return c
}

func usageFlags() []cli.Flag {
	return append(clientFlags(),
		&cli.StringFlag{Name: "prefix", Usage: "only topics that begin with `PREFIX`, such as t."},
		&cli.StringFlag{Name: "sort", Value: "bytes", Usage: "order by `FIELD`: bytes, events or topics"},
		&cli.IntFlag{Name: "limit", Value: defaultUsageRows, Usage: "list at most `N` rows"},
		&cli.DurationFlag{Name: "interval", Usage: "read again after this `TIME`, and show and sort by the change per second", DefaultText: "read once"},
		staleFlag(),
	)
}

func listUsage(c *cli.Context, cl *client.Client, p *printer) error {
	order, limit, interval := usageOrders[c.String("sort")], c.Int("limit"), c.Duration("interval")
	switch {
	case order == nil:
		return usage.New(fmt.Sprintf("--sort: %q is not bytes, events or topics", c.String("sort")), usage.HelpFor(c))
	case limit < 1:
		return usage.New("--limit must be at least 1", usage.HelpFor(c))
	case c.IsSet("interval") && interval <= 0:
		return usage.New("--interval must be positive, such as 5s", usage.HelpFor(c))
	}
	rows, err := measureUsage(c, cl, interval)
	if err != nil {
		return err
	}
	slices.SortStableFunc(rows, func(a, b usageRow) int { return cmp.Compare(order(b.rank()), order(a.rank())) })
	if len(rows) > limit {
		_, _ = fmt.Fprintf(c.App.ErrWriter, "pushctl: showing %d of %d rows; raise --limit for more\n", limit, len(rows))
		rows = rows[:limit]
	}
	head := []string{"NAME", "TOPICS", "EVENTS", "BYTES"}
	if interval > 0 {
		head = append(head, "TOPICS/S", "EVENTS/S", "BYTES/S")
	}
	return list(p, map[string][]usageRow{"usage": rows}, rows, head, usageRow.cells)
}

// readUsage returns the rows of all pages, in the order of their names. It replaces [protocol.UsageNow] in q by the mark.
func readUsage(c *cli.Context, cl *client.Client, q *protocol.UsageQuery) ([]usageRow, error) {
	line := newLiveLine(c.App.ErrWriter)
	defer line.clear()
	rows, topics := []usageRow{}, uint64(0)
	for more := true; more; more = q.After != "" {
		page, err := cl.Admin().FindUsage(c.Context, *q)
		if err != nil {
			return nil, err
		}
		for _, u := range page.Usage {
			rows, topics = append(rows, usageRow{Usage: u}), topics+u.Topics
		}
		q.After, q.DeletedSince = page.Next, cmp.Or(page.Mark, q.DeletedSince)
		line.show("counted %d topics, up to %s", topics, q.After)
	}
	return rows, nil
}

// measureUsage returns the present rows. With an interval it reads them twice, and adds their change.
func measureUsage(c *cli.Context, cl *client.Client, interval time.Duration) ([]usageRow, error) {
	q := protocol.UsageQuery{Prefix: c.String("prefix"), Limit: protocol.MaxPageEvents}
	if interval == 0 {
		return readUsage(c, cl, &q)
	}
	q.DeletedSince = protocol.UsageNow
	began := time.Now()
	first, err := readUsage(c, cl, &q)
	if err != nil {
		return nil, err
	}
	select {
	case <-time.After(time.Until(began.Add(interval))):
	case <-c.Context.Done():
		return nil, c.Context.Err()
	}
	seconds := time.Since(began).Seconds() // both readings take about as long to reach a row
	rows, err := readUsage(c, cl, &q)
	rate := func(now, before uint64) float64 { return (float64(now) - float64(before)) / seconds }
	for i, now := range rows {
		var before usageRow
		if at, found := slices.BinarySearchFunc(first, now, func(a, b usageRow) int { return cmp.Compare(a.Name, b.Name) }); found {
			before = first[at]
		}
		rows[i].PerSecond = &usageAmounts{
			Topics: rate(now.Topics, before.Topics), Bytes: rate(now.Bytes, before.Bytes),
			Events: max(0, rate(now.Published, before.Published)), // a purge lowers the sum
		}
	}
	return rows, err
}

// rank returns the rates of a row if it has any, otherwise its totals.
func (r usageRow) rank() usageAmounts {
	if r.PerSecond != nil {
		return *r.PerSecond
	}
	return usageAmounts{Topics: float64(r.Topics), Events: float64(r.Events), Bytes: float64(r.Bytes)}
}

func (r usageRow) cells() []string {
	cells := []string{r.Name, fmt.Sprint(r.Topics), fmt.Sprint(r.Events), fmt.Sprint(r.Bytes)}
	if rates := r.PerSecond; rates != nil {
		cells = append(cells, fmt.Sprintf("%.1f", rates.Topics), fmt.Sprintf("%.1f", rates.Events), fmt.Sprintf("%.0f", rates.Bytes))
	}
	return cells
}
