//go:build ci

package receivers

import (
	"cmp"
	"context"
	"fmt"
	"hash/fnv"
	"io"
	"log"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/cell"
	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
	"github.com/pushd/pushd/protocol/wire"
)

const secret = "9d2c41f7a0be6358c1e4b7d09f3a6c25"

// site is what all conditions share: a cluster, and the applications' backend.
type site struct {
	seed    uint64
	nodes   []*harness.Process
	client  *client.Client
	routes  *http.ServeMux
	backend *httptest.Server
	lastID  atomic.Int64
	failed  atomic.Bool
	cells   sync.Map // each a runningCell, by id
}

// runningCell is the test's side of a cell, in either table.
type runningCell interface {
	take(cell.Report)
	token() string // the backend's response to the client
}

func newSite(t *testing.T) *site {
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("PUSHD_SEED"), "1"), 10, 64)
	if err != nil {
		t.Fatalf("PUSHD_SEED: %v", err)
	}
	t.Logf("PUSHD_SEED=%d", seed)
	key := filepath.Join(t.TempDir(), "auth.key")
	harness.WriteFile(t, key, secret)
	s := &site{seed: seed, routes: http.NewServeMux()}
	s.nodes = harness.NewNodes(t, 3, "--auth-hs256-key-file", key, "--pusher-app", "app:key:secret", "--auth-public", "**=sub,hist")
	token := tokenUntil(time.Now().Add(time.Hour))
	for _, node := range s.nodes {
		node.Token = token
	}
	harness.ServeCluster(s.nodes)
	s.client, err = client.New(client.Options{Servers: urlsOf(s.nodes), Token: token, MaxWait: harness.SlowWithin})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.client.Close() })
	s.nodes[0].Put("/v1/policies/"+topicPrefix+"**", `{"max_events":"unlimited"}`)
	for _, node := range s.nodes {
		node.Wait("consumers", func() error { return node.Check("/v1/consumers") })
	}
	s.routes.HandleFunc("GET /token/{id}", func(w http.ResponseWriter, r *http.Request) {
		id, _ := strconv.Atoi(r.PathValue("id"))
		_, _ = io.WriteString(w, s.cell(id).token())
	})
	s.backend = httptest.NewServer(s.routes)
	t.Cleanup(s.backend.Close)
	return s
}

// cell returns nil for an unknown id.
func (s *site) cell(id int) runningCell {
	value, _ := s.cells.Load(id)
	found, _ := value.(runningCell)
	return found
}

func (s *site) tokenURL(id int) string { return fmt.Sprint(s.backend.URL, "/token/", id) }

// trim has retention remove a topic's events before first, and waits until no node has them. last is its last offset.
func (s *site) trim(topic string, first, last int) {
	s.nodes[0].Put("/v1/policies/"+topic, fmt.Sprintf(`{"max_events":%d}`, last-first+1))
	for _, node := range s.nodes {
		node.Wait("retention", func() error {
			var page wire.Page
			err := node.GetJSON("/v1/topics/"+topic+"/events?after=earliest&limit=1", &page)
			if err == nil && (len(page.Events) == 0 || page.Events[0].Offset != uint64(first)) {
				return fmt.Errorf("%s begins with %+v, want offset %d", topic, page.Events, first)
			}
			return err
		})
	}
}

// patience is how long a cell may make no progress. It shrinks after a failure, so that a broken client fails in time.
func (s *site) patience() time.Duration {
	if s.failed.Load() {
		return 15 * time.Second
	}
	return time.Minute
}

// random depends on the seed and the test's name, and not on which other tests run.
func (s *site) random(t *testing.T) *rand.Rand {
	name := fnv.New64()
	_, _ = io.WriteString(name, t.Name())
	return rand.New(rand.NewPCG(s.seed, name.Sum64()))
}

// tokenUntil signs a token that expires at a whole second.
func tokenUntil(expiry time.Time) string {
	const lifetime = 2 * time.Hour
	spec := protocol.TokenSpec{Subject: "ann", Lifetime: lifetime, Cap: map[string][]string{
		"**": {"*"}, "$**": {"admin"}, "$consumers.*": {"pull"},
	}}
	token, err := wire.SignToken([]byte(secret), spec, expiry.Add(-lifetime))
	if err != nil {
		panic(fmt.Sprint("sign a constant token: ", err))
	}
	return token
}

func urlsOf(nodes []*harness.Process) (urls []string) {
	for _, node := range nodes {
		urls = append(urls, node.URL(""))
	}
	return urls
}

// startBalancer returns the address of a proxy to the first node that accepts a connection.
func startBalancer(t *testing.T, nodes []*harness.Process) string {
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: nodes[0].Client})
	forward.ErrorLog = log.New(io.Discard, "", 0) // clients disconnect at any moment
	forward.Transport = &http.Transport{DialContext: func(ctx context.Context, network, _ string) (conn net.Conn, err error) {
		for _, node := range nodes {
			conn, err = new(net.Dialer).DialContext(ctx, network, node.Client)
			if err == nil {
				break
			}
		}
		return conn, err
	}}
	balancer := httptest.NewServer(forward)
	t.Cleanup(balancer.Close)
	return balancer.Listener.Addr().String()
}
