package docs

import (
	"fmt"
	"slices"
	"strings"
)

// A part is a section of the guide, with its subsections, as an alias shows it.
type part struct {
	heading string // in the alias, where it determines the anchor
	source  string // PAGE#ANCHOR; "" for only the heading
}

// aliases are the page names of earlier releases. Each shows the sections that hold its subject, and its first heading
// is its title. A redirect could not keep the anchors working, because browsers do not send them.
var aliases = map[string][]part{
	"capacity":          {{"Adding capacity", "sizing#adding-capacity"}},
	"chat":              {{"Team chat", "examples#team-chat"}},
	"close-codes":       {{"WebSocket close codes", "errors#websocket-close-codes"}},
	"customer-webhooks": {{"Webhooks for your customers", "examples#webhooks-for-your-customers"}},
	"dashboard":         {{"Public dashboard", "examples#public-dashboard"}},
	"from-pusher":       {{"Moving from Pusher, Soketi or Reverb", "pusher#moving-from-pusher-soketi-or-reverb"}},
	"laravel":           {{"Laravel", "pusher#laravel"}},
	"proof":             {{"Proof", "guarantees#proof"}},
	"recipes":           {{"Recipes", "examples#recipes"}},
	"event-types": {
		{"Topics and event types", ""},
		{"Topics", "publishing#topics"},
		{"Types", "publishing#types"},
		{"Payloads", "publishing#payloads"},
		{"All fields of an event", "publishing#all-fields-of-an-event"},
	},
	"moving": {
		{"Moving to pushd", "comparison#moving-to-pushd"},
		{"From Pusher, Ably or Socket.IO", "comparison#moving-from-pusher-ably-or-socketio"},
		{"From Centrifugo", "comparison#moving-from-centrifugo"},
		{"From Nchan", "comparison#moving-from-nchan"},
		{"From Mercure", "comparison#moving-from-mercure"},
		{"From NATS JetStream", "comparison#moving-from-nats-jetstream"},
		{"From Svix", "comparison#moving-from-svix"},
	},
	"edge-cases": {
		{"Edge cases", ""},
		{"Publishing", "publishing#retries-and-deduplication"},
		{"Batches", "publishing#batches"},
		{"End a topic", "publishing#end-a-topic"},
		{"CloudEvents", "publishing#cloudevents"},
		{"Cursors", "reading#limits-of-cursors"},
		{"Gaps", "reading#precision-of-gaps"},
		{"Polls", "reading#polls"},
		{"Without a quorum", "troubleshooting#without-a-quorum"},
		{"Retention and deletion", "history#policies-in-detail"},
		{"Presence", "presence#how-changes-are-reported"},
		{"Webhooks", ""},
		{"Registration", "webhooks#registration-in-detail"},
		{"Delivery", "webhooks#delivery-in-detail"},
		{"Circuit breaker", "webhooks#circuit-breaker"},
		{"Dead letters", "webhooks#dead-letters-in-detail"},
		{"Inbound webhooks", "sources#what-is-stored"},
		{"Workers", "workers#under-overload-and-failover"},
		{"Web Push", "web-push#deferred-messages"},
		{"Authentication", "auth#tokens-and-revocations-in-detail"},
		{"The secret file", "auth#the-secret-file"},
		{"JavaScript client", "javascript#behavior-in-detail"},
		{"Go client", "go-client#failover-and-errors"},
		{"Outbox", "outbox#database-urls"},
		{"Pusher", "pusher#timing-and-partial-failures"},
		{"Names and native events", "pusher#names-and-native-events"},
		{"Addresses", "deploy#address-detection"},
		{"Probes", "limits#probes"},
		{"Clocks", "troubleshooting#the-clusters-time-is-unknown-or-wrong"},
		{"Full disks", "troubleshooting#as-free-space-runs-out"},
		{"Erasure", "erasing#deleted-events-on-disk"},
		{"During a split", "sizing#failures-and-changes-during-a-split"},
		{"Backups", "backup#backups-and-restores-in-detail"},
		{"No replica has every event", "troubleshooting#no-replica-has-every-event"},
		{"Two clusters", "troubleshooting#a-nodes-data-belongs-to-another-cluster"},
	},
}

// assemble returns the Markdown of an alias.
func assemble(parts []part) string {
	var b strings.Builder
	for i, p := range parts {
		level := min(i+1, 2)
		fmt.Fprintf(&b, "%s %s\n\n", strings.Repeat("#", level), p.heading)
		tree := sectionTree(p.source)
		for j, s := range tree {
			if j == 0 {
				fmt.Fprintf(&b, "Part of [%s](%s.md#%s).\n", s.Title, s.Page, s.Anchor)
			} else {
				fmt.Fprintf(&b, "%s %s\n", strings.Repeat("#", level+s.level-tree[0].level), s.Heading)
			}
			fmt.Fprintln(&b, strings.ReplaceAll(strings.Join(s.lines, "\n"), "](#", "]("+s.Page+".md#"))
		}
	}
	return b.String()
}

// sectionTree returns the section at PAGE#ANCHOR followed by its subsections, or nil.
func sectionTree(source string) []section {
	all := sections()
	first := slices.IndexFunc(all, func(s section) bool { return s.Page+"#"+s.Anchor == source })
	if first < 0 {
		return nil
	}
	end := first + 1
	for end < len(all) && all[end].level > all[first].level {
		end++
	}
	return all[first:end]
}
