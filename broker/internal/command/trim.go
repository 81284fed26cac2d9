package command

import (
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// versionTrims is the version of a [Trim], and of a change of policies with
// [RulesWithTrims], which has the layout of version 5.
const versionTrims = 7

// TrimTopics is the kind of a [Trim].
const TrimTopics Kind = 15

const maxTrimmedTopics = 1 << 16 // of one entry

// Trim removes the oldest events of held topics. The leader decides it, from its readers' progress and its free space.
type Trim struct {
	Sequence uint64 // of the policies under which it was decided; it is ignored under any others
	Topics   []TrimmedTopic
}

// TrimmedTopic is a topic and the position of the last event that it loses.
type TrimmedTopic struct {
	Name string
	UpTo uint64
}

// Encode returns the log entry. It carries no time, so it does not age events, or retime those of a restore.
func (t *Trim) Encode() []byte {
	entry := wire.AppendUvarints(appendHead(nil, TrimTopics, 0), t.Sequence, uint64(len(t.Topics)))
	entry[0] = versionTrims
	for _, topic := range t.Topics {
		entry = wire.AppendUvarints(wire.AppendBytes(entry, topic.Name), topic.UpTo)
	}
	return entry
}

func readTrim(r *wire.BinaryReader) Trim {
	t := Trim{Sequence: r.Uvarint()}
	for range r.Count(maxTrimmedTopics, 2) {
		t.Topics = append(t.Topics, TrimmedTopic{r.Text(protocol.MaxTopicBytes), r.Uvarint()})
	}
	return t
}
