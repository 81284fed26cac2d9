package catalog

import (
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/retention"
)

// inheritsSince is the peer protocol from which on policies follow [retention.Decide].
const inheritsSince = 16

// Inherits reports whether the catalog's policies follow [retention.Decide], and not [retention.DecideAlone].
func (c *Catalog) Inherits() bool { return c.Protocol >= inheritsSince }

// HasRulesOf reports whether two versions of a catalog are known to decide alike for every topic.
func (c *Catalog) HasRulesOf(other *Catalog) bool {
	return c.PoliciesID() == other.PoliciesID() && c.Inherits() == other.Inherits()
}

// Rule returns what the policies decide for a topic.
func (c *Catalog) Rule(topic string) retention.Rule { return c.RuleAs(topic, c.Inherits()) }

// RuleAs is [Catalog.Rule] for a partition, whose own log says whether its policies inherit.
func (c *Catalog) RuleAs(topic string, inherits bool) retention.Rule {
	var buffer [4]protocol.Policy
	return decide(topic, c.appendMatching(buffer[:0], topic), inherits)
}

// RuleOfPattern returns what the policies that match all topics of a pattern decide.
func (c *Catalog) RuleOfPattern(pattern string) retention.Rule {
	return decide(pattern, retention.Covering(c.Policies, pattern), c.Inherits())
}

// RuleUnder returns what a policy would decide for a topic if no other matched.
func (c *Catalog) RuleUnder(topic string, p protocol.Policy) retention.Rule {
	return decide(topic, []protocol.Policy{p}, c.Inherits())
}

// MayLower reports whether storing a policy can lower a limit of any topic. It errs toward true.
func (c *Catalog) MayLower(p protocol.Policy) bool {
	return !c.Inherits() && p != retention.Find(c.Policies, p.Pattern) || retention.MayLower(c.Policies, p)
}

// WithPolicyEdits returns a catalog that holds only the policies of c after some edits, and follows the same rules.
func (c *Catalog) WithPolicyEdits(edits []PolicyEdit) *Catalog {
	edited := c.EditPolicies(edits, c)
	edited.Protocol = c.Protocol
	return edited
}

func decide(topic string, matching []protocol.Policy, inherits bool) retention.Rule {
	if inherits {
		return retention.Decide(topic, matching)
	}
	return retention.DecideAlone(topic, matching)
}

// appendMatching appends the policies whose patterns cover a topic, the most specific first.
func (c *Catalog) appendMatching(list []protocol.Policy, topic string) []protocol.Policy {
	if c.lookup.covers(c.Policies) {
		return c.lookup.appendMatching(list, topic)
	}
	for _, p := range c.Policies {
		if s, err := protocol.ParseSelector(p.Pattern); err == nil && s.Match(topic) {
			list = append(list, p)
		}
	}
	return list
}

func (c *Catalog) putPolicy(e *PutPolicy) error {
	// A command whose outcome was unknown is repeated, and then finds its own policy.
	if stored := retention.Find(c.Policies, e.Policy.Pattern); e.Replaces != nil && stored != *e.Replaces && stored != e.Policy {
		return protocol.Conflict.Errorf("another request changed the policy for %s at the same time; repeat the request", e.Policy.Pattern)
	}
	c.dropPolicy(e.Policy.Pattern) // this makes a new list
	if len(c.Policies) >= maxPolicies {
		return protocol.Conflict.Errorf("the limit of %d policies is reached", maxPolicies)
	}
	c.Policies = insertPolicy(c.Policies, e.Policy)
	return nil
}
