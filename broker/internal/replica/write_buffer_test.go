package replica

import "testing"

func TestFullSegmentsKeepNoWriteBuffer(t *testing.T) {
	p := bare(t)
	p.segmentBytes = 1 << 20
	for i := range uint64(12) {
		p.Apply(1+i, entryOf("a", 1, make([]byte, 512<<10)))
	}
	p.mu.RLock()
	defer p.mu.RUnlock()
	if len(p.segments) < 3 {
		t.Fatalf("got %d segments, want several", len(p.segments))
	}
	for i, s := range p.segments[:len(p.segments)-1] {
		if kept := cap(s.Unwritten); kept > 0 {
			t.Errorf("segment %d keeps a buffer of %d bytes", i, kept)
		}
	}
}
