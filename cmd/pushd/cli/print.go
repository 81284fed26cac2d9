package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"math"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/internal/usage"
	"github.com/pushd/pushd/protocol/client"
	"github.com/pushd/pushd/protocol/input"
)

// printer writes data in the format that was asked for. Tables are for people,
// json is the whole answer in one value, ndjson a line per row.
type printer struct {
	out    io.Writer
	format string
}

func newPrinter(c *cli.Context) (*printer, error) {
	format := c.String("output")
	switch format {
	case "table", "json", "ndjson":
		return &printer{c.App.Writer, format}, nil
	}
	return nil, usage.New(fmt.Sprintf("--output: %q is not table, json or ndjson", format), usage.HelpFor(c))
}

// anyNumber of arguments is for commands that look at all of them.
const anyNumber = math.MaxInt

// withPrinter is a command that prints data, with at most so many arguments.
func withPrinter(most int, do func(*cli.Context, *printer) error) cli.ActionFunc {
	return func(c *cli.Context) error {
		if err := noArguments(c, most); err != nil {
			return err
		}
		p, err := newPrinter(c)
		if err != nil {
			return err
		}
		return do(c, p)
	}
}

// withClient is a command that asks a server, with at most so many arguments.
func withClient(most int, do func(*cli.Context, *client.Client, *printer) error) cli.ActionFunc {
	return withPrinter(most, func(c *cli.Context, p *printer) error {
		cl, err := newClient(c)
		if err != nil {
			return err
		}
		defer cl.Close()
		if c.Bool("stale") {
			c.Context = client.AllowStale(c.Context)
		}
		return do(c, cl, p)
	})
}

// list prints rows: whole is what json shows, rows what ndjson shows.
func list[T any](p *printer, whole any, rows []T, head []string, cells func(T) []string) error {
	switch p.format {
	case "json":
		return p.json(whole)
	case "ndjson":
		for _, row := range rows {
			if err := p.json(row); err != nil {
				return err
			}
		}
		return nil
	}
	w := tabwriter.NewWriter(p.out, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(w, strings.Join(head, "\t"))
	for _, row := range rows {
		texts := cells(row)
		if _, ok := asTerminal(p.out); ok { // a tab or line break in a cell would forge a column or row
			for i, text := range texts {
				texts[i] = input.EscapeLine(text)
			}
		}
		_, _ = fmt.Fprintln(w, strings.Join(texts, "\t"))
	}
	return w.Flush()
}

// show prints one thing: text for people, v for programs.
func (p *printer) show(v any, text string) error {
	if p.format != "table" {
		return p.json(v)
	}
	_, err := fmt.Fprintln(p.out, text)
	return err
}

func (p *printer) json(v any) error {
	enc := json.NewEncoder(p.out)
	enc.SetEscapeHTML(false)
	if p.format == "json" {
		enc.SetIndent("", "  ")
	}
	return enc.Encode(v)
}

// formatTime formats every time in a table. It uses UTC, as the server's JSON does.
func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }

func orDash(s string) string {
	if s == "" {
		return "-"
	}
	return s
}
