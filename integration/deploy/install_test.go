//go:build release

package deploy

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/internal/npm"
	"github.com/pushd/pushd/integration/tool"
)

// TestEveryDocumentedInstallWorks installs from a fresh clone of the working tree in each
// way that the guide lists, then publishes and subscribes with the result.
func TestEveryDocumentedInstallWorks(t *testing.T) {
	harness.NotShort(t)
	t.Parallel()
	u := newInstaller(t)
	u.sh(t, u.clone, `make release RELEASES="$1" && cd dist && sha256sum -c SHA256SUMS`, runtime.GOOS+"/"+runtime.GOARCH)
	u.sh(t, u.clone, `grep -A8 '^==== github.com/hashicorp/raft@' dist/pushd-third-party.txt | grep 'Mozilla Public License'`)
	released := filepath.Join(u.clone, "dist", "pushd-"+runtime.GOOS+"-"+runtime.GOARCH)
	node := u.wantProgramWorks(t, released, released)

	t.Run("make install", func(t *testing.T) {
		prefix := t.TempDir()
		u.sh(t, u.clone, `make install PREFIX="$1"`, prefix)
		u.wantProgramWorks(t, prefix+"/bin/pushd", prefix+"/bin/pushctl")
	})
	u.isolateModules(t)
	t.Run("go install", func(t *testing.T) {
		dir := t.TempDir()
		u.sh(t, dir, `GOBIN="$1" go install github.com/pushd/pushd/cmd/...@latest`, dir)
		u.wantProgramWorks(t, dir+"/pushd", dir+"/pushctl")
	})
	t.Run("go get", func(t *testing.T) {
		dir := t.TempDir()
		harness.WriteFile(t, filepath.Join(dir, "main.go"), installedGoClient)
		wantGreeting(t, u.sh(t, dir, `go mod init app && go get github.com/pushd/pushd/protocol/client && go run . "$1"`, node.URL("")))
	})
	for topic, source := range map[string]string{"tarball": "dist/pushd-client-*.tgz", "folder": "protocol/js"} {
		t.Run("npm "+topic, func(t *testing.T) {
			dir, tsc := t.TempDir(), filepath.Join(npm.Packages(t), "node_modules/.bin/tsc")
			harness.WriteFile(t, filepath.Join(dir, "package.json"), "{}")
			harness.WriteFile(t, filepath.Join(dir, "app.mts"), installedJSClient)
			u.sh(t, dir, `npm install --offline --no-audit "$1"/`+source, u.clone)
			u.sh(t, dir, `"$1" --strict --target es2022 --module nodenext app.mts`, tsc)
			wantGreeting(t, u.sh(t, dir, `node app.mjs "$@"`, node.URL(""), topic))
		})
	}
	t.Run("npm pack", func(t *testing.T) {
		tool.Find(t, "npm")
		u.sh(t, u.clone, `cd protocol/js && packed=$(npm pack --silent) && cmp "$packed" "../../dist/$packed" && grep "$packed" ../../dist/SHA256SUMS`)
	})
}

// An installer runs a user's commands outside the checkout.
type installer struct {
	clone string
	env   []string
}

func newInstaller(t *testing.T) *installer {
	t.Helper()
	for _, name := range []string{"git", "make", "sha256sum"} {
		tool.Find(t, name)
	}
	root := t.TempDir()
	u := &installer{clone: filepath.Join(root, "pushd")}
	for _, entry := range os.Environ() {
		if !strings.HasPrefix(entry, "GIT_") { // a hook's variables name the developer's repository
			u.env = append(u.env, entry)
		}
	}
	// With -trimpath, builds in different directories share Go's build cache. -s and GOGC save CPU.
	u.env = append(u.env, "GOFLAGS=-trimpath -gcflags=all=-dwarf=false -ldflags=-s", "GOGC=400",
		"CGO_ENABLED=0", "GOWORK=off", "MAKEFLAGS=", "DESTDIR=", "GOPRIVATE=github.com/pushd",
		"GIT_CONFIG_GLOBAL="+filepath.Join(root, "gitconfig"), "GIT_CONFIG_NOSYSTEM=1", "GIT_ALLOW_PROTOCOL=file",
		"GIT_AUTHOR_DATE=2026-01-01T00:00:00Z", "GIT_COMMITTER_DATE=2026-01-01T00:00:00Z")
	u.sh(t, "../..", `git init -q --bare "$1"
		git --git-dir "$1" --work-tree . add -A
		git --git-dir "$1" --work-tree . -c user.name=test -c user.email=test@example.com commit -qm tree
		git clone -q "$1" "$2"`, filepath.Join(root, "origin"), u.clone)
	u.env = append(u.env, "GIT_CONFIG_COUNT=1", "GIT_CONFIG_KEY_0=url.file://"+u.clone+".insteadOf", "GIT_CONFIG_VALUE_0=https://github.com/pushd/pushd")
	return u
}

// isolateModules keeps the test's version of pushd out of the developer's module cache,
// which serves as the first proxy for the dependencies.
func (u *installer) isolateModules(t *testing.T) {
	t.Helper()
	proxies := u.sh(t, u.clone, `printf 'file://%s/cache/download,%s' "$(go env GOMODCACHE)" "$(go env GOPROXY)"`)
	path := u.sh(t, u.clone, `printf '%s/bin:%s' "$(go env GOROOT)" "$PATH"`) // the toolchain that go.mod selects
	u.env = append(u.env, "GOMODCACHE="+t.TempDir(), "GOPROXY="+proxies, "GOSUMDB=off", "PATH="+path)
	// The build cache is keyed by module version, so pushd's own packages compile again: skip their optimization.
	u.env = append(u.env, "GOFLAGS=-trimpath -modcacherw -ldflags=-s -gcflags=all=-dwarf=false '-gcflags=github.com/pushd/pushd/...=-N -l -dwarf=false'")
}

func (u *installer) sh(t *testing.T, dir, script string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "sh", append([]string{"-ec", script, "sh"}, args...)...)
	cmd.Dir, cmd.Env = dir, u.env
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s %q: %v\n%s", script, args, err, out)
	}
	return string(out)
}

func (u *installer) wantProgramWorks(t *testing.T, pushd, pushctl string) *harness.Process {
	t.Helper()
	node := harness.NewNode(t, "n1")
	node.Program = pushd
	node.Serve()
	wantGreeting(t, u.sh(t, t.TempDir(), `"$1" publish --server "$2" cli hello
		"$1" subscribe --server "$2" cli --after earliest --count 1 --timeout 1m`, pushctl, node.URL("")))
	out := u.sh(t, u.clone, `"$1" version && "$1" nodes --server "$2"`, pushctl, node.URL(""))
	if len(numberAndCommit.FindAllString(out, -1)) != 2 {
		t.Errorf("got %q, want a version such as 0.5.0+1a2b3c4 for the program and for the node", out)
	}
	return node
}

var numberAndCommit = regexp.MustCompile(` \d+\.\d+\.\d+\+[0-9a-f]{7}\b`)

func wantGreeting(t *testing.T, out string) {
	t.Helper()
	if !strings.HasSuffix(out, "hello\n") {
		t.Errorf("got %q, want the subscriber to print hello", out)
	}
}

const installedGoClient = `package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/pushd/pushd/protocol/client"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	c := must(client.New(client.Options{Servers: os.Args[1:]}))
	sub := must(c.Subscribe(ctx, client.SubscribeOptions{Topics: []string{"go"}}))
	must(c.Publish(ctx, "go", []byte("hello")))
	fmt.Printf("%s\n", must(sub.Next(ctx)).Data)
}
`

const installedJSClient = `import { Client, type PushdEvent } from "@pushd/client";
declare const process: { argv: string[]; exit(code: number): never };
setTimeout(() => process.exit(1), 60000);
const [url, topic] = process.argv.slice(2);
const client = new Client({ url });
// @ts-expect-error: an offset is a number
const offset: string = (await client.publish(topic, "hello")).offset;
client.subscribe(topic, { after: "earliest", onEvent(event: PushdEvent) { console.log(event.data); process.exit(0); } });
`
