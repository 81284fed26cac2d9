package h2

import (
	"bytes"
	"errors"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

// The connection errors (RFC 9113 §5.4.1).
var (
	errProtocol    = http2.ConnectionError(http2.ErrCodeProtocol)
	errFrameSize   = http2.ConnectionError(http2.ErrCodeFrameSize)
	errFlowControl = http2.ConnectionError(http2.ErrCodeFlowControl)
	errCompression = http2.ConnectionError(http2.ErrCodeCompression)
	errExcessive   = http2.ConnectionError(http2.ErrCodeEnhanceYourCalm)
)

// parser parses the frames of all connections of a loop. Its results are valid until its next call.
type parser struct {
	source bytes.Reader
	framer *http2.Framer
	clean  bool   // the last call has succeeded, so the framer is not inside a header block
	block  []byte // the fragments of a header block
	head   head

	emit    func(hpack.HeaderField) // addField, allocated once for all decoders
	decoder *hpack.Decoder          // the one that emits
}

// head is a HEADERS frame with its continuations, decoded.
type head struct {
	http2.FrameHeader
	dependency uint32 // the stream that its priority names
	fields     []hpack.HeaderField
	bytes      int // of the fields; above maxHeaderBytes, some are missing
}

func (h *head) endsStream() bool { return h.Flags.Has(http2.FlagHeadersEndStream) }
func (h *head) tooLarge() bool   { return h.bytes > maxHeaderBytes }

func newParser() *parser {
	p := new(parser)
	p.emit = p.addField
	return p
}

// measure returns the length of the frame at the start of b, with its continuations. It is 0 if they are incomplete.
func measure(b []byte) (n int, err error) {
	for frames := 1; len(b) >= n+frameHeaderBytes; frames++ {
		h := b[n:]
		size, flags := int(h[0])<<16|int(h[1])<<8|int(h[2]), http2.Flags(h[4])
		inBlock := n > 0 || frameType(h) == http2.FrameHeaders
		switch n += frameHeaderBytes + size; {
		case frames > 1 && frameType(h) != http2.FrameContinuation:
			return 0, errProtocol
		case size > maxFrameBytes:
			return 0, errFrameSize
		case frames > maxBlockFrames, n > maxBlockBytes:
			return 0, errExcessive
		case n <= len(b) && (!inBlock || flags.Has(http2.FlagHeadersEndHeaders)):
			return n, nil
		}
	}
	return 0, nil
}

func frameType(header []byte) http2.FrameType { return http2.FrameType(header[3]) }

// frame parses a frame other than HEADERS that measure has found.
func (p *parser) frame(b []byte) (http2.Frame, error) {
	p.begin(b)
	f, err := p.next()
	p.end(err)
	return f, err
}

// headers decodes a header block that measure has found. Every error is one of the connection, because
// the client's header table is unknown afterwards.
func (p *parser) headers(b []byte, d *hpack.Decoder) (*head, error) {
	p.begin(b)
	err := p.joinBlock()
	p.end(err)
	if e, ok := errors.AsType[http2.StreamError](err); ok {
		return nil, http2.ConnectionError(e.Code)
	} else if err != nil {
		return nil, err
	}
	p.decoder = d
	d.SetEmitEnabled(true)
	if _, err := d.Write(p.block); err != nil || d.Close() != nil { // in one piece, or the decoder would keep a buffer
		return nil, errCompression
	}
	return &p.head, nil
}

func (p *parser) begin(b []byte) {
	if !p.clean {
		p.framer = http2.NewFramer(nil, &p.source)
		p.framer.SetReuseFrames()
	}
	p.clean = false
	p.source.Reset(b)
}

func (p *parser) end(err error) {
	p.clean = err == nil
	p.source.Reset(nil)
}

// next returns a stream error or a connection error.
func (p *parser) next() (http2.Frame, error) {
	f, err := p.framer.ReadFrame()
	switch err.(type) {
	case nil, http2.StreamError, http2.ConnectionError:
		return f, err
	}
	return nil, errFrameSize // it is too short for the fields that its flags announce
}

func (p *parser) joinBlock() error {
	for p.source.Len() > 0 {
		f, err := p.next()
		if err != nil {
			return err
		}
		switch f := f.(type) {
		case *http2.HeadersFrame:
			clear(p.head.fields)
			p.head = head{FrameHeader: f.FrameHeader, dependency: f.Priority.StreamDep, fields: p.head.fields[:0]}
			p.block = append(p.block[:0], f.HeaderBlockFragment()...)
		case *http2.ContinuationFrame:
			p.block = append(p.block, f.HeaderBlockFragment()...)
		}
	}
	return nil
}

// addField stops at the limit, since a byte of a block can stand for a field of 4 KiB. The decoder goes on to
// maintain its table.
func (p *parser) addField(f hpack.HeaderField) {
	if p.head.bytes += int(f.Size()); p.head.tooLarge() {
		p.decoder.SetEmitEnabled(false)
		return
	}
	p.head.fields = append(p.head.fields, f)
}
