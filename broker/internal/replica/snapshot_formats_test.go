package replica

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"testing"
	"time"

	"github.com/pushd/pushd/broker/segment"
)

// withTrailer returns the state of p with other bytes after the consumers.
func withTrailer(t *testing.T, p *Replica, trailer []byte) *bytes.Reader {
	b := snapOf(t, p).Bytes()
	b = append(b[:len(b)-2-crc32.Size], trailer...)
	return bytes.NewReader(binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, crcTable)))
}

func TestEveryReleasedStateTrailerOpens(t *testing.T) {
	for name, c := range map[string]struct {
		trailer            []byte
		remove             bool // the first segment, without listing it
		events, lostQuorum uint64
		err                error
	}{
		"none":                         {events: 2},
		"none, segment removed":        {remove: true, events: 1},
		"lost quorum":                  {trailer: []byte{1}, events: 2, lostQuorum: 1},
		"lost quorum, segment removed": {trailer: []byte{1}, remove: true, events: 1, lostQuorum: 1},
		"complete":                     {trailer: []byte{0, 1}, events: 2},
		"complete, segment lost":       {trailer: []byte{0, 1}, remove: true, err: segment.ErrDamaged},
	} {
		t.Run(name, func(t *testing.T) {
			p := newEmptyFixture(t).p
			defer p.Close()
			p.Apply(1, entryOf("a", time.Now().UnixNano(), []byte("1")))
			if err := p.Probe().CutSegment(); err != nil {
				t.Fatal(err)
			}
			p.Apply(2, entryOf("a", time.Now().UnixNano(), []byte("2")))
			state := withTrailer(t, p, c.trailer)
			if c.remove {
				segment.Remove(p.segments[0].Path)
			}
			if err := p.Restore(state, ""); !errors.Is(err, c.err) {
				t.Fatalf("got %v, want %v", err, c.err)
			}
			if c.err != nil {
				return
			}
			if got := p.topics.Find("a").Events(); got != c.events || p.lostQuorum != c.lostQuorum {
				t.Errorf("got %d events and lost quorum %d, want %d and %d", got, p.lostQuorum, c.events, c.lostQuorum)
			}
			if got := p.Removed(segment.Name(1)); got != c.remove {
				t.Errorf("the snapshot may be sent without the first segment: got %v, want %v", got, c.remove)
			}
		})
	}
}
