package client

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/pushd/pushd/protocol"
)

// selects reports whether a restore of some topics includes another one. Topics come with their devices. Those outlive
// a deleted topic, so a list that the cluster has is newer than the snapshot's, and stays.
func (s *restorer) selects(ctx context.Context, topic string) (bool, error) {
	owner, isDevices := strings.CutPrefix(topic, protocol.WebPushDevicesPrefix)
	named := s.matches(topic)
	if !isDevices || !named && !s.matches(owner) {
		return named, nil
	}
	if s.hasDevices == nil {
		if err := s.prepareDevices(ctx); err != nil {
			return false, fmt.Errorf("devices: %w", err)
		}
	}
	return named || !s.hasDevices[owner], nil
}

func (s *restorer) matches(topic string) bool {
	return slices.ContainsFunc(s.options.Topics, func(t protocol.Selector) bool { return t.Match(topic) })
}

// prepareDevices finds the selected topics that have devices, and restores the policy without which devices expire.
func (s *restorer) prepareDevices(ctx context.Context) error {
	s.hasDevices = map[string]bool{}
	err := s.admin.eachTopic(ctx, protocol.WebPushDevicesPrefix, func(t *protocol.TopicInfo) {
		if owner := strings.TrimPrefix(t.Topic, protocol.WebPushDevicesPrefix); s.matches(owner) {
			s.hasDevices[owner] = true
		}
	})
	if err != nil {
		return err
	}
	isOther := func(p protocol.Policy) bool { return !strings.HasPrefix(p.Pattern, protocol.WebPushDevicesPrefix) }
	return s.admin.restorePolicies(ctx, slices.DeleteFunc(s.policies, isOther))
}
