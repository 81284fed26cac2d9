package client

import (
	"context"
	"fmt"
	"slices"

	"github.com/pushd/pushd/protocol"
)

// A cluster that logs presence appends the departure of every member of a restored log. That would end the restore of that
// topic, and give all later events of its partition the present time. So logging is turned on after the last event.

// withoutPresenceLog returns a policy as it is during a restore.
func withoutPresenceLog(p protocol.Policy) protocol.Policy {
	if p.Presence == "log" {
		p.Presence = "on"
	}
	return p
}

func unchanged(p protocol.Policy) protocol.Policy { return p }

// loggingPolicies returns the policies with a presence log that the restore stores.
func (s *restorer) loggingPolicies() []protocol.Policy {
	return slices.DeleteFunc(slices.Clone(s.policies), func(p protocol.Policy) bool {
		return len(s.options.Topics) > 0 || p == withoutPresenceLog(p)
	})
}

// suspendPresenceLogs prepares a cluster that was provisioned with the snapshot's policies. One that may be in use keeps its logs.
func (s *restorer) suspendPresenceLogs(ctx context.Context) error {
	if len(s.loggingPolicies()) == 0 {
		return nil
	}
	if existing, err := s.existingTopics(ctx); err != nil || len(existing) > 0 {
		return nil
	}
	return s.switchPresenceLogs(ctx, unchanged, withoutPresenceLog)
}

// finishPresenceLogs completes the policies of this restore, or of an interrupted one. After a failure it leaves the logs
// off, so that the restore can be repeated.
func (s *restorer) finishPresenceLogs(ctx context.Context, failure error) error {
	switch {
	case len(s.loggingPolicies()) == 0:
		return failure
	case failure != nil:
		return fmt.Errorf("%w\npresence logs stay off until a restore of this backup succeeds", failure)
	}
	return s.switchPresenceLogs(ctx, withoutPresenceLog, unchanged)
}

// switchPresenceLogs replaces one form of the snapshot's policies by another. It leaves the cluster's own policies alone.
func (s *restorer) switchPresenceLogs(ctx context.Context, from, to func(protocol.Policy) protocol.Policy) error {
	there, err := s.admin.Policies(ctx)
	if err != nil {
		return fmt.Errorf("presence logs: %w", err)
	}
	for _, p := range s.loggingPolicies() {
		if !slices.Contains(there.Policies, from(p)) {
			continue
		}
		if _, err := s.admin.PutPolicy(ctx, to(p)); err != nil {
			return fmt.Errorf("presence log of %s: %w", p.Pattern, err)
		}
	}
	return nil
}
