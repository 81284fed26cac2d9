package pusher

import (
	"cmp"
	"slices"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// relay sends a client event to the channel's other subscribers. It returns false if the
// message must wait for earlier events.
func (c *client) relay(m *message) (done bool) {
	e, err := c.clientEvent(m)
	if err != nil {
		c.list(protocol.OperationPublish, m.Channel, err)
		c.reject(codeEventRejected, err)
		return true
	}
	if !c.socket.Publish(nil, protocol.Publish{Event: e, Ack: protocol.AckNone}) {
		return false
	}
	c.spent++
	c.app.clientEvents.Add(1)
	e.Type, e.Headers = hookClientEvent, slices.Concat([]protocol.Header{{Name: headerEvent, Value: m.Event}}, e.Headers)
	c.record(e)
	return true
}

func (c *client) clientEvent(m *message) (e protocol.Event, err error) {
	i := c.find(m.Channel)
	switch {
	case c.app.settings.Load().NoClientEvents:
		return e, protocol.Forbidden.Errorf("client events are disabled for this app")
	case !isSigned(m.Channel):
		return e, protocol.Forbidden.Errorf("client events need a private or presence channel, not %s", protocol.Quote(m.Channel))
	case isEncrypted(m.Channel):
		return e, protocol.Forbidden.Errorf("client events are not supported on the encrypted channel %s; trigger the event from your backend", protocol.Quote(m.Channel))
	case i < 0:
		return e, protocol.Forbidden.Errorf("subscribe to channel %s before sending client events to it", protocol.Quote(m.Channel))
	case !c.withinRate():
		return e, protocol.TooManyRequests.Errorf("client event rejected: the rate limit is %d per second", maxEventsPerSecond)
	}
	s := c.subscriptions[i]
	e = newEvent(m.Event, m.Data, c.socketID())
	if e.Topic = s.channel.topic; s.member != "" {
		e.Headers = append(e.Headers, protocol.Header{Name: headerUser, Value: s.member})
	}
	return e, cmp.Or(m.refuseDelay(), wire.CheckEvent(&e, c.socket.Session().Hub().Limits.EventBytes))
}

func (c *client) withinRate() bool {
	if second := uint32(c.loop.Uptime() / time.Second); second != c.second {
		c.second, c.spent = second, 0
	}
	return c.spent < maxEventsPerSecond
}

// record stores an event about a channel's topic, if a webhook wants it.
func (c *client) record(e protocol.Event) {
	a := c.app
	if e.Topic = recordOf(e.Topic, eventRecords); !a.service.webhooks.wants(e.Topic, e.Type) {
		return
	}
	a.service.options.Broker.SubmitEach(c.socket.Session().Hub().Running, []protocol.Publish{{Event: e}}, func(results []broker.Result) {
		if results[0].Err != nil {
			a.errors.Add(1)
		}
	})
}
