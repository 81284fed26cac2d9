package client

import (
	"context"
	"io"
	"strings"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// CheckRestore returns [protocol.Conflict] if [Admin.Restore] would stop at a topic that the cluster already has. Topics
// of an interrupted restore of the same snapshot are no conflict. It checks nothing without the admin permission on
// $topics.
func (a *Admin) CheckRestore(ctx context.Context, r io.Reader, o RestoreOptions) error {
	if o.ScheduledOnly {
		return nil
	}
	s := restorer{admin: a, options: o, events: restore{client: a.client}}
	existing, err := s.existingTopics(ctx)
	if protocol.CodeOf(err) == protocol.Forbidden {
		return nil
	}
	if err != nil || len(existing) == 0 {
		return err
	}
	// Only the server knows which restore began a topic. It never stores the first event of one that exists: that is
	// either a duplicate or a conflict.
	return wire.ReadSnapshot(r, func(p wire.SnapshotPart) error {
		switch {
		case p.Head != nil:
			s.events.id = restoreID(p.Head)
		case p.Event != nil && existing[p.Event.Topic]:
			delete(existing, p.Event.Topic)
			return s.events.add(ctx, p.Event)
		case p.End != nil:
			return s.events.send(ctx)
		}
		return nil
	})
}

// existingTopics returns the cluster's topics that can conflict with the restore.
func (s *restorer) existingTopics(ctx context.Context) (map[string]bool, error) {
	existing := map[string]bool{}
	if len(s.options.Topics) == 0 {
		return existing, s.admin.eachTopic(ctx, "", func(t *protocol.TopicInfo) { existing[t.Topic] = !isStateTopic(t.Topic) })
	}
	for _, selector := range s.options.Topics {
		prefix, _, _ := strings.Cut(selector.String(), "*")
		if err := s.admin.eachTopic(ctx, prefix, func(t *protocol.TopicInfo) { existing[t.Topic] = s.matches(t.Topic) }); err != nil {
			return nil, err
		}
	}
	return existing, nil
}

// isStateTopic reports whether a topic only announces changes of webhooks or consumers. A cluster creates it by itself,
// and it cannot be deleted.
func isStateTopic(topic string) bool { return topic == "$webhook.state" || topic == "$consumer.state" }

// addState restores an event of a state topic, unless the cluster has its own. The first one is sent alone to find out.
func (s *restorer) addState(ctx context.Context, e *protocol.Event) error {
	if own, known := s.ownsState[e.Topic]; own {
		return nil
	} else if known {
		return s.events.add(ctx, e)
	}
	if err := s.events.send(ctx); err != nil {
		return err
	}
	s.events.events, s.events.body = 1, wire.AppendSnapshotEvent(nil, e)
	err := s.events.send(ctx)
	if s.ownsState[e.Topic] = protocol.CodeOf(err) == protocol.Conflict; s.ownsState[e.Topic] {
		s.events.events, s.events.body = 0, nil
		return nil
	}
	return err
}
