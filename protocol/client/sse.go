package client

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

var errLongLine = errors.New("a line of the event stream is too long")

// block is one block of an event stream.
type block struct {
	id, event string
	data      []byte
}

// eventStream reads an event stream (HTML Living Standard, 9.2.6).
type eventStream struct {
	body   io.ReadCloser
	lines  *bufio.Reader
	cancel context.CancelFunc
	dead   *time.Timer // cancels a stream that is silent for too long
	token  string      // that it was opened with
	tokens *tokens
	failed error // after what the last batch had
	atEnd  bool  // the last event has ended its topic, so the server may close the stream
}

func (s *Subscription) openSSE(ctx context.Context) (source, error) {
	v := s.query()
	v.Set("envelope", "1")
	// The stream outlives the ctx of the call that opens it.
	running, cancelFor := context.WithCancelCause(context.WithoutCancel(ctx))
	cancel := func() { cancelFor(nil) }
	defer context.AfterFunc(ctx, cancel)()
	limit := s.client.timeout(s.failures)
	dead := time.AfterFunc(limit, func() { cancelFor(context.DeadlineExceeded) }) // until the first block
	resp, token, err := s.client.send(running, limit, s.server, request{
		subscribes: true,
		method:     http.MethodGet, path: "/v1/events?" + v.Encode(), header: http.Header{"Accept": {"text/event-stream"}},
	})
	if err == nil {
		err = streamError(resp)
	}
	if err != nil {
		dead.Stop()
		cancel()
		if errors.Is(err, ErrEnded) {
			return &endedStream{sub: s}, nil
		}
		return nil, err
	}
	body := &watchedBody{resp.Body, dead, s.client.silence()}
	return &eventStream{body: resp.Body, lines: bufio.NewReaderSize(body, readBuffer), cancel: cancel, dead: dead, token: token, tokens: s.client.tokens()}, nil
}

// watchedBody is the body of a response. Whatever arrives, heartbeats too, shows that
// the server lives.
type watchedBody struct {
	io.Reader
	dead    *time.Timer
	silence time.Duration
}

func (w *watchedBody) Read(p []byte) (int, error) {
	n, err := w.Reader.Read(p)
	if n > 0 {
		w.dead.Reset(w.silence)
	}
	return n, err
}

// streamError returns why an answer is no event stream; nil if it is one.
func streamError(resp *http.Response) error {
	kind := resp.Header.Get("Content-Type")
	switch {
	case resp.StatusCode == http.StatusNoContent:
		return ErrEnded
	case resp.StatusCode != http.StatusOK:
		return refusal(resp)
	case !strings.HasPrefix(kind, "text/event-stream"):
		return &foreignAnswer{status: resp.StatusCode, text: fmt.Sprintf("the server returned %q instead of an event stream; is it pushd?", kind)}
	}
	return nil
}

func (e *eventStream) close() {
	e.dead.Stop()
	e.cancel()
	_ = e.body.Close()
}

// next returns all events of the blocks that have arrived, at least one block.
func (e *eventStream) next(ctx context.Context) (batch, error) {
	defer context.AfterFunc(ctx, e.cancel)()
	var all batch
	for e.failed == nil {
		blk, err := readBlock(e.lines)
		var b batch
		if err == nil {
			b, err = blk.batch()
			if blk.event == wire.SSEToken {
				e.tokens.drop(e.token) // the next connection has another one
			}
		}
		if len(b.messages) > 0 && b.messages[0].event != nil {
			e.atEnd = b.messages[0].event.End
		}
		if e.atEnd && errors.Is(err, io.EOF) {
			err = errReconnect
		}
		e.failed = err
		all.add(b)
		if !e.hasBlock() {
			break
		}
	}
	if len(all.messages) > 0 {
		return all, nil
	}
	return all, e.failed
}

// hasBlock reports whether a whole block has arrived.
func (e *eventStream) hasBlock() bool {
	b, _ := e.lines.Peek(e.lines.Buffered())
	return bytes.Contains(b, []byte("\n\n"))
}

// batch returns what a block tells a subscription.
func (blk block) batch() (b batch, err error) {
	b.cursor = blk.id
	switch {
	case blk.event == wire.SSEGap:
		g := &protocol.Gap{}
		if err := json.Unmarshal(blk.data, g); err != nil {
			return b, fmt.Errorf("read a gap: %w", err)
		}
		b.messages = []message{{gap: g, cursor: blk.id}}
	case blk.event == wire.SSEPresence:
		return presenceBatch(blk.data)
	case blk.event == wire.SSEDrain:
		var d wire.Drain
		if err := json.Unmarshal(blk.data, &d); err != nil {
			return b, fmt.Errorf("read a drain: %w", err)
		}
		return b, drainError(d)
	case blk.event == wire.SSEError:
		var p wire.Problem
		if err := json.Unmarshal(blk.data, &p); err != nil {
			return b, fmt.Errorf("read an error: %w", err)
		}
		return b, p.Err()
	case strings.HasPrefix(blk.event, "pushd.") && blk.event != wire.SSEEnvelope, blk.data == nil:
		return b, nil
	default:
		v := &wire.Envelope{}
		if err := json.Unmarshal(blk.data, v); err != nil {
			return b, fmt.Errorf("read an event: %w", err)
		}
		m, err := eventMessage(v)
		if err != nil {
			return b, err
		}
		b.messages = []message{m}
	}
	return b, nil
}

// readBlock reads up to the next empty line.
func readBlock(r *bufio.Reader) (blk block, err error) {
	for {
		line, err := readLine(r)
		if err != nil {
			return blk, err
		}
		if len(line) == 0 {
			return blk, nil
		}
		field, value, _ := bytes.Cut(line, []byte{':'})
		value = bytes.TrimPrefix(value, []byte{' '})
		switch string(field) {
		case "id":
			blk.id = string(value)
		case "event":
			blk.event = string(value)
		case "data":
			if blk.data != nil {
				blk.data = append(blk.data, '\n')
			}
			blk.data = append(blk.data, value...)
			if blk.data == nil {
				blk.data = []byte{}
			}
			if len(blk.data) > maxSSELine {
				return blk, errLongLine
			}
		}
	}
}

// readLine reads a line without its end, LF or CRLF.
func readLine(r *bufio.Reader) ([]byte, error) {
	var line []byte
	for {
		part, err := r.ReadSlice('\n')
		line = append(line, part...)
		switch {
		case errors.Is(err, bufio.ErrBufferFull):
			if len(line) > maxSSELine {
				return nil, errLongLine
			}
			continue
		case err != nil:
			return nil, err
		}
		return bytes.TrimSuffix(line[:len(line)-1], []byte{'\r'}), nil
	}
}
