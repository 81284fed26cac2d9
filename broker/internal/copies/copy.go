package copies

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/pushd/pushd/protocol"
)

// The beginnings of the headers topic, epoch and offset, which name a copy's original.
const (
	letterPrefix = "pushd-dead-"
	retryPrefix  = "push-"
)

// rootName is the header with which the dead letter of a copy names the event that began the chain. The copies between
// them may expire first.
const rootName = letterPrefix + "root"

// Ref names an event. The epoch is 0 if unknown.
type Ref struct {
	Topic  string `json:"topic"`
	Epoch  uint64 `json:"epoch"`
	Offset uint64 `json:"offset"`
}

// Copy is a stored event with the content of others.
type Copy struct {
	At Ref   `json:"at"`
	Of []Ref `json:"of,omitempty"` // its original, and the root if that is another event
}

// Fate is what has become of an original, as far as its partition remembers.
type Fate struct {
	Current bool `json:"current,omitempty"` // its epoch has not ended
	Removed bool `json:"removed,omitempty"` // it was erased or deleted
}

// Selectors returns the patterns of the topics that hold copies. Clients cannot publish to those, so their headers can be
// trusted.
func Selectors() []protocol.Selector {
	list, _ := protocol.ParseSelectors([]string{ // they are valid
		protocol.ConsumerDeadPrefix + "**", protocol.WebhookDeadPrefix + "**", protocol.WebPushRetryPrefix + "**",
	})
	return list
}

// From describes a stored event. It has no original if it is no copy, or is erased.
func From(e *protocol.Event) Copy {
	c := Copy{At: Ref{e.Topic, e.Epoch, e.Offset}}
	switch {
	case isRetryTopic(e.Topic):
		c.add(refIn(e, retryPrefix))
	case strings.HasPrefix(e.Topic, protocol.ConsumerDeadPrefix), strings.HasPrefix(e.Topic, protocol.WebhookDeadPrefix):
		original := refIn(e, letterPrefix)
		c.add(original)
		if isRetryTopic(original.Topic) {
			c.add(refIn(e, retryPrefix))
		} else {
			c.add(rootIn(e))
		}
	}
	return c
}

// RootHeaders returns what a dead letter needs, besides the name of its original, for [From] to find its root. stored is the
// record that the letter is made from: the original, or in a redelivery an earlier dead letter of it.
func RootHeaders(stored *protocol.Event, original Ref) []protocol.Header {
	of := From(stored).Of
	if len(of) == 0 || of[len(of)-1] == original || isRetryTopic(original.Topic) { // a retry's own headers name the root
		return nil
	}
	root := of[len(of)-1]
	return []protocol.Header{{Name: rootName, Value: fmt.Sprintf("%s %d %d", root.Topic, root.Epoch, root.Offset)}}
}

func (c *Copy) add(r Ref) {
	if r.Topic != "" && r.Offset != 0 {
		r.Topic = strings.Clone(r.Topic) // it outlives the record
		c.Of = append(c.Of, r)
	}
}

func isRetryTopic(topic string) bool { return strings.HasPrefix(topic, protocol.WebPushRetryPrefix) }

func refIn(e *protocol.Event, prefix string) (r Ref) {
	for _, h := range e.Headers {
		switch name, ok := strings.CutPrefix(h.Name, prefix); {
		case !ok:
		case name == "topic":
			r.Topic = h.Value
		case name == "epoch":
			r.Epoch = number(h.Value)
		case name == "offset":
			r.Offset = number(h.Value)
		}
	}
	return r
}

func rootIn(e *protocol.Event) Ref {
	for _, h := range e.Headers {
		if h.Name != rootName {
			continue
		}
		if fields := strings.Fields(h.Value); len(fields) == 3 {
			return Ref{fields[0], number(fields[1]), number(fields[2])}
		}
	}
	return Ref{}
}

// number returns 0 for anything else.
func number(text string) uint64 {
	n, _ := strconv.ParseUint(text, 10, 64)
	return n
}
