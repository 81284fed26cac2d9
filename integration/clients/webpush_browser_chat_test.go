//go:build ci

package clients

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/internal/pushservice"
)

// fakePushManager replaces a page's push API, because Chromium's would contact a real push service. Its arguments
// are the JSON of the subscriptions to hand out. The state survives a reload.
const fakePushManager = `
	const subscriptions = [%s], state = sessionStorage;
	const current = () => (state.current ? {
		endpoint: subscriptions[state.current].endpoint,
		toJSON: () => subscriptions[state.current],
		unsubscribe: async () => delete state.current,
	} : null);
	PushManager.prototype.getSubscription = async () => current();
	PushManager.prototype.subscribe = async () => (state.current ??= state.last = Number(state.last ?? -1) + 1, current());
	Object.defineProperty(Notification, "permission", { get: () => state.permission ?? "default" });
	Notification.requestPermission = async () => (state.permission = "granted");`

// startChatWithLoopbackPush runs a copy of the chat whose nodes may send to a push service on loopback.
func startChatWithLoopbackPush(t *testing.T) *exampleApp {
	project := sdkProject(t)
	apps := filepath.Join(project, "apps")
	if err := os.CopyFS(apps, os.DirFS(appsDir)); err != nil {
		t.Fatal(err)
	}
	start, err := os.ReadFile(filepath.Join(apps, "start.mjs"))
	if err != nil {
		t.Fatal(err)
	}
	settings := `["chat", [`
	harness.WriteFile(t, filepath.Join(apps, "start.mjs"), strings.Replace(string(start), settings, settings+`"`+strings.Join(loopbackPushFlags, `", "`)+`", `, 1))
	return startExampleAppIn(t, apps, "chat")
}

func TestExampleAppChatPushesMentionsUntilLogout(t *testing.T) {
	service := pushservice.Start(t, pushservice.Options{})
	app := startChatWithLoopbackPush(t)
	laptop, phone := service.Subscribe(), service.Subscribe()
	ann, carla := app.visit("ann"), app.visit("carla")
	if err := carla.tab.Call("Page.enable", nil, nil); err != nil {
		t.Fatal(err)
	}
	if err := carla.tab.Call("Page.addScriptToEvaluateOnNewDocument", map[string]any{"source": "{" + fmt.Sprintf(fakePushManager, laptop.JSON()) + "}"}, nil); err != nil {
		t.Fatal(err)
	}
	carla.reload("Sample message 120")
	carla.want(`Notification.requestPermission.toString().includes("state.permission")`, "true") // the fake is in place
	carla.click("Notify me of mentions")
	carla.shows("Notifications are on")
	carla.reload("Notifications are on")
	carla.want(`sessionStorage.last`, "0")

	register := func(p appPage, topic string) string {
		return p.eval(fmt.Sprintf(`outcome((await direct((await call("/token")).token)).request("/v1/topics/%s/devices",
			{ method: "POST", headers: { "Content-Type": "application/json" }, body: %q, tries: 5 }))`, topic, phone.JSON()))
	}
	if got := register(ann, "notify.carla") + " " + register(carla, "notify.carla"); got != "forbidden allowed" {
		t.Fatalf("ann and carla register for carla: got %q, want only carla allowed", got)
	}

	ann.eval(`(await direct((await call("/token")).token)).publishBatch([
		{ topic: "chat.design", data: "@carla is not in this room" },
		{ topic: "chat.general", data: { text: "@carla" } },
		{ topic: "chat.general", data: "write to ann@carla.example or @carlas" },
		{ topic: "chat.general", data: "@carla, @carla: " + "🎉".repeat(1000) },
	])`)
	for _, device := range []*pushservice.Device{laptop, phone} {
		app.Wait("the mention", func() error {
			if payloads := device.Payloads(); len(payloads) == 0 || slices.ContainsFunc(payloads, isNotAnnsMention) {
				return fmt.Errorf("got %q", payloads)
			}
			return nil
		})
	}

	carla.click("Log out everywhere")
	carla.shows("Demo login")
	carla.want(`sessionStorage.current`, "undefined")
	admin := fmt.Sprintf(`(await direct(%q))`, app.adminToken())
	ann.want(`(await (await `+admin+`.request("/v1/topics/notify.carla/devices", { tries: 5 })).json()).devices.length`, "0")
	ann.want(`(await `+admin+`.history("notify.*")).events.length`, "1")
}

func isNotAnnsMention(payload string) bool {
	var got struct{ Title, Body, URL string }
	return json.Unmarshal([]byte(payload), &got) != nil || got.Title != "Ann in #general" || got.URL != "/#general" || !strings.HasPrefix(got.Body, "@carla, @carla: 🎉")
}
