package simulation

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
	"github.com/pushd/pushd/protocol/wire"
)

// failOnce notifies users of a secret, which their devices accept only at a retry. It returns the epoch of the first.
func (w *pushWorld) failOnce(retryAfter string, users ...string) (epoch uint64) {
	for _, user := range users {
		w.register("users."+user, "a.test/"+user)
		w.reply("a.test/"+user, pushReply{status: 503, retryAfter: retryAfter}, pushReply{})
		w.notify("users."+user, "secret of "+user, "")
	}
	return w.epochOf("users." + users[0])
}

func (w *pushWorld) epochOf(topic string) uint64 {
	var info protocol.TopicInfo
	w.get("/v1/topics/"+topic, &info)
	return info.Epoch
}

func (w *pushWorld) eraseFirst(topic string, epoch uint64) {
	w.Helper()
	w.must(http.MethodPost, "/v1/topics/"+topic+"/erase", fmt.Sprintf(`{"epoch":%d,"offsets":[1]}`, epoch))
}

func (w *pushWorld) wantOnlyRetryOfBob() {
	w.Helper()
	copies := w.must(http.MethodGet, "/v1/events?topic=$webpush.retry.**&after=earliest", "")
	if strings.Contains(copies, "of ann") || !strings.Contains(copies, "of bob") {
		w.Errorf("got the retries %s, want only the text of bob", copies)
	}
}

func (w *pushWorld) expireUsers() {
	w.must(http.MethodPut, "/v1/policies/users.*", `{"max_age":"1s"}`)
	time.Sleep(3 * time.Second)
}

func TestARetryEndsWithItsOriginalUnlessThatHasOnlyExpired(t *testing.T) {
	remove := func(w *pushWorld) { w.must(http.MethodDelete, "/v1/topics/users.ann", "") }
	for name, then := range map[string]func(w *pushWorld, epoch uint64){
		"erased and deleted": func(w *pushWorld, epoch uint64) { w.eraseFirst("users.ann", epoch); remove(w); w.wantOnlyRetryOfBob() },
		"erased and expired": func(w *pushWorld, epoch uint64) {
			w.eraseFirst("users.ann", epoch)
			w.expireUsers()
			w.wantOnlyRetryOfBob()
		},
		"expired and erased": func(w *pushWorld, epoch uint64) {
			w.expireUsers()
			w.eraseFirst("users.ann", epoch)
			w.wantOnlyRetryOfBob()
		},
		"deleted": func(w *pushWorld, _ uint64) {
			remove(w)
			w.wantOnlyRetryOfBob()
		},
	} {
		t.Run(name, func(t *testing.T) {
			inPushWorld(t, 1, func(w *pushWorld) {
				then(w, w.failOnce("15", "ann", "bob"))
				w.finish(time.Minute)
				w.wantRequests("a.test/ann", 1)
				w.wantRequests("a.test/bob", 2)
				w.wantDead("webpush-retry")
			})
		})
	}
}

func TestADeletionSparesTheRetriesOfTheNextEpoch(t *testing.T) {
	inPushWorld(t, 1, func(w *pushWorld) {
		w.failOnce("15", "ann")
		w.must(http.MethodDelete, "/v1/topics/users.ann", "")
		w.reply("a.test/ann", pushReply{status: 503, retryAfter: "15"}, pushReply{})
		w.notify("users.ann", "new", "")
		w.finish(time.Minute)
		if got := w.wantRequests("a.test/ann", 3)[2].payload; got != len("new") {
			w.Errorf("got a retry of %d bytes, want the new event", got)
		}
	})
}

func TestAnEventThatIsRemovedDuringARequestLeavesNoCopy(t *testing.T) {
	inPushWorld(t, 1, func(w *pushWorld) {
		w.must(http.MethodPut, "/v1/policies/users.ann", `{"max_events":1}`)
		for _, user := range []string{"ann", "cy"} {
			w.register("users."+user, "a.test/"+user)
		}
		slowly := pushReply{status: 400, after: 5 * time.Second}
		w.reply("a.test/ann", slowly, pushReply{})
		w.reply("a.test/cy", pushReply{status: 400}, slowly)
		w.notify("users.ann", "secret of ann", "")
		w.notify("users.cy", "hello", "")
		w.eraseFirst("users.ann", w.epochOf("users.ann"))
		w.notify("users.ann", "newer", "")
		w.within(time.Minute, "the last attempt", func() bool { return len(w.received("a.test/cy")) == 2 })
		w.must(http.MethodDelete, "/v1/topics/users.cy", "")
		w.failOnce("1", "bob")
		w.finish(time.Minute)
		w.wantRequests("a.test/ann", 2)
		w.wantOnlyRetryOfBob()
		w.wantDead("webpush-retry")
	})
}

func TestAnErasureReachesAFinishedRetryOnDisk(t *testing.T) {
	for _, expired := range []bool{false, true} {
		t.Run(fmt.Sprint("expired=", expired), func(t *testing.T) {
			inPushWorld(t, 1, func(w *pushWorld) {
				splitTo(w.sim, 4)
				time.Sleep(2 * time.Minute) // for the pass that follows a split
				epoch := w.failOnce("1", "ann")
				for i := range 12 { // so that the retry's segment stays
					w.notify(fmt.Sprint("other.", i), strings.Repeat("x", 10_000), "")
				}
				w.finish(time.Minute)
				if expired {
					w.must(http.MethodPut, "/v1/policies/$webpush.retry.**", `{"max_age":"10s"}`)
					time.Sleep(20 * time.Second)
				}
				w.eraseFirst("users.ann", epoch)
				time.Sleep(2 * time.Minute)
				if got := filesWith(w.dir, "secret of ann"); len(got) > 0 {
					w.Errorf("the text is still in %q", got)
				}
			})
		})
	}
}

func TestABackupHasNoRetryOfAnErasedEvent(t *testing.T) {
	inPushWorld(t, simFounders, func(w *pushWorld) {
		w.eraseFirst("users.ann", w.failOnce("60", "ann", "bob", "cy"))
		file := stalledBackup{sim: w.sim, stage: beforeReaders, options: client.BackupOptions{Consumers: true}}.save(0, func() {})
		var content bytes.Buffer
		w.wrong(wire.ReadSnapshot(io.NewSectionReader(file, 0, file.Size()), func(p wire.SnapshotPart) error {
			if p.Event != nil {
				content.Write(p.Event.Data)
			}
			return nil
		}))
		if strings.Contains(content.String(), "of ann") {
			w.Error("the backup has the erased text")
		}
		w.restoreIntoNewCluster(file)
		w.eraseFirst("users.cy", w.epochOf("users.cy"))
		w.finish(2 * time.Minute)
		w.wantRequests("a.test/ann", 1)
		w.wantRequests("a.test/cy", 1)
		w.wantRequests("a.test/bob", 2)
		w.wantOnlyRetryOfBob()
	})
}

func TestARemovalNeedsNoOtherPartition(t *testing.T) {
	inPushWorld(t, 1, func(w *pushWorld) {
		splitTo(w.sim, 2)
		epoch := w.failOnce("60", "ann")
		n := w.node(0)
		n.Broker.ClosePartition(1 - n.Catalog.Current().PartitionOf("users.ann"))
		w.eraseFirst("users.ann", epoch)
		w.must(http.MethodDelete, "/v1/topics/users.ann", "")
	})
}
