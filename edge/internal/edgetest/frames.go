package edgetest

import (
	"bytes"
	"fmt"
	"io"
	"slices"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

// Frames collects what an HTTP/2 client sends, whether it is valid or not. It writes to memory, so nothing fails.
type Frames struct {
	framer  *http2.Framer
	out     bytes.Buffer
	block   bytes.Buffer
	encoder *hpack.Encoder
}

// NewFrames begins with the client's preface.
func NewFrames(settings ...http2.Setting) *Frames {
	f := new(Frames)
	f.framer, f.encoder = http2.NewFramer(&f.out, nil), hpack.NewEncoder(&f.block)
	f.framer.AllowIllegalWrites = true
	f.out.WriteString(http2.ClientPreface)
	return f.Settings(settings...)
}

// InitialWindow is the setting of a stream's window.
func InitialWindow(bytes uint32) http2.Setting {
	return http2.Setting{ID: http2.SettingInitialWindowSize, Val: bytes}
}

// Head returns the names and values of a request's fields.
func Head(method, path string, more ...string) []string {
	return slices.Concat([]string{":method", method, ":scheme", "http", ":authority", "localhost", ":path", path}, more)
}

// Take returns what was added since the last call.
func (f *Frames) Take() string {
	defer f.out.Reset()
	return f.out.String()
}

// Get adds a request without a body.
func (f *Frames) Get(id uint32, path string, more ...string) *Frames {
	return f.Headers(id, true, Head("GET", path, more...)...)
}

// Post adds the head of a request with a body.
func (f *Frames) Post(id uint32, path string, more ...string) *Frames {
	return f.Headers(id, false, Head("POST", path, more...)...)
}

// Headers adds a header block of names and values.
func (f *Frames) Headers(id uint32, end bool, fields ...string) *Frames {
	for pair := range slices.Chunk(fields, 2) {
		_ = f.encoder.WriteField(hpack.HeaderField{Name: pair[0], Value: pair[1]})
	}
	piece := f.block.Next(frameBytes)
	_ = f.framer.WriteHeaders(http2.HeadersFrameParam{StreamID: id, BlockFragment: piece, EndStream: end, EndHeaders: f.block.Len() == 0})
	for f.block.Len() > 0 {
		piece = f.block.Next(frameBytes)
		_ = f.framer.WriteContinuation(id, f.block.Len() == 0, piece)
	}
	return f
}

const frameBytes = 16 << 10

// Data adds a part of a body, in at least one frame.
func (f *Frames) Data(id uint32, end bool, data string) *Frames {
	for ; len(data) > frameBytes; data = data[frameBytes:] {
		_ = f.framer.WriteData(id, false, []byte(data[:frameBytes]))
	}
	_ = f.framer.WriteData(id, end, []byte(data))
	return f
}

// Settings adds a SETTINGS frame.
func (f *Frames) Settings(settings ...http2.Setting) *Frames {
	_ = f.framer.WriteSettings(settings...)
	return f
}

// Window adds a WINDOW_UPDATE.
func (f *Frames) Window(id, increment uint32) *Frames {
	_ = f.framer.WriteWindowUpdate(id, increment)
	return f
}

// Reset cancels a stream.
func (f *Frames) Reset(id uint32) *Frames {
	_ = f.framer.WriteRSTStream(id, http2.ErrCodeCancel)
	return f
}

// Ping adds a PING.
func (f *Frames) Ping() *Frames { return f.Raw(http2.FramePing, 0, 0, "12345678") }

// Raw adds any frame.
func (f *Frames) Raw(kind http2.FrameType, flags http2.Flags, id uint32, payload string) *Frames {
	_ = f.framer.WriteRawFrame(kind, flags, id, []byte(payload))
	return f
}

// NewFrameReader returns a framer that reads what a server sends, and decodes its headers.
func NewFrameReader(r io.Reader) *http2.Framer {
	f := http2.NewFramer(nil, r)
	f.SetMaxReadFrameSize(frameBytes)
	f.ReadMetaHeaders = hpack.NewDecoder(4096, nil)
	return f
}

// Describe returns a frame in a few words, such as "1 DATA 5 end".
func Describe(f http2.Frame) string {
	h := f.Header()
	text := fmt.Sprint(h.StreamID, " ", h.Type)
	switch f := f.(type) {
	case *http2.MetaHeadersFrame:
		text += " " + f.PseudoValue("status")
	case *http2.DataFrame:
		text += fmt.Sprint(" ", h.Length)
	case *http2.RSTStreamFrame:
		text += " " + f.ErrCode.String()
	case *http2.GoAwayFrame:
		text += fmt.Sprint(" ", f.LastStreamID, " ", f.ErrCode)
	case *http2.WindowUpdateFrame:
		text += fmt.Sprint(" ", f.Increment)
	}
	switch {
	case !h.Flags.Has(http2.FlagDataEndStream):
		return text
	case h.StreamID == 0:
		return text + " ack" // the same bit
	}
	return text + " end"
}
