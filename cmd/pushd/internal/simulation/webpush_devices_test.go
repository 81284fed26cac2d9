package simulation

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/witness"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

func TestATopicKeepsItsMostRecentlyRegisteredDevices(t *testing.T) {
	inPushWorld(t, 1, func(w *pushWorld) {
		var want []protocol.Device
		for i := range 20 {
			want = append(want, w.register("users.ann", fmt.Sprint("a.test/", i)))
		}
		time.Sleep(time.Second)
		if again := w.register("users.ann", "a.test/0"); again != want[0] || again.Sub != "admin" || again.Service != "a.test" {
			t.Errorf("registering again: got %+v, want %+v", again, want[0])
		}
		want = append(want[2:], want[0], w.register("users.ann", "a.test/new"))
		w.register("users.ann", "a.test/new")
		if got := w.devices("users.ann"); !slices.Equal(got, want) {
			t.Errorf("got %+v, want %+v", got, want)
		}
		var stored protocol.TopicInfo
		if w.get("/v1/topics/$webpush.devices.users.ann", &stored); stored.Events != 1 || stored.LastOffset != 22 {
			t.Errorf("got %d events up to offset %d, want one at 22, since an unchanged list is not written", stored.Events, stored.LastOffset)
		}
	})
}

func TestDevicesOutliveTheirTopicUntilTheyAreRemoved(t *testing.T) {
	inPushWorld(t, 1, func(w *pushWorld) {
		phone := w.register("users.ann", "a.test/phone")
		w.register("users.ann", "a.test/laptop")
		w.notify("users.ann", "1", "")
		w.must(http.MethodDelete, "/v1/topics/users.ann", "")
		w.notify("users.ann", "2", "")
		for range 2 {
			w.must(http.MethodDelete, "/v1/topics/users.ann/devices/"+phone.ID, "")
		}
		w.notify("users.ann", "3", "")
		for range 2 {
			w.must(http.MethodDelete, "/v1/topics/users.ann/devices", "")
		}
		w.notify("users.ann", "4", "")
		w.wantRequests("a.test/phone", 2)
		w.wantRequests("a.test/laptop", 3)
		w.wantRefusal(http.MethodGet, "/v1/topics/$webpush.devices.users.ann", "", "404")
		if again := w.register("users.ann", "a.test/phone"); !slices.Equal(w.devices("users.ann"), []protocol.Device{again}) {
			t.Errorf("got %+v, want only the device that was registered after the erasure", w.devices("users.ann"))
		}
	})
}

func TestAnInvalidRegistrationSaysWhatIsWrong(t *testing.T) {
	inPushWorld(t, 1, func(w *pushWorld) {
		valid, long := subscriptionOf("a.test/phone"), "users."+strings.Repeat("x", 240)
		for _, c := range []struct{ topic, body, status, reason string }{
			{"orders.eu", valid, "409", "repeat the existing topics"},
			{long, valid, "400", "at most 238 bytes"},
			{"$cluster", valid, "400", "system topic"},
			{"users.ann", subscriptionOf("elsewhere.test/phone"), "400", "--webpush-allow-host"},
			{"users.ann", subscriptionOf("me@a.test/phone"), "400", "endpoint: must not contain a user name"},
			{"users.ann", subscriptionOf("a.test/%zz"), "400", "endpoint: must be"},
			{"users.ann", strings.Replace(valid, "BCVx", "BCVy", 1), "400", "keys.p256dh"},
			{"users.ann", strings.Replace(valid, "BTBZ", "", 1), "400", "keys.auth"},
			{"users.ann", strings.Replace(valid, "endpoint", "url", 1), "400", "endpoint: must be"},
			{"users.ann", valid[:len(valid)-1], "400", "PushSubscription"},
			{"users.ann", valid + strings.Repeat(" ", 9000), "413", "8192"},
		} {
			w.wantRefusal(http.MethodPost, "/v1/topics/"+c.topic+"/devices", c.body, c.status, c.reason)
		}
		_, err := w.api.send(0, subKey, http.MethodPost, "/v1/topics/users.ann/devices", valid)
		wantText(t, "without push", fmt.Sprint(err), "403", "the permission push")
		if w.notify(long, "hi", ""); len(w.devices("users.ann"))+len(w.devices(long)) > 0 {
			t.Error("a refused registration has stored a device")
		}
		w.finish(5 * time.Second)
		w.wantDead("webpush")
	})
}

func TestNoPolicyRemovesDevicesWhileWebPushIsInUse(t *testing.T) {
	inPushWorld(t, 1, func(w *pushWorld) {
		const policies, brief = "/v1/policies/", `{"max_age":"1s"}`
		w.register("users.ann", "a.test/phone")
		time.Sleep(2 * time.Second)
		w.wantRefusal(http.MethodDelete, policies+"$webpush.devices.**", "", "409", "devices")
		for _, pattern := range []string{"$webpush.devices.**", "$webpush.devices.users.ann", "$webpush.*.users.*"} {
			w.wantRefusal(http.MethodPut, policies+pattern, brief, "409", "devices")
		}
		for _, pattern := range []string{"$webpush.**", "$webpush.retry.x.*", "other.*"} {
			w.must(http.MethodPut, policies+pattern, brief)
			w.must(http.MethodDelete, policies+pattern, "")
		}
		if len(w.devices("users.ann")) != 1 {
			t.Error("the device is gone")
		}

		w.must(http.MethodDelete, "/v1/consumers/webpush", "")
		w.must(http.MethodPut, policies+"$webpush.devices.**", brief)
		w.must(http.MethodPut, policies+"$webpush.devices.users.eve", brief)
		w.must(http.MethodPut, "/v1/consumers/webpush", `{"topics":["users.*"]}`)
		w.register("users.bob", "a.test/tablet")
		wantText(t, "the policy", w.must(http.MethodGet, policies+"$webpush.devices.**", ""), `"max_age":"876000h`, `"max_events":1`)
		w.wantRefusal(http.MethodPost, "/v1/topics/users.eve/devices", subscriptionOf("a.test/x"), "409", "$webpush.devices.users.eve")
		w.must(http.MethodDelete, policies+"$webpush.devices.users.eve", "")
		w.register("users.eve", "a.test/x")
	})
}

func TestWebPushRepairsItsSetupAndNamesWhatItCannot(t *testing.T) {
	inPushWorld(t, 1, func(w *pushWorld) {
		w.register("users.ann", "a.test/phone")
		w.finish(5 * time.Second)
		w.must(http.MethodDelete, "/v1/consumers/webpush-retry", "")
		w.reply("a.test/phone", pushReply{status: 503}, pushReply{})
		w.notify("users.ann", "hi", "")
		w.finish(10 * time.Second)
		w.wantRequests("a.test/phone", 2)

		const advice = "pushctl consumers add webpush"
		if status := w.api.status(0); len(status.Nodes[0].Warnings) > 0 || status.Nodes[0].WebPushKey == "" {
			t.Errorf("got %+v, want a key and no warning", status.Nodes[0])
		}
		before := strings.Count(w.logged(), advice)
		w.must(http.MethodDelete, "/v1/consumers/webpush", "")
		time.Sleep(5 * time.Second)
		w.wantRefusal(http.MethodPost, "/v1/topics/users.ann/devices", subscriptionOf("a.test/x"), "409", advice)
		if wantText(t, "the health", fmt.Sprint(w.api.status(0).Health.Warnings), advice); strings.Count(w.logged(), advice) != before+1 {
			t.Errorf("want the advice once more in the log:\n%s", w.logged())
		}
	})
}

func TestANodeThatIsCutOffNeverTakesItsDevicesForCurrent(t *testing.T) {
	inPushWorld(t, 3, func(w *pushWorld) {
		phone := w.register("users.ann", "a.test/phone")
		w.finish(5 * time.Second)
		w.net.Cut([]string{host(0)}, w.others(0))
		time.Sleep(3 * time.Second)
		w.api.must(1, http.MethodDelete, "/v1/topics/users.ann/devices/"+phone.ID, "")
		w.wantRefusal(http.MethodGet, "/v1/topics/users.ann/devices", "", "503")
		w.wantRefusal(http.MethodPost, "/v1/topics/users.ann/devices", subscriptionOf("a.test/phone"), "503")
		w.Heal()
		w.within(time.Minute, "the cluster whole again", w.whole)
		if got := w.devices("users.ann"); len(got) > 0 {
			t.Errorf("got %+v, want none", got)
		}
	})
}

func TestTheGoClientManagesDevices(t *testing.T) {
	inPushWorld(t, 1, func(w *pushWorld) {
		dial := func(ctx context.Context, _, addr string) (net.Conn, error) { return w.net.Dial(ctx, witnessHost, addr) }
		c, err := client.New(client.Options{Servers: []string{w.api.url(0)}, Token: witness.AdminKey, Dial: dial})
		if err != nil {
			w.Fatal(err)
		}
		defer c.Close()
		var subscription protocol.PushSubscription
		if err := json.Unmarshal([]byte(subscriptionOf("a.test/phone")), &subscription); err != nil {
			w.Fatal(err)
		}
		key, keyErr := c.WebPushKey(w.Context())
		phone, err := c.RegisterDevice(w.Context(), "users.ann", subscription)
		if err := errors.Join(keyErr, err); err != nil {
			w.Fatal(err)
		}
		w.notify("users.ann", "hi", "")
		wantText(t, "the token", w.wantRequests("a.test/phone", 1)[0].header.Get("Authorization"), ", k="+key)
		err = c.DeleteDevice(w.Context(), "users.ann", "")
		if list, _ := c.Devices(w.Context(), "users.ann"); err == nil || !slices.Equal(list.Devices, []protocol.Device{phone}) {
			t.Errorf("after deleting without an id: got %v and %+v, want an error and the device", err, list)
		}
	})
}
