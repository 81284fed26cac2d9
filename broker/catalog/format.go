package catalog

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
)

const (
	// formatVersion is the newest version of log entries and snapshots. JSON without a version is version 1. The keys are
	// pinned by struct tags. A new command or field waits for [Catalog.Upgraded], because older nodes stop at it.
	formatVersion = 5
	// previousVersion is the newest that the previous release reads.
	previousVersion = 4
)

// version returns the version that an entry is written with, or 0 for none. A leader recognizes a request for proof of
// its leadership by its bytes, so that command never changes.
func (e *entry) version() int {
	switch {
	case e.WithoutWebhook != nil:
		return 0
	case e.Upgrade != nil, e.Create != nil && e.Create.Protocol != 0, e.PutPolicy != nil && e.PutPolicy.Replaces != nil:
		return formatVersion
	}
	return previousVersion
}

// version returns the version that a snapshot is written with.
func (c *Catalog) version() int {
	if c.Protocol != 0 {
		return formatVersion
	}
	return previousVersion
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
