package dedupe

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/rand/v2"
	"runtime"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol/wire"
)

// plainIDs is the model of [IDs].
type plainIDs struct {
	list   []SeenID // remembered from head on
	head   int
	newest map[Key]int
}

func (m *plainIDs) add(s SeenID) {
	m.newest[s.Key] = len(m.list)
	m.list = append(m.list, s)
	for n := len(m.list) - m.head; n > maxIDs || n > minIDs && m.list[m.head].Time < s.Time-int64(Window); n-- {
		m.head++
	}
}

func (m *plainIDs) find(key Key) (SeenID, bool) {
	if i, ok := m.newest[key]; ok && i >= m.head {
		return m.list[i], true
	}
	return SeenID{}, false
}

func (m *plainIDs) snapshot() []byte {
	b := binary.AppendUvarint(nil, uint64(len(m.list)-m.head))
	for _, s := range m.list[m.head:] {
		for _, n := range []uint64{s.Key[0], s.Key[1], s.Offset, s.Epoch, s.Position, uint64(s.Time)} {
			b = binary.LittleEndian.AppendUint64(b, n)
		}
	}
	return b
}

func TestIDsAgreeWithAPlainList(t *testing.T) {
	const step = int64(4 * time.Millisecond) // a window has 150,000 ids
	extremes := []int64{0, 1, -1, math.MaxInt64, math.MinInt64}
	for name, clock := range map[string]func(n int64) int64{
		"a clock that goes back": func(n int64) int64 { return n*step - n/70_001*int64(time.Minute) - n%7*int64(time.Second) },
		"a quiet week":           func(n int64) int64 { return n + n/250_000*int64(7*24*time.Hour) },
		"extreme times":          func(n int64) int64 { return extremes[n%5] },
	} {
		t.Run(name, func(t *testing.T) {
			d, model, chance := NewIDs(), &plainIDs{newest: map[Key]int{}}, rand.New(rand.NewPCG(1, 2))
			for n := range int64(300_000) {
				key := Key{chance.Uint64N(500), -chance.Uint64N(500)}
				want, known := model.find(key)
				if got, ok := d.Find(key); got != want || ok != known {
					t.Fatalf("after %d ids: got %+v and %v, want %+v and %v", n, got, ok, want, known)
				}
				block := n / blockIDs // the blocks go through all widths
				s := SeenID{
					Key: key, Time: clock(n), Offset: chance.Uint64() >> (block % 65), Epoch: uint64(extremes[n%(block%5+1)]),
					Position: math.MaxUint64 - 200_000 + uint64(n), Publish: ^(chance.Uint64() >> (block * 7 % 65)),
				}
				d.Add(s)
				model.add(s)
			}
			wantSnapshot(t, d, model)
		})
	}
}

func wantSnapshot(t *testing.T, d *IDs, model *plainIDs) {
	t.Helper()
	want := model.snapshot()
	var written bytes.Buffer
	_, err := d.StartCopy().IDs.WriteTo(&written)
	if err != nil || !bytes.Equal(written.Bytes(), want) || !bytes.Equal(d.Append(nil), want) {
		t.Fatalf("got a snapshot of %d bytes and %v, want the model's %d bytes", written.Len(), err, len(want))
	}
	restored, replayed := NewIDs(), &plainIDs{newest: map[Key]int{}}
	restored.Read(wire.NewBinaryReader(want))
	for _, s := range model.list[model.head:] {
		replayed.add(s)
	}
	if !bytes.Equal(restored.Append(nil), replayed.snapshot()) {
		t.Error("the restored table differs from the model")
	}
}

func liveBytes() int {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

func TestAnIDTakes45BytesAtMostWhileTheWindowFillsAndSlides(t *testing.T) {
	d, chance, before := NewIDs(), rand.New(rand.NewPCG(1, 2)), liveBytes()
	for n := uint64(1); n <= 5*minIDs; n++ {
		d.Add(SeenID{
			Key: Key{n}, Offset: chance.Uint64N(1000), Epoch: chance.Uint64N(n), Position: n,
			Time: int64(n) * int64(3*time.Millisecond), Publish: chance.Uint64(),
		})
		if n%minIDs != 0 {
			continue
		}
		if got := (liveBytes() - before) / d.ring.len(); got > 45 {
			t.Errorf("after %d ids: got %d bytes per id, want at most 45", n, got)
		}
	}
}
