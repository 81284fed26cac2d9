package wire

import (
	"encoding/json"
	"net/url"
	"slices"
	"testing"
)

// A name means the same in a URL and in JSON, and a canonical name means itself.
func FuzzOptionNames(f *testing.F) {
	for _, name := range []string{"type[]", "Types[10]", "header[a][0]", "headers.a.b[]", "header[a[0]]", "header.", "last-event-id", "_id", "id[", "filter"} {
		f.Add(name)
	}
	f.Fuzz(func(t *testing.T, name string) {
		text, _ := json.Marshal(map[string]string{name: "v"})
		for _, table := range []optionTable{readOptions, publishOptions} {
			fromURL, err := table.normalize(url.Values{name: {"v"}})
			o, _ := table.find(name)
			if o.name == "" || o.onlyList || o.takes == anyJSON || CheckJSON([]byte(`"`+name+`"`)) != nil {
				continue
			}
			fromJSON, _, errJSON := table.decode(text)
			if (err == nil) != (errJSON == nil) || err == nil && fromURL.Encode() != fromJSON.Encode() {
				t.Errorf("%q: got %v (%v) from a URL, but %v (%v) from JSON", name, fromURL, err, fromJSON, errJSON)
			}
			if again, err := table.normalize(fromURL); o.name != HeaderOption && (err != nil || again.Encode() != fromURL.Encode()) {
				t.Errorf("%q: got %v, then %v (%v)", name, fromURL, again, err)
			}
		}
	})
}

func TestCanonicalOptionsCostNoAllocation(t *testing.T) {
	params := url.Values{"topic": {"a", "b"}, "after": {"c"}, "type": {"t"}, "header.region": {"eu"}, "cacheBuster": {"1"}}
	if n := testing.AllocsPerRun(10, func() { _, _ = ReadOptions(params) }); n != 0 {
		t.Errorf("a read: got %v allocations, want none", n)
	}
	params = url.Values{"id": {"1"}, "type": {"t"}, "header.region": {"eu"}}
	if n := testing.AllocsPerRun(10, func() { _, _ = PublishOptions(params) }); n != 0 {
		t.Errorf("a publish: got %v allocations, want none", n)
	}
}

func TestTheCanonicalSpellingTakesPrecedence(t *testing.T) {
	o, err := ReadOptions(url.Values{"After": {"old"}, "after": {"new"}, "lastEventID": {"3"}, "lastEventId": {"2"}, "last_event_id": {"1"}})
	if err != nil || o.Get("after") != "new" || !slices.Equal(o["last_event_id"], []string{"1", "2", "3"}) {
		t.Errorf("got %v and %v, want the values new and 1 first", o, err)
	}
}
