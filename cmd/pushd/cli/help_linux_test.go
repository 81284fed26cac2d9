package cli

import (
	"bytes"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"
	"golang.org/x/sys/unix"
)

// helpOnTerminal returns the help of a command as a terminal of some width shows it.
func helpOnTerminal(t *testing.T, width int, command []string) string {
	keyboard, tty := openTerminal(t)
	if err := unix.IoctlSetWinsize(int(tty.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Row: 24, Col: uint16(width)}); err != nil {
		t.Fatal(err)
	}
	screen := make(chan []byte)
	go func() {
		shown, _ := io.ReadAll(keyboard) // until the terminal closes
		screen <- shown
	}()
	run(slices.Concat([]string{"pushd"}, command, []string{"--help"}), tty, tty, tty)
	_ = tty.Close()
	return strings.ReplaceAll(string(<-screen), "\r\n", "\n")
}

func TestEveryHelpPageFitsTheTerminalAndKeepsItsWords(t *testing.T) {
	const width = 80
	var visit func(path []string, commands []*cli.Command)
	visit = func(path []string, commands []*cli.Command) {
		shown := helpOnTerminal(t, width, path)
		for line := range strings.Lines(shown) {
			if columns(line) > width+1 && len(strings.Fields(line)) > 1 {
				t.Errorf("%v: got a line of %d columns: %s", path, columns(line)-1, line)
			}
		}
		var piped bytes.Buffer
		run(slices.Concat([]string{"pushd"}, path, []string{"--help"}), nil, &piped, &piped)
		if !slices.Equal(strings.Fields(shown), strings.Fields(piped.String())) {
			t.Errorf("%v: a terminal shows\n%s\nbut a pipe gets\n%s", path, shown, &piped)
		}
		for _, c := range commands {
			visit(append(slices.Clone(path), c.Name), c.Subcommands)
		}
	}
	visit(nil, newApp(nil, io.Discard, io.Discard).Commands)
}

func TestHelpListsACommandsOwnFlagsFirst(t *testing.T) {
	help := mustPushd(t, "", "subscribe", "--help")
	if own, shared := strings.Index(help, "--every TIME"), strings.Index(help, "--server URL"); own < 0 || shared < own {
		t.Errorf("got %s", help)
	}
}
