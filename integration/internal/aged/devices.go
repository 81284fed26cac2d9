package aged

import (
	"net/http"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/internal/pushservice"
	"github.com/pushd/pushd/integration/internal/pushsite"
	"github.com/pushd/pushd/protocol"
)

// LastWithoutWebPush is the last release that has no Web Push.
const LastWithoutWebPush = "6d734e00"

// WebPushFlags turn Web Push on if a release has it. Any key lists the stored devices.
func WebPushFlags(t *testing.T, release string) []string {
	t.Helper()
	if !isLater(release, LastWithoutWebPush) {
		return nil
	}
	return pushsite.NewKeys(t).PushFlags()
}

// storeDevices registers two devices for a topic. It has no events, because the push service ends with this test. stage
// is as for storeApplications.
func (a *History) storeDevices(p *harness.Process, stage string) {
	p.T.Helper()
	topic, service := "notified."+stage, pushservice.Start(p.T, pushservice.Options{})
	path := "/v1/topics/" + topic + "/devices"
	p.Put(pushsite.PushConsumer, `{"topics":["notified.*"]}`)
	p.Wait("the consumer of retries", func() error { return p.Check(pushsite.RetryConsumer) })
	for range 2 {
		p.Change(http.MethodPost, path, service.Subscribe().JSON())
	}
	a.Devices[path] = p.Answer(path)
	a.Restored[EventsOf(protocol.WebPushDevicesPrefix+topic, "-1")] = nil // has the endpoints and keys, which the list omits
}

// WantDevices lists the devices on nodes that have WebPushFlags.
func (a *History) WantDevices(nodes ...*harness.Process) {
	for _, p := range nodes {
		p.T.Helper()
		for request, want := range a.Devices {
			WantKept(p.T, p.Name+": "+request, want, p.Answer(request))
		}
	}
}
