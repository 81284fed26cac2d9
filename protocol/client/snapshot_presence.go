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

// resumePresenceLogs completes the policies that this restore, or an interrupted one, has stored.
func (s *restorer) resumePresenceLogs(ctx context.Context) error {
	logging := slices.DeleteFunc(slices.Clone(s.policies), func(p protocol.Policy) bool { return p == withoutPresenceLog(p) })
	if len(logging) == 0 || len(s.options.Topics) > 0 {
		return nil
	}
	there, err := s.admin.Policies(ctx)
	if err != nil {
		return fmt.Errorf("turn on the presence logs: %w", err)
	}
	for _, p := range logging {
		if !slices.Contains(there.Policies, withoutPresenceLog(p)) {
			continue // the cluster has its own
		}
		if _, err := s.admin.PutPolicy(ctx, p); err != nil {
			return fmt.Errorf("turn on the presence log of %s: %w", p.Pattern, err)
		}
	}
	return nil
}
