package command

import (
	"reflect"
	"testing"
)

const (
	trimEntry   = "\x07\x0f\x00\x03\x02\x01a\x05\x03b.c\xac\x02"
	changeEntry = "\x07\x0e\x00\x03\x09\x00\x00\x01\x01w\x01\x02**"
)

func TestVersion7KeepsItsBytes(t *testing.T) {
	trim := Trim{Sequence: 3, Topics: []TrimmedTopic{{"a", 5}, {"b.c", 300}}}
	if got := string(trim.Encode()); got != trimEntry {
		t.Errorf("got the trim %q, want %q", got, trimEntry)
	}
	if c, err := Decode([]byte(trimEntry), nil); err != nil || !reflect.DeepEqual(c.Trim, trim) {
		t.Errorf("got %+v, %v, want %+v", c.Trim, err, trim)
	}
	change := PolicyChange{Sequence: 3, Revision: 9, Rules: RulesWithTrims, Holders: []Holder{{"w", []string{"**"}}}}
	if got := string(change.Encode()); got != changeEntry {
		t.Errorf("got the change %q, want %q", got, changeEntry)
	}
	if c, err := Decode([]byte(changeEntry), nil); err != nil || string(c.Policies.Encode()) != changeEntry {
		t.Errorf("got %+v, %v, want %+v", c.Policies, err, change)
	}
}

func TestVersion13KeepsItsBytes(t *testing.T) {
	const entry = "\x0d\x0e\x00\x03\x09\x00\x00\x00"
	change := PolicyChange{Sequence: 3, Revision: 9, Rules: RulesWithInheritance}
	if got := string(change.Encode()); got != entry {
		t.Errorf("got the change %q, want %q", got, entry)
	}
	if c, err := Decode([]byte(entry), nil); err != nil || !reflect.DeepEqual(c.Policies, change) {
		t.Errorf("got %+v, %v, want %+v", c.Policies, err, change)
	}
}

func FuzzTrim(f *testing.F) {
	f.Add([]byte(trimEntry))
	f.Add([]byte(changeEntry))
	f.Fuzz(func(t *testing.T, entry []byte) {
		c, err := Decode(entry, nil)
		if err != nil || c.Kind != TrimTopics {
			return
		}
		if again, err := Decode(c.Trim.Encode(), nil); err != nil || !reflect.DeepEqual(again.Trim, c.Trim) {
			t.Errorf("got %+v, %v, want %+v", again.Trim, err, c.Trim)
		}
	})
}
