//go:build ci

package e2e

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/postgres"
)

func (s *outboxSite) testUnforeseenContent(t *testing.T) {
	postgres.Exec(t, postgres.Connect(t, s.db.URL), "CREATE DATABASE win1252 TEMPLATE template0 ENCODING win1252")
	database := strings.Replace(s.db.URL, "/postgres?", "/win1252?", 1)
	conn := createOutbox(t, database, "pushd_outbox")
	postgres.Exec(t, conn, `ALTER TABLE pushd_outbox ALTER data TYPE text, ALTER data DROP NOT NULL;
		INSERT INTO pushd_outbox (topic, data, headers) VALUES ('content', '1', NULL), ('content', '0', '{"ce-time":"yesterday"}'),
		('content', E'"\xe2\x80\x9d"', NULL), (E'\x9d', '0', NULL), ('content', E'0}\n{"topic":"content","data":0', NULL), ('content', NULL, NULL),
		('content', '"' || repeat('x', 200000) || '"', NULL), ('content', '2', NULL)`)
	node := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: s.nodes[0].Client})
	gateway := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ContentLength > 100_000 {
			w.WriteHeader(http.StatusRequestEntityTooLarge)
			return
		}
		node.ServeHTTP(w, r)
	}))
	t.Cleanup(gateway.Close)
	r := startRelay(t, gateway.URL, "--database", database)
	r.awaitMetric("published_total", 2)
	r.awaitMetric("rejected_total", 6)
	s.wantData(t, "content", "1", "2")
	if got := postgres.QueryValue[string](t, conn, `SELECT error FROM pushd_outbox WHERE seq = 3`); !strings.Contains(got, "WIN1252") {
		t.Errorf("got the error %q, want the encoding", got)
	}
}

func (s *outboxSite) testFrameworkTable(t *testing.T) {
	conn := createOutbox(t, s.db.URL, "migrated")
	postgres.Exec(t, conn, `ALTER TABLE migrated ALTER error TYPE varchar(255), ALTER error SET DEFAULT '', ALTER error SET NOT NULL;
		INSERT INTO migrated (topic, data) VALUES ('users.имя пользователя', '0');
		INSERT INTO migrated (topic, data) SELECT 'migrated', to_json(n) FROM generate_series(1, 100) n`)
	r := startRelay(t, s.servers, "--database", s.db.URL, "--table", "migrated")
	r.awaitMetric("published_total", 100)
	if got := postgres.QueryValue[string](t, conn, `SELECT string_agg(error, '') FROM migrated`); !strings.HasPrefix(got, "bad_topic") || len(got) != 255 {
		t.Errorf("got the errors %q, want one that fills the column", got)
	}
	postgres.Exec(t, conn, `DELETE FROM migrated; ALTER TABLE migrated ADD CHECK (length(error) < 20);
		CREATE TABLE audit (seq bigint REFERENCES migrated DEFERRABLE INITIALLY DEFERRED);
		INSERT INTO migrated (topic, data) VALUES ('a b', '0'), ('audited', '1'), ('audited', '2');
		INSERT INTO audit SELECT min(seq) FROM migrated WHERE topic = 'audited'`)
	r.awaitMetric("published_total", 101)
	s.wantData(t, "audited", "1", "2")
	if got := postgres.QueryValue[string](t, conn, `SELECT string_agg(error, ' ' ORDER BY seq) FROM migrated`); got != "bad_topic conflict" {
		t.Errorf("with constraints: got the errors %q, want the two codes", got)
	}
	postgres.Exec(t, createOutbox(t, s.db.URL, "flagged"), `ALTER TABLE flagged ALTER error TYPE boolean USING NULL`)
	startRelay(t, s.servers, "--database", s.db.URL, "--table", "flagged").WantExit("column error")
}

func (s *outboxSite) testCancelingTriggers(t *testing.T) {
	conn := createOutbox(t, s.db.URL, "triggered")
	postgres.Exec(t, conn, `CREATE FUNCTION cancel_change() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN
			IF OLD.topic = 'archived' THEN UPDATE triggered SET error = 'archived' WHERE seq = OLD.seq; END IF;
			RETURN NULL;
		END$$;
		CREATE TRIGGER kept BEFORE DELETE ON triggered FOR EACH ROW EXECUTE FUNCTION cancel_change();
		INSERT INTO triggered (topic, data) SELECT 'triggered', '0' FROM generate_series(1, 4100);
		INSERT INTO triggered (topic, data) VALUES ('archived', '1')`)
	r := startRelay(t, s.servers, "--database", s.db.URL, "--table", "triggered")
	r.awaitMetric("rejected_total", 4100)
	r.awaitMetric("published_total", 1)
	s.wantData(t, "archived", "1")
	got := postgres.QueryValue[string](t, conn, `SELECT string_agg(DISTINCT left(coalesce(error, 'none'), 8), ' ') FROM triggered`)
	if published := r.metric("published_total"); got != "archived conflict" || published != 1 {
		t.Errorf("got the errors %q and %v published rows, want the trigger's own for one row, and conflict", got, published)
	}
	postgres.Exec(t, conn, `CREATE TRIGGER frozen BEFORE UPDATE ON triggered FOR EACH ROW EXECUTE FUNCTION cancel_change();
		INSERT INTO triggered (topic, data) VALUES ('frozen', '1')`)
	r.awaitMetric("errors_total", 1)
}
