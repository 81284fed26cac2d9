//go:build ci

package clients

import (
	"encoding/json"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/browser"
	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/internal/npm"
	"github.com/pushd/pushd/integration/tool"
	"github.com/pushd/pushd/protocol/input"
)

// sdkProject returns a directory with the client, React and the scripts of testdata/js.
func sdkProject(t *testing.T) string {
	t.Helper()
	harness.NotShort(t)
	t.Parallel()
	tool.Find(t, "node")
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("testdata/js")); err != nil {
		t.Fatal(err)
	}
	npm.InstallPackages(t, dir)
	return dir
}

func TestTheJavaScriptSDKUnderstandsOrRefusesItsArguments(t *testing.T) {
	dir, node := sdkProject(t), harness.StartNode(t, "n1")
	harness.WriteFile(t, filepath.Join(dir, "key-files.json"), keyFiles(t))
	for _, script := range []string{"entry-points", "client", "server", "worker"} {
		t.Run(script, func(t *testing.T) {
			harness.MustRunIn(t, dir, "node", "--experimental-websocket", script+".mjs", node.URL(""))
		})
	}
}

func TestTheJavaScriptSDKSchedulesEvents(t *testing.T) {
	dir, node := sdkProject(t), harness.StartNode(t, "n1")
	harness.MustRunIn(t, dir, "node", "--experimental-websocket", "scheduled.mjs", node.URL(""))
}

func TestTheJavaScriptSDKKeepsItsWebSocketThroughStalls(t *testing.T) {
	harness.MustRunIn(t, sdkProject(t), "node", "stalls.mjs")
}

func TestTheJavaScriptSDKKeepsOrderAndLimitsItsWaits(t *testing.T) {
	harness.MustRunIn(t, sdkProject(t), "node", "waits.mjs")
}

func TestTheJavaScriptWorkerConfirmsALeaseThatMayHaveExpired(t *testing.T) {
	harness.MustRunIn(t, sdkProject(t), "node", "leases.mjs")
}

func TestTheJavaScriptSDKHoldsOnlyPublishesThatCouldBeMissed(t *testing.T) {
	harness.MustRunIn(t, sdkProject(t), "node", "barrier.mjs")
}

func TestTheJavaScriptSDKsStateTellsTheTruth(t *testing.T) {
	harness.MustRunIn(t, sdkProject(t), "node", "truth.mjs")
}

func TestTheJavaScriptSDKWorksThroughReactiveProxies(t *testing.T) {
	dir, node := sdkProject(t), harness.StartNode(t, "n1")
	harness.MustRunIn(t, dir, "node", "reactive.mjs", node.URL(""))
}

func TestAVuePageReceivesEventsWithoutWebSockets(t *testing.T) {
	dir, node := sdkProject(t), harness.StartNode(t, "n1")
	script := harness.MustRunIn(t, dir, "node_modules/.bin/esbuild", "vue-page.mjs", "--bundle", "--global-name=page", "--log-level=error")
	target, err := url.Parse(node.URL(""))
	if err != nil {
		t.Fatal(err)
	}
	forward := httputil.NewSingleHostReverseProxy(target)
	forward.ErrorLog = log.New(io.Discard, "", 0) // the client aborts the streams that it replaces
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Header.Get("Upgrade") != "":
			http.Error(w, "no WebSockets", http.StatusForbidden)
		case strings.HasPrefix(r.URL.Path, "/v1/"):
			forward.ServeHTTP(w, r)
		case r.URL.Path == "/page.js":
			_, _ = fmt.Fprint(w, script)
		default:
			_, _ = fmt.Fprint(w, `<!doctype html><meta charset="utf-8"><body><script src="/page.js"></script>`)
		}
	}))
	defer site.Close()
	defer site.CloseClientConnections()
	tab := browser.Start(t).OpenPage(t, site.URL)
	wantPageShows(t, tab, "closed with []")
	for _, step := range []struct{ call, want string }{
		{`join("first")`, "open with [first by sse]"},
		{`join("second")`, "open with [first by sse, second by sse]"},
		{`refreshAndPublish("first")`, "open with [first by sse, second by sse, first by sse]"},
		{`leave()`, "closed with [first"},
	} {
		evaluated(t, tab, "page.app."+step.call+`.then(() => "")`)
		wantPageShows(t, tab, step.want)
	}
}

func TestTheJavaScriptSDKNeedsNoOptionalGlobal(t *testing.T) {
	dir, node := sdkProject(t), harness.StartNode(t, "n1")
	harness.MustRunIn(t, dir, "node", "globals.mjs", node.URL(""))
}

func TestTheJavaScriptSDKSendsAUserAgent(t *testing.T) {
	harness.MustRunIn(t, sdkProject(t), "node", "--experimental-websocket", "user-agent.mjs")
}

// keyFileLines has a sample of each form that a node treats specially, and lines that resemble them.
const keyFileLines = `${AUTH_SIGNING_SECRET}
$AUTH_SIGNING_SECRET
${k9Tq2xLm4vB7nW3zR8}
${AUTH_SIGNING_SECRET:-0123456789abcdef}
production-v1-${AUTH_SECRET}
\$AUTH_SIGNING_SECRET
\${k9Tq2xLm4vB7nW3zR8}
"$AUTH_SIGNING_SECRET"
JWT_SECRET=$(APP_SECRET) # production
$Env:AUTH_SIGNING_SECRET
$(cat /run/secrets/app)
` + "`cat /run/secrets/app`" + `
$[variables.signing]
%AUTH_SIGNING_SECRET%
production-%APP_SECRET%
!AUTH_SIGNING_SECRET!
${{ secrets.SIGNING }}
{{ .Values.auth.signing | quote }}
production-{{ app_secret }}
<%= ENV["SIGNING"] %>
#{AuthSigningSecret}#
__AUTH_SIGNING_SECRET__
@AUTH_SIGNING_SECRET@
((auth-signing-secret))
%env(AUTH_SIGNING)%
%(auth_signing_key)s
{auth_signing_secret}
<your HS256 secret>
[AUTH_SIGNING_SECRET]
os.environ["AUTH_SIGNING"]
getenv(AUTH_SIGNING_SECRET)
process.env.AUTH_SECRET
op://vault/app/credential
vault:secret/data/pushd
arn:aws:secretsmanager:eu:1:secret:a
ENC[AES256_GCM,data:k9Tq2x]
@Microsoft.KeyVault(SecretUri=a)
xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx
change-me-in-production
replace-with-a-long-secret
your-256-bit-secret
#paste the secret here
whsec_your_webhook_secret
whsec_$(pushctl keygen)
whsec_00000000000000000000000000000000
whsec_k9Tq2xLm4v…B7nW3zR8
sk_test_XXXXXXXXXXXXXXXXXXXXXXXX
whpk_k9Tq2xLm4vB7nW3zR8
pk_live_k9Tq2xLm4vB7nW3zR8
whsec_k9Tq2xLm4vB7nW3zR8
ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIk9Tq2x
{"kty":"RSA","n":"k9Tq2xLm4vB7nW3zR8"}
https://example.com/.well-known/jwks.json
$k9Tq2xLm4vB7nW3zR8
$2b$12$R9h/cIPz0gi.URNNX3kh2O
k9Tq2x${Lm4v}B7nW3zR8
{3F2504E0-4F89-11D3-9A0C-0305E82C3301}
<k9Tq2xLm4vB7nW3zR8>
correct horse battery staple`

// keyFiles returns key files as JSON, each with the secret that a node signs with. There is none if a node
// refuses the file, or takes the secret from its environment.
func keyFiles(t *testing.T) string {
	lines := strings.Split(keyFileLines, "\n")
	random := rand.New(rand.NewPCG(1, 2))
	for range 1000 {
		printable := make([]byte, 32)
		for i := range printable {
			printable[i] = byte('!' + random.IntN('~'-'!'+1))
		}
		lines = append(lines, string(printable))
	}
	var files []map[string]string
	for _, line := range lines {
		for _, file := range []string{line, "\ufeff# current\r\n " + line + "\u0085\r\n"} {
			key := ""
			if secrets, _, err := input.HS256Secrets([]byte(file)); err == nil && secrets[0].Reveal() == line {
				key = line
			}
			files = append(files, map[string]string{"file": file, "key": key})
		}
	}
	text, err := json.Marshal(files)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestTheReactHooksKeepTheirPlace(t *testing.T) {
	dir, node := sdkProject(t), harness.StartNode(t, "n1")
	script := harness.MustRunIn(t, dir, "node_modules/.bin/esbuild", "hooks.mjs", "--bundle", "--global-name=hooks", "--log-level=error")
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/hooks.js" {
			_, _ = fmt.Fprint(w, script)
			return
		}
		_, _ = fmt.Fprint(w, `<!doctype html><meta charset="utf-8"><script src="/hooks.js"></script>ready`)
	}))
	defer site.Close()
	tab := browser.Start(t).OpenPage(t, site.URL)
	wantPageShows(t, tab, "ready")
	for name := range strings.SplitSeq(evaluated(t, tab, "hooks.names()"), "\n") {
		t.Run(name, func(t *testing.T) {
			if warnings := evaluated(t, tab, fmt.Sprintf("hooks.check(%q, %q)", name, node.URL(""))); warnings != "" {
				t.Errorf("got the warnings %q, want none", warnings)
			}
		})
	}
	if len(tab.Errors) > 0 {
		t.Errorf("the page has logged errors: %q", tab.Errors)
	}
}

var nextFile = regexp.MustCompile("(?s)<!-- file: (app/\\S+) -->\n```\\w+\n(.*?)```")

// TestTheGuidesNextPageContinuesFromServerRendering runs the files of the section on testdata/js/next.mjs.
func TestTheGuidesNextPageContinuesFromServerRendering(t *testing.T) {
	dir := sdkProject(t)
	keyFile := filepath.Join(dir, "auth.key")
	harness.MustRun(t, "keygen", keyFile)
	node := harness.StartNode(t, "n1", "--auth-hs256-key-file", keyFile)
	guide, err := os.ReadFile("../../cmd/pushd/docs/react.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range nextFile.FindAllStringSubmatch(string(guide), -1) {
		harness.WriteFile(t, filepath.Join(dir, file[1]), strings.ReplaceAll(file[2], "http://127.0.0.1:7340", node.URL("")))
	}
	tab := browser.Start(t).OpenPage(t, startNextApp(t, dir))
	tokenFile := filepath.Join(dir, "token")
	harness.WriteFile(t, tokenFile, harness.Printed(t, "token", "--auth-hs256-key-file", keyFile, "--sub", "worker", "--cap", "inbox.*=pub"))
	publish := func(row string) {
		harness.MustRun(t, "publish", "inbox.ann", row, "--content-type", "application/json", "--server", node.URL(""), "--token-file", tokenFile)
	}

	wantPageShows(t, tab, "ann has 0 unread")
	publish(`{"version":2,"received":1,"read":0}`) // between rendering and hydration
	evaluated(t, tab, "hydrate()")
	wantPageShows(t, tab, "ann has 1 unread")
	publish(`{"version":3,"received":2,"read":0}`)
	wantPageShows(t, tab, "ann has 2 unread")
	if got := evaluated(t, tab, `fetch("/paths").then((r) => r.text())`); got != "/api/token" {
		t.Errorf("the page has requested %q, want only a token", got)
	}
	if got, want := evaluated(t, tab, `fetch("/api/inbox", { method: "POST" }).then((r) => r.text())`), `"version":1`; !strings.Contains(got, want) {
		t.Errorf("the route for reloads returns %q, want %s", got, want)
	}
	if len(tab.Errors) > 0 {
		t.Errorf("the page has logged errors: %q", tab.Errors)
	}
}

// startNextApp returns the application's URL.
func startNextApp(t *testing.T, dir string) string {
	address, ended := harness.FreeAddr(t), make(chan struct{})
	_, port, _ := strings.Cut(address, ":")
	app := &harness.Process{T: t, Name: "next.mjs", Stderr: &harness.TailBuffer{}, Exited: ended}
	cmd := exec.CommandContext(t.Context(), "node", "next.mjs", port)
	cmd.Dir, cmd.Stderr = dir, app.Stderr
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		defer close(ended)
		_ = cmd.Wait()
	}()
	t.Cleanup(func() { <-ended })
	app.Wait("the application to listen", func() error {
		r, err := http.Get("http://" + address + "/paths")
		if err != nil {
			return err
		}
		return r.Body.Close()
	})
	return "http://" + address + "/"
}

func evaluated(t *testing.T, tab *browser.DevTab, script string) string {
	t.Helper()
	result, err := tab.Evaluate(script)
	if err != nil {
		t.Fatal(err)
	}
	return result
}

func wantPageShows(t *testing.T, tab *browser.DevTab, text string) {
	t.Helper()
	if err := tab.WaitFor(text); err != nil {
		t.Fatalf("the page does not show %q: %v", text, err)
	}
}
