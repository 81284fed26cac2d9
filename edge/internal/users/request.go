package users

import (
	"context"
	"sync/atomic"
)

type publishedKey struct{}

// CountingPublished returns the context of a handler's request, in which [CountPublished] adds to events.
func CountingPublished(ctx context.Context, events *atomic.Uint32) context.Context {
	return context.WithValue(ctx, publishedKey{}, events)
}

// CountPublished counts events that were accepted from the client of a request.
func CountPublished(ctx context.Context, events int) {
	if count, ok := ctx.Value(publishedKey{}).(*atomic.Uint32); ok {
		count.Add(uint32(events))
	}
}
