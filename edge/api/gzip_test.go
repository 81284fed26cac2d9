package api

import (
	"bytes"
	"compress/gzip"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/pushd/pushd/protocol"
)

// crowdedMemory takes one body at a time.
type crowdedMemory struct{ bodies int }

func (*crowdedMemory) Add(int)             {}
func (*crowdedMemory) Grow(_, _ int) error { return nil }
func (m *crowdedMemory) EndBody(size int)  { m.bodies -= size }

func (m *crowdedMemory) Receive(bytes, size int) error {
	m.bodies += bytes
	if m.bodies > size {
		return protocol.Overloaded.Errorf("crowded")
	}
	return nil
}

func TestDecompressedBytesCountAsABody(t *testing.T) {
	var compressed bytes.Buffer
	w := gzip.NewWriter(&compressed)
	_, _ = w.Write(make([]byte, 1<<20))
	_ = w.Close()
	for others, wantRejection := range map[int]bool{0: false, 1: true} {
		received := compressed.Len() + others
		memory := &crowdedMemory{bodies: received}
		a := &Publishing{Memory: memory}
		r := httptest.NewRequest(http.MethodPost, "/", bytes.NewReader(compressed.Bytes()))
		r.Header.Set("Content-Encoding", "gzip")
		counted := 0
		err := a.withPayload(httptest.NewRecorder(), r, 1<<20, func([]byte) error {
			counted = memory.bodies - received
			return nil
		})
		if wantRejection && protocol.CodeOf(err) != protocol.Overloaded || !wantRejection && (err != nil || counted != 1<<20) {
			t.Errorf("beside %d other bytes: got %v, with %d bytes counted", others, err, counted)
		}
		if memory.bodies != received {
			t.Errorf("beside %d other bytes: %d still count afterwards", others, memory.bodies-received)
		}
	}
}
