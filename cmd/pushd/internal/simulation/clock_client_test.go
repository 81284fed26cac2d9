package simulation

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/witness"
	"github.com/pushd/pushd/protocol"
)

const subKey = witness.AdminKey + "sub" // may subscribe, but not read history

// writeClockKeys writes a file with the admin key and subKey, and returns its path.
func writeClockKeys(t *testing.T, dir string) string {
	const line = `{"name":%q,"hash":"sha256:%x","cap":%s}` + "\n"
	text := fmt.Sprintf(line, "admin", sha256.Sum256([]byte(witness.AdminKey)), `{"**":["*"],"$**":["*"]}`) +
		fmt.Sprintf(line, "sub", sha256.Sum256([]byte(subKey)), `{"**":["sub"]}`)
	path := filepath.Join(dir, "keys.jsonl")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// clockClient uses the HTTP API of simulated nodes or of processes.
type clockClient struct {
	t      *testing.T
	client *http.Client
	url    func(node int) string
}

// clockClient makes the nodes that start from now on require its keys.
func (s *sim) clockClient() clockClient {
	keys := writeClockKeys(s.T, s.dir)
	s.adjust = func(c *Config) { c.InsecureNoAuth, c.AuthKeysFile = false, keys }
	dial := func(ctx context.Context, _, addr string) (net.Conn, error) { return s.net.Dial(ctx, witnessHost, addr) }
	client := &http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
	return clockClient{s.T, client, func(i int) string { return "http://" + host(i) + ":7340" }}
}

// send returns the response's body, with an error unless the status is 2xx.
func (c clockClient) send(node int, key, method, path, body string) (string, error) {
	req, err := http.NewRequest(method, c.url(node)+path, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	req.Header.Set("Authorization", "Bearer "+key)
	req.Header.Set("Content-Type", "application/json")
	resp, err := c.client.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode >= 300 {
		err = fmt.Errorf("%s %s on node %d: %s %s", method, path, node+1, resp.Status, text)
	}
	return string(text), err
}

func (c clockClient) must(node int, method, path, body string) string {
	c.t.Helper()
	text, err := c.send(node, witness.AdminKey, method, path, body)
	if err != nil {
		c.t.Fatal(err)
	}
	return text
}

// publish stores an event whose data is a name.
func (c clockClient) publish(node int, topic, name string) error {
	_, err := c.send(node, witness.AdminKey, http.MethodPost, "/v1/topics/"+topic+"/events", `"`+name+`"`)
	return err
}

type clockEvent struct {
	Data string
	Time time.Time
}

type clockPage struct {
	Events   []clockEvent
	Cursor   string
	UpToDate bool `json:"up_to_date"`
}

func (c clockClient) page(node int, key, method, path, body string) (p clockPage, err error) {
	text, err := c.send(node, key, method, path, body)
	if err == nil {
		if err = json.Unmarshal([]byte(cmp.Or(text, "{}")), &p); err != nil {
			c.t.Errorf("%s: %v in %s", path, err, text)
		}
	}
	return p, err
}

func (c clockClient) poll(node int, key, topic, after string) (clockPage, error) {
	return c.page(node, key, http.MethodGet, "/v1/topics/"+topic+"/events?limit=1000&after="+after, "")
}

func (c clockClient) pull(node int, consumer string) (clockPage, error) {
	return c.page(node, witness.AdminKey, http.MethodPost, "/v1/consumers/"+consumer+"/pull", `{"limit":100}`)
}

func (c clockClient) status(node int) (s protocol.ClusterStatus) {
	c.t.Helper()
	if err := json.Unmarshal([]byte(c.must(node, http.MethodGet, "/v1/cluster", "")), &s); err != nil {
		c.t.Fatal(err)
	}
	return s
}

// notReady returns why a node is not ready, or "".
func (c clockClient) notReady(node int) string {
	if _, err := c.send(node, witness.AdminKey, http.MethodGet, "/readyz", ""); err != nil {
		return err.Error()
	}
	return ""
}

func wantText(t *testing.T, what, got string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(got, part) {
			t.Errorf("%s: got %q, want %q in it", what, got, part)
		}
	}
}
