package catalog

import (
	"bytes"
	"encoding/json"
	"iter"
	"slices"
	"time"

	"github.com/google/btree"

	"github.com/pushd/pushd/protocol"
)

const (
	maxRevocations     = 500_000
	maxRevocationBytes = 64 << 20 // of all subjects and token IDs
	revocationLeeway   = 5        // seconds for which a token is accepted after its expiry
	revocationDegree   = 8        // of the B-trees; a change copies one node per level
)

// Revocation is the stored form of a [protocol.Revocation]. Times are Unix seconds.
type Revocation struct {
	ID      string `json:"ID"`
	IsToken bool   `json:"IsToken,omitempty"` // ID is a jti; otherwise a sub
	Before  int64  `json:"Before,omitempty"`
	Until   int64  `json:"Until,omitempty"` // 0: permanent
}

func (r Revocation) expired(now int64) bool { return r.Until != 0 && now >= r.Until+revocationLeeway }

// merge keeps the later cut-off and the later expiry.
func (r Revocation) merge(old Revocation) Revocation {
	permanent := r.Until == 0 || old.Until == 0
	r.Before, r.Until = max(r.Before, old.Before), max(r.Until, old.Until)
	if permanent {
		r.Until = 0
	}
	return r
}

func idOrder(a, b Revocation) bool {
	if a.IsToken != b.IsToken {
		return b.IsToken
	}
	return a.ID < b.ID
}

func expiryOrder(a, b Revocation) bool {
	return a.Until < b.Until || a.Until == b.Until && idOrder(a, b)
}

// ChangeRevocations drops the expired revocations, and then adds or deletes some. Adding to an existing
// revocation keeps the later cut-off and the later expiry. It applies completely or not at all.
type ChangeRevocations struct {
	Now    int64        `json:"Now"` // Unix seconds
	Add    []Revocation `json:"Add,omitempty"`
	Delete *Revocation  `json:"Delete,omitempty"`
}

// Encode implements [Command].
func (c ChangeRevocations) Encode() []byte { return encode(entry{Revocations: &c}) }

// Revocations is an immutable set. Its versions share their unchanged parts, so a change takes
// logarithmic time. nil is an empty set.
type Revocations struct {
	byID     *btree.BTreeG[Revocation]
	byExpiry *btree.BTreeG[Revocation] // those that are not permanent
	bytes    int
}

// Len returns the number of revocations, including those that have expired since the last change.
func (s *Revocations) Len() int {
	if s == nil || s.byID == nil {
		return 0
	}
	return s.byID.Len()
}

// Find returns the revocation in effect for the ID of key.
func (s *Revocations) Find(key Revocation, now time.Time) (r Revocation, ok bool) {
	if s.Len() > 0 && key.ID != "" {
		r, ok = s.byID.Get(key)
	}
	return r, ok && !r.expired(now.Unix())
}

// FindAfterAdding returns what Find would return once r is added, whether or not the set already includes r.
func (s *Revocations) FindAfterAdding(r Revocation, now time.Time) (Revocation, bool) {
	old, exists := s.Find(r, now)
	switch {
	case r.expired(now.Unix()):
		return old, exists
	case exists:
		return r.merge(old), true
	}
	return r, true
}

// Revokes reports whether a token is revoked. issued is its iat, 0 if it has none.
func (s *Revocations) Revokes(subject, tokenID string, issued int64, now time.Time) bool {
	for _, key := range [...]Revocation{{ID: subject}, {ID: tokenID, IsToken: true}} {
		if r, ok := s.Find(key, now); ok && issued < r.Before {
			return true
		}
	}
	return false
}

// After iterates over the revocations in effect that follow key: subjects first, then token IDs, each in byte order.
func (s *Revocations) After(key Revocation, now time.Time) iter.Seq[Revocation] {
	return func(yield func(Revocation) bool) {
		if s.Len() > 0 {
			s.byID.AscendGreaterOrEqual(key, func(r Revocation) bool { return !idOrder(key, r) || r.expired(now.Unix()) || yield(r) })
		}
	}
}

// MarshalJSON encodes the set as a sorted list.
func (s *Revocations) MarshalJSON() ([]byte, error) {
	return json.Marshal(slices.AppendSeq(make([]Revocation, 0, s.Len()), s.After(Revocation{}, time.Time{})))
}

// UnmarshalJSON decodes the result of MarshalJSON.
func (s *Revocations) UnmarshalJSON(text []byte) error {
	var list []Revocation
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	if err := d.Decode(&list); err != nil {
		return err
	}
	*s = *new(Revocations).clone()
	for _, r := range list {
		s.add(r)
	}
	return nil
}

// clone may run beside readers, but not beside another clone of the same set.
func (s *Revocations) clone() *Revocations {
	if s.Len() == 0 {
		return &Revocations{byID: btree.NewG(revocationDegree, idOrder), byExpiry: btree.NewG(revocationDegree, expiryOrder)}
	}
	return &Revocations{s.byID.Clone(), s.byExpiry.Clone(), s.bytes}
}

func (s *Revocations) add(r Revocation) {
	if old, ok := s.byID.Get(r); ok {
		s.remove(old)
		r = r.merge(old)
	}
	s.byID.ReplaceOrInsert(r)
	if r.Until != 0 {
		s.byExpiry.ReplaceOrInsert(r)
	}
	s.bytes += len(r.ID)
}

func (s *Revocations) remove(key Revocation) bool {
	r, ok := s.byID.Delete(key)
	if r.Until != 0 {
		s.byExpiry.Delete(r)
	}
	s.bytes -= len(r.ID)
	return ok
}

func (c *Catalog) changeRevocations(change *ChangeRevocations) error {
	s := c.Revocations.clone()
	for r, ok := s.byExpiry.Min(); ok && r.expired(change.Now); r, ok = s.byExpiry.Min() {
		s.remove(r)
	}
	if change.Delete != nil && !s.remove(*change.Delete) {
		return protocol.NoSuchRevocation.Errorf("there is no revocation for %s", protocol.Quote(change.Delete.ID))
	}
	for _, r := range change.Add {
		if !r.expired(change.Now) {
			s.add(r)
		}
	}
	if s.Len() > maxRevocations || s.bytes > maxRevocationBytes {
		return protocol.Conflict.Errorf("the limit of %d revocations or %d MiB of IDs is reached, and nothing was revoked; delete those whose tokens have expired, and set until on new ones", maxRevocations, maxRevocationBytes>>20)
	}
	c.Revocations = s
	return nil
}
