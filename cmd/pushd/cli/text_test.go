package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pushd/pushd/cmd/pushd/internal/testfile"
)

func TestTokensAreReadAsSavedOrPasted(t *testing.T) {
	for _, in := range []string{"pk_a\n", "\ufeff pk_a\r\n", testfile.PowerShell("# billing\npk_a\n"), "Bearer pk_a", `"pk_a"`} {
		if got, err := parseToken([]byte(in)); got != "pk_a" {
			t.Errorf("%q: got %q, %v, want pk_a", in, got, err)
		}
	}
	for _, in := range []string{"pk_a\npk_b", "pk_a\x00", "pk_a…"} {
		if _, err := parseToken([]byte(in)); err == nil || strings.Contains(err.Error(), "pk_a") {
			t.Errorf("%q: got %v, want an error without the token", in, err)
		}
	}
}

func TestPublishedLinesHaveNoLineEndings(t *testing.T) {
	t.Setenv("PUSHD_SERVER", strings.TrimPrefix(startNode(t), "http://")+", ")
	t.Chdir(t.TempDir())
	testfile.Save(t, "events.txt", "from\r\nfile")
	for i, c := range []struct{ in, args, want string }{
		{"a\r\n\r\nb\r\n", "-", "a\n\nb\n"},
		{testfile.PowerShell("ü\nb\n"), "", "ü\nb\n"},
		{"\ufeff1\n \n2\n\n", "--content-type application/json", "1\n2\n"},
		{"ignored\n", "events.txt", "from\nfile\n"},
		{"\x1b[2J\xfc\n", "-", "\x1b[2J\xfc\n"},
	} {
		if _, talk, code := runWithInput(c.in, fmt.Sprintf("publish --lines t%d %s", i, c.args)); code != exitOK {
			t.Fatalf("%q: got exit code %d, %s", c.in, code, talk)
		}
		got, talk, _ := runWithInput("", fmt.Sprintf("subscribe t%d --after earliest --timeout 1m --count %d", i, strings.Count(c.want, "\n")))
		if got != c.want {
			t.Errorf("%q: got %q, %s, want %q", c.in, got, talk, c.want)
		}
	}
	for _, line := range []string{"publish --lines t missing.txt", "publish t - --token-file -", "topics --server="} {
		if _, talk, code := runWithInput("a\n", line); code != exitUsage {
			t.Errorf("%s: got exit code %d, %s, want 2", line, code, talk)
		}
	}
}

func TestATerminalGetsVisibleControlCharactersHoweverWritesAreSplit(t *testing.T) {
	const in, want = "ü😀\x1b[2J\u009b\u202e\rx\r\n\xe2", `ü😀\u001b[2J\u009b\u202e\u000dx` + "\r\n" + `\xe2`
	for at := range len(in) {
		var term terminal
		if got := term.escape([]byte(in[:at]), false) + term.escape([]byte(in[at:]), false) + term.escape(nil, true); got != want {
			t.Errorf("split at %d: got %q, want %q", at, got, want)
		}
	}
}

func TestACellCannotForgeARowOnATerminal(t *testing.T) {
	f, err := os.Create(filepath.Join(t.TempDir(), "out"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	err = list(&printer{&terminal{file: f}, "table"}, nil, []string{"a\tb\nc"}, []string{"ID"}, func(s string) []string { return []string{s} })
	if got, _ := os.ReadFile(f.Name()); err != nil || string(got) != "ID\na\\tb\\nc\n" {
		t.Errorf("got %q, %v, want one escaped cell", got, err)
	}
}
