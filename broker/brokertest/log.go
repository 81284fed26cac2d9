// Package brokertest has the fakes that the tests of a broker's users share.
package brokertest

import (
	"context"

	"github.com/pushd/pushd/broker/ceiling"
	"github.com/pushd/pushd/broker/internal/replica"
)

// SoleLog has all methods of a broker's log but Propose, for a log in memory whose only replica is on the node "self".
type SoleLog struct{}

func (SoleLog) Leader() (node string, known bool)      { return "self", true }
func (SoleLog) IsLeader() bool                         { return true }
func (SoleLog) Established(context.Context) error      { return nil }
func (SoleLog) Confirm(context.Context) error          { return nil }
func (SoleLog) Current() bool                          { return true }
func (SoleLog) Detached() bool                         { return false }
func (SoleLog) PeerMemory() map[string]ceiling.Account { return nil }
func (SoleLog) Disk() replica.Disk                     { return nil }
func (SoleLog) Writable() error                        { return nil }
