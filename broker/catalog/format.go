package catalog

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
)

// formatVersion is the newest version of log entries and snapshots. JSON without a version is version 1. The keys are pinned
// by struct tags. A new command or field needs a new peer protocol version, because older nodes ignore it or stop.
const formatVersion = 4

// version returns the version that an entry is written with. Entries of version 1 omit it.
func (e *entry) version() int {
	if e.PutPolicy != nil && e.PutPolicy.Policy.WhenFull != "" {
		return 4
	}
	if e.PutWebhook != nil && e.PutWebhook.Webhook.isConsumer() {
		return 3
	}
	if e.PutWebhook != nil && e.PutWebhook.Webhook.hasOwner() || e.BeginSplit != nil || e.Split != nil || e.EndSplit != nil || e.Revocations != nil {
		return 2
	}
	return 0
}

// version returns the oldest version that can hold the catalog.
func (c *Catalog) version() int {
	if HasWhenFull(c) {
		return 4
	}
	if consumers, _ := c.SplitWebhooks(); len(consumers) > 0 {
		return 3
	}
	if slices.ContainsFunc(c.Webhooks, (*Webhook).hasOwner) || c.SplitTo > 0 || c.Revocations != nil {
		return 2
	}
	return 1
}

// ErrNewer means that an entry or snapshot has a version, command or field that this build does not know.
var ErrNewer = errors.New("the catalog was written by a newer version of pushd")

type header struct {
	Version int `json:"version,omitempty"`
}

type storedEntry struct {
	header
	entry
}

type storedCatalog struct {
	header
	*Catalog
}

// CheckEntry returns an error if this build cannot read a log entry. A leader must not commit such an entry.
func CheckEntry(command []byte) error { return decode(command, new(storedEntry)) }

// decode reads an entry or a snapshot without dropping any part of it.
func decode(text []byte, into any) error {
	var h header
	if err := json.Unmarshal(text, &h); err != nil {
		return err
	}
	if h.Version > formatVersion {
		return fmt.Errorf("%w: format version %d, this pushd reads version %d; upgrade this node", ErrNewer, h.Version, formatVersion)
	}
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	if err := d.Decode(into); err != nil {
		return fmt.Errorf("%w: %w; upgrade this node", ErrNewer, err)
	}
	return nil
}
