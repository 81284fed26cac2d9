package edge

import (
	"github.com/pushd/pushd/edge/internal/loop"
	"github.com/pushd/pushd/edge/internal/session"
)

// Subscribers returns, for each topic, how many subscriptions on this node name it. Patterns do not count.
// It visits every connection, so that subscribing needs no index.
func (s *Server) Subscribers(topics []string) []int {
	byName := make(map[string]int, len(topics))
	for _, topic := range topics {
		byName[topic] = 0
	}
	s.visitSessions(func(c *session.Session) {
		for topic := range c.Topics {
			if n, wanted := byName[topic.String()]; wanted {
				byName[topic.String()] = n + 1
			}
		}
	})
	counts := make([]int, len(topics))
	for i, topic := range topics {
		counts[i] = byName[topic]
	}
	return counts
}

// SubscribedTopics calls f for each topic that a subscription on this node names, possibly more than once.
// Patterns do not count.
func (s *Server) SubscribedTopics(f func(topic string)) {
	s.visitSessions(func(c *session.Session) {
		for topic := range c.Topics {
			if !topic.Pattern() {
				f(topic.String())
			}
		}
	})
}

// visitSessions calls f for one session at a time, between the loops' other work, and waits. It must not run on a loop.
func (s *Server) visitSessions(f func(*session.Session)) {
	s.loops.EachConn(func(c *loop.Conn) {
		if of := session.Of(c); of != nil {
			f(of)
		}
	})
}
