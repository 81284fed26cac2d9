package auth

import (
	"testing"

	"github.com/pushd/pushd/protocol"
)

func TestNobodyMayDoEverything(t *testing.T) {
	var nobody *Principal // who asks where there is no authentication
	s, _ := protocol.ParseSelector("a.**")
	if !nobody.may(Admin, "$cluster") || nobody.RightsTo(s) != rightNames["*"]|Erase || nobody.Require(Publish, "a") != nil {
		t.Error("without authentication: got a refusal, want none")
	}
}

func TestSystemTopicsNeedAPatternOfTheirOwn(t *testing.T) {
	for _, c := range []struct {
		pattern, topic string
		want           bool
	}{
		{"**", "$cluster", false},
		{"*", "$cluster", false},
		{"$**", "$cluster", true},
		{"$**", "$presence.a.b", true},
		{"$**", "a", false},
		{"$presence.*", "$presence.a", true},
		{"$presence.*", "$presence.a.b", false},
	} {
		grants, err := parseGrants(map[string][]string{c.pattern: {"admin", "sub"}})
		if err != nil {
			t.Fatal(err)
		}
		p := &Principal{grants: grants}
		s, _ := protocol.ParseSelector(c.topic)
		if got, of := p.may(Admin, c.topic), p.RightsTo(s)&Subscribe != 0; got != c.want || of != c.want {
			t.Errorf("%s, for %s: got %v and %v, want %v", c.pattern, c.topic, got, of, c.want)
		}
	}
}

// manyGrants returns a principal with the maximum of patterns. The last one matches.
func manyGrants(t testing.TB) *Principal {
	p := &Principal{}
	for i := range maxGrants {
		pattern, err := protocol.ParseSelector("orders.region" + string(rune('a'+i%26)) + ".*")
		if err != nil {
			t.Fatal(err)
		}
		p.grants = append(p.grants, grant{pattern, Subscribe})
	}
	last, _ := protocol.ParseSelector("orders.last.**")
	p.grants[maxGrants-1] = grant{last, Publish}
	return p
}

func TestAskingForARightAllocatesNothing(t *testing.T) {
	p := manyGrants(t)
	if n := testing.AllocsPerRun(100, func() {
		if !p.may(Publish, "orders.last.a.b") || p.may(Publish, "orders.regiona.b") {
			t.Error("got the wrong answer")
		}
	}); n != 0 {
		t.Errorf("may: got %v allocations, want 0", n)
	}
}

func BenchmarkMay(b *testing.B) {
	p := manyGrants(b)
	b.ReportAllocs()
	for b.Loop() {
		p.may(Publish, "orders.last.a.b")
	}
}

func BenchmarkKnownToken(b *testing.B) {
	a := openTestAuth(b, Options{}, testSecret, "")
	text := token(b, ann(map[string][]string{"**": {"*"}}))
	b.ReportAllocs()
	for b.Loop() {
		if _, err := a.known(text); err != nil {
			b.Fatal(err)
		}
	}
}

func TestAnInvalidTopicIsCalledThatAndNotForbidden(t *testing.T) {
	for topic, want := range map[string]protocol.Code{"": protocol.BadTopic, "a..b": protocol.BadTopic, "a": protocol.Forbidden, "$a": protocol.Forbidden} {
		if err := new(Principal).Require(Publish, topic); protocol.CodeOf(err) != want {
			t.Errorf("topic %q: got %v, want code %s", topic, err, want)
		}
	}
}
