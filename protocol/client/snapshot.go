package client

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

const webPushPrefix = "$webpush."

// snapshotTopics selects everything that can be read, the system's records too. Without consumers it omits their dead
// letters, which need another permission. So do the topics of Web Push.
func snapshotTopics(consumers, webPush bool) []string {
	list := []string{"**", "$webhook.**", "$presence.**"}
	if consumers {
		list = append(list, "$consumer.**")
	}
	if webPush {
		list = append(list, webPushPrefix+"**")
	}
	return list
}

// hasWebPush reports whether the cluster has devices or retries. Otherwise a backup needs no permission to read them.
func (a *Admin) hasWebPush(ctx context.Context) (bool, error) {
	list, err := a.Topics(ctx, webPushPrefix, "", 1)
	return len(list.Topics) > 0, err
}

// eachTopic visits all topics with a prefix, page by page.
func (a *Admin) eachTopic(ctx context.Context, prefix string, visit func(*protocol.TopicInfo)) error {
	for after, more := "", true; more; more = after != "" {
		list, err := a.Topics(ctx, prefix, after, protocol.MaxPageEvents)
		if err != nil {
			return err
		}
		for i := range list.Topics {
			visit(&list.Topics[i])
		}
		after = list.Next
	}
	return nil
}

func isSaved(selectors []string, topic string) bool {
	return !protocol.IsSystemTopic(topic) || slices.Contains(selectors, systemSelector(topic))
}

// systemSelector returns the selector by which a backup reads a system topic.
func systemSelector(topic string) string {
	first, _, _ := strings.Cut(topic, ".")
	return first + ".**"
}

// SaveSnapshot writes the cluster's events, pending events and policies to w, and returns how many
// events it wrote. The snapshot has every event that was stored before the call and
// has not expired. Publishing may go on meanwhile. progress is told now and then how
// many events are written, and about how many there are; nil is allowed.
//
// If retention replaces a topic's events meanwhile, the snapshot has newer ones, unless publishers outrun the read. Only
// [Admin.Backup] reports that, in [BackupResult].UnsavedTopics.
func (a *Admin) SaveSnapshot(ctx context.Context, w io.Writer, progress func(done, total uint64)) (events uint64, err error) {
	saved, err := a.Backup(ctx, w, BackupOptions{Progress: progress})
	return saved.Events, err
}

func (a *Admin) snapshotHead(ctx context.Context) (*wire.SnapshotHead, error) {
	cluster, err := a.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	policies, err := a.Policies(ctx)
	if err != nil {
		return nil, err
	}
	return &wire.SnapshotHead{ClusterID: cluster.ClusterID, Taken: time.Now().UTC(), Partitions: len(cluster.Partitions), Policies: policies.Policies}, nil
}

// RestoreSnapshot stores the events, pending events, policies, revocations and consumers of a snapshot. Events keep their
// offsets, ids and times; each topic begins a new epoch. Policies that exist already
// stay as they are. The restore fails at a topic that exists already. If it failed, call
// it again with the same snapshot: it continues where it was. If only is not empty, it
// restores the topics that one of the selectors matches, with their pending events and Web Push devices, and nothing else.
//
// To keep all times in a cluster with another number of partitions, r must also be an
// [io.ReaderAt] and an [io.Seeker], as a file is, or come from [wire.SortSnapshot]. The
// result counts the events whose time changed.
func (a *Admin) RestoreSnapshot(ctx context.Context, r io.Reader, only ...protocol.Selector) (total protocol.RestoreResult, err error) {
	report, err := a.Restore(ctx, r, RestoreOptions{Topics: only, NoWebhooks: true})
	return report.RestoreResult, err
}

// prepareRestore checks the cluster and sorts the snapshot in r by time, if r allows random access.
func (a *Admin) prepareRestore(ctx context.Context, r io.Reader, o RestoreOptions) (io.Reader, error) {
	file, ok := r.(interface {
		io.ReaderAt
		io.Seeker
	})
	if !ok {
		return r, nil
	}
	at, err := file.Seek(0, io.SeekCurrent)
	if err != nil {
		return r, nil // a pipe cannot seek
	}
	if err := a.CheckRestore(ctx, io.NewSectionReader(file, at, math.MaxInt64-at), o); err != nil {
		return nil, err
	}
	return wire.SortSnapshot(io.NewSectionReader(file, at, math.MaxInt64-at))
}

// restorePolicies leaves policies alone that are there: they may keep more than the snapshot's did.
func (a *Admin) restorePolicies(ctx context.Context, list []protocol.Policy) error {
	there, err := a.Policies(ctx)
	if err != nil {
		return err
	}
	for _, p := range list {
		if slices.ContainsFunc(there.Policies, func(t protocol.Policy) bool { return t.Pattern == p.Pattern }) {
			continue
		}
		if _, err := a.SetPolicy(ctx, withoutPresenceLog(p).AsChange()); err != nil {
			return fmt.Errorf("policy %s: %w", p.Pattern, err)
		}
	}
	return nil
}

// restoreID returns the number that all restores of a snapshot have, so that one
// that failed can be continued.
func restoreID(h *wire.SnapshotHead) uint64 {
	sum := sha256.Sum256([]byte(h.ClusterID + h.Taken.Format(time.RFC3339Nano)))
	return binary.LittleEndian.Uint64(sum[:]) | 1
}

// restore collects events into requests.
type restore struct {
	client *Client
	id     uint64
	events int
	body   []byte
	total  protocol.RestoreResult
}

// add sends the request first if the event would take it beyond restoreBytes, which is the default limit of common proxies.
func (r *restore) add(ctx context.Context, e *protocol.Event) error {
	longer := wire.AppendSnapshotEvent(r.body, e)
	if r.events == protocol.MaxBatchEvents || r.events > 0 && len(longer) > restoreBytes {
		if err := r.send(ctx); err != nil {
			return err
		}
		longer = wire.AppendSnapshotEvent(r.body, e)
	}
	r.body = longer
	r.events++
	return nil
}

func (r *restore) send(ctx context.Context) error {
	if r.events == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, r.client.options.MaxWait)
	defer cancel()
	body, err := r.client.retry(ctx, request{method: http.MethodPost, path: "/v1/cluster/restore?id=" + strconv.FormatUint(r.id, 10), body: r.body})
	if err != nil {
		return err
	}
	var result protocol.RestoreResult
	if err := parse(body, &result); err != nil {
		return err
	}
	r.total.Restored += result.Restored
	r.total.Retimed += result.Retimed
	r.total.Known += result.Known
	r.events, r.body = 0, r.body[:0]
	return nil
}
