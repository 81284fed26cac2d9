package input

import (
	"bytes"
	"fmt"
	"io"
	"iter"
	"os"
	"strings"
	"unicode"
	"unicode/utf8"
)

// ReadFile returns the contents of a text file, normalized by [Text]. Errors name the file.
func ReadFile(path string) ([]byte, error) { return ReadFileAtMost(path, maxFileBytes) }

// ReadFileAtMost is [ReadFile] with a lower limit in bytes, which is a multiple of 1 MiB.
func ReadFileAtMost(path string, limit int) ([]byte, error) {
	raw, err := readAtMost(path, limit)
	if err != nil {
		return nil, err
	}
	text, err := Text(raw)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return text, nil
}

// ReadBytes returns the unchanged contents of a file of at most 64 MiB.
func ReadBytes(path string) ([]byte, error) { return readAtMost(path, maxFileBytes) }

func readAtMost(path string, limit int) ([]byte, error) {
	if isPipe(path) {
		return readPipe(path, limit)
	}
	return readOpened(os.Open, path, limit)
}

func readOpened(open func(string) (*os.File, error), path string, limit int) ([]byte, error) {
	f, err := open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	raw, err := io.ReadAll(io.LimitReader(f, int64(limit)+1))
	if len(raw) > limit {
		return nil, fmt.Errorf("%s is larger than %d MiB", path, limit>>20)
	}
	return raw, err
}

// Text applies [Decode] and converts CRLF and CR line endings to LF. It also removes the
// byte order marks that concatenating files leaves at the start of lines.
func Text(raw []byte) ([]byte, error) {
	text, err := Decode(raw)
	if err != nil {
		return nil, err
	}
	for _, ending := range []string{"\r\n", "\r", "\n" + bomUTF8} {
		text = bytes.ReplaceAll(text, []byte(ending), []byte("\n"))
	}
	return text, nil
}

// Lines yields the trimmed lines of text with their numbers, counted from 1. It skips
// blank lines and comments, which are lines that start with #.
func Lines(text []byte) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		number := 0
		for line := range strings.Lines(string(text)) {
			number++
			if line = Trim(line); line != "" && line[0] != '#' && !yield(number, line) {
				return
			}
		}
	}
}

// Trim removes surrounding white space, including byte order marks and zero-width spaces.
func Trim(s string) string {
	return strings.TrimFunc(s, func(r rune) bool { return unicode.IsSpace(r) || r == '\ufeff' || r == '\u200b' })
}

// List splits values at commas and line breaks, trims the items and drops empty ones.
func List(values ...string) (items []string) {
	for _, value := range values {
		for item := range strings.FieldsFuncSeq(value, func(r rune) bool { return r == ',' || r == '\n' }) {
			if item = Trim(item); item != "" {
				items = append(items, item)
			}
		}
	}
	return items
}

// Position converts a byte offset in text to a line and a column in characters, both counted from 1.
func Position(text []byte, offset int) (line, column int) {
	before := text[:max(0, min(offset, len(text)))]
	return bytes.Count(before, []byte("\n")) + 1, utf8.RuneCount(before[bytes.LastIndexByte(before, '\n')+1:]) + 1
}

// ReadPEM is [ReadFile] followed by [PEM].
func ReadPEM(path string) ([]byte, error) {
	text, err := ReadFile(path)
	return PEM(text), err
}

// PEM prepares text for encoding/pem, which silently skips blocks that are indented or
// that start on the last line of the previous block.
func PEM(text []byte) (clean []byte) {
	joined := strings.NewReplacer("----------BEGIN", "-----\n-----BEGIN", "-----"+bomUTF8+"-----BEGIN", "-----\n-----BEGIN")
	for _, line := range Lines(text) {
		clean = append(append(clean, joined.Replace(line)...), '\n')
	}
	return clean
}
