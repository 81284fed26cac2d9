//go:build ci

package e2e

import (
	"crypto/tls"
	"encoding/pem"
	"io"
	"net"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/internal/postgres"
)

func (s *outboxSite) testPooledSettings(t *testing.T) {
	pooled, conn := s.db.StartPooler(harness.FreeAddr(t)), postgres.Connect(t, s.db.URL)
	postgres.Exec(t, conn, `CREATE SCHEMA "App"`)
	postgres.Exec(t, createOutbox(t, s.db.URL, `"App".events`), `INSERT INTO "App".events (topic, data) VALUES ('prisma', '1')`)
	startRelay(t, s.servers, "--table", "events", "--database", pooled+"&schema=App&pgbouncer=true&connection_limit=1&keepalives=1").awaitMetric("published_total", 1)
	for _, c := range [][3]string{
		{postgres.Password, "wrong", "authentication failed"},
		{"app:", "unknown:", "authentication failed"},
		{"/postgres?", "/unknown?", "does not exist"},
		{"sslmode=disable", "sslmode=require", "refused TLS"},
	} {
		startRelay(t, s.servers, "--database", strings.Replace(pooled, c[0], c[1], 1)).WantExit(c[2])
	}
}

func (s *outboxSite) testRejectedConnections(t *testing.T) {
	misspelled := startRelay(t, s.servers, "--database", strings.Replace(s.db.URL, "sslmode=disable", "lock_timeout=soon", 1))
	if misspelled.WantExit("lock_timeout"); strings.Contains(misspelled.Stderr.String(), "TLS") {
		t.Errorf("got %s, want only the real cause", misspelled.Stderr)
	}
	startRelay(t, s.servers, "--database", strings.Replace(s.db.URL, "app:", "app.", 1)).WantExit("authentication failed") // its cleanup looks for the password
	addr, authority := untrustedDatabase(t)
	startRelay(t, s.servers, "--database", "postgres://app@"+addr+"/d?sslmode=verify-full").WantExit("certificate")
	otherHost := "postgres://app@other.test:" + addr[strings.LastIndex(addr, ":")+1:] + "/d?hostaddr=127.0.0.1&sslmode=verify-ca"
	startRelayWith(t, []string{"SSL_CERT_FILE=" + authority}, s.servers, "--database", otherHost).WantExit("verifies the host name")
	startRelay(t, s.servers, "--database", otherHost+"&sslrootcert="+authority).awaitMetric("errors_total", 2) // only the login fails
	startRelay(t, s.servers, "--database", "postgres://app@"+harness.FreeAddr(t)+"/d").awaitMetric("errors_total", 2)
}

// untrustedDatabase accepts PostgreSQL's request for TLS with a certificate of an unknown authority, and then closes
// the connection. It also returns the authority's PEM file.
func untrustedDatabase(t *testing.T) (addr, authority string) {
	web := httptest.NewTLSServer(nil)
	web.Close()
	authority = filepath.Join(t.TempDir(), "ca.crt")
	harness.WriteFile(t, authority, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: web.Certificate().Raw})))
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			_, _ = io.CopyN(io.Discard, conn, 8)
			_, _ = conn.Write([]byte("S"))
			_ = tls.Server(conn, web.TLS).Handshake()
			_ = conn.Close()
		}
	}()
	return l.Addr().String(), authority
}

func (s *outboxSite) testRotatedPassword(t *testing.T) {
	conn, file := createOutbox(t, s.db.URL, "rotated"), filepath.Join(t.TempDir(), "database")
	postgres.Exec(t, conn, `CREATE USER rotating PASSWORD '`+postgres.Password+`'; GRANT SELECT, UPDATE, DELETE ON rotated TO rotating`)
	database := strings.Replace(s.db.URL, "app:", "rotating:", 1)
	harness.WriteFile(t, file, "DATABASE_URL="+database+"\n")
	fromFile := startRelay(t, s.servers, "--database-file", file, "--table", "rotated")
	fromFlag := startRelay(t, s.servers, "--database", database, "--table", "rotated", "--failover-timeout", "1s")
	fromFile.awaitMetric("last_success_timestamp_seconds", 1)
	fromFlag.awaitMetric("last_success_timestamp_seconds", 1)
	postgres.Exec(t, conn, `ALTER USER rotating PASSWORD 'next'`)
	harness.WriteFile(t, file, strings.Replace(database, postgres.Password, "next", 1))
	postgres.Exec(t, conn, `SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'rotating'`)
	fromFlag.WantExit("restart the relay")
	postgres.Exec(t, conn, `INSERT INTO rotated (topic, data) VALUES ('rotated', '1')`)
	fromFile.awaitMetric("published_total", 1)
}
