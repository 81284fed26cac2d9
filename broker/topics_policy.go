package broker

import (
	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/retention"
)

// reportedPolicy returns a topic's policy with every limit set, such that putting it back removes nothing. A limit that a
// policy sets can remove unfinished events that the same default spares. Such a limit gives way to the needs of a held
// topic's backlog, which are nil for other topics.
func reportedPolicy(c *catalog.Catalog, topic string, needs *protocol.Policy) protocol.Policy {
	rule := c.Rule(topic)
	p := rule.InForce()
	if needs == nil {
		return p
	}
	putBack := c.RuleUnder(topic, p)
	if putBack.DropsEvents && !rule.DropsEvents {
		p.MaxEvents = max(p.MaxEvents, needs.MaxEvents)
	}
	if putBack.Backlog.Bytes < rule.Backlog.Bytes {
		p.MaxBytes = max(p.MaxBytes, needs.MaxBytes)
	}
	if putBack.Backlog.Age < rule.Backlog.Age && needs.MaxAge != "" {
		p.MaxAge = retention.DefaultBacklogAge.String()
	}
	return p
}
