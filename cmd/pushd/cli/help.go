package cli

import (
	"bytes"
	"io"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/urfave/cli/v2"
	"golang.org/x/term"
)

const (
	minHelpWidth = 40 // columns; a narrower terminal breaks the lines itself
	stackIndent  = 5  // columns by which a description is indented below its flag
)

// helpRow is an indented name and its description, as in the lists of commands and flags.
var helpRow = regexp.MustCompile(`^( +\S.*?\S  +)(\S.*)$`)

// fitHelpToTerminals makes all help pages wrap on a terminal. The library has one printer for the process.
var fitHelpToTerminals = sync.OnceFunc(func() {
	printHelp := cli.HelpPrinterCustom
	cli.HelpPrinterCustom = func(w io.Writer, template string, data any, functions map[string]any) {
		width := widthOf(w)
		if width < minHelpWidth {
			printHelp(w, template, data, functions)
			return
		}
		var page bytes.Buffer
		printHelp(&page, template, data, functions)
		_, _ = io.WriteString(w, wrapHelp(page.String(), width))
	}
})

// widthOf returns the columns of a terminal, and 0 for any other writer.
func widthOf(w io.Writer) int {
	t, ok := asTerminal(w)
	if !ok {
		return 0
	}
	width, _, _ := term.GetSize(int(t.file.Fd())) // 0 if it is unknown
	return width
}

// wrapHelp fits a page into a width. A description that begins beyond the middle of the line moves below its name.
func wrapHelp(page string, width int) string {
	var lines []string
	for line := range strings.SplitSeq(page, "\n") {
		text := strings.TrimLeft(line, " ")
		indent := line[:len(line)-len(text)]
		switch row := helpRow.FindStringSubmatch(line); {
		case row != nil && columns(row[1]) > width/2:
			lines = append(lines, wrapWords(indent, row[1], width)...)
			lines = append(lines, wrapWords(indent+strings.Repeat(" ", stackIndent), row[2], width)...)
		case columns(line) <= width:
			lines = append(lines, line)
		case row != nil:
			lines = append(lines, wrapWords(row[1], row[2], width)...)
		default:
			lines = append(lines, wrapWords(indent, text, width)...)
		}
	}
	return strings.Join(lines, "\n")
}

// wrapWords breaks a text at its spaces. The first line begins with a prefix, and the others with as many spaces.
func wrapWords(prefix, text string, width int) (lines []string) {
	line, empty := prefix, true
	for word := range strings.FieldsSeq(text) {
		switch {
		case empty:
			line += word
		case columns(line)+1+columns(word) <= width:
			line += " " + word
		default:
			lines, line = append(lines, line), strings.Repeat(" ", columns(prefix))+word
		}
		empty = false
	}
	return append(lines, line)
}

func columns(text string) int { return utf8.RuneCountInString(text) }

// sharedFlagNames lists the flags that all clients of a server have.
var sharedFlagNames = sync.OnceValue(func() []string { return flagNames([]*cli.Command{{Flags: clientFlags()}}) })

// ownFlagsFirst moves the flags that all clients of a server have behind a command's own.
func ownFlagsFirst(flags []cli.Flag) []cli.Flag {
	var own, shared []cli.Flag
	for _, f := range flags {
		if slices.Contains(sharedFlagNames(), dashed(f.Names()[0])) {
			shared = append(shared, f)
		} else {
			own = append(own, f)
		}
	}
	return append(own, shared...)
}
