package replica

import (
	"cmp"
	"context"
	"time"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/broker/internal/topics"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/retention"
)

// lossSteps is the number of chunks of topics in one [PolicyLoss], so that a peer responds well before its caller gives up.
const lossSteps = 256

// PolicyLoss counts the events that a change of policies would remove from some topics of a partition.
type PolicyLoss struct {
	From       map[string]protocol.PolicyEvents // by the pattern of the policy that keeps them now
	Unfinished uint64
	Estimated  bool
	FirstTopic string
	Next       string // the name to continue at; "" after the last topic
}

// PolicyLoss counts what edits of the catalog's policies would remove from the topics from a name on, as background work.
func (p *Replica) PolicyLoss(ctx context.Context, edits []catalog.PolicyEdit, from string) (PolicyLoss, error) {
	before, prefixes, space := p.catalog(), editedPrefixes(edits, nil), p.Space()
	after, loss := before.WithPolicyEdits(edits), PolicyLoss{From: map[string]protocol.PolicyEvents{}}
	steps := 0
	p.viewInParts(func() bool {
		for left := scanTopics; left > 0 && len(prefixes) > 0; left-- {
			next := p.topics.EachRetaining(prefixes[0], from, left, func(t *topics.Topic) {
				p.countLoss(t, before.Rule(t.Name), after.Rule(t.Name), &space, &loss)
				from, left = t.Name+"\x00", left-1 // an interrupted step resumes after this topic
			})
			if next != "" {
				from = next
				break
			}
			prefixes = prefixes[1:]
		}
		steps++
		return len(prefixes) > 0 && steps < lossSteps && ctx.Err() == nil
	})
	if len(prefixes) > 0 {
		loss.Next = max(from, prefixes[0])
	}
	return loss, context.Cause(ctx)
}

// countLoss is a step that adds one topic to a loss. It changes the loss only after its last access to an index.
func (p *Replica) countLoss(t *topics.Topic, before, after retention.Rule, space *Space, loss *PolicyLoss) {
	if before == after || !t.Exists() {
		return
	}
	trims := p.trimRuleOf(t, space)
	unfinished, protected := p.eventsFrom(t, trims.unfinished), p.eventsFrom(t, trims.protected)
	had, has := p.keptUnder(t, before, unfinished, protected), p.keptUnder(t, after, unfinished, protected)
	if has.events >= had.events {
		return
	}
	source := has.cause.sourceIn(before)
	from := loss.From[source]
	loss.From[source] = protocol.PolicyEvents{Pattern: source, Events: from.Events + had.events - has.events, Topics: from.Topics + 1}
	loss.Unfinished += min(had.events, unfinished) - min(has.events, unfinished)
	loss.Estimated = loss.Estimated || has.cause == bySize
	if loss.FirstTopic == "" {
		loss.FirstTopic = t.Name
	}
}

// eventsFrom counts a topic's retained events from a position on.
func (p *Replica) eventsFrom(t *topics.Topic, position uint64) uint64 {
	return min(t.Events(), p.countRecords(t, max(position-1, t.RetainedAfter()), t.LastPosition))
}

// kept is how many of a topic's newest events stay, and the limit that removes the others.
type kept struct {
	events uint64
	cause  limitKind
}

type limitKind int

const (
	byCount limitKind = iota
	byAge
	bySize
)

// sourceIn returns the pattern that a rule has this limit from, or else that of its most specific policy.
func (k limitKind) sourceIn(r retention.Rule) string {
	return cmp.Or([...]string{byCount: r.From.Events, byAge: r.From.Age, bySize: r.From.Bytes}[k], r.Policy.Pattern)
}

// keptUnder returns what a rule leaves of a topic once it has been applied and the overdue events are dead-lettered.
// unfinished is the length of the backlog, and protected that of its part for which the topic refuses publishes.
func (p *Replica) keptUnder(t *topics.Topic, r retention.Rule, unfinished, protected uint64) kept {
	finished := p.keptWithin(t, r.Limits)
	if unfinished <= finished.events {
		return finished
	}
	bound, system := r.Backlog, protocol.IsSystemTopic(t.Name)
	if retention.IsDeadLetterTopic(t.Name) {
		bound.Age = r.Limits.Age
	}
	if !r.DropsEvents && !system {
		bound.Events = retention.UnlimitedCount
	}
	held := p.keptWithin(t, bound)
	if held.events < protected && !r.DropsBytes && !system {
		bound.Bytes = retention.UnlimitedCount
		held = p.keptWithin(t, bound)
		held.events = min(held.events, protected)
	}
	if held.events >= unfinished {
		return kept{unfinished, finished.cause}
	}
	return held
}

// keptWithin returns how many events of a topic are within some limits. It takes all events to have the same size.
func (p *Replica) keptWithin(t *topics.Topic, l retention.Limits) kept {
	k := kept{min(t.Events(), l.Events), byCount}
	if young := p.eventsFrom(t, p.lastOlderThan(l.Age)+1); young < k.events {
		k = kept{young, byAge}
	}
	// The newest event stays, whatever its size.
	if fitting := max(1, uint64(float64(t.Events())*float64(l.Bytes)/float64(max(1, t.Bytes)))); t.Bytes > l.Bytes && fitting < k.events {
		k = kept{fitting, bySize}
	}
	return k
}

// lastOlderThan returns the position up to which events are older than an age.
func (p *Replica) lastOlderThan(age time.Duration) uint64 {
	return p.positionBefore(max(p.now().UnixNano(), p.time) - int64(age))
}
