//go:build ci

package e2e

import (
	"path/filepath"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/internal/postgres"
	"github.com/pushd/pushd/protocol/client"
)

// The forbidden rows come first, and exceed a round both in one topic and in their number of topics.
func (s *outboxSite) testPermissions(t *testing.T) {
	dir := t.TempDir()
	keys, tokens := filepath.Join(dir, "keys"), map[string]string{}
	for name, grant := range map[string]string{"wrong": "**=sub", "partial": "open=pub", "full": "**=*"} {
		tokens[name] = harness.MustRun(t, "token", "--api-key", "--auth-keys-file", keys, "--sub", name, "--cap", grant)
		harness.WriteFile(t, filepath.Join(dir, name), tokens[name])
	}
	server, conn := harness.StartNode(t, "guarded", "--auth-keys-file", keys, "--partitions", "1").URL(""), createOutbox(t, s.db.URL, "guarded")
	start := func(key string) relayProcess {
		return startRelay(t, server, "--database", s.db.URL, "--table", "guarded", "--token-file", filepath.Join(dir, key))
	}
	wantRows := func(want string) {
		t.Helper()
		if got := postgres.QueryValue[string](t, conn, `SELECT count(*) || ' rows, ' || count(error) || ' marked' FROM guarded`); got != want {
			t.Fatalf("got %s, want %s", got, want)
		}
	}
	postgres.Exec(t, conn, `INSERT INTO guarded (topic, data)
		SELECT CASE WHEN n <= 50 THEN 'closed' WHEN n <= 100 THEN 'closed.' || n ELSE 'open' END, to_json(n) FROM generate_series(1, 101) n`)
	r := start("wrong")
	r.awaitMetric("errors_total", 4)
	r.Stop()
	wantRows("101 rows, 0 marked")

	r = start("partial")
	r.awaitMetric("published_total", 1)
	r.Stop()
	wantRows("100 rows, 0 marked")

	postgres.Exec(t, conn, `INSERT INTO guarded (topic, data) VALUES ('closed', '51')`)
	start("full").awaitMetric("published_total", 101)
	wantRows("0 rows, 0 marked")
	reader, err := client.New(client.Options{Servers: []string{server}, Token: tokens["full"]})
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	(&outboxSite{client: reader}).wantData(t, "closed", postgres.QueryValue[[]string](t, conn, `SELECT array(SELECT generate_series(1, 51)::text)`)...)
}
