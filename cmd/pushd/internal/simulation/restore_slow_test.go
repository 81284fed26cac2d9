package simulation

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
	"github.com/pushd/pushd/protocol/wire"
)

// pastTheYear2000 is added to the clocks, since nodes reject a revocation from the year in which simulations begin.
const pastTheYear2000 = 26 * 365 * 24 * time.Hour

// slowLink delivers a backup at a pace per byte.
type slowLink struct {
	io.Reader
	pace time.Duration
}

func (l slowLink) Read(p []byte) (int, error) {
	n, err := l.Reader.Read(p[:min(len(p), 4096)])
	time.Sleep(time.Duration(n) * l.pace)
	return n, err
}

// joinRoom adds a member to room.1 until the nodes stop.
func (c *finiteCluster) joinRoom(member string) {
	request, err := http.NewRequestWithContext(c.Context(), http.MethodGet, c.node(0).ClientURL()+"/v1/topics/room.1/events?presence=1&member="+member, nil)
	c.must(err)
	request.Header.Set("Accept", "text/event-stream")
	response, err := (&http.Client{Transport: c.outsider().Transport}).Do(request)
	c.must(err)
	c.Cleanup(func() { _ = response.Body.Close() })
	time.Sleep(3 * time.Second)
}

// useOtherFeatures adds a split, a revocation, a Web Push device, an ended topic and a dead letter. It returns their check.
func (c *finiteCluster) useOtherFeatures() (check func()) {
	ctx, admin, keyFile, adjust := c.Context(), c.api.Admin(), filepath.Join(c.dir, "webpush.key"), c.adjust
	c.must(os.WriteFile(keyFile, []byte(pushKey), 0o600))
	c.adjust = func(cfg *Config) {
		adjust(cfg)
		cfg.WebPushKeyFile, cfg.WebPushSubject, cfg.WebPushAllowHosts = keyFile, "mailto:ops@example.com", []string{"a.test"}
	}
	c.restartAhead(pastTheYear2000, false)
	time.Sleep(5 * time.Second)
	must := func(_ any, err error) { c.Helper(); c.must(err) }
	must(admin.Revoke(ctx, protocol.Revocation{Subject: "eve"}))
	must(admin.PutConsumer(ctx, "webpush", protocol.ConsumerSpec{Topics: []string{"users.*"}}))
	var device protocol.PushSubscription
	c.must(json.Unmarshal([]byte(subscriptionOf("a.test/ann")), &device))
	must(c.api.RegisterDevice(ctx, "users.ann", device))
	must(c.api.End(ctx, "ended", []byte("1")))
	must(admin.PutConsumer(ctx, "mail", protocol.ConsumerSpec{Topics: []string{"mail"}}))
	c.fillTopic("mail", 1)
	pulled, err := c.api.Pull(ctx, "mail", client.PullOptions{Wait: 10 * time.Second})
	c.must(err)
	must(c.api.Nack(ctx, "mail", []string{pulled.Events[0].Receipt}, client.NackOptions{Dead: true}))
	splitTo(c.sim, 2)
	return func() {
		if list, err := c.api.Devices(ctx, "users.ann"); err != nil || len(list.Devices) != 1 {
			c.Errorf("got %+v and %v, want the device", list, err)
		}
		if page, err := admin.ConsumerDeadLetters(ctx, "mail", "", 10); err != nil || len(page.Events) != 1 {
			c.Errorf("got %+v and %v, want the dead letter", page, err)
		}
		if err := c.publishAt(0, "ended", "2"); protocol.CodeOf(err) != protocol.TopicEnded {
			c.Errorf("got %v, want topic_ended", err)
		}
	}
}

func TestASlowRestoreKeepsEveryFeature(t *testing.T) {
	if testing.Short() {
		t.Skip("plays minutes of whole nodes")
	}
	for _, name := range []string{"new", "provisioned", "resumed"} {
		t.Run(name, func(t *testing.T) {
			onSmallVolumes(t, 1, func(c *finiteCluster) {
				ctx, admin := c.Context(), c.api.Admin()
				wantOtherFeatures := c.useOtherFeatures()
				c.putPolicy(protocol.Policy{Pattern: "room.*", Presence: "log"})
				c.joinRoom("ann")
				c.must(c.offer("app.jobs", 1, 4000, 100))
				consumer := c.addReader(abandonedConsumer, "jobs")
				c.addReader(pausedWebhook, "jobs")
				c.must(c.offer("app.jobs", 1, 10, 100))
				_, err := c.api.PublishBatch(ctx, []client.Event{{Topic: "later", Delay: time.Hour}})
				c.must(err)
				c.joinRoom("bob")
				var saved bytes.Buffer
				_, err = admin.Backup(ctx, &saved, client.BackupOptions{Revocations: true, Consumers: true, Webhooks: true, WebhookSecrets: true})
				c.must(err)
				sorted, err := wire.SortSnapshot(io.NewSectionReader(bytes.NewReader(saved.Bytes()), 0, int64(saved.Len())))
				c.must(err)
				backup, err := io.ReadAll(sorted)
				c.must(err)

				c.restartAhead(pastTheYear2000, false)
				time.Sleep(5 * time.Second)
				switch name {
				case "provisioned":
					c.putPolicy(protocol.Policy{Pattern: "room.*", Presence: "log"})
				case "resumed":
					if _, err := admin.Restore(ctx, bytes.NewBuffer(backup[:len(backup)/2]), client.RestoreOptions{}); err == nil {
						t.Fatal("half of the backup was restored without an error")
					}
				}
				report, err := admin.Restore(ctx, slowLink{bytes.NewReader(backup), 30 * time.Second / time.Duration(len(backup))}, client.RestoreOptions{})
				if err != nil || report.Retimed != 0 || report.Webhooks != 1 || report.Revocations != 1 || report.Scheduled != 1 {
					t.Fatalf("got %+v and %v, want everything with its time", report, err)
				}
				wantOtherFeatures()
				if got := c.lagOf(consumer); got != 10 {
					t.Errorf("got %d jobs, want the 10 unfinished ones", got)
				}
				c.within(30*time.Second, "the end of the presence log", func() bool {
					page, err := c.api.History(ctx, []string{"$presence.room.1"}, "-1", 1)
					return err == nil && len(page.Events) == 1 && strings.HasSuffix(page.Events[0].Type, "vacated")
				})
			})
		})
	}
}
