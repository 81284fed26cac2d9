package dispatch

import (
	"context"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/protocol"
)

// caller is the client on whose behalf a call runs. The zero value may do everything.
type caller struct {
	owner  string
	mayAct func(current *protocol.WebhookSpec) error
}

type callerKey struct{}

// Guard returns a context for the calls of one client. If owner is set, they find only that owner's webhooks. A call
// that stores, deletes or sends anything first passes the webhook's current settings to mayAct, and returns its error.
// A change is stored only if the webhook is still in the state that mayAct saw.
func (*Dispatcher) Guard(ctx context.Context, owner string, mayAct func(current *protocol.WebhookSpec) error) context.Context {
	return context.WithValue(ctx, callerKey{}, caller{owner: owner, mayAct: mayAct})
}

// withoutCaller returns a context that completes an action which has begun, whatever has become of its client.
func withoutCaller(ctx context.Context) context.Context {
	return context.WithValue(context.WithoutCancel(ctx), callerKey{}, caller{})
}

func callerOf(ctx context.Context) caller {
	c, _ := ctx.Value(callerKey{}).(caller)
	return c
}

func (c caller) sees(w *catalog.Webhook) bool {
	return c.owner == "" || c.owner == w.Spec.Owner
}

func (c caller) check(w *catalog.Webhook) error {
	if c.mayAct == nil {
		return nil
	}
	return c.mayAct(&w.Spec)
}
