package scheduled

import (
	"bufio"
	"encoding/binary"
	"io"
	"strings"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// View is a set as it was at some moment. It needs no lock.
type View struct {
	byName  *index
	lastSeq uint64
}

// View copies the set in constant time.
func (s *Set) View() *View {
	s.cloning.Lock()
	defer s.cloning.Unlock()
	return &View{byName: s.byName.Clone(), lastSeq: s.lastSeq}
}

// Write encodes the set with the events of the topics that a partition owns.
func (v *View) Write(to io.Writer, owns func(topic string) bool) error {
	w := bufio.NewWriterSize(to, writeBuffer) // Flush returns the first error
	_, _ = w.Write(binary.AppendUvarint(nil, v.lastSeq))
	v.byName.Ascend(func(item *Item) bool {
		if owns(item.Topic) {
			_, _ = w.Write(item.append(w.AvailableBuffer()))
		}
		return true
	})
	_ = w.WriteByte(endOfItems)
	return w.Flush()
}

// Page is a part of a list, sorted by name.
type Page struct {
	Items []*Item
	More  bool // further events follow
}

// List returns the first events after a name whose topics match.
func (v *View) List(topics protocol.Selector, after Name, most Budget) (page Page) {
	prefix, _, _ := strings.Cut(topics.String(), "*")
	prefix = strings.TrimSuffix(prefix, ".")
	from := Name{Topic: after.Topic, Key: after.Key + "\x00"}
	if from.Topic < prefix {
		from = Name{Topic: prefix}
	}
	v.byName.AscendGreaterOrEqual(&Item{Name: from}, func(item *Item) bool {
		if !topics.Match(item.Topic) {
			return topics.Pattern() && strings.HasPrefix(item.Topic, prefix)
		}
		if page.More = !most.Take(item); !page.More {
			page.Items = append(page.Items, item)
		}
		return !page.More
	})
	return page
}

// Encode encodes the page for another node.
func (p Page) Encode() (b []byte) {
	for _, item := range p.Items {
		b = item.append(b)
	}
	return append(b, endOfItems, wire.Bit(p.More))
}

// DecodePage reads the result of [Page.Encode].
func DecodePage(b []byte) (page Page, err error) {
	r := wire.NewBinaryReader(b)
	for item := readItem(r); item != nil; item = readItem(r) {
		page.Items = append(page.Items, item)
	}
	page.More = r.Byte() != 0
	return page, r.Err()
}
