package dispatch

import (
	"github.com/pushd/pushd/broker/internal/delivery"
	"github.com/pushd/pushd/protocol"
)

// The figures of package delivery.
type (
	Stats           = delivery.Stats
	ConsumerFigures = delivery.ConsumerFigures
)

// Stats returns the present figures.
func (d *Dispatcher) Stats() Stats { return d.engine.Stats() }

// Backlog returns the total lag of the webhooks in the partitions that this node leads, including paused and disabled
// ones. If counting is slow, it returns an earlier result.
func (r *Dispatcher) Backlog() protocol.WebhookLag { return r.engine.Backlog() }

// BacklogWarnings describes the webhooks with a backlog near its bound in the partitions that this node leads, and the
// webhooks and consumers whose unfinished events it has seen removed in the last hour. While space is low, it also
// names the one that holds the most.
func (r *Dispatcher) BacklogWarnings() []string { return r.engine.BacklogWarnings() }

// Figures returns the figures of the first 1,000 consumers by name, so that all nodes report the same ones.
func (c Consumers) Figures() map[string]ConsumerFigures { return c.d.engine.Figures() }

// Warnings describes the consumers with a hung job or a backlog near its limit, in the partitions that this node leads.
// It is a few seconds old.
func (c Consumers) Warnings() (list []string) { return c.d.engine.Warnings() }
