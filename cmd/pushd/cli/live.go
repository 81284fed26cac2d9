package cli

import (
	"fmt"
	"io"
	"os"
	"time"

	"github.com/pushd/pushd/protocol/input"
)

// liveEvery is the time between two states of a live line.
const liveEvery = 200 * time.Millisecond

// liveLine is a line of a terminal that is written over and over. Where the output is no terminal it says nothing.
type liveLine struct{ out *os.File }

func newLiveLine(out io.Writer) liveLine {
	t, ok := asTerminal(out)
	if !ok || os.Getenv("TERM") == "dumb" {
		return liveLine{}
	}
	return liveLine{t.file}
}

func (l liveLine) show(format string, args ...any) {
	if l.out != nil {
		_, _ = l.out.WriteString("\r\x1b[K" + input.EscapeLine(fmt.Sprintf(format, args...)))
	}
}

// clear leaves the line empty, for what is written next.
func (l liveLine) clear() { l.show("") }
