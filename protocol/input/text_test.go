package input

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
	"time"
	"unicode/utf16"
	"unicode/utf8"
)

func encodeUTF16(order binary.AppendByteOrder, s string) (b []byte) {
	for _, unit := range utf16.Encode([]rune("\ufeff" + s)) {
		b = order.AppendUint16(b, unit)
	}
	return b
}

func TestEveryWayToSaveTextReadsAlike(t *testing.T) {
	random, alphabet := rand.New(rand.NewPCG(3, 4)), []rune("a #\nü語😀\ufffd\u0a0d")
	for range 500 {
		runes := make([]rune, random.IntN(20))
		for i := range runes {
			runes[i] = alphabet[random.IntN(len(alphabet))]
		}
		want := string(runes)
		saved := strings.ReplaceAll(want, "\n", []string{"\n", "\r\n", "\r"}[random.IntN(3)])
		for _, raw := range [][]byte{[]byte(saved), []byte(bomUTF8 + saved), encodeUTF16(binary.LittleEndian, saved), encodeUTF16(binary.BigEndian, saved)} {
			if got, err := Text(raw); err != nil || string(got) != want {
				t.Fatalf("%q: got %q, %v, want %q", raw, got, err, want)
			}
			if err := iotest.TestReader(NewReader(iotest.OneByteReader(bytes.NewReader(raw))), []byte(saved)); err != nil {
				t.Fatalf("%q: %v", raw, err)
			}
		}
	}
}

func TestBytesAreNeverReplaced(t *testing.T) {
	table(t, func(s string) (string, error) { b, err := Decode([]byte(s)); return string(b), err },
		map[string]string{"Gr\xfc\xdfe": "Gr\xfc\xdfe", "a\x00b\x00": "a\x00b\x00", bomUTF8 + "\ufffd": "\ufffd"},
		map[string]string{"\xff\xfea": "UTF-16", "\xff\xfe\x00\xd8": "UTF-16", bomUTF32 + "a\x00\x00\x00": "UTF-32"})
	if err := CheckUTF8([]byte("a\nüb\xfc")); err == nil || !strings.Contains(err.Error(), "0xFC at line 2, column 3") {
		t.Errorf("got %v, want the byte and its position", err)
	}
}

func TestAShortFirstLineOfAStreamDoesNotWaitForTheNext(t *testing.T) {
	for _, line := range []string{"\n", "1\n", "12\n"} {
		open := io.MultiReader(strings.NewReader(line), readerFunc(func() { t.Errorf("%q: read on, want the line first", line) }))
		got := make([]byte, 10)
		n, err := NewReader(open).Read(got)
		if err != nil || string(got[:n]) != line {
			t.Errorf("got %q, %v, want %q", got[:n], err, line)
		}
	}
}

// readerFunc is an empty stream that reports each read.
type readerFunc func()

func (f readerFunc) Read([]byte) (int, error) {
	f()
	return 0, io.EOF
}

func TestLinesKeepTheirNumbers(t *testing.T) {
	if got, want := maps.Collect(Lines([]byte(" # a\n\nb#c\u00a0\nd"))), map[int]string{3: "b#c", 4: "d"}; !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestAWatcherLoadsChangesAndReportsAnErrorOnce(t *testing.T) {
	path, loads := filepath.Join(t.TempDir(), "key"), 0
	var w Watcher
	for i, step := range []struct {
		write string
		loads int
		fails bool
	}{{"", 1, true}, {"", 2, false}, {"one", 3, false}, {"", 3, false}, {"two", 4, false}, {"\xff\xfea", 5, true}, {"", 6, false}, {"two", 7, false}} {
		if step.write != "" {
			if os.WriteFile(path, []byte(step.write), 0o600) != nil || os.Chtimes(path, time.Time{}, time.Unix(1, 0)) != nil {
				t.Fatal("cannot write", path)
			}
		}
		err := w.Poll(func() error { loads++; _, err := ReadFile(path); return err }, path)
		if loads != step.loads || (err != nil) != step.fails {
			t.Fatalf("step %d: got %d loads, %v, want %+v", i, loads, err, step)
		}
	}
}

func FuzzText(f *testing.F) {
	for _, seed := range []string{"\xff\xfea\x00\r\x00\n\x00", "\xfe\xff\xd8\x3d", "\xef\xbb", "x\x1b]0;T\a\r\n\u009b\u202e\x7f\x9b\t"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		want, wantErr := Decode(raw)
		got, err := io.ReadAll(NewReader(iotest.OneByteReader(bytes.NewReader(raw))))
		if !hasReplacement(raw) && wantErr != errUTF32 && (err != wantErr || err == nil && !bytes.Equal(got, want)) {
			t.Errorf("%q as a stream: got %q, %v, want %q, %v", raw, got, err, want, wantErr)
		}
		if line := EscapeLine(string(raw)); !utf8.ValidString(line) || strings.ContainsAny(line, "\x1b\a\b\r\n\t\x7f\u009b\u202e\u2066") {
			t.Errorf("%q: got %q, want no control characters", raw, line)
		}
		quoted, _ := json.Marshal(string(raw))
		var back string
		if err := json.Unmarshal([]byte(Escape(string(quoted))), &back); err != nil || utf8.Valid(raw) && back != string(raw) {
			t.Errorf("%q as escaped JSON: got %q, %v, want the same value", raw, back, err)
		}
	})
}
