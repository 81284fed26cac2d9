package api

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"io"
	"net/http"
	"strings"
	"sync/atomic"

	"github.com/pushd/pushd/protocol"
)

// isGzip reports whether a body is gzip-compressed. Other content codings are an error.
func isGzip(h http.Header) (bool, error) {
	switch coding := strings.ToLower(strings.Join(h["Content-Encoding"], ",")); coding {
	case "", "identity":
		return false, nil
	case "gzip", "x-gzip":
		return true, nil
	default:
		return false, protocol.BadMediaType.Errorf("Content-Encoding %s is not supported; use gzip or none", protocol.Quote(coding))
	}
}

// withPayload calls use with the decompressed body of a publish, of at most limit bytes.
// A small request can expand a thousandfold, so decompressed bodies count against
// maxInflatedBytes until use returns.
func (a *Publishing) withPayload(w http.ResponseWriter, r *http.Request, limit int, use func(body []byte) error) error {
	compressed, err := isGzip(r.Header)
	if err != nil {
		return err
	}
	wireLimit := limit
	if compressed {
		wireLimit += limit/100 + gzipRoom
	}
	body, err := readBody(w, r, wireLimit)
	if err == nil && compressed && len(body) > 0 {
		budget := &inflateBudget{used: &a.inflated, memory: a.Memory, compressed: len(body)}
		defer budget.release()
		body, err = inflate(body, limit, budget)
	}
	if protocol.CodeOf(err) == protocol.PayloadTooLarge && limit != maxBatchBody {
		return protocol.PayloadTooLarge.Errorf("the body has more than %d bytes, the maximum for an event (--max-event-bytes); nothing was stored", limit)
	}
	if err != nil {
		return err
	}
	return use(body)
}

func inflate(compressed []byte, limit int, budget *inflateBudget) (body []byte, err error) {
	reader, err := gzip.NewReader(bytes.NewReader(compressed))
	if err == nil {
		body, err = io.ReadAll(io.TeeReader(io.LimitReader(reader, int64(limit)+1), budget))
	}
	switch {
	case protocol.CodeOf(err) == protocol.Overloaded:
		return nil, err
	case err != nil:
		return nil, protocol.BadRequest.Errorf("Content-Encoding is gzip, but the body cannot be decompressed: %v; nothing was stored", err)
	case len(body) > limit:
		return nil, TooLarge(limit)
	}
	return body, nil
}

// An inflateBudget charges the bytes written to it to the node's total.
type inflateBudget struct {
	used       *atomic.Int64
	taken      int64
	compressed int          // bytes of the body as it was received
	memory     memoryBudget // optional
}

// memoryBudget is the node's budget for clients.
type memoryBudget interface {
	Add(bytes int)
	Grow(bytes, size int) error
	Receive(bytes, size int) error
	EndBody(size int)
}

func (b *inflateBudget) Write(p []byte) (int, error) {
	b.taken += int64(len(p))
	used := b.used.Add(int64(len(p)))
	if b.memory != nil {
		crowded := b.memory.Receive(len(p), b.compressed+int(b.taken))
		full := b.memory.Grow(len(p), int(b.taken))
		if err := cmp.Or(full, crowded); err != nil {
			return 0, err
		}
	}
	if used > maxInflatedBytes {
		return 0, protocol.Overloaded.Errorf("too many compressed publishes are in progress; nothing was stored")
	}
	return len(p), nil
}

func (b *inflateBudget) release() {
	b.used.Add(-b.taken)
	if b.memory != nil {
		b.memory.Add(-int(b.taken))
		b.memory.EndBody(int(b.taken))
	}
}
