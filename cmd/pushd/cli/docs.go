package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/docs"
	"github.com/pushd/pushd/cmd/pushd/internal/usage"
)

func docsCommand() *cli.Command {
	return &cli.Command{
		Name: "docs", Usage: "read the guide: list its pages, print one, or search it", ArgsUsage: "[PAGE | WORD…]",
		Description: "The guide matches this version. Every node also serves it at /docs/.\n" +
			"pushctl docs publishing | less",
		Flags: []cli.Flag{outputFlag()}, Action: withPrinter(anyNumber, runDocs),
	}
}

func runDocs(c *cli.Context, p *printer) error {
	words := strings.Join(c.Args().Slice(), " ")
	if words == "" {
		pages := docs.Pages()
		return list(p, map[string]any{"pages": pages}, pages, []string{"PAGE", "ABOUT"}, func(page docs.Page) []string { return []string{page.Name, page.Title + ": " + page.Summary} })
	}
	if text, ok := docs.Text(strings.TrimSuffix(words, ".md")); ok {
		_, err := io.WriteString(c.App.Writer, text)
		return err
	}
	hits := docs.Search(words)
	if len(hits) == 0 {
		return usage.New(fmt.Sprintf("the guide has no page %q, and no search results for it", words), "pushctl docs")
	}
	return list(p, map[string]any{"sections": hits}, hits, []string{"PAGE", "SECTION", "TEXT"}, func(h docs.Hit) []string { return []string{h.Page, h.Heading, h.Excerpt} })
}
