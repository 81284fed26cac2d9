package harness

import (
	"regexp"
	"strings"
	"sync"
)

var Spaces = regexp.MustCompile(`\s+`)

// Pattern turns expected output into an expression: white space may differ, and … is anything.
func Pattern(text string) *regexp.Regexp { return regexp.MustCompile(Expression(text)) }

func Expression(text string) string {
	parts := regexp.MustCompile(` ?… ?`).Split(Spaces.ReplaceAllString(strings.TrimSpace(text), " "), -1)
	for i := range parts {
		parts[i] = regexp.QuoteMeta(parts[i])
	}
	return strings.Join(parts, ".*")
}

func (o *Transcript) Has(want *regexp.Regexp) bool {
	return want.MatchString(Spaces.ReplaceAllString(o.String(), " "))
}

// Transcript is what a command has printed.
type Transcript struct {
	Said   chan struct{}
	Errors TailBuffer // standard error

	mu   sync.Mutex // guards text
	text strings.Builder
}

func (o *Transcript) Write(b []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	select {
	case o.Said <- struct{}{}:
	default:
	}
	return o.text.Write(b)
}

func (o *Transcript) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.String()
}

// TailBuffer keeps the end of what a process said, and all of a crash, whose cause comes first.
type TailBuffer struct {
	mu      sync.Mutex // guards what follows
	text    []byte
	crashed bool
}

const tailBytes = 64 << 10

var crashStart = regexp.MustCompile(`(?m)^(panic|fatal error|SIGQUIT): `)

func (b *TailBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.text = append(b.text, p...)
	b.crashed = b.crashed || crashStart.Match(p)
	if n := len(b.text) - tailBytes; n > 0 && !b.crashed {
		b.text = append(b.text[:0], b.text[n:]...)
	}
	return len(p), nil
}

func (b *TailBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return string(b.text)
}
