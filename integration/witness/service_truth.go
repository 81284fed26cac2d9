package witness

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/pushd/pushd/integration/oracle"
	"github.com/pushd/pushd/protocol"
)

// CheckTruth checks the status of every node that responds, while a fault strikes one. If publishes or lists fail there, no
// node may be healthy, the nodes of the service have to name the struck one, and it must not be ready. With a cause, such as
// a port or "disk", all nodes have to name both, whether requests fail or not.
func (s *Service) CheckTruth(struck int, name, cause string) error {
	failing := s.failsAt(struck)
	if failing && s.w.send(struck, AdminKey, http.MethodGet, "/readyz", "").ok() {
		return fmt.Errorf("%s is ready, although its requests fail", name)
	}
	for node := range s.w.options.Nodes {
		truth, serves := oracle.Truth{Faulty: true, Failing: failing}, slices.Contains(s.nodes, node)
		if cause != "" || failing && serves {
			truth.Cause = []string{"node " + name, cause}
		}
		if responded, err := s.checkStatus(node, truth); err != nil && (responded || serves) {
			return err
		}
	}
	return nil
}

// AllowSlowPublishes makes CheckTruth wait for the server's own deadline. It is for a fault that slows every node alike,
// during which all of them have to stay ready.
func (s *Service) AllowSlowPublishes() { s.w.timeout = serviceTimeout }

// failsAt reports whether a node fails to publish to some partition, or to list the topics afterwards.
func (s *Service) failsAt(node int) bool {
	var batch []string
	for i := range serviceTopics {
		batch = append(batch, fmt.Sprintf(`{"topic":"truth.%d","data":0}`, i))
	}
	if !s.w.send(node, AdminKey, http.MethodPost, "/v1/events", "["+strings.Join(batch, ",")+"]").ok() {
		return true
	}
	_, err := s.request(node, http.MethodGet, "/v1/topics?limit=1", "")
	return err != nil
}

// CheckCalm checks that no node reports a problem or a warning.
func (s *Service) CheckCalm() error {
	for node := range s.w.options.Nodes {
		if _, err := s.checkStatus(node, oracle.Truth{}); err != nil {
			return err
		}
	}
	return nil
}

func (s *Service) checkStatus(node int, truth oracle.Truth) (responded bool, err error) {
	body, err := s.request(node, http.MethodGet, "/v1/cluster", "")
	var status protocol.ClusterStatus
	if err := cmp.Or(err, json.Unmarshal(body, &status)); err != nil {
		return false, err
	}
	if err := truth.Check(status.Health.Status, slices.Concat(status.Health.Problems, status.Health.Warnings)); err != nil {
		return true, fmt.Errorf("%s: %w", s.url(node), err)
	}
	return true, nil
}
