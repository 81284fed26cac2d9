package webpush

import (
	"cmp"
	"context"
	"slices"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/retention"
	"github.com/pushd/pushd/protocol/sleep"
)

const (
	devicesPattern = protocol.WebPushDevicesPrefix + "**"
	retryPattern   = protocol.WebPushRetryPrefix + "**"
)

// noConsumer is the advice for a cluster that has a key, but sends nothing.
const noConsumer = "Web Push sends nothing until the consumer webpush exists; create it with the topics to send, as in: pushctl consumers add webpush 'notify.*'"

// requireCoverage returns a conflict unless the events of a topic are sent.
func (s *Service) requireCoverage(ctx context.Context, topic string) error {
	spec, err := s.consumers.Lookup(ctx, protocol.WebPushConsumer)
	switch {
	case protocol.CodeOf(err) == protocol.NoSuchConsumer:
		return protocol.Conflict.Errorf("%s", noConsumer)
	case err != nil:
		return err
	case !covers(spec.Topics, topic):
		return protocol.Conflict.Errorf("the consumer webpush does not cover topic %s, so its events are not sent; add it with 'pushctl consumers update webpush --topic …', and repeat the existing topics, because that replaces the list", topic)
	}
	return nil
}

// covers reports whether one of a consumer's topics and patterns includes a topic or pattern.
func covers(list []string, text string) bool {
	wanted, _ := protocol.ParseSelector(text) // an invalid selector matches nothing
	return slices.ContainsFunc(list, func(entry string) bool {
		selector, _ := protocol.ParseSelector(entry)
		return selector.Covers(wanted)
	})
}

func (s *Service) hasConsumer(name string) bool { return s.o.Catalog.Current().Consumer(name) != nil }

// lacksConsumer reports whether the operator has given this node a key, but the cluster has no consumer to use it.
func (s *Service) lacksConsumer() bool {
	return !s.o.Optional && s.o.Catalog.CaughtUp() && !s.hasConsumer(protocol.WebPushConsumer)
}

// keepPrepared creates what Web Push needs as soon as it is used, and again if an operator removes some of it.
func (s *Service) keepPrepared(ctx context.Context) {
	for pause, advised := idlePause, false; sleep.For(ctx, pause); {
		lacks := s.lacksConsumer()
		if lacks && !advised {
			s.o.Log.Warn(noConsumer)
		}
		if pause, advised = idlePause, lacks; !s.hasConsumer(protocol.WebPushConsumer) || s.o.RequireTime() != nil {
			continue
		}
		if err := cmp.Or(s.prepareDevices(ctx), s.prepareRetries(ctx)); err != nil && !isTemporary(err) && ctx.Err() == nil {
			pause = logPeriod
			s.o.Log.Warn("web push is not set up correctly", "err", err)
		}
	}
}

// prepareDevices makes sure that devices do not expire. It replaces a policy of the same pattern that has other limits.
func (s *Service) prepareDevices(ctx context.Context) error {
	wanted := protocol.Policy{Pattern: devicesPattern, MaxEvents: 1, MaxAge: retention.UnlimitedAge.String()}
	return s.preparePolicy(ctx, wanted, func(p protocol.Policy) bool { return retention.LimitsOf(p) == retention.LimitsOf(wanted) })
}

// requireKept returns a conflict if a more specific policy would remove the devices of a topic.
func (s *Service) requireKept(topic string) error {
	p := s.o.Catalog.Current().Rule(protocol.WebPushDevicesPrefix + topic).InForce()
	if !keepsDevices(p) {
		return protocol.Conflict.Errorf("the retention policy %s would remove the devices of topic %s; delete that policy", p.Pattern, topic)
	}
	return nil
}

// prepareRetries makes sure that an event in a retry topic is kept and delivered. An operator may change the policy's
// limits and the consumer's attempts.
func (s *Service) prepareRetries(ctx context.Context) error {
	wanted := protocol.Policy{Pattern: retryPattern, MaxEvents: retryEvents, MaxBytes: retryBytes, MaxAge: retryMaxAge}
	if err := s.preparePolicy(ctx, wanted, func(protocol.Policy) bool { return true }); err != nil {
		return err
	}
	spec, err := s.consumers.Lookup(ctx, protocol.WebPushRetryConsumer)
	if protocol.CodeOf(err) == protocol.NoSuchConsumer {
		return s.oneAtATime(ctx, s.createRetryConsumer)
	}
	if err == nil && (!covers(spec.Topics, retryPattern) || len(spec.Types) > 0) {
		return protocol.Conflict.Errorf("the consumer %s must select all events of %s; delete it, and pushd creates it again", protocol.WebPushRetryConsumer, retryPattern)
	}
	return err
}

// createRetryConsumer starts at the latest event: earlier ones were finished, or discarded with an earlier consumer.
func (s *Service) createRetryConsumer(ctx context.Context) error {
	if s.hasConsumer(protocol.WebPushRetryConsumer) {
		return nil
	}
	spec := protocol.ConsumerSpec{Topics: []string{retryPattern}, Lease: leaseTime.String(), MaxAttempts: retryAttempts}
	_, _, err := s.consumers.Put(ctx, protocol.WebPushRetryConsumer, spec)
	return err
}

// preparePolicy sets a policy, unless its pattern has one that suffices.
func (s *Service) preparePolicy(ctx context.Context, wanted protocol.Policy, suffices func(protocol.Policy) bool) error {
	isIn := func(list []protocol.Policy) bool {
		i, found := slices.BinarySearchFunc(list, wanted.Pattern, func(p protocol.Policy, pattern string) int { return retention.Compare(p.Pattern, pattern) })
		return found && suffices(list[i])
	}
	if isIn(s.o.Catalog.Current().Policies) {
		return nil
	}
	return s.oneAtATime(ctx, func(ctx context.Context) error {
		current, err := s.o.Policies.List(ctx)
		if err != nil || isIn(current) {
			return err
		}
		return s.o.Policies.Put(ctx, wanted)
	})
}

// oneAtATime keeps concurrent requests from all proposing the same change of the catalog.
func (s *Service) oneAtATime(ctx context.Context, change func(context.Context) error) error {
	select {
	case s.preparing <- struct{}{}:
	case <-ctx.Done():
		return protocol.NoLeader.Errorf("the policies and the retry consumer of Web Push are still being created; retry")
	}
	defer func() { <-s.preparing }()
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	return change(ctx)
}
