package input

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

const (
	bomUTF8  = "\ufeff"
	bomUTF32 = "\xff\xfe\x00\x00" // begins like that of UTF-16
)

var (
	errUTF16 = errors.New("the text is truncated or invalid UTF-16; save it as UTF-8")
	errUTF32 = errors.New("the text is UTF-32; save it as UTF-8")
)

// Decode removes a leading byte order mark, and converts the text to UTF-8 if that marks UTF-16. All other bytes,
// including invalid UTF-8, are unchanged. The result may share memory with raw.
func Decode(raw []byte) ([]byte, error) {
	if len(raw) == 0 || raw[0] < utf8.RuneSelf { // the library would copy a large request body
		return raw, nil
	}
	text, _, err := transform.Bytes(newDecoder(), raw)
	if err != nil {
		return nil, err
	}
	return text, nil
}

// NewReader is [Decode] for a stream. It returns each line without waiting for the next.
func NewReader(r io.Reader) io.Reader { return transform.NewReader(r, newDecoder()) }

// CheckUTF8 returns an error with the line and column of the first invalid byte, if any.
func CheckUTF8(text []byte) error {
	if utf8.Valid(text) {
		return nil
	}
	for i := 0; ; {
		r, n := utf8.DecodeRune(text[i:])
		if r == utf8.RuneError && n == 1 {
			line, column := Position(text, i)
			return fmt.Errorf("byte 0x%02X at line %d, column %d is not UTF-8; encode the text as UTF-8", text[i], line, column)
		}
		i += n
	}
}

// decoder is the library's, but fails where that would replace damaged UTF-16, or take UTF-32 for it.
type decoder struct {
	transform.Transformer
	started bool
}

func newDecoder() *decoder { return &decoder{Transformer: unicode.BOMOverride(transform.Nop)} }

func (d *decoder) Transform(dst, src []byte, atEOF bool) (written, read int, err error) {
	if !d.started && bytes.HasPrefix(src, []byte(bomUTF32)) {
		return 0, 0, errUTF32
	}
	isShortLine := !d.started && len(src) < len(bomUTF8) && bytes.HasSuffix(src, []byte("\n")) // it would wait for more
	written, read, err = d.Transformer.Transform(dst, src, atEOF || isShortLine)
	d.started = d.started || read > 0
	at := bytes.Index(dst[:written], []byte("\ufffd"))
	if at >= 0 && !hasReplacement(src[:read]) {
		return at, read, errUTF16
	}
	return written, read, err
}

// hasReplacement reports whether UTF-8 or UTF-16 text has U+FFFD itself.
func hasReplacement(raw []byte) bool {
	return bytes.Contains(raw, []byte("\ufffd")) || bytes.Contains(raw, []byte{0xff, 0xfd}) || bytes.Contains(raw, []byte{0xfd, 0xff})
}
