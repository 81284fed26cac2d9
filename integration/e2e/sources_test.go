//go:build ci

package e2e

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/tool"
)

// providerRequest is an item in the output of testdata/sources/sign.mjs.
type providerRequest struct {
	Source, Body, ID, Type string
	Header                 []string
}

func providerRequests(t *testing.T) (requests []providerRequest) {
	t.Helper()
	dir := t.TempDir()
	if err := os.Symlink(filepath.Join(tool.NpmPackages(t, "testdata/sources"), "node_modules"), filepath.Join(dir, "node_modules")); err != nil {
		t.Fatal(err)
	}
	harness.CopyFiles(t, "testdata/sources", dir, "sign.mjs")
	signer := exec.Command(tool.Find(t, "node"), "sign.mjs", harness.SourceSecret)
	signer.Dir, signer.Stderr = dir, os.Stderr
	out, err := signer.Output()
	if err = errors.Join(err, json.Unmarshal(out, &requests)); err != nil || len(requests) < 50 {
		t.Fatalf("got %d signed requests, %v, want one of each kind", len(requests), err)
	}
	return requests
}

// deliver sends the request until the node has an answer that a provider would not retry.
func (r providerRequest) deliver(p *harness.Process) (answer string) {
	p.T.Helper()
	p.Wait("a delivery", func() error {
		status, body, err := p.Do(p.T.Context(), http.MethodPost, "/v1/sources/"+r.Source, r.Body, append(r.Header, "Content-Type", "application/json")...)
		if answer = fmt.Sprint(status, " ", strings.TrimSpace(string(body))); status == http.StatusServiceUnavailable {
			return errors.New(answer)
		}
		return err
	})
	return answer
}

func TestProvidersDeliverToEveryNode(t *testing.T) {
	t.Parallel()
	harness.NotShort(t)
	file := filepath.Join(t.TempDir(), "sources.yaml")
	sources := func(secret string) string {
		return "- &all {name: github, scheme: github, topic: inbound, secrets: [" + secret + "]}\n" +
			"- {<<: *all, name: stripe, scheme: stripe}\n- {<<: *all, name: standard, scheme: standard}\n"
	}
	harness.WriteFile(t, file, sources(harness.SourceSecret))
	nodes := harness.StartCluster(t, 3, "--sources-file", file)
	edge := harness.StartNode(t, "edge", "join", nodes[0].Gossip, "--role", "edge", "--sources-file", file)
	nodes = append(nodes, edge)

	requests := providerRequests(t)
	for i, r := range requests {
		forged := r
		forged.Body += " "
		if got := forged.deliver(nodes[i%4]); !strings.HasPrefix(got, "401") || !strings.Contains(got, "bad_signature") {
			t.Fatalf("%s %s with a changed body: got %s, want 401 bad_signature", r.Source, r.ID, got)
		}
		if got := r.deliver(nodes[i%4]); !strings.HasPrefix(got, "200") {
			t.Fatalf("%s %s: got %s, want 200", r.Source, r.ID, got)
		}
		if got, want := r.deliver(nodes[(i+1)%4]), `200 {"duplicate":true,"id":"`+r.Source+"/"+r.ID+`"}`; got != want {
			t.Fatalf("a repeated delivery: got %s, want %s", got, want)
		}
	}
	events := edge.Newest("topic=inbound&after=earliest&limit=1000").Events
	if len(events) != len(requests) {
		t.Fatalf("got %d events, want %d", len(events), len(requests))
	}
	for i, r := range requests {
		var compact bytes.Buffer
		_ = json.Compact(&compact, []byte(r.Body))
		if e := events[i]; e.ID != r.Source+"/"+r.ID || e.Type != r.Type || !bytes.Equal(e.Data, compact.Bytes()) {
			t.Errorf("got the id %q and the type %q, want %s/%s and %q, with the body as the payload", e.ID, e.Type, r.Source, r.ID, r.Type)
		}
	}

	harness.WriteFile(t, file, sources("whsec_C2FVsBQIhrscChlQIMV+b5sSYspob7oD")) // without SIGHUP
	edge.Wait("the new secret", func() error {
		if got := requests[0].deliver(edge); !strings.HasPrefix(got, "401") {
			return errors.New(got)
		}
		return nil
	})
	wantRejectionsShown(t, edge, file)
}

func wantRejectionsShown(t *testing.T, edge *harness.Process, file string) {
	t.Helper()
	var shown strings.Builder
	shown.WriteString(edge.Stderr.String() + harness.Printed(t, "config", "show", "--sources-file", file))
	for _, path := range []string{"/debug/config", "/metrics", "/v1/rejections", "/v1/sources"} {
		_, text := edge.Ask(http.MethodGet, path, "")
		shown.WriteString(text)
	}
	for text, want := range map[string]bool{
		"whsec_": false, "inbound webhook rejected": true, `"code":"bad_signature"`: true, `"source":"github"`: true, `"name":"stripe","scheme":"stripe"`: true,
		`pushd_source_requests_total{result="too_large",source="github"} 0`: true,
	} {
		if got := strings.Contains(shown.String(), text); got != want {
			t.Errorf("the node shows %q: got %v, want %v", text, got, want)
		}
	}
}
