package retention

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pushd/pushd/protocol"
)

func policiesOf(patterns ...string) (list []protocol.Policy) {
	for _, pattern := range slices.SortedFunc(slices.Values(patterns), Compare) {
		list = append(list, protocol.Policy{Pattern: pattern})
	}
	return list
}

func TestOnlyAPolicyThatWinsOnSomeTopicIsAnOverride(t *testing.T) {
	for _, c := range []struct{ name, pattern, existing, want string }{
		{"more wildcards", "t.umbrella.**", "t.*.orders.*", "[{t.*.orders.* t.umbrella.orders.*}]"},
		{"two of them", "t.acme.**", "t.*.streams.** t.*.orders.*", "[{t.*.orders.* t.acme.orders.*} {t.*.streams.** t.acme.streams.**}]"},
		{"a tie", "a.*", "*.b", "[{*.b a.b}]"},
		{"narrower ones", "t.acme.**", "t.acme.orders.* t.acme.a", "[{t.acme.a t.acme.a} {t.acme.orders.* t.acme.orders.*}]"},
		{"wider ones", "t.acme.**", "t.** ** t.*.**", "[]"},
		{"unrelated ones", "t.acme.**", "t.globex.orders.* u.*.orders.* $t.*.a.b", "[]"},
		{"its own", "t.acme.**", "t.acme.**", "[]"},
		{"one that it overrides", "t.*.orders.*", "t.umbrella.**", "[]"},
		{"after the remedy", "t.umbrella.**", "t.*.orders.* t.umbrella.orders.*", "[{t.umbrella.orders.* t.umbrella.orders.*}]"},
	} {
		if got := fmt.Sprint(Overrides(policiesOf(strings.Fields(c.existing)...), c.pattern)); got != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}

// namesOf returns all names of up to two inner segments and a last one.
func namesOf(inner, last []string) (names []string) {
	prefixes := []string{""}
	for i := 0; i < len(prefixes); i++ {
		for _, segment := range last {
			names = append(names, prefixes[i]+segment)
		}
		for _, segment := range inner {
			if strings.Count(prefixes[i], ".") < 2 {
				prefixes = append(prefixes, prefixes[i]+segment+".")
			}
		}
	}
	return names
}

func TestAnIntersectionHasTheCommonTopicsAndPrecedesBothPatterns(t *testing.T) {
	patterns, topics := namesOf([]string{"a", "b", "*"}, []string{"a", "b", "*", "**"}), namesOf([]string{"a", "b", "c"}, []string{"a", "b", "c", "c.c"})
	for _, a := range patterns {
		for _, b := range patterns {
			common := intersect(a, b)
			if common != "" && (Compare(common, a) > 0 || Compare(common, b) > 0) {
				t.Fatalf("%s and %s: got %s, which does not take precedence", a, b, common)
			}
			for _, topic := range topics {
				if got, want := common != "" && covers(common, topic), covers(a, topic) && covers(b, topic); got != want {
					t.Fatalf("%s and %s: got %q, which covers %s: %v, want %v", a, b, common, topic, got, want)
				}
			}
		}
	}
}
