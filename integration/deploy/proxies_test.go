//go:build ci

package deploy

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/internal/proxy"
	"github.com/pushd/pushd/integration/tool"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// proxied is how many requests go through each proxy, of so many users at a time.
const (
	proxiedRequests = 1200
	proxiedUsers    = 12
)

const haproxyConfig = `
defaults
	mode http
	timeout connect 5s
	timeout client 60s
	timeout server 60s
	http-reuse always
frontend clients
	bind %[2]s
	default_backend pushd
backend pushd
%[3]s
`

func TestProxiesMixUpNothingOnConnectionsThatUsersShare(t *testing.T) {
	t.Parallel()
	harness.NotShort(t)
	nodes := harness.StartCluster(t, 3)
	for _, proxy := range []struct{ name, config, server, flag string }{
		{"nginx", proxy.NginxConfig, "server %[2]s; ", "-c"},
		{"haproxy", haproxyConfig, "\tserver n%[1]d %[2]s\n", "-f"},
	} {
		t.Run(proxy.name, func(t *testing.T) {
			tool.Find(t, proxy.name)
			var servers strings.Builder
			for i, n := range nodes {
				servers.WriteString(fmt.Sprintf(proxy.server, i, n.Client))
			}
			dir, addr := t.TempDir(), harness.FreeAddr(t)
			file := filepath.Join(dir, "config")
			if err := os.WriteFile(file, fmt.Appendf(nil, proxy.config, dir, addr, servers.String()), 0o600); err != nil {
				t.Fatal(err)
			}
			p := &harness.Process{T: t, Name: proxy.name, Client: addr, Cmd: exec.Command(proxy.name, proxy.flag, file), Stderr: &harness.TailBuffer{}}
			p.Cmd.Stderr = p.Stderr
			t.Cleanup(p.End)
			p.Launch()
			p.WaitReady()
			var users sync.WaitGroup
			for n := range proxiedUsers {
				users.Go(func() {
					u := &proxiedUser{at: p, topic: fmt.Sprintf("%s.user-%d", proxy.name, n), client: &http.Client{Transport: &http.Transport{}, Timeout: harness.ReadyWithin}}
					defer u.client.CloseIdleConnections()
					for i := range proxiedRequests / proxiedUsers {
						if err := u.ask(i); err != nil {
							t.Errorf("%s, request %d: %v", u.topic, i, err)
							return
						}
					}
				})
			}
			users.Wait()
		})
	}
}

// proxiedUser asks for its own topic only, and wants nothing of others'.
type proxiedUser struct {
	at     *harness.Process
	topic  string
	client *http.Client
	sent   int
}

// ask sends the next kind of request. Some hide another in their body, and some
// are refused before their body has come.
func (u *proxiedUser) ask(i int) error {
	events := "/v1/topics/" + u.topic + "/events"
	hidden := "GET /v1/events?topic=someone-elses HTTP/1.1\r\nHost: x\r\n\r\n"
	switch i % 8 {
	case 0, 4:
		u.sent++
		var done wire.PublishResult
		err := u.send(http.MethodPost, fmt.Sprint(events, "?id=", u.sent), u.topic, http.StatusCreated, &done)
		if err == nil && (done.Topic != u.topic || done.Offset != uint64(u.sent)) {
			err = fmt.Errorf("published: got %s %d, want offset %d", done.Topic, done.Offset, u.sent)
		}
		return err
	case 1:
		return u.read(events+"?limit=1000", "")
	case 2:
		return u.read(events+"?limit=1000&wait=5s", hidden)
	case 3:
		return u.read(events+"?limit=1000", hidden)
	case 5:
		return u.send(http.MethodPost, "/v1/topics/a..b/events", strings.Repeat(hidden, 15_000), http.StatusBadRequest, nil)
	case 6:
		return u.send(http.MethodPost, events, strings.Repeat(hidden, 30_000), http.StatusRequestEntityTooLarge, nil)
	}
	var info protocol.TopicInfo
	err := u.send(http.MethodGet, "/v1/topics/"+u.topic, "", http.StatusOK, &info)
	if err == nil && info.Topic != u.topic {
		err = fmt.Errorf("got topic %s", info.Topic)
	}
	return err
}

// read wants all events that the user has sent, in an answer that is up to date.
func (u *proxiedUser) read(path, body string) error {
	for late := time.Now().Add(harness.ReadyWithin); ; {
		var page wire.Page
		if err := u.send(http.MethodGet, path, body, http.StatusOK, &page); err != nil {
			return err
		}
		for i := range page.Events {
			if page.Events[i].Topic != u.topic {
				return fmt.Errorf("got an event of %s", page.Events[i].Topic)
			}
		}
		if len(page.Events) == u.sent {
			return nil
		}
		if page.UpToDate || time.Now().After(late) {
			return fmt.Errorf("got %d events, want %d", len(page.Events), u.sent)
		}
	}
}

func (u *proxiedUser) send(method, path, body string, status int, into any) error {
	r, err := http.NewRequest(method, u.at.URL(path), strings.NewReader(body))
	if err != nil {
		return err
	}
	r.Header.Set("Content-Type", "text/plain")
	resp, err := u.client.Do(r)
	if err != nil {
		if _, ok := errors.AsType[*net.OpError](err); ok && status >= 400 {
			return nil // the proxy has answered, and closed while the body was on its way
		}
		return err
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if err != nil {
		return err
	}
	if resp.StatusCode != status && (status != http.StatusCreated || resp.StatusCode != http.StatusOK) { // 200: a node has sent it to two leaders
		return fmt.Errorf("%s %s: got %s %.300s, want %d", method, path, resp.Status, answer, status)
	}
	if into == nil {
		return nil
	}
	return json.Unmarshal(answer, into)
}
