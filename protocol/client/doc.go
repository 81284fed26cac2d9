// Package client is the Go client of pushd. It publishes events and subscribes to
// them.
//
//	c, err := client.New(client.Options{Servers: []string{"http://127.0.0.1:7340"}})
//	stored, err := c.Publish(ctx, "orders.eu", []byte("one coffee"))
//
//	sub, err := c.Subscribe(ctx, client.SubscribeOptions{Topics: []string{"orders.*"}})
//	for event, err := range sub.All(ctx) {
//		…
//	}
//
// # Publishing
//
// Every event has an id, so the client can try again, at another server and after a
// failover, and the event is stored once.
//
//   - [Client.Publish] and [Client.PublishEvent] store one event.
//   - [Client.PublishBatch] and [Client.Writer] store a stream of events in exactly
//     the order in which they are written.
//   - [Client.Publisher] publishes many independent events at once.
//
// An [Event] with a Delay or a PublishAt is stored now and published later. Until then,
// [Client.Scheduled] lists it and [Client.CancelScheduled] cancels it.
//
// # Subscribing
//
// A [Subscription] returns each event once, in its topic's order. It reconnects by
// itself, to another server if need be, and continues at its cursor. It uses
// WebSocket; where a proxy lets none through, it falls back to Server-Sent Events,
// long polls and short polls, and returns to the better ones when they work. It
// reads only while Next is called, so a slow program needs no memory for events.
//
// Events that expired before they were read are reported, by a [GapError] or to
// OnGap.
//
// # Backends
//
// [Client.Consume] runs a worker: the workers of a consumer share its events, and pushd
// stores their progress. [Admin.PutConsumer] creates one.
//
// [CreateToken] signs a token for a user, and [VerifyWebhook] checks a webhook's request.
//
// # Errors
//
// What a server refuses is a *[protocol.Error] with a stable code; see
// [protocol.CodeOf]. [ErrUnreachable] means that no server answered.
package client
