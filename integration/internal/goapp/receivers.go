package main

import (
	"context"
	"errors"
	"time"

	"github.com/pushd/pushd/integration/internal/cell"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

const concurrency = 100

// next is left by Close, from another goroutine. It gets gaps as errors.
func (a *app) next(ctx context.Context) error {
	return a.subscribe(ctx, nil, func(sub *client.Subscription) error {
		defer context.AfterFunc(ctx, sub.Close)()
		return a.repeat(context.WithoutCancel(ctx), func(ctx context.Context) error {
			event, err := sub.Next(ctx)
			if gap, ok := errors.AsType[*client.GapError](err); ok {
				a.missed(gap.Gap)
				return nil
			}
			if err == nil {
				a.handle(event)
			}
			return err
		})
	})
}

// all is left by the end of its context, or by returning from its loop.
func (a *app) all(ctx context.Context) error {
	return a.subscribe(ctx, a.missed, func(sub *client.Subscription) error {
		return a.repeat(ctx, func(ctx context.Context) error {
			for event, err := range sub.All(ctx) {
				if err != nil {
					return err
				}
				marked := a.handle(event)
				if marked {
					return nil
				}
			}
			return client.ErrTopicEnded
		})
	})
}

// subscribe continues from the cursor of the last subscription.
func (a *app) subscribe(ctx context.Context, onGap func(protocol.Gap), read func(*client.Subscription) error) error {
	sub, err := a.client.Subscribe(ctx, client.SubscribeOptions{
		Topics: []string{a.Topic}, After: a.After, Transport: client.Transport(a.Transport), PollEvery: 250 * time.Millisecond,
		OnGap: onGap,
	})
	if err != nil {
		return err
	}
	defer sub.Close()
	err = read(sub)
	a.After = sub.Cursor()
	return err
}

// repeat reads until that fails or ctx ends.
func (a *app) repeat(ctx context.Context, read func(context.Context) error) (err error) {
	for err == nil && ctx.Err() == nil {
		err = recovered(func() error { return a.limited(ctx, read) })
	}
	return err
}

func (a *app) handle(event client.Event) (marked bool) {
	token := tokenOf(event)
	a.report(cell.Report{Got: token})
	_, marked = a.Marks[token] // a subscription has one goroutine
	a.act(token)
	return marked
}

func (a *app) missed(gap protocol.Gap) {
	a.report(cell.Report{Gap: &cell.Gap{From: gap.From, To: gap.To}})
}

func (a *app) work(_ context.Context, d client.LeasedEvent) error {
	token := tokenOf(d.Event)
	a.act(token)
	a.report(cell.Report{Got: token, Attempt: d.Attempt})
	return nil
}

func (a *app) consume(ctx context.Context) error {
	return a.client.Consume(ctx, a.Consumer, a.work, client.ConsumeOptions{
		Concurrency: concurrency,
		OnGap:       a.missed,
		OnError:     func(error) {}, // the worker continues
	})
}

// pull settles events itself. One whose result is not stored returns when its lease expires.
func (a *app) pull(ctx context.Context) error {
	settling := context.WithoutCancel(ctx)
	return a.repeat(ctx, func(ctx context.Context) error {
		pulled, err := a.client.Pull(ctx, a.Consumer, client.PullOptions{Limit: concurrency, Wait: 10 * time.Second})
		for _, gap := range pulled.Gaps {
			a.missed(gap)
		}
		var handled []string
		for _, d := range pulled.Events {
			failure := recovered(func() error { return a.work(ctx, d) })
			if failure == nil {
				handled = append(handled, d.Receipt)
				continue
			}
			_, failure = a.client.Nack(settling, a.Consumer, []string{d.Receipt}, client.NackOptions{})
			err = errors.Join(err, failure)
		}
		if err == nil && len(handled) > 0 {
			_, err = a.client.Ack(settling, a.Consumer, handled)
		}
		return err
	})
}
