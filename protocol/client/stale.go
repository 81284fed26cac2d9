package client

import "context"

// AllowStale returns a context in which [Admin] reads topics, policies, revocations, webhooks and consumers from a
// server's own state if it cannot reach a quorum. The results may then lack acknowledged changes.
func AllowStale(ctx context.Context) context.Context {
	return context.WithValue(ctx, acceptStale{}, true)
}
