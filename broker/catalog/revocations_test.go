package catalog

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
)

func changeRevocations(m *StateMachine, c ChangeRevocations) protocol.Code {
	err, _ := m.Apply(1, c.Encode()).(error)
	return protocol.CodeOf(err)
}

func TestRevocationsMatchAModelAcrossSnapshots(t *testing.T) {
	chance := rand.New(rand.NewPCG(1, 1))
	m, model := NewStateMachine(), map[Revocation]Revocation{}
	all := func(s *Revocations) []Revocation { return slices.Collect(s.After(Revocation{}, time.Time{})) }
	for now := int64(1); now < 2000; now++ {
		previous := m.Current().Revocations
		previousList := all(previous)
		maps.DeleteFunc(model, func(_, r Revocation) bool { return r.Until != 0 && r.Until+5 <= now })
		key := Revocation{ID: fmt.Sprint(chance.IntN(40)), IsToken: chance.IntN(2) == 0}
		old, exists := model[key]
		if chance.IntN(3) == 0 {
			delete(model, key)
			if code := changeRevocations(m, ChangeRevocations{Now: now, Delete: &key}); (code == "") != exists {
				t.Fatalf("at %d: deleting %v: got %q, exists: %v", now, key, code, exists)
			}
			continue
		}
		r := Revocation{key.ID, key.IsToken, 1 + chance.Int64N(now), min(1, chance.Int64N(4)) * (now + chance.Int64N(200))}
		added := r
		changeRevocations(m, ChangeRevocations{Now: now, Add: []Revocation{added}})
		if r.Before = max(r.Before, old.Before); exists && r.Until != 0 && (old.Until == 0 || old.Until > r.Until) {
			r.Until = old.Until
		}
		if model[key] = r; now%50 == 0 {
			m = restoredFromSnapshot(t, m)
		}
		got := all(m.Current().Revocations)
		if len(got) != len(model) || slices.ContainsFunc(got, func(r Revocation) bool { return model[Revocation{ID: r.ID, IsToken: r.IsToken}] != r }) {
			t.Fatalf("at %d: got %v, want %v", now, got, model)
		}
		for _, set := range []*Revocations{previous, m.Current().Revocations} {
			if found, ok := set.FindAfterAdding(added, time.Unix(now, 0)); !ok || found != r {
				t.Fatalf("at %d: after adding %v: got %v and %v, want %v", now, added, found, ok, r)
			}
		}
		if !slices.Equal(all(previous), previousList) {
			t.Fatalf("at %d: the previous version has changed", now)
		}
	}
}

func restoredFromSnapshot(t *testing.T, m *StateMachine) *StateMachine {
	t.Helper()
	var text bytes.Buffer
	if err := (&Snapshot{m.Current()}).Persist(&text); err != nil || !strings.HasPrefix(text.String(), fmt.Sprintf(`{"version":%d`, previousVersion)) {
		t.Fatalf("got %s and %v, want version %d", &text, err, previousVersion)
	}
	m = NewStateMachine()
	if err := m.Restore(&text, ""); err != nil {
		t.Fatal(err)
	}
	return m
}

func TestAFullSetOfRevocationsAcceptsOnlyUpdatesUntilSomeExpire(t *testing.T) {
	m := restoredFromSnapshot(t, NewStateMachine())
	add := func(now int64, list ...Revocation) protocol.Code {
		return changeRevocations(m, ChangeRevocations{Now: now, Add: list})
	}
	add(1, Revocation{ID: "ann", Before: 1, Until: 10})
	m.Current().Revocations.bytes = maxRevocationBytes
	bob := Revocation{ID: "bob", Before: 2}
	got := []protocol.Code{add(2, Revocation{ID: "ann", Before: 2}, bob), add(3, Revocation{ID: "ann", Before: 3, Until: 10}), add(14, bob), add(15, bob)}
	if want := []protocol.Code{protocol.Conflict, "", protocol.Conflict, ""}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
