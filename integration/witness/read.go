package witness

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"time"

	"github.com/pushd/pushd/integration/oracle"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
	"github.com/pushd/pushd/protocol/wire"
)

// poll reads a page as NDJSON, which keeps gaps and events in order.
func (w *Witness) poll(node int, key, query string) (p oracle.Page, ok bool) {
	p.Began = time.Now()
	r := w.send(node, key, http.MethodGet, "/v1/events?"+query, "")
	if !r.ok() {
		return p, false
	}
	p.Node, p.Ended, p.Cursor, p.UpToDate = r.node, time.Now(), r.header.Get("Pushd-Cursor"), r.header.Get("Pushd-Up-To-Date") == "true"
	for line := range bytes.Lines(r.body) {
		var e struct {
			Topic, Cursor string
			Offset        uint64
			Gap           *protocol.Gap
		}
		if !w.report(json.Unmarshal(line, &e)) {
			return p, false
		}
		item := oracle.Item{Topic: e.Topic, From: e.Offset, To: e.Offset, Cursor: e.Cursor}
		if e.Gap != nil {
			item = oracle.Item{Topic: e.Gap.Topic, From: e.Gap.From, To: e.Gap.To, Gap: true, FromUnknown: e.Gap.FromUnknown}
			if w.options.Counts.gaps.Add(1); item.To == 0 {
				w.options.Counts.unknownGaps.Add(1)
			}
		}
		p.Items = append(p.Items, item)
	}
	w.options.Counts.pages.Add(1)
	return p, true
}

// audit asks for the last events and for the deleted topics.
func (w *Witness) audit(chance *rand.Rand) {
	for ok := true; ok && w.pause(chance, 1); {
		node := w.anyNode(chance)
		ok = w.auditLast(node) && w.auditDeleted(node)
	}
}

func (w *Witness) auditLast(node int) bool {
	p, ok := w.poll(node, AdminKey, "topic="+keptPattern+"&after=-1")
	return !ok || w.report(w.acks.CheckLast(keptTopics, p))
}

func (w *Witness) auditDeleted(node int) bool {
	p, ok := w.poll(node, AdminKey, "topic="+gonePattern+"&after=earliest&limit=1000")
	return !ok || w.report(w.acks.CheckDeleted(p))
}

// listen subscribes again and again with only the sub permission.
func (w *Witness) listen(chance *rand.Rand) {
	for w.pause(chance, 1) && w.listenFrom(w.anyNode(chance), chance) {
	}
}

// listenFrom subscribes on a node, and continues on others until the first event has come.
func (w *Witness) listenFrom(node int, chance *rand.Rand) bool {
	p, ok := w.poll(node, listenerKey, "topic="+keptPattern+"&after=latest")
	for first := p; ok && w.report(w.checkOnlyNew(first, p)); {
		if len(p.Items) > 0 || !w.pause(chance, 1) {
			return true
		}
		if next, ok := w.poll(w.anyNode(chance), listenerKey, "topic="+keptPattern+"&after="+p.Cursor); ok {
			p = next
		}
	}
	return !ok
}

// checkOnlyNew checks a listener's page. The error describes the first page too: unless that was up to date, the start
// may have been a time, which is only as exact as the nodes' clocks.
func (w *Witness) checkOnlyNew(first, p oracle.Page) error {
	if err := w.acks.CheckOnlyNew(first.Began, p); err != nil {
		return fmt.Errorf("%w; it subscribed on %s, which responded after %v with up_to_date %t and the cursor %s",
			err, first.Node, first.Ended.Sub(first.Began), first.UpToDate, first.Cursor)
	}
	return nil
}

// Visit sends the auditor and a listener to a node that has just been started, while it replays its logs.
func (w *Witness) Visit(node int) {
	if w.running.Err() != nil {
		return
	}
	w.clients.Go(func() { w.listenFrom(node, w.chance(node)) })
	w.clients.Go(func() {
		for i, chance := 0, w.chance(node); i < 3 && w.auditDeleted(node) && w.pause(chance, 0.03); {
			i++
		}
	})
	w.clients.Go(func() { w.auditLast(node) })
}

// DeleteAfterSnapshot leaves a topic in the nodes' snapshots that their logs delete, and has a node show that it knows of
// the deletion. It needs [Options.Snapshot] and a healthy cluster, and may be called once.
func (w *Witness) DeleteAfterSnapshot(node int) {
	chance := w.chance(node)
	w.createAndDelete(chance, "witness.gone.last", w.options.Snapshot)
	if w.pause(chance, 1) {
		w.auditDeleted(node)
	}
}

// Backup begins a backup through one node, after a while. It may fail.
func (w *Witness) Backup(node int, after time.Duration) {
	w.clients.Go(func() {
		select {
		case <-time.After(after):
			if err := w.backup(node); !errors.Is(err, errBackupFailed) {
				w.report(err)
			}
		case <-w.running.Done():
		}
	})
}

// WantBackup takes a backup of a cluster that is healthy again, so one has to succeed eventually.
func (w *Witness) WantBackup(node int) {
	err, chance := w.backup(node), w.chance(node)
	for end := time.Now().Add(w.options.Patience); errors.Is(err, errBackupFailed) && time.Now().Before(end) && w.pause(chance, 1); {
		err = w.backup(node)
	}
	w.report(err)
}

var errBackupFailed = errors.New("the backup failed")

func (w *Witness) backup(node int) error {
	url, _ := w.options.Node(node)
	c, err := client.New(client.Options{Servers: []string{url}, Token: AdminKey, Dial: w.options.Dial})
	if err != nil {
		return err
	}
	defer c.Close()
	var file bytes.Buffer
	began := time.Now()
	if _, err := c.Admin().Backup(w.running, &file, client.BackupOptions{Revocations: true}); err != nil {
		return fmt.Errorf("%w through %s: %w", errBackupFailed, url, err)
	}
	saved := map[string][]uint64{}
	number := func(of, text, format string) {
		var n uint64
		if _, err := fmt.Sscanf(text, format, &n); err == nil {
			saved[of] = append(saved[of], n)
		}
	}
	err = wire.ReadSnapshot(&file, func(part wire.SnapshotPart) error {
		switch {
		case part.Head != nil:
			for _, p := range part.Head.Policies {
				number(policies, p.Pattern, policyNumber)
			}
		case part.Revocation != nil:
			number(revocations, part.Revocation.Subject, revokedUser)
		case part.Event != nil:
			saved[part.Event.Topic] = append(saved[part.Event.Topic], part.Event.Offset)
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("read the backup through %s: %w", url, err)
	}
	w.options.Counts.backups.Add(1)
	return w.acks.CheckBackup(url, began, append([]string{revocations, policies}, keptTopics...), saved)
}
