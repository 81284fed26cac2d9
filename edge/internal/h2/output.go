package h2

import (
	"bytes"
	"strconv"
	"strings"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

// output collects the frames of one connection at a time, so that those of consecutive streams share a write.
// Its framer and encoder write to memory, so their errors are ignored.
type output struct {
	owner  *conn // nil: buffer is empty
	buffer bytes.Buffer
	vector [1][]byte // for the write of buffer
	framer *http2.Framer

	block   bytes.Buffer
	encoder *hpack.Encoder
	names   names // in lower case
}

func newOutput() *output {
	o := &output{names: names{spell: strings.ToLower}}
	o.framer, o.encoder = http2.NewFramer(&o.buffer, nil), hpack.NewEncoder(&o.block)
	return o
}

// framerOf returns the framer, after it has sent the frames of any other connection.
func (o *output) framerOf(c *conn) *http2.Framer {
	if o.owner != c {
		o.flush()
		o.owner = c
	}
	return o.framer
}

func (o *output) flush() {
	c := o.owner
	o.owner, o.vector[0] = nil, o.buffer.Bytes()
	o.buffer.Reset() // nothing writes frames during send
	if c != nil {
		c.send(&o.vector)
	}
}

func (o *output) flushIfFull() {
	if o.buffer.Len() >= flushBytes {
		o.flush()
	}
}

// encodeHead encodes a status and the header lines of an HTTP/1.1 response. It returns their Content-Length.
func (o *output) encodeHead(status, lines string) (length int64) {
	o.block.Reset()
	o.encoder.SetMaxDynamicTableSize(0) // each block says so, which is valid whatever the client's setting
	_ = o.encoder.WriteField(hpack.HeaderField{Name: ":status", Value: status})
	length = unknownLength
	for line := range strings.Lines(lines) {
		name, value, _ := strings.Cut(line, ":")
		name, value = o.names.of(name), strings.Trim(value, " \t\r\n")
		if isConnectionSpecific(name) {
			continue
		}
		if name == "content-length" {
			if n, err := strconv.ParseUint(value, 10, 63); err == nil {
				length = int64(n)
			}
		}
		_ = o.encoder.WriteField(hpack.HeaderField{Name: name, Value: value})
	}
	return length
}

// writeHead writes the block of encodeHead.
func (o *output) writeHead(c *conn, id uint32, endStream bool) {
	framer, piece := o.framerOf(c), o.block.Next(maxFrameBytes)
	_ = framer.WriteHeaders(http2.HeadersFrameParam{StreamID: id, BlockFragment: piece, EndStream: endStream, EndHeaders: o.block.Len() == 0})
	for o.block.Len() > 0 {
		piece = o.block.Next(maxFrameBytes)
		_ = framer.WriteContinuation(id, o.block.Len() == 0, piece)
	}
}
