package crowd

import (
	"fmt"
	"slices"
	"testing"

	"github.com/pushd/pushd/integration/peers/internal/proc"
	"github.com/pushd/pushd/integration/peers/internal/rig"
)

// Kind is how a reader reads.
type Kind string

const (
	WebSocket Kind = "WebSocket"
	SSE       Kind = "SSE"
	LongPoll  Kind = "long poll"
	ShortPoll Kind = "short poll"
	Post      Kind = "POST" // no reader, but a publisher who waits for each answer
)

// Server is a running peer, and how it is spoken to.
type Server struct {
	*proc.Process
	Name  string
	Addr  string // its clients'
	Kinds []Kind // beside WebSockets

	// Open is what a reader of a topic sends first. after is a place that Place or
	// Where gave, or empty for what is new.
	Open func(k Kind, topic int, after string) []byte
	// Hello is what it sends when its WebSocket is open; nil: nothing.
	Hello func(topic int, after string) []byte
	// Welcome stands in what follows the head when the reader is subscribed;
	// empty: the head is enough.
	Welcome map[Kind]string
	Place   func(head []byte) string        // where a poll's answer ends
	Where   func(topic int) (string, error) // where a topic ends

	Publish Publishing
	Unkept  Publishing // of events that are not stored, where the server has a choice
}

func (s *Server) Serves(k Kind) bool { return k == WebSocket || slices.Contains(s.Kinds, k) }

// settle waits until a server holds no connections, and nearly rests.
func (s *Server) settle(b *testing.B) {
	b.Helper()
	rig.Wait(b, s.Name+" to see its connections go", func() error {
		if n, err := s.OpenFiles(); err != nil || n > 64 {
			return fmt.Errorf("%d open, %w", n, err)
		}
		return nil
	})
}

// Publishing is how a server is published to, over one connection.
type Publishing struct {
	Addr    string
	Open    []byte
	Opened  string // stands in the answer to Open, if there is one; HeadEnd: of a WebSocket
	Hello   []byte // is sent after that answer
	Refused string // stands in an answer that is a refusal
	// AppendAll appends one write that publishes events in their order.
	AppendAll func(dst []byte, topics []int, events [][]byte) []byte
}
