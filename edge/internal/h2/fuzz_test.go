package h2

import (
	"io"
	"strings"
	"testing"

	"golang.org/x/net/http2"

	"github.com/pushd/pushd/edge/internal/edgetest"
)

// FuzzConnection sends any bytes after the preface, in pieces, while the socket fills and empties. The server must not
// panic, must send valid frames, must keep serving another client, and must free everything.
func FuzzConnection(f *testing.F) {
	for _, send := range []func(*edgetest.Frames) *edgetest.Frames{
		func(c *edgetest.Frames) *edgetest.Frames {
			return c.Get(1, "/").Get(3, "/a").Get(5, "/ab").Window(0, 1<<20).Window(5, 9).Reset(3).Ping()
		},
		func(c *edgetest.Frames) *edgetest.Frames {
			return c.Post(1, "/abc", "content-length", "2").Data(1, false, "ab").Headers(1, true, "a", "b").Post(3, "/").Data(3, true, "")
		},
		func(c *edgetest.Frames) *edgetest.Frames {
			return c.Settings(edgetest.InitialWindow(1)).Get(1, "/a").Settings(edgetest.InitialWindow(9)).Raw(http2.FrameGoAway, 0, 0, "12345678").Get(3, "/")
		},
		func(c *edgetest.Frames) *edgetest.Frames {
			return c.Raw(http2.FrameHeaders, http2.FlagHeadersPadded, 1, "\x01\x83\x86\x00").Raw(http2.FrameContinuation, http2.FlagContinuationEndHeaders, 1, "\x84").
				Raw(http2.FrameData, http2.FlagDataPadded, 1, "\x01a\x00").Raw(http2.FramePriority, 0, 1, "12345")
		},
	} {
		c := edgetest.NewFrames()
		c.Take()
		input := send(c).Take()
		f.Add([]byte(input), uint8(255), uint8(0))
		f.Add([]byte(input), uint8(6), uint8(0b0110))
	}
	f.Fuzz(func(t *testing.T, input []byte, piece, fullWhen uint8) {
		s := newSite(t)
		c, other := s.dial(), s.dial()
		s.serve = respondByPath
		for step := 0; len(input) > 0 && !c.socket.Conn.Closed(); step++ {
			n := min(len(input), int(piece)+1)
			c.socket.Input, c.socket.Full, input = string(input[:n]), fullWhen>>(step%8)&1 == 1, input[n:]
			s.Settle()
		}
		c.socket.Full = false
		other.Get(1, "/")
		other.want("1 HEADERS 200 end")
		wantValidStreams(t, c.socket.Got, c.served())
		c.socket.Conn.Close()
		other.socket.Conn.Close()
		s.Settle()
		for _, k := range s.calls {
			if !k.released || k.ends > 1 || k.ends == 1 && k.ContentLength >= 0 && k.ContentLength != int64(len(k.body)) {
				t.Errorf("got %+v, want a closed stream with at most its declared body", k)
			}
		}
		if s.used() != 0 {
			t.Errorf("got %d bytes in use, want 0", s.used())
		}
	})
}

func respondByPath(k *call) {
	switch len(k.RequestURI) % 5 {
	case 1:
		k.send(emptyHead)
	case 2:
		k.send(streamHead + strings.Repeat("x", defaultWindow+1))
		k.conn.Linger()
	case 3:
		k.conn.Pause()
	case 0:
		k.conn.Close()
	}
}

// wantValidStreams checks that each stream has headers before its data, and neither after its end.
func wantValidStreams(t *testing.T, output string, whole bool) {
	begun, ended := map[uint32]bool{}, map[uint32]bool{}
	for in := edgetest.NewFrameReader(strings.NewReader(output)); ; {
		f, err := in.ReadFrame()
		if err == io.EOF || err == io.ErrUnexpectedEOF && !whole {
			return
		} else if err != nil {
			t.Fatalf("got %v, want valid frames", err)
		}
		switch h := f.Header(); h.Type {
		case http2.FrameRSTStream:
			ended[h.StreamID] = true
		case http2.FrameHeaders, http2.FrameData:
			if ended[h.StreamID] || begun[h.StreamID] != (h.Type == http2.FrameData) {
				t.Fatalf("got %s out of order", edgetest.Describe(f))
			}
			begun[h.StreamID], ended[h.StreamID] = true, h.Flags.Has(http2.FlagDataEndStream)
		}
	}
}
