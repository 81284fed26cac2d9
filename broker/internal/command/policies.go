package command

import (
	"encoding/binary"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/protocol/wire"
)

// Both exceed what the catalog can hold.
const (
	maxPolicyEdits      = 1 << 20
	maxPolicyFieldBytes = 16 << 20
)

// Rules say how a partition applies its policies. A leader logs [RulesWithTrims] until all nodes are upgraded, and then
// [CurrentRules]. The earlier ones remain so that an old log replays as it ran. A partition never returns to earlier rules.
type Rules uint8

const (
	// RulesWithoutHolds apply every limit to every event. Their changes have neither holders nor WhenFull.
	RulesWithoutHolds Rules = iota
	// RulesWithoutTrims keep the unfinished events of the consumers that cause refusals, but not against age. A publish
	// removes its topic's finished events.
	RulesWithoutTrims
	// RulesWithTrims make every webhook and consumer a holder. A held topic loses events only by a [Trim], or by a count
	// or size limit that drops.
	RulesWithTrims
	// RulesWithInheritance take a topic's limits from retention.Decide, and not from retention.DecideAlone.
	RulesWithInheritance

	CurrentRules = RulesWithInheritance
)

// versionInheritance is the version of a change of policies with [RulesWithInheritance]. It has the layout of version 5.
const versionInheritance = 13

// PolicyChange updates a partition's copy of the catalog's policies.
type PolicyChange struct {
	Sequence  uint64 // counts the partition's changes from 1; a change that is out of sequence is ignored
	Revision  uint64 // orders the catalog versions that the policies come from
	Suspended bool   // the resulting policies may be stale or incomplete, and must not remove events
	Rules     Rules
	Edits     []catalog.PolicyEdit
	Holders   []Holder // edits
}

// Encode returns the log entry. It carries no time, so a policy change never ages events.
func (c *PolicyChange) Encode() []byte {
	entry := c.Append(appendHead(nil, SetPolicies, 0))
	entry[0] = [...]byte{RulesWithoutHolds: version, RulesWithoutTrims: version + versionHolds, RulesWithTrims: versionTrims, RulesWithInheritance: versionInheritance}[c.Rules]
	return entry
}

// Append encodes the change without an entry's head.
func (c *PolicyChange) Append(dst []byte) []byte {
	dst = append(wire.AppendUvarints(dst, c.Sequence, c.Revision), wire.Bit(c.Suspended))
	dst = binary.AppendUvarint(dst, uint64(len(c.Edits)))
	for _, e := range c.Edits {
		dst = append(dst, wire.Bit(e.Delete))
		for _, text := range []string{e.Policy.Pattern, e.Policy.MaxAge, e.Policy.Presence} {
			dst = wire.AppendBytes(dst, text)
		}
		dst = wire.AppendUvarints(dst, e.Policy.MaxEvents, e.Policy.MaxBytes)
	}
	if c.Rules != RulesWithoutHolds {
		return c.appendHolds(dst)
	}
	return dst
}

// rulesOf returns the rules of a policy change by the version of its entry.
func rulesOf(v byte) Rules {
	switch {
	case v >= versionInheritance:
		return RulesWithInheritance
	case v >= versionTrims:
		return RulesWithTrims
	case v > versionHolds:
		return RulesWithoutTrims
	}
	return RulesWithoutHolds
}

// ReadPolicyChange decodes what [PolicyChange.Append] wrote under some rules. The result shares no memory with r.
func ReadPolicyChange(r *wire.BinaryReader, rules Rules) PolicyChange {
	c := PolicyChange{Sequence: r.Uvarint(), Revision: r.Uvarint(), Suspended: r.Byte() == 1, Rules: rules}
	for range r.Count(maxPolicyEdits, 6) {
		e := catalog.PolicyEdit{Delete: r.Byte() == 1}
		for _, text := range []*string{&e.Policy.Pattern, &e.Policy.MaxAge, &e.Policy.Presence} {
			*text = string(r.Bytes(maxPolicyFieldBytes))
		}
		e.Policy.MaxEvents, e.Policy.MaxBytes = r.Uvarint(), r.Uvarint()
		c.Edits = append(c.Edits, e)
	}
	if rules != RulesWithoutHolds {
		c.readHolds(r)
	}
	return c
}
