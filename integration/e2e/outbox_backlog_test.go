//go:build ci

package e2e

import (
	"net/http"
	"testing"

	"github.com/pushd/pushd/integration/internal/postgres"
)

// The full topic's rows fill many rounds, and other rows lie among and behind them.
func (s *outboxSite) testFullTopic(t *testing.T) {
	node, conn := s.nodes[0], createOutbox(t, s.db.URL, "backlogged")
	node.Put("/v1/policies/full.jobs", `{"max_events":5,"when_full":"reject"}`)
	node.Put("/v1/consumers/full", `{"topics":["full.jobs"]}`)
	postgres.Exec(t, conn, `INSERT INTO backlogged (topic, data)
		SELECT CASE WHEN n % 25000 = 0 THEN 'full.other' ELSE 'full.jobs' END, to_json(n) FROM generate_series(1, 100000) n`)
	r := startRelay(t, s.servers, "--database", s.db.URL, "--table", "backlogged")
	r.awaitMetric("published_total", 9)
	s.wantData(t, "full.other", "25000", "50000", "75000", "100000")
	s.wantData(t, "full.jobs", "1", "2", "3", "4", "5")
	if marked, blocked := postgres.QueryValue[int](t, conn, `SELECT count(error) FROM backlogged`), r.metric("blocked_row_seq"); marked != 0 || blocked != 6 {
		t.Errorf("got %d marked rows and the blocked row %v, want none and row 6", marked, blocked)
	}

	postgres.Exec(t, conn, `DELETE FROM backlogged WHERE seq > 100`)
	node.Put("/v1/policies/full.jobs", `{"max_events":"default"}`)
	r.awaitMetric("published_total", 104)
	s.wantData(t, "full.jobs", postgres.QueryValue[[]string](t, conn, `SELECT array(SELECT generate_series(1, 100)::text)`)...)
	node.Change(http.MethodDelete, "/v1/consumers/full", "")
}
