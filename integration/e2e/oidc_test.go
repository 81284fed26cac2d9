//go:build ci

package e2e

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/tool"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

// providerCluster is three nodes and an edge that trust a real OpenID provider. The nodes' token is an administrator's API key.
type providerCluster struct {
	issuer string
	nodes  []*harness.Process
}

const providerUser, providerUserTopic = "auth0|a.b", "users.auth0~7Ca~2Eb"

func TestAClusterServesTheUsersOfAnOpenIDProvider(t *testing.T) {
	harness.NotShort(t)
	t.Parallel()
	c, keys := providerCluster{issuer: startOpenIDProvider(t)}, filepath.Join(t.TempDir(), "keys.jsonl")
	admin := harness.MustRun(t, "token", "--api-key", "--keys-file", keys, "--sub", "admin", "--cap", "**=*", "--cap", "$**=*")
	c.nodes = harness.NewNodes(t, 4, "--auth-keys-file", keys,
		"--auth-jwks-url", c.issuer+"/.well-known/openid-configuration", "--auth-issuer", c.issuer, "--auth-audience", "pushd",
		"--auth-default-cap", "users.{sub}=sub,hist", "--auth-cap-claim", "https://app.example/cap",
		"--auth-role-cap", "docs:read/docs.**=sub,hist", "--auth-role-cap", "docs:write/drafts.**=*", "--auth-public", "scores=sub")
	c.nodes[3].Args = append(c.nodes[3].Args, "--role", "edge")
	for _, p := range c.nodes {
		p.Token = admin
		p.Serve()
	}
	c.nodes[0].WaitReplicas(3)
	c.checkPermissions(t)
	c.checkSubscriberCount(t)
	c.checkRevocation(t)
}

func startOpenIDProvider(t *testing.T) (issuer string) {
	script, err := os.ReadFile("testdata/oidc/provider.mjs")
	if err != nil {
		t.Fatal(err)
	}
	var log strings.Builder
	cmd := exec.CommandContext(t.Context(), tool.Find(t, "node"), "--input-type=module", "--eval", string(script))
	cmd.Dir, cmd.Stderr = tool.NpmPackages(t, "testdata/oidc"), &log
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if strings.HasPrefix(lines.Text(), "http://") {
			return lines.Text()
		}
	}
	t.Fatalf("the provider exited with %v: %s", cmd.Wait(), &log)
	return ""
}

// bearer returns an Authorization value with a new access token.
func (c providerCluster) bearer(t *testing.T, audience, alg string) string {
	t.Helper()
	resp, err := harness.HTTPClient.PostForm(c.issuer+"/token", url.Values{
		"grant_type": {"client_credentials"}, "client_id": {providerUser}, "client_secret": {"secret"}, "scope": {"docs:read"}, "resource": {"urn:" + audience + ":" + alg},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	var body map[string]any
	if err := json.NewDecoder(resp.Body).Decode(&body); err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("%s token: got %v and %v", alg, body, err)
	}
	return "Bearer " + body["access_token"].(string)
}

func (c providerCluster) wantRead(t *testing.T, bearer, topic string, want int) {
	t.Helper()
	for _, p := range c.nodes {
		if got, body, err := p.Do(t.Context(), http.MethodGet, "/v1/topics/"+topic+"/events", "", "Authorization", bearer); got != want {
			t.Errorf("%s on %s: got %d %s %v, want %d", topic, p.Name, got, body, err, want)
		}
	}
}

func (c providerCluster) checkPermissions(t *testing.T) {
	for _, alg := range []string{"RS256", "RS512", "PS256", "ES256", "ES384", "ES512", "EdDSA"} {
		c.wantRead(t, c.bearer(t, "pushd", alg), providerUserTopic, 200)
	}
	for topic, want := range map[string]int{"rooms.7": 200, "docs.a": 200, "drafts.a": 403, "users.ann": 403} {
		c.wantRead(t, c.bearer(t, "pushd", "RS256"), topic, want)
	}
	c.wantRead(t, c.bearer(t, "other", "RS256"), providerUserTopic, 401)
}

func (c providerCluster) checkSubscriberCount(t *testing.T) {
	var streams []*harness.EventStream
	for i := range 50 {
		streams = append(streams, c.nodes[i%len(c.nodes)].EventSource("/v1/topics/scores/events"))
	}
	c.nodes[0].Store("scores", "1:0")
	for _, s := range streams {
		s.Want("data: 1:0")
	}
	c.nodes[1].Wait("50 subscribers", func() error { // a busy node may miss one count
		var topic protocol.TopicInfo
		if err := c.nodes[1].GetJSON("/v1/topics/scores", &topic); err != nil || topic.Readers != len(streams) {
			return fmt.Errorf("got %d and %v", topic.Readers, err)
		}
		return nil
	})
}

func (c providerCluster) checkRevocation(t *testing.T) {
	edge, old := c.nodes[3], c.bearer(t, "pushd", "RS256")
	var streams []*harness.EventStream
	for _, p := range c.nodes {
		streams = append(streams, p.EventSource("/v1/topics/rooms.7/events", "Authorization", old))
	}
	edge.Change(http.MethodPost, "/v1/revocations", `{"sub":"`+providerUser+`"}`)
	fresh := c.bearer(t, "pushd", "RS256")
	for _, s := range streams {
		late := time.AfterFunc(harness.ReadyWithin, func() { _ = s.Body.Close() })
		if _, err := io.Copy(io.Discard, s.Body); !late.Stop() || err != nil {
			t.Errorf("the stream of a revoked token did not end: %v", err)
		}
	}
	edge.Kill()
	edge.Serve()
	c.wantRead(t, old, "rooms.7", 401)
	c.wantRead(t, fresh, "rooms.7", 200)

	cl, err := client.New(client.Options{Servers: []string{edge.URL("")}, Token: edge.Token})
	if err != nil {
		t.Fatal(err)
	}
	var want, got []protocol.Revocation
	for i := range 1500 {
		want = append(want, protocol.Revocation{TokenID: "a/+ " + strconv.Itoa(1000+i), Before: time.Unix(1e9, 0).UTC()})
	}
	user, expired := protocol.Revocation{Subject: providerUser}, protocol.Revocation{Subject: "x", Before: time.Unix(1e9, 0), Until: time.Unix(1e9, 0)}
	if err := errors.Join(cl.Admin().RevokeAll(t.Context(), append(want, expired)), cl.Admin().DeleteRevocation(t.Context(), user)); err != nil {
		t.Fatal(err)
	}
	if err := cl.Admin().DeleteRevocation(t.Context(), user); protocol.CodeOf(err) != protocol.NoSuchRevocation {
		t.Errorf("deleting twice: got %v, want no_such_revocation", err)
	}
	for r, err := range cl.Admin().Revocations(t.Context()) {
		if got = append(got, r); err != nil {
			t.Fatal(err)
		}
	}
	if !slices.Equal(got, want) || !edge.HasMetric("pushd_revocations 1500") {
		t.Errorf("got %d revocations, want the %d restored ones, also in the metrics", len(got), len(want))
	}
}
