package websocket

import (
	"bytes"
	"testing"

	"github.com/gobwas/ws"
)

func TestConsecutiveFramesAreCompressedSeparately(t *testing.T) {
	for _, sizes := range [][]int{{}, {4, 1000}, {1000, 0, 70_000}, {200, 200}} {
		frames, want := []byte("earlier"), []byte("earlier")
		start := len(frames)
		for _, size := range sizes {
			one := ws.MustCompileFrame(ws.NewTextFrame(bytes.Repeat([]byte("x"), size)))
			frames = append(frames, one...)
			want = append(want, DeflateFrame(one, 0, FullWindow)...)
		}
		if got := DeflateFrame(frames, start, FullWindow); !bytes.Equal(got, want) {
			t.Errorf("frames of %v bytes: got %.40x, want %.40x", sizes, got, want)
		}
	}
}
