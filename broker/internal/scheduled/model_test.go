package scheduled

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// entry is what the model knows about a pending event.
type entry struct {
	Name
	due, stored int64
	seq         uint64
	data        string
	size        int
}

func entriesOf(items []*Item) (list []entry) {
	for _, i := range items {
		list = append(list, entry{i.Name, i.Due, i.stored, i.Seq, string(i.Event().Data), i.Size()})
	}
	return list
}

// model does with a map what its set does with indexes.
type model struct {
	set     *Set
	pending map[Name]entry
	seq     uint64

	view   *View // of an earlier state
	viewed []entry
}

var (
	anyTopic   = rapid.SampledFrom([]string{"a", "a-b", "a.b", "a.b.c", "a.c", "ab", "b.b"})
	anyPattern = rapid.OneOf(anyTopic, rapid.SampledFrom([]string{"**", "*", "a.*", "a.**", "*.b", "a.b.**", "c.*"}))
	anyKey     = rapid.StringMatching(`[kl]{1,3}`)
	anyTime    = rapid.Int64Range(0, 12)
	unlimited  = Budget{Events: 1 << 30, Bytes: 1 << 30}
)

func drawName(t *rapid.T) Name { return Name{anyTopic.Draw(t, "topic"), anyKey.Draw(t, "key")} }

func drawBudget(t *rapid.T) Budget {
	return Budget{rapid.IntRange(1, 9).Draw(t, "events"), 200 * rapid.IntRange(1, 12).Draw(t, "bytes")}
}

func within(most Budget, list []entry) []entry {
	n := 0
	for size := 0; n < min(len(list), most.Events) && size < most.Bytes; n++ {
		size += list[n].size
	}
	return list[:n]
}

func selector(pattern string) protocol.Selector {
	s, _ := protocol.ParseSelector(pattern)
	return s
}

func reread(t *rapid.T, v *View, owns func(string) bool) *Set {
	var b bytes.Buffer
	err := v.Write(&b, owns)
	r := wire.NewBinaryReader(b.Bytes())
	s := Read(r)
	if err = cmp.Or(err, r.Err()); err != nil || len(r.Rest()) > 0 {
		t.Fatalf("got %v and %d unread bytes", err, len(r.Rest()))
	}
	clear(b.Bytes()) // the set must not share them
	return s
}

func (m *model) sorted() []entry {
	return slices.SortedFunc(maps.Values(m.pending), func(a, b entry) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Key, b.Key))
	})
}

func (m *model) dueBy(now int64) []entry {
	due := slices.DeleteFunc(m.sorted(), func(e entry) bool { return e.due > now })
	slices.SortFunc(due, func(a, b entry) int { return cmp.Or(cmp.Compare(a.due, b.due), cmp.Compare(a.seq, b.seq)) })
	return due
}

func (m *model) Store(t *rapid.T) {
	for range rapid.IntRange(1, 20).Draw(t, "count") {
		m.seq++
		e := entry{Name: drawName(t), due: anyTime.Draw(t, "due"), stored: anyTime.Draw(t, "now"), seq: m.seq, data: strings.Repeat("x", int(m.seq%50))}
		data := []byte(e.data)
		item := NewItem(e.Key, protocol.Event{Topic: e.Topic, Data: data}, e.due, e.stored)
		clear(data)
		m.set.Put(item)
		e.size = item.Size()
		m.pending[e.Name] = e
	}
}

func (m *model) Cancel(t *rapid.T) {
	name := drawName(t)
	item := m.set.Get(name)
	if _, want := m.pending[name]; want != (item != nil) {
		t.Fatalf("%v: got %v, want pending: %v", name, item, want)
	}
	if delete(m.pending, name); item != nil {
		m.set.Remove(item)
	}
}

func (m *model) Publish(t *rapid.T) {
	now, most := anyTime.Draw(t, "now"), drawBudget(t)
	items := m.set.Due(now, most)
	if got, want := entriesOf(items), within(most, m.dueBy(now)); !slices.Equal(got, want) {
		t.Fatalf("got the due events %v, want %v", got, want)
	}
	for _, item := range items {
		m.set.Remove(item)
		delete(m.pending, item.Name)
	}
}

func (m *model) RemoveTopic(t *rapid.T) {
	topic, before := anyTopic.Draw(t, "topic"), len(m.pending)
	maps.DeleteFunc(m.pending, func(n Name, _ entry) bool { return n.Topic == topic })
	if got, want := m.set.RemoveTopic(topic), len(m.pending) < before; got != want {
		t.Fatalf("%s had events: got %v, want %v", topic, got, want)
	}
}

func (m *model) SplitOrRestart(t *rapid.T) {
	moved := rapid.SliceOfN(anyTopic, 0, 2).Draw(t, "moved")
	owns := func(topic string) bool { return !slices.Contains(moved, topic) }
	maps.DeleteFunc(m.pending, func(n Name, _ entry) bool { return !owns(n.Topic) })
	if rapid.Bool().Draw(t, "from a snapshot") {
		m.set = reread(t, m.set.View(), owns)
	} else {
		m.set.Keep(owns)
	}
}

func (m *model) KeepView(*rapid.T) { m.view, m.viewed = m.set.View(), m.sorted() }

func (m *model) ListPartitions(t *rapid.T) {
	topics, most := selector(anyPattern.Draw(t, "pattern")), drawBudget(t)
	sources := make([]Source, rapid.IntRange(1, 5).Draw(t, "partitions"))
	for i := range sources {
		view := reread(t, m.set.View(), func(topic string) bool { return len(topic)%len(sources) == i }).View()
		sources[i] = func(after Name, most Budget) (Page, error) {
			return DecodePage(view.List(topics, after, most).Encode())
		}
	}
	left := slices.DeleteFunc(m.sorted(), func(e entry) bool { return !topics.Match(e.Topic) })
	for after := (Name{}); ; {
		page, err := Merge(sources, after, most)
		want := within(most, left)
		if left = left[len(want):]; err != nil || !slices.Equal(entriesOf(page.Items), want) || page.More != (len(left) > 0) {
			t.Fatalf("after %v: got %v, more %v, %v, want %v and %d more", after, entriesOf(page.Items), page.More, err, want, len(left))
		}
		if !page.More {
			return
		}
		after = want[len(want)-1].Name
	}
}

func (m *model) Check(t *rapid.T) {
	if got := entriesOf(m.view.List(selector("**"), Name{}, unlimited).Items); !slices.Equal(got, m.viewed) {
		t.Fatalf("an earlier view has %v, want %v", got, m.viewed)
	}
	if got, want := entriesOf(m.set.Due(1<<60, unlimited)), m.dueBy(1<<60); !slices.Equal(got, want) {
		t.Fatalf("got %v, want %v", got, want)
	}
	size := 0
	for _, e := range m.pending {
		size += e.size
	}
	if got := m.set.Stats(3); got.Events != len(m.pending) || got.Bytes != size || got.HasDue != (len(m.dueBy(3)) > 0) {
		t.Fatalf("got %+v, want %d events, %d bytes and %d due", got, len(m.pending), size, len(m.dueBy(3)))
	}
}

func TestTheSetAgreesWithItsModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		t.Repeat(rapid.StateMachineActions(&model{set: New(), pending: map[Name]entry{}, view: New().View()}))
	})
}
