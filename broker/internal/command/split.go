package command

import (
	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/protocol/wire"
)

// Split is the kind of a [SplitStep].
const Split Kind = 20

// SplitPhase selects what a [SplitStep] does. Every phase also ends the active segment.
type SplitPhase byte

// The phases of a split.
const (
	SplitPrepare SplitPhase = 1 // cancels a freeze
	SplitFreeze  SplitPhase = 2 // rejects changes, so that all replicas copy the same state; its log index is the attempt
	SplitCommit  SplitPhase = 3 // gives up the child's topics, if the partition is still frozen for the attempt
	SplitForce   SplitPhase = 4 // gives up the topics outside Modulus, after a recovery that may have lost commits
)

// SplitStep is one entry of a split in the parent's log.
type SplitStep struct {
	Phase   SplitPhase
	Modulus uint16 // of parent and child afterwards: see [catalog.Shard]
	catalog.Split
}

// Encode returns the log entry. It carries no time, so a split never ages events.
func (s SplitStep) Encode() []byte { return s.Append(appendHead(nil, Split, 0)) }

// Append encodes the step without an entry's head.
func (s SplitStep) Append(dst []byte) []byte {
	return wire.AppendUvarints(append(dst, byte(s.Phase)), uint64(s.Modulus), uint64(s.Child), s.Position, s.Attempt)
}

// ReadSplitStep decodes what [SplitStep.Append] wrote.
func ReadSplitStep(r *wire.BinaryReader) (s SplitStep) {
	s.Phase, s.Modulus, s.Child = SplitPhase(r.Byte()), uint16(r.Uvarint()), uint16(r.Uvarint())
	s.Position, s.Attempt = r.Uvarint(), r.Uvarint()
	return s
}
