//go:build ci

package clients

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/browser"
	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/internal/npm"
)

const maxClientBytes = 21650 // of the JavaScript client without the lazily imported worker, minified and compressed

// TestTheNpmPackageWorks installs the client as npm packs it, and uses it in
// Node, from TypeScript, and in the examples.
func TestTheNpmPackageWorks(t *testing.T) {
	harness.NotShort(t)
	t.Parallel()
	project := npm.Project(t)
	harness.WriteFile(t, filepath.Join(project, "use.mts"), typedUsage)
	harness.MustRunIn(t, project, bin("tsc"), "--strict", "--noEmit", "--target", "es2022", "--module", "nodenext", "--lib", "es2022,dom", "--types", "", "use.mts")
	harness.WriteFile(t, filepath.Join(project, "use.mjs"), `import { Client } from "@pushd/client"; const client = new Client({ url: "http://a" });
await client.consume("a", () => {}).close();
console.log(typeof client.publish);`)
	if got := strings.TrimSpace(harness.MustRunIn(t, project, "node", "use.mjs")); got != "function" {
		t.Errorf("node got %q, want a function", got)
	}
	small := harness.MustRunIn(t, project, bin("esbuild"), "--bundle", "--minify", "--format=esm", "--log-level=error", "--external:./consume.js", "node_modules/@pushd/client/pushd.js")
	var packed bytes.Buffer
	w, _ := gzip.NewWriterLevel(&packed, gzip.BestCompression)
	_, _ = io.WriteString(w, small)
	_ = w.Close()
	if packed.Len() > maxClientBytes {
		t.Errorf("the client has %d bytes, minified and compressed, want at most %d", packed.Len(), maxClientBytes)
	}
	t.Run("examples", func(t *testing.T) { testExamples(t, project) })
}

// bin is a command of an npm package, as seen from the project.
func bin(name string) string { return filepath.Join("..", "node_modules", ".bin", name) }

// testExamples opens each example in a browser. It has to show what the test
// publishes, and to publish what is typed.
func testExamples(t *testing.T, project string) {
	b := browser.Start(t)
	examples := filepath.Join(project, "examples")
	if err := os.CopyFS(examples, os.DirFS(filepath.Join(npm.ClientDir, "examples"))); err != nil {
		t.Fatal(err)
	}
	harness.MustRunIn(t, project, bin("vite"), "build", "examples", "--logLevel", "error")
	harness.CopyFiles(t, examples, filepath.Join(examples, "dist"), "page.html") // needs no build
	node := harness.StartNode(t, "n1")
	node.Store("hello", "before")
	for _, page := range []string{"page.html", "vue.html"} {
		t.Run(page, func(t *testing.T) {
			testExample(t, b, node, filepath.Join(examples, "dist"), page)
		})
	}
}

func testExample(t *testing.T, b *browser.Browser, node *harness.Process, dir, page string) {
	shown := make(chan string, 100)
	site := httptest.NewServer(exampleSite(dir, node.URL(""), shown))
	defer site.Close()
	tab := b.NewTab(t, site.URL+"/"+page)
	waitReaders(node, 1)
	node.Store("hello", "question "+page)
	for late := time.After(harness.SlowWithin); ; {
		var text string
		select {
		case text = <-shown:
		case <-late:
			t.Fatalf("%s does not show what was published and typed", page)
		}
		if strings.Contains(text, "question "+page) && strings.Contains(text, "answer /"+page) {
			break
		}
	}
	b.Tool(http.MethodGet, "/json/close/"+tab.ID, nil)
	waitReaders(node, 0)
}

// waitReaders waits until so many read the topic of the examples.
func waitReaders(node *harness.Process, want int) {
	node.Wait(fmt.Sprintf("%d readers", want), func() error {
		var topic struct{ Readers int }
		if err := node.GetJSON("/v1/topics/hello", &topic); err != nil || topic.Readers != want {
			return fmt.Errorf("%d readers (%v)", topic.Readers, err)
		}
		return nil
	})
}

// watcher reports what a page shows, and types an answer to the first question.
const watcher = `<script type="module">
let answered = false;
new MutationObserver(() => {
  const text = document.body.innerText;
  fetch("/shown", { method: "POST", body: JSON.stringify(text) });
  if (answered || !text.includes("question " + location.pathname.slice(1))) return;
  answered = true;
  const input = document.querySelector("input");
  input.value = "answer " + location.pathname;
  input.dispatchEvent(new Event("input", { bubbles: true }));
  input.form.requestSubmit();
}).observe(document.documentElement, { childList: true, subtree: true, characterData: true });
</script>`

// exampleSite serves examples that use a node of the test's, and watches them.
func exampleSite(dir, node string, shown chan<- string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/shown" {
			var text string
			_ = json.NewDecoder(r.Body).Decode(&text)
			shown <- text
			return
		}
		text, err := os.ReadFile(filepath.Join(dir, filepath.FromSlash(r.URL.Path)))
		if err != nil {
			http.NotFound(w, r)
			return
		}
		text = bytes.ReplaceAll(text, []byte("http://127.0.0.1:7340"), []byte(node))
		if strings.HasSuffix(r.URL.Path, ".html") {
			w.Header().Set("Content-Type", "text/html")
			text = append(text, watcher...)
		} else {
			w.Header().Set("Content-Type", "text/javascript")
		}
		_, _ = w.Write(text)
	})
}

// The declarations are committed because npm runs no compiler when it installs a folder.
func TestCommittedTypeDeclarationsMatchTheClient(t *testing.T) {
	harness.NotShort(t)
	t.Parallel()
	source := npm.SourceCopy(t)
	if err := os.RemoveAll(filepath.Join(source, "types")); err != nil {
		t.Fatal(err)
	}
	harness.MustRunIn(t, source, "npm", "run", "types")
	if out, err := harness.RunIn(npm.ClientDir, "diff", "-ru", "types", filepath.Join(source, "types")); err != nil {
		t.Errorf("protocol/js/types is stale; run `npm ci && npm run types` in protocol/js: %v\n%s", err, out)
	}
}

// typedUsage is a TypeScript program that must compile against the package.
const typedUsage = `import { Client, Members, type ClientOptions, type Published, type PublishOptions, type PushdEvent, type ScheduleOptions } from "@pushd/client";
import { LiveState, preload } from "@pushd/client/live-state";
import { LiveStream } from "@pushd/client/live-stream";
import { disablePush, enablePush } from "@pushd/client/push";
import "@pushd/client/push-worker";
import { createResumableStreamContext, createToken } from "@pushd/client/server";
const client = new Client({ url: "http://127.0.0.1:7340" });
const room: Members = new Members();
const sub = client.subscribe("a", { onEvent: (e: PushdEvent) => e.topic.length, onPresence: (change) => room.take(change) });
const offset: number | undefined = (await client.publish("a", { b: 1 })).offset;
const ordinary: Published[] = [await client.publish("a", 1, {} as any), await client.publish("a", 1, {} as PublishOptions), await ({} as ReturnType<Client["publish"]>)];
for (const result of await client.publishBatch([{ topic: "a" }])) if (!("error" in result)) ordinary.push(result);
const mock: Pick<Client, "publish" | "publishBatch"> = { publish: async (topic, data, options) => ({ ...ordinary[0], topic }), publishBatch: async (events) => events.map(() => ordinary[0]) };
class Logging extends Client { publish(topic: string, data: any, options?: PublishOptions) { return super.publish(topic, data, options); } }
const pending: boolean = await client.cancelScheduled("a", (await client.publish("a", 1, { delay: 5, type: "t" })).schedule_key);
for (const result of await client.publishBatch([{ topic: "a", delay: "1h" }])) if ("due" in result) result.due.length;
// @ts-expect-error: a scheduled event has no offset
(await client.publish("a", 1, { publishAt: new Date(), scheduleKey: "k" })).offset;
// @ts-expect-error: nor has one that may be scheduled
(await client.publish("a", 1, {} as ScheduleOptions)).offset;
// @ts-expect-error: an end cannot be scheduled
await client.end("a", 1, { delay: 5 });
// @ts-expect-error: there is no such transport
client.subscribe("a", { via: "pigeon" });
for await (const event of sub) console.log(event.id.length, event.data.anything, offset);
// @ts-expect-error: the payload has no such field
client.subscribe<{ n: number }>("a", { onEvent: (e) => e.data.m });
// @ts-expect-error: nor has it in a loop
for await (const event of client.subscribe<{ n: number }>("a")) console.log(event.data.m);
// @ts-expect-error: nor in a page
(await client.history<{ n: number }>("a")).events[0].data.m;
// @ts-expect-error: nor for a worker
await client.consume<{ n: number }>("a", (e, { signal }) => signal.aborted || e.attempt + e.data.m, { concurrency: 2 }).close();
const device: string = (await enablePush(client, ["a"], await navigator.serviceWorker.ready))[0].id;
const credentials: RequestCredentials | undefined = ({ credentials: "include" as RequestCredentials } as ClientOptions).credentials;
// @ts-expect-error: the registration must be awaited
await disablePush(client, navigator.serviceWorker.ready);
const token: string = createToken({ secret: "s", sub: "ann", cap: ["a=sub"] });
const resumed: ReadableStream<string> | null | undefined = await createResumableStreamContext({ client }).resumeExistingStream(token);
const whole: boolean = new LiveStream(client, "a", { onChange: ({ text }) => text.length }).snapshot.status === "complete";
const count: number | undefined = new LiveState(client, "a", { load: async () => 1, reduce: (n) => n + 1 }).snapshot.state;
const name: string | undefined = new LiveState(client, "a", { initial: await preload(client, "a", async () => "a"), load: () => "b", reduce: (s) => s }).snapshot.state;
`
