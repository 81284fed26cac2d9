package catalog_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/protocol"
)

func TestTheTrieAndEditsAgreeWithThePolicyList(t *testing.T) {
	chance := rand.New(rand.NewPCG(1, 2))
	name := func(segments ...string) string {
		parts := make([]string, 1+chance.IntN(3))
		for i := range parts {
			parts[i] = segments[chance.IntN(len(segments))]
		}
		return []string{"", "", "$presence."}[chance.IntN(3)] + strings.Join(parts, ".")
	}
	m, copied := catalog.NewStateMachine(), &catalog.Catalog{}
	for i := range uint64(500) {
		m.Apply(0, catalog.PutPolicy{Policy: protocol.Policy{Pattern: name("a", "b", "*", "**"), MaxEvents: i % 2 * (1e6 + i)}}.Encode())
		for range 3 {
			m.Apply(0, catalog.DeletePolicy{Pattern: name("a", "b", "*", "**")}.Encode())
		}
		c := m.Current()
		if copied = copied.EditPolicies(copied.PolicyEdits(c), &catalog.Catalog{}); !slices.Equal(copied.Policies, c.Policies) {
			t.Fatalf("edits gave %v, want %v", copied.Policies, c.Policies)
		}
		topic := name("a", "b", "c")
		got := c.RuleAs(topic, true)
		if want := (&catalog.Catalog{Policies: c.Policies}).RuleAs(topic, true); got != want {
			t.Fatalf("%s: got %+v, want %+v", topic, got, want)
		}
	}
}

func TestAPolicyReplacesOnlyTheOneThatItWasResolvedAgainst(t *testing.T) {
	m := catalog.NewStateMachine()
	none, first, second := protocol.Policy{}, protocol.Policy{Pattern: "a", MaxEvents: 1}, protocol.Policy{Pattern: "a", MaxEvents: 2}
	for i, step := range []struct{ put, replaces, want protocol.Policy }{{first, none, first}, {second, none, first}, {second, first, second}, {second, first, second}} {
		entry := catalog.PutPolicy{Policy: step.put, Replaces: &step.replaces}.Encode()
		err, _ := m.Apply(uint64(i+1), entry).(error)
		if got, _ := m.Current().Policy("a"); got != step.want || (err == nil) != (step.put == step.want) || !strings.HasPrefix(string(entry), `{"version":5,`) {
			t.Errorf("%s: got %+v and %v, want %+v", entry, got, err, step.want)
		}
	}
}

func BenchmarkPolicyLookup(b *testing.B) {
	for _, n := range []int{10, 9999} {
		var edits []catalog.PolicyEdit
		for i := range n {
			edits = append(edits, catalog.PolicyEdit{Policy: protocol.Policy{Pattern: fmt.Sprintf("tenant.%d.**", i)}})
		}
		c := new(catalog.Catalog).EditPolicies(edits, &catalog.Catalog{})
		b.Run(fmt.Sprint(n, " policies"), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				c.Rule("tenant.9.orders")
			}
		})
	}
}
