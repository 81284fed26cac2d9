//go:build ci

package e2e

import (
	"fmt"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/internal/postgres"
	"github.com/pushd/pushd/protocol/client"
)

// outboxSite is three nodes and a database.
type outboxSite struct {
	nodes   []*harness.Process
	servers string
	client  *client.Client
	db      *postgres.Server
}

func newOutboxSite(t testing.TB) *outboxSite {
	harness.NotShort(t)
	s := &outboxSite{db: postgres.Start(t, harness.FreeAddr(t)), nodes: harness.StartCluster(t, 3)}
	urls := []string{s.nodes[0].URL(""), s.nodes[1].URL(""), s.nodes[2].URL("")}
	var err error
	if s.client, err = client.New(client.Options{Servers: urls}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.client.Close)
	s.servers = strings.Join(urls, ",")
	return s
}

// createOutbox creates a table from the printed schema.
func createOutbox(t testing.TB, database, table string) *pgx.Conn {
	conn := postgres.Connect(t, database)
	postgres.Exec(t, conn, harness.Printed(t, "relay", "postgres", "--print-schema", "--table", table))
	return conn
}

// relayProcess is a running relay. Its client address serves the metrics.
type relayProcess struct{ *harness.Process }

func startRelay(t testing.TB, servers string, args ...string) relayProcess {
	return startRelayWith(t, nil, servers, args...)
}

// startRelayWith is [startRelay] with additional environment variables.
func startRelayWith(t testing.TB, env []string, servers string, args ...string) relayProcess {
	p := &harness.Process{T: t, Name: "relay", Client: harness.FreeAddr(t), Stderr: &harness.TailBuffer{}}
	p.Cmd = exec.Command(harness.Binary, append([]string{"relay", "postgres", "--server", servers, "--metrics-addr", p.Client}, args...)...)
	p.Cmd.Env = append(p.Cmd.Environ(), env...)
	p.Cmd.Stdout, p.Cmd.Stderr = p.Stderr, p.Stderr
	p.Launch()
	t.Cleanup(func() {
		if p.End(); strings.Contains(p.Stderr.String(), postgres.Password) {
			t.Errorf("the relay logged the password:\n%s", p.Stderr)
		}
	})
	return relayProcess{p}
}

// metric returns 0 while the relay is not listening.
func (r relayProcess) metric(name string) (value float64) {
	text, _ := r.Get("/metrics")
	if m := regexp.MustCompile(`\npushd_relay_` + name + ` (\S+)`).FindSubmatch(text); m != nil {
		value, _ = strconv.ParseFloat(string(m[1]), 64)
	}
	return value
}

func (r relayProcess) awaitMetric(name string, least float64) {
	r.T.Helper()
	r.Wait(name, func() error {
		if got := r.metric(name); got < least {
			return fmt.Errorf("got %v, want at least %v", got, least)
		}
		return nil
	})
}

func (s *outboxSite) events(t testing.TB, topic string) (all []client.Event) {
	for page := (client.Page{Cursor: "earliest"}); !page.UpToDate; all = append(all, page.Events...) {
		var err error
		if page, err = s.client.History(t.Context(), []string{topic}, page.Cursor, 1000); err != nil {
			t.Fatal(err)
		}
	}
	return all
}
