package replica

import (
	"github.com/pushd/pushd/broker/topics"
	"github.com/pushd/pushd/protocol"
)

// A partition may lose the quorum of its replicas for good. An operator can then force the last replica to continue. It
// may lack events that were acknowledged, and nobody knows how many. An entry in its log marks the place, so that all
// later replicas do the same:
//
//   - Positions jump ahead, beyond all that the lost replicas may have used.
//   - All topics begin a new epoch. The events that are left belong to it, and keep their offsets.
//   - Readers that pass this position get a gap.

// continueWithoutQuorum applies such an entry. p.mu is held. The tail must have no gaps in its positions, so it is
// emptied: all records are on file.
func (p *Replica) continueWithoutQuorum(leap uint64) {
	p.position += leap
	p.lostQuorum = p.position
	p.lostUpTo = max(p.lostUpTo, p.lostQuorum)
	p.tail = tail{}
}

// epochOf returns the epoch of a topic's events, as readers see it.
func (p *Replica) epochOf(t *topics.Topic) uint64 { return max(t.Epoch, p.lostQuorum) }

// gapsOfLostQuorum returns a gap for each selector of a reader that passes the position where the quorum was lost. p.mu
// is held.
func (p *Replica) gapsOfLostQuorum(q *Query, upTo uint64) (gaps []Gap) {
	if p.lostQuorum <= q.After || p.lostQuorum > upTo {
		return nil
	}
	var names []string
	switch {
	case q.Topic != "":
		names = []string{q.Topic}
	case !q.consumer:
		for _, s := range q.Selectors {
			names = append(names, s.String())
		}
	default:
		for t := range p.allKnown() {
			if len(names) < maxLostWithQuorum && t.Epoch <= p.lostQuorum && q.Scope.Covers(t.Name) {
				names = append(names, t.Name)
			}
		}
	}
	for _, name := range names {
		gaps = append(gaps, Gap{
			Topic: name, Epoch: p.lostQuorum, Reason: protocol.GapEpochChanged,
			At: p.lostQuorum, Until: p.lostQuorum, Ended: p.lostQuorum, Over: true,
		})
	}
	return gaps
}

// recreationBeforeLostQuorum returns the deletion notice of a topic that was created again between a subscriber's position
// and the lost quorum. Elsewhere, the subscriber infers it when the offsets restart. Here, an earlier lost quorum could
// have restarted them too. p.mu is held.
func (p *Replica) recreationBeforeLostQuorum(t *topics.Topic, q *Query, upTo uint64) []Gap {
	epochs := t.DeletedEpochs()
	if !q.Deletions || len(epochs) == 0 || t.Epoch <= q.After || t.Epoch > p.lostQuorum {
		return nil
	}
	last := epochs[len(epochs)-1]
	ended, _ := last.End()
	at := max(ended, q.After+1) // the epoch of a topic that was empty ends before its deletion
	if seen, _ := q.Scope.Seen(t.Name); seen == 0 || last.Reason != protocol.GapDeleted || at > upTo {
		return nil
	}
	return []Gap{{Topic: t.Name, Reason: protocol.GapDeleted, At: at, Until: at, Ended: at}}
}
