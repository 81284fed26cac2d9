//go:build ci

package e2e

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/internal/postgres"
)

func TestTheOutboxRelay(t *testing.T) {
	t.Parallel()
	s := newOutboxSite(t)
	t.Run("marks bad rows and continues", s.testBadRows)
	t.Run("publishes a row that commits late", s.testLateCommit)
	t.Run("publishes a change of a row that it has read", s.testChangedRow)
	t.Run("repeats an unanswered row before its change", s.testUnansweredRow)
	t.Run("reads other encodings", s.testEncodings)
	t.Run("keeps rows while refused", s.testRefusal)
	t.Run("passes forbidden rows and retries them in order", s.testPermissions)
	t.Run("passes the rows of a full topic and retries them in order", s.testFullTopic)
	t.Run("exits on wrong settings", s.testSettings)
	t.Run("marks rows for causes that it does not know", s.testUnforeseenContent)
	t.Run("works with a framework's table", s.testFrameworkTable)
	t.Run("marks rows whose deletion a trigger cancels", s.testCancelingTriggers)
	t.Run("checks settings through PgBouncer", s.testPooledSettings)
	t.Run("tells a rejected connection from an outage", s.testRejectedConnections)
	t.Run("follows a rotated password", s.testRotatedPassword)
	t.Run("has the documented metrics", s.testMetrics)
	t.Run("survives faults", s.testFaults)
}

func (s *outboxSite) testBadRows(t *testing.T) {
	conn := createOutbox(t, s.db.URL, `public."Mixed"`)
	s.nodes[0].Wait("an ended topic", func() error {
		if status, body := s.nodes[0].Ask("POST", "/v1/topics/done/end", ""); status > 201 {
			return fmt.Errorf("got %d %s", status, body)
		}
		return nil
	})
	postgres.Exec(t, conn, `INSERT INTO "Mixed" (topic, type, headers, data) VALUES
		('mixed', 'paid', '{"n":12345678901234567890,"s":"é","none":null}', E'{"b":1.10,\n"a":"é"}'),
		('a b', NULL, NULL, '1'), ('$cluster', NULL, NULL, '1'), ('mixed', 'pushd.gap', NULL, '1'),
		('mixed', NULL, '[1]', '1'), ('mixed', NULL, '{"a":{}}', '1'), ('done', NULL, NULL, '1'),
		('mixed', NULL, NULL, to_json(repeat('x', 1500000))), ('mixed', NULL, NULL, to_json(repeat('x', 9000000))),
		('large', NULL, NULL, to_json(repeat('x', 900000))), ('mixed', '', '[]', 'null'), ('mixed', NULL, 'null', '"text"')`)
	r := startRelay(t, s.servers, "--database", s.db.URL, "--table", `"Mixed"`)
	r.awaitMetric("published_total", 4)
	r.awaitMetric("rejected_total", 8)
	const want = "bad_topic bad_topic bad_event_type bad_header bad_header topic_ended payload_too_large payload_too_large"
	if got := postgres.QueryValue[string](t, conn, `SELECT string_agg(split_part(error, ':', 1), ' ' ORDER BY seq) FROM "Mixed"`); got != want {
		t.Errorf("got the errors %s, want %s", got, want)
	}
	postgres.Exec(t, conn, `UPDATE "Mixed" SET topic = 'mixed', error = NULL WHERE topic = 'a b'`)
	r.awaitMetric("published_total", 5)
	s.wantData(t, "mixed", `{"b":1.10,"a":"é"}`, "null", `"text"`, "1")
	if e := s.events(t, "mixed")[0]; e.Type != "paid" || !maps.Equal(e.Headers, map[string]string{"n": "12345678901234567890", "s": "é"}) {
		t.Errorf("got %+v, want the row's type and headers", e)
	}
	if r.Stop(); r.Cmd.ProcessState.ExitCode() != 0 {
		t.Errorf("after SIGTERM: got %v, want exit code 0", r.Cmd.ProcessState)
	}
}

func (s *outboxSite) wantData(t *testing.T, topic string, want ...string) {
	t.Helper()
	var got []string
	for _, e := range s.events(t, topic) {
		got = append(got, strings.Join(strings.Fields(string(e.Data)), ""))
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("%s: got %v, want %v", topic, got, want)
	}
}

func (s *outboxSite) testLateCommit(t *testing.T) {
	fast, slow := createOutbox(t, s.db.URL, "late"), postgres.Connect(t, s.db.URL)
	file := filepath.Join(t.TempDir(), "database")
	if err := os.WriteFile(file, []byte("\ufeff# production\r\n"+s.db.URL+"\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	r := startRelay(t, s.servers, "--database-file", file, "--table", "late", "--poll-interval", "20ms")
	postgres.Exec(t, slow, `BEGIN; INSERT INTO late (topic, data) VALUES ('late', '1')`)
	postgres.Exec(t, fast, `INSERT INTO late (topic, data) VALUES ('late', '2')`)
	r.awaitMetric("published_total", 1)
	postgres.Exec(t, slow, `COMMIT`)
	r.awaitMetric("published_total", 2)
	postgres.Exec(t, fast, `TRUNCATE late RESTART IDENTITY; INSERT INTO late (topic, data) VALUES ('late', '3')`)
	r.awaitMetric("published_total", 3)
	s.wantData(t, "late", "2", "1", "3")
}

// testChangedRow replaces two rows between their publish and their delete, one of them in a transaction that stays open.
func (s *outboxSite) testChangedRow(t *testing.T) {
	conn, writer := createOutbox(t, s.db.URL, "latest"), postgres.Connect(t, s.db.URL)
	const upsert = `INSERT INTO latest (k, topic, data) VALUES ($1, 'latest', $2) ON CONFLICT (k) DO UPDATE SET data = excluded.data, id = excluded.id`
	postgres.Exec(t, conn, `ALTER TABLE latest ADD k text UNIQUE`)
	postgres.Exec(t, conn, upsert, "a", "1")
	postgres.Exec(t, conn, upsert, "b", "2")
	faults, published, resume := make(chan func(), 1), make(chan struct{}), make(chan struct{})
	release := sync.OnceFunc(func() { close(resume) })
	defer release()
	faults <- func() {
		close(published)
		<-resume
	}
	r := startRelay(t, s.afterPublish(t, faults), "--database", s.db.URL, "--table", "latest")
	select {
	case <-published:
	case <-time.After(harness.ReadyWithin):
		t.Fatal("the relay publishes nothing")
	}
	postgres.Exec(t, conn, `SET lock_timeout = '1s'`)
	postgres.Exec(t, conn, upsert, "a", "3")
	postgres.Exec(t, writer, `BEGIN`)
	postgres.Exec(t, writer, upsert, "b", "5")
	postgres.Exec(t, conn, upsert, "c", "4")
	release()
	r.awaitMetric("published_total", 2) // while b is held
	postgres.Exec(t, writer, `COMMIT`)
	r.awaitMetric("published_total", 3)
	s.wantData(t, "latest", "1", "2", "3", "4", "5")
}

// testUnansweredRow replaces a row whose request has timed out. If that request is served later, it must be a duplicate.
func (s *outboxSite) testUnansweredRow(t *testing.T) {
	conn := createOutbox(t, s.db.URL, "unanswered")
	postgres.Exec(t, conn, `INSERT INTO unanswered (topic, data) VALUES ('unanswered', '1')`)
	var answers atomic.Bool
	node := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: s.nodes[0].Client})
	gateway := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !answers.Load() {
			w.WriteHeader(http.StatusGatewayTimeout)
			return
		}
		node.ServeHTTP(w, r)
	}))
	t.Cleanup(gateway.Close)
	r := startRelay(t, gateway.URL, "--database", s.db.URL, "--table", "unanswered", "--failover-timeout", "1s")
	r.awaitMetric("blocked_row_seq", 1)
	postgres.Exec(t, conn, `UPDATE unanswered SET data = '2', id = DEFAULT`)
	r.awaitMetric("errors_total", r.metric("errors_total")+1)
	answers.Store(true)
	r.awaitMetric("published_total", 1)
	s.wantData(t, "unanswered", "1", "2")
}

func (s *outboxSite) testEncodings(t *testing.T) {
	for encoding, want := range map[string][]string{"latin1": {`"é"`, "1"}, "sql_ascii": {"1"}} {
		postgres.Exec(t, postgres.Connect(t, s.db.URL), fmt.Sprintf("CREATE DATABASE %[1]s TEMPLATE template0 ENCODING %[1]s", encoding))
		database := strings.Replace(s.db.URL, "/postgres?", "/"+encoding+"?", 1)
		postgres.Exec(t, createOutbox(t, database, "pushd_outbox"), `INSERT INTO pushd_outbox (topic, data) VALUES (E'\xe9 ', '0'), ($1, E'"\xe9"'), ($1, '1')`, encoding)
		startRelay(t, s.servers, "--database", database).awaitMetric("published_total", float64(len(want)))
		s.wantData(t, encoding, want...)
	}
}

func (s *outboxSite) testRefusal(t *testing.T) {
	conn := createOutbox(t, s.db.URL, "refused")
	postgres.Exec(t, conn, `INSERT INTO refused (topic, data, created) VALUES ('refused', '1', now() - interval '1 hour')`)
	gateway := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) }))
	defer gateway.Close()
	r := startRelay(t, gateway.URL, "--database", s.db.URL, "--table", "refused")
	r.awaitMetric("errors_total", 2)
	r.awaitMetric("oldest_row_age_seconds", 3600)
	r.awaitMetric("blocked_row_seq", 1)
	startRelay(t, s.servers, "--database", s.db.URL, "--table", "refused").awaitMetric("published_total", 1)
	s.wantData(t, "refused", "1")
}

func (s *outboxSite) testSettings(t *testing.T) {
	postgres.Exec(t, createOutbox(t, s.db.URL, "kept"), `CREATE USER reader PASSWORD '`+postgres.Password+`'; GRANT SELECT, UPDATE ON kept TO reader`)
	as := func(user string) string { return strings.Replace(s.db.URL, "app:", user+":", 1) }
	startRelay(t, s.servers, "--database", s.db.URL, "--table", "missing").WantExit("--print-schema")
	startRelay(t, s.servers, "--database", as("reader"), "--table", "kept").WantExit("DELETE")
	startRelay(t, s.servers, "--database", s.db.URL, "--metrics-addr", s.nodes[0].Client).WantExit("in use")
	startRelay(t, s.servers, "--database", as("unknown")).WantExit("authentication failed")
}

func (s *outboxSite) testMetrics(t *testing.T) {
	guide, err := os.ReadFile(harness.OutboxGuide)
	if err != nil {
		t.Fatal(err)
	}
	createOutbox(t, s.db.URL, "idle")
	r := startRelay(t, s.servers, "--database", s.db.URL, "--table", "idle")
	r.awaitMetric("last_success_timestamp_seconds", 1)
	_, served := r.Ask("GET", "/metrics", "")
	names := harness.MetricName.FindAllStringSubmatch(string(guide), -1)
	wantOccurrences(t, served, "# HELP ", len(names))
	for _, name := range names {
		wantOccurrences(t, served, "# HELP "+name[1]+" ", 1)
	}
}

// afterPublish returns a proxy to a node that runs the offered fault once a batch is stored, before the relay learns of it.
func (s *outboxSite) afterPublish(t *testing.T, faults chan func()) string {
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: s.nodes[0].Client})
	proxy.ModifyResponse = func(*http.Response) error {
		select {
		case fault := <-faults:
			fault()
		default:
		}
		return nil
	}
	server := httptest.NewServer(proxy)
	t.Cleanup(server.Close)
	return server.URL
}

// testFaults runs one relay directly and one through PgBouncer. Each fault strikes between a publish and its delete.
func (s *outboxSite) testFaults(t *testing.T) {
	postgres.Exec(t, createOutbox(t, s.db.URL, "pushd_outbox"), `CREATE TABLE counters AS SELECT id, 0 AS n FROM generate_series(0, 2) id`)
	databases, faults := []string{s.db.URL, s.db.StartPooler(harness.FreeAddr(t))}, []chan func(){make(chan func()), make(chan func())}
	start := func(i int) relayProcess {
		return startRelay(t, s.afterPublish(t, faults[i]), "--database", databases[i], "--failover-timeout", "2s")
	}
	strike := func(i int, fault func()) {
		done := make(chan struct{})
		defer close(done)
		select {
		case faults[i] <- func() { <-done }:
			fault()
		case <-time.After(harness.ReadyWithin):
			t.Fatalf("relay %d publishes nothing", i)
		}
	}
	progress := func(r relayProcess) { r.awaitMetric("published_total", r.metric("published_total")+10) }
	relays, stopWriters := []relayProcess{start(0), start(1)}, s.startWriters(t)
	for i := range relays {
		strike(i, relays[i].Kill)
		progress(relays[1-i])
		relays[i] = start(i)
		strike(i, relays[i].Freeze)
		progress(relays[1-i])
		relays[i].Send(syscall.SIGCONT)
		relays[i].awaitMetric("errors_total", 1) // the other relay could only continue because this one lost its session
		progress(relays[i])
	}
	strike(0, s.db.Restart)
	progress(relays[0])
	s.nodes[2].Kill()
	progress(relays[1])
	stopWriters()
	conn := postgres.Connect(t, s.db.URL)
	relays[0].Wait("an empty outbox", func() error {
		if n := postgres.QueryValue[int](t, conn, `SELECT count(*) FROM pushd_outbox`); n > 0 {
			return fmt.Errorf("%d rows", n)
		}
		return nil
	})
	for id := range 3 {
		s.wantData(t, fmt.Sprint("counter.", id), postgres.QueryValue[[]string](t, conn, `SELECT array(SELECT generate_series(1, n)::text) FROM counters WHERE id = $1`, id)...)
	}
}

// startWriters increments the counters concurrently, with an event for each value. Every fifth transaction rolls back.
func (s *outboxSite) startWriters(t *testing.T) (stop func()) {
	const increment = `WITH c AS (UPDATE counters SET n = n + 1 WHERE id = %d RETURNING *) INSERT INTO pushd_outbox (topic, data) SELECT 'counter.' || id, to_json(n) FROM c;`
	running, cancel := context.WithCancel(t.Context())
	var writers sync.WaitGroup
	for range 4 {
		writers.Go(func() {
			for tick := time.Tick(40 * time.Millisecond); running.Err() == nil; <-tick {
				conn, err := pgx.Connect(running, s.db.URL)
				if err != nil {
					continue // the database is restarting
				}
				for i := 1; err == nil && running.Err() == nil; i++ {
					end := map[bool]string{false: "COMMIT", true: "ROLLBACK"}[i%5 == 0]
					_, err = conn.Exec(t.Context(), "BEGIN;"+strings.Repeat(fmt.Sprintf(increment, i%3), 2)+end)
					<-tick
				}
				_ = conn.Close(t.Context())
			}
		})
	}
	t.Cleanup(writers.Wait)
	return func() {
		cancel()
		writers.Wait()
	}
}
