package docs

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestAliasesNameExistingSections(t *testing.T) {
	for name, parts := range aliases {
		if listed(name) {
			t.Errorf("got an alias that hides the page %s, want only one of them", name)
		}
		for _, p := range parts {
			if p.source != "" && sectionTree(p.source) == nil {
				t.Errorf("%s: got %s, want a section that exists", name, p.source)
			}
		}
	}
}

func TestReleasedAddressesKeepWorking(t *testing.T) {
	site := Handler()
	for name, anchors := range map[string]string{
		"capacity":          "split-partitions preconditions phases what-clients-see",
		"chat":              "team-chat",
		"customer-webhooks": "before-you-deploy",
		"dashboard":         "public-dashboard",
		"event-types":       "topics types payloads all-fields-of-an-event",
		"from-pusher":       "steps differences",
		"history":           "erase-an-event erase-a-user delete delete-by-pattern",
		"laravel":           "troubleshooting",
		"moving":            "from-pusher-ably-or-socketio from-centrifugo from-nchan from-mercure from-nats-jetstream from-svix",
		"operations":        "deleted-events-on-disk",
		"proof":             "simulation real-processes releases",
		"edge-cases": `publishing cloudevents cursors gaps polls without-a-quorum retention-and-deletion presence webhooks
			registration delivery dead-letters inbound-webhooks workers web-push authentication javascript-client go-client outbox
			pusher addresses probes clocks full-disks erasure during-a-split backups no-replica-has-every-event two-clusters`,
	} {
		if _, ok := Text(name); !ok {
			t.Errorf("%s: got no text for the terminal, want the page", name)
		}
		for _, path := range []string{"/docs/" + name, "/docs/" + name + ".md"} {
			w := httptest.NewRecorder()
			site.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
			for anchor := range strings.FieldsSeq(anchors) {
				if w.Code != http.StatusOK || !strings.Contains(w.Body.String(), ` id="`+anchor+`"`) {
					t.Errorf("%s: got %d without the anchor %s, want 200 with it", path, w.Code, anchor)
				}
			}
		}
	}
}

func TestAnAliasShowsOnlyItsSectionAndLinksToTheRest(t *testing.T) {
	text, _ := Text("laravel")
	for phrase, want := range map[string]bool{
		"BROADCAST_CONNECTION":       true,
		"\n## Troubleshooting\n":     true,
		"(pusher.md#laravel)":        true,
		"(pusher.md#configure-apps)": true,
		"Channels are topics":        false,
	} {
		if got := strings.Contains(text, phrase); got != want {
			t.Errorf("contains %q: got %v, want %v", phrase, got, want)
		}
	}
}
