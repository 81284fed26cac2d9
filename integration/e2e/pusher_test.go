package e2e

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"github.com/gobwas/ws"

	"github.com/pushd/pushd/cmd/pushd/node"
	"github.com/pushd/pushd/edge/pusher"
	"github.com/pushd/pushd/integration/internal/harness"
)

// pusherNodes is one app on three full nodes and, last, an edge node.
type pusherNodes []pusherApp

// The nodes run in this process, so that the race detector sees them. Each subtest has its own app.
func TestPusherProtocolAcrossNodes(t *testing.T) {
	t.Parallel()
	cases := []struct {
		app pusher.App
		run func(*testing.T, pusherNodes)
	}{
		{pusher.App{ID: "webhooks", SubscriptionCount: true}, pusherWebhooks},
		{pusher.App{ID: "users"}, pusherUsers},
		{pusher.App{ID: "terminate"}, pusherTerminatesMembers},
		{pusher.App{ID: "ids"}, pusherUserIDs},
		{pusher.App{ID: "shapes"}, pusherRequestShapes},
		{pusher.App{ID: "ended"}, pusherEndedChannel},
		{pusher.App{ID: "ended-ephemeral", Ephemeral: true}, pusherEndedChannel},
		{pusher.App{ID: "command"}, pusherWebhookCommand},
		{pusher.App{ID: "counts", SubscriptionCount: true}, pusherCounts},
		{pusher.App{ID: "encrypted", SubscriptionCount: true}, pusherEncryptedCounts},
		{pusher.App{ID: "triggers"}, pusherTriggers},
		{pusher.App{ID: "slow"}, pusherSlowSender},
		{pusher.App{ID: "presence"}, pusherPresence},
		{pusher.App{ID: "cache", Ephemeral: true}, pusherCache},
		{pusher.App{ID: "recovery"}, pusherRecovery},
		{pusher.App{ID: "messages"}, pusherBadMessages},
		{pusher.App{ID: "requests"}, pusherBadRequests},
		{pusher.App{ID: "strict", NoClientEvents: true, MaxConnections: 1, Origins: []string{"https://*.example.com"}}, pusherHandshakes},
	}
	apps := []pusher.App{{ID: "other"}, {ID: "disabled", Disabled: true}}
	for _, c := range cases {
		apps = append(apps, c.app)
	}
	nodes := startPusherNodes(t, apps)
	for _, c := range cases {
		t.Run(c.app.ID, func(t *testing.T) {
			t.Parallel()
			var on pusherNodes
			for _, p := range nodes {
				on = append(on, pusherApp{t, c.app.ID, &harness.Process{T: t, Name: p.Name, Client: p.Client, Stderr: p.Stderr, Refusals: p.Refusals}})
			}
			c.run(t, on)
		})
	}
}

func startPusherNodes(t *testing.T, apps []pusher.App) (nodes []*harness.Process) {
	for i := range apps {
		apps[i].Key, apps[i].Secret = apps[i].ID+"-key", apps[i].ID+"-secret"
	}
	var join []string
	for i, role := range []string{"full", "full", "full", "edge"} {
		p := &harness.Process{T: t, Name: fmt.Sprint("n", i+1), Client: harness.FreeAddr(t), Stderr: &harness.TailBuffer{}, Refusals: &harness.TailBuffer{}}
		t.Cleanup(p.End)
		n, err := node.Start(context.Background(), node.Config{
			NodeName: p.Name, Role: role, DataDir: t.TempDir(), ClientAddr: p.Client, PeerAddr: harness.FreeAddr(t), GossipAddr: harness.FreeAddr(t), Join: join,
			PusherApps: apps, InsecureNoAuth: true, WebhookAllowHTTP: true, WebhookAllowPrivate: true, Limits: node.Limits{EventBytes: 100_000}, Partitions: 1,
			Log: slog.New(slog.NewTextHandler(p.Stderr, nil)),
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { n.Stop(t.Context()) })
		p.WaitReady()
		nodes, join = append(nodes, p), append(join, n.GossipAddr())
	}
	for _, p := range nodes {
		p.WaitReplicas(3)
	}
	return nodes
}

func (a pusherApp) wantNative(path, want string) {
	a.t.Helper()
	a.node.Wait(want, func() error {
		if got, _ := a.node.Get(path); !fitsEllipses(strings.TrimSpace(string(got)), want) {
			return fmt.Errorf("%s: got %s", path, got)
		}
		return nil
	})
}

func pusherTriggers(t *testing.T, on pusherNodes) {
	const channel, topic = "private-a;b..c", "pusher.triggers.private-a~3Bb~2E.c"
	stranger := pusherApp{t, "other", on[0].node}.connect(channel)
	var sockets []*pusherSocket
	for _, i := range []int{0, 1, 2, 3, 3, 3, 3, 3} { // own and shared readers
		sockets = append(sockets, on[i].connect(channel, channel))
	}
	for i, sender := range sockets {
		on[i%4].trigger(channel, fmt.Sprintf(`{"n": %d}`, i), sender.socketID)
	}
	on[1].node.Store(topic, "forged", "Pushd-Event-Type", "pusher_internal:member_added")
	on[1].node.Store(topic, "native")
	for i, s := range sockets {
		for n := range sockets {
			if n != i {
				s.expect(fmt.Sprintf(`e %s {"n": %d}`, channel, n))
			}
		}
		s.expect("message " + channel + " native")
	}
	stranger.ping()
	on[2].wantNative("/v1/topics/"+topic+"/events", `…"type":"e","content_type":"application/json"…`)
	on[2].wantNative("/v1/policies/pusher.triggers.**", `…"max_age":"30m…`)
	on[2].wantNative("/v1/pusher/apps", `…"key":"triggers-key","max_connections":0,"origins":[],"stats":{"connections":8,"subscriptions":8,"triggered":8,…`)
	sockets[0].unsubscribe(channel)
	on[3].want("/connections", "", `200 {"connections":8}`)
	on[0].want("/channels?filter_by_prefix=private-a;", "", `200 {"channels":{"`+channel+`":{}}}`)
	on[0].want("/channels?filter_by_prefix=x", "", `200 {"channels":{}}`)
	on[0].want("/channels/"+channel+"?info=subscription_count", "", `200 {"occupied":true,"subscription_count":7}`)
	on[0].want("/events", `{"name":"e","data":"","channels":["x","x"],"info":"user_count,subscription_count"}`, `200 {"channels":{"x":{"subscription_count":0}}}`)
	on[0].want("/batch_events", `{"batch":[{"name":"e","data":"1","channel":"x"},{"name":"e","data":"2","channel":"`+channel+`","info":"subscription_count"}]}`, `200 {"batch":[{},{"subscription_count":7}]}`)
	sockets[1].expect("e " + channel + " 2")
	sockets[0].ping()
}

// The sockets fill, so their subscriptions leave the shared reader between excluded events.
func pusherSlowSender(t *testing.T, on pusherNodes) {
	if testing.Short() {
		t.Skip("decodes 14 MB of JSON")
	}
	sockets := []*pusherSocket{on[1].connect("c"), on[1].connect("c"), on[1].connect("c")}
	filler := strings.Repeat("x", 80_000)
	for n := range 90 {
		on[0].trigger("c", fmt.Sprint(n, filler), sockets[n%3].socketID)
	}
	for i, s := range sockets {
		for n := range 90 {
			if n%3 != i {
				s.expect(fmt.Sprint("e c ", n, filler))
			}
		}
		s.ping()
	}
}

func pusherPresence(_ *testing.T, on pusherNodes) {
	info := `"` + strings.Repeat("i", 4094) + `"`
	ann := on[0].connect().subscribe("presence-r", `{"user_id": 7}`)
	ann.expect(`subscription_succeeded presence-r {"presence":{"ids":["7"],"hash":{"7":null},"count":1}}`)
	var tabs []*pusherSocket
	for _, a := range on[2:] {
		a.wantNative("/v1/topics/pusher.presence.presence-r/presence", `…"id":"7"…`)
		tab := a.connect()
		for range 2 {
			tab.subscribe("presence-r", `{"user_id":"bob","user_info":`+info+`}`).expect(`subscription_succeeded presence-r {"presence":{"ids":["7","bob"],…"count":2}}`)
		}
		tabs = append(tabs, tab)
	}
	ann.expect(`member_added presence-r {"user_id":"bob","user_info":` + info + `}`)
	on[1].want("/channels/presence-r/users", "", `200 {"users":[{"id":"7"},{"id":"bob"}]}`)
	on[1].want("/channels?filter_by_prefix=presence-&info=user_count,subscription_count", "", `200 {"channels":{"presence-r":{"subscription_count":3,"user_count":2}}}`)
	for n := range 50 {
		ann.send(`{"event":"client-n","channel":"presence-r","data":{"n":%d}}`, n)
	}
	on[0].wantNative("/v1/topics/pusher.presence.presence-r/presence", `…"connections":2…`)
	for _, tab := range tabs {
		for n := range 50 {
			tab.expect(fmt.Sprintf(`client-n presence-r {"n":%d} 7`, n))
		}
		ann.ping()
		tab.unsubscribe("presence-r")
	}
	ann.expect(`member_removed presence-r {"user_id":"bob"}`)
	for n := 1; n <= 120; n++ { // more than a page of native presence
		on[3].connect().subscribe("presence-big", fmt.Sprintf(`{"user_id":%d}`, n)).expect(fmt.Sprintf(`subscription_succeeded …"%d":null…"count":%[1]d}}`, n))
	}
}

func pusherCache(_ *testing.T, on pusherNodes) {
	for i, channel := range []string{"cache-a", "private-cache-a", "private-encrypted-cache-a"} {
		first := on[i+1].connect(channel)
		first.expect("cache_miss " + channel + " {}")
		on[3].want("/channels/"+channel+"?info=cache", "", `200 {"cache":null,"occupied":true}`)
		on[0].trigger(channel, "old", "")
		on[0].trigger(channel, "new", "")
		first.expect("e … old", "e … new")
		second := on[3].connect(channel)
		on[3].want("/channels/"+channel+"?info=cache", "", `200 {"cache":{"data":"new","ttl":1…},"occupied":true}`)
		on[0].trigger(channel, "live", "")
		second.expect("e … new", "e … live")
	}
	on[0].trigger("presence-cache-a", "state", "")
	on[3].connect().subscribe("presence-cache-a", `{"user_id":1}`).expect(`subscription_succeeded …"count":1}}`, "e … state")
	plain := on[3].connect("no-cache-a")
	on[0].trigger("no-cache-a", "ephemeral", "")
	plain.expect("e no-cache-a ephemeral")
	on[0].wantNative("/v1/topics/pusher.cache.no-cache-a/events", `…"events":[]…`)
}

func pusherUsers(_ *testing.T, on pusherNodes) {
	const bob = "bøb *#~."
	ann := on[0].connect().signIn(`{"id":"ann","watchlist":["` + bob + `"` + strings.Repeat(`,9`, 100) + `]}`)
	ann.expect(`signin_success {"user_data":"{\"id\":\"ann\"…`, "error 4302…", `watchlist_events {"events":[{"name":"offline","user_ids":["`+bob+`","9"]}]}`)
	ann.subscribe("#server-to-user-"+bob, "").expect("error 4009…", `subscription_error …"status":403}`)
	ann.signIn(`{"id":"eve"}`).expect("error 4009…signed in as…")
	tabs := []*pusherSocket{on[1].connect(), on[3].connect()}
	for _, tab := range tabs {
		tab.signIn(`{"id":"`+bob+`","user_info":1}`).subscribe("#server-to-user-"+bob, "").subscribe("presence-r", "")
		tab.expect("signin_success …", "subscription_succeeded …", `subscription_succeeded presence-r …"hash":{"`+bob+`":1}…`)
	}
	ann.expect(`watchlist_events {"events":[{"name":"online","user_ids":["` + bob + `"]}]}`)
	on[2].trigger("#server-to-user-"+bob, "hi", "")
	for _, tab := range tabs {
		tab.expect("e #server-to-user-" + bob + " hi")
	}
	on[2].want("/users/"+bob+"/terminate_connections", "{}", "200 {}")
	for _, tab := range tabs {
		tab.expect("error 4009…", "close 4009")
	}
	ann.expect(`watchlist_events {"events":[{"name":"offline","user_ids":["` + bob + `"]}]}`)
}

// Laravel applications identify users by presence channels and do not sign in.
func pusherTerminatesMembers(_ *testing.T, on pusherNodes) {
	join := func(s *pusherSocket, id int, channels ...string) *pusherSocket {
		for _, channel := range channels {
			s.subscribe(channel, fmt.Sprintf(`{"user_id":%d}`, id)).expect("subscription_succeeded …")
		}
		return s
	}
	signedIn := func(id string) *pusherSocket {
		s := on[1].connect().signIn(`{"id":"` + id + `"}`)
		s.expect("signin_success …")
		return s
	}
	member, former, user := join(on[3].connect(), 7, "presence-a", "presence-b"), join(on[3].connect(), 7, "presence-a"), join(signedIn("7"), 7, "presence-a")
	for _, s := range []*pusherSocket{member, former, user} {
		s.unsubscribe("presence-a")
	}
	kept := []*pusherSocket{former, join(on[3].connect(), 8, "presence-c"), join(signedIn("ann"), 7, "presence-d")}
	on[0].want("/users/7/terminate_connections", "{}", "200 {}")
	member.expect("error 4009…", "close 4009")
	user.expect("error 4009…", "close 4009")
	for _, s := range kept {
		s.ping()
	}
}

func pusherCounts(_ *testing.T, on pusherNodes) {
	want := func(s *pusherSocket, n int) {
		s.await("subscription_count …", fmt.Sprintf(`subscription_count c {"subscription_count":%d}`, n))
	}
	first := on[0].connect("c")
	want(first, 1)
	second := on[3].connect("c")
	want(first, 2)
	want(second, 2)
	second.unsubscribe("c")
	want(first, 1)
	for i := range 100 {
		on[i%4].connect("c")
	}
	want(first, 101)
	want(on[0].connect("c"), 102) // after the interval of large channels
}

func pusherRecovery(_ *testing.T, on pusherNodes) {
	resume := func(a pusherApp, channel, cursor, earlier string) *pusherSocket {
		return a.connect().send(`{"event":"pusher:subscribe","data":{"channel":%q,"pushd":{"after":%q,"sockets":[%q]}}}`, channel, cursor, earlier)
	}
	on[0].trigger("c", "before", "")
	on[0].trigger("d", "history", "")
	first := resume(on[1], "c", "", "")
	cursor := strings.Split(first.expect(`next c {"cursor":"…"}`), `"`)[3]
	first.expect("subscription_succeeded c {}")
	on[0].trigger("c", "own", first.socketID)
	on[0].trigger("c", "missed", "")
	resume(on[3], "c", cursor, first.socketID).expect("next …", "subscription_succeeded c {}", "next …", "skipped c {}", "next …", "e c missed")
	for _, forged := range []string{cursor, "earliest", "-1"} {
		s := resume(on[3], "d", forged, "")
		s.expect("subscription_succeeded d {}", "next …", `gap d {"reason":"bad_cursor"}`)
		on[0].trigger("d", forged, "")
		s.expect("next …", "e d "+forged)
	}
	resume(on[3], "private-c", cursor, "").expect("error 4009…")
	on[0].node.Put("/v1/policies/pusher.recovery.c", `{"max_events":1}`)
	on[0].trigger("c", "kept", "")
	on[0].wantNative("/v1/topics/pusher.recovery.c", `…"first_offset":4…`)
	resume(on[0], "c", cursor, "").expect("next …", "subscription_succeeded c {}", "next …", `gap c …"from":2,"to":3…`, "next …", "e c kept")
}

func pusherWebhooks(t *testing.T, on pusherNodes) {
	r := harness.NewReceiver(t, func(int, harness.Delivery) int { return http.StatusOK })
	register := func(topic string) int {
		status, _ := on[3].node.Ask(http.MethodPost, "/v1/webhooks", fmt.Sprintf(`{"url":%q,"topics":[%q],"format":"pusher","ordering":"ordered"}`, r.Server.URL, topic))
		return status
	}
	early := on[1].connect("early")
	for topic, want := range map[string]int{"pusher.webhooks.**": 400, "$pusher.**": 400, "$pusher.nobody.**": 400, "$pusher.webhooks.c": 400, "$pusher.webhooks.**": 201} {
		if got := register(topic); got != want {
			t.Fatalf("webhook for %s: got %d, want %d", topic, got, want)
		}
	}
	seen := 0
	want := func(events ...string) {
		t.Helper()
		got := harness.WithoutRepeats(r.Wait(events[0], func(got []harness.Delivery) bool { return len(harness.WithoutRepeats(got)) >= seen+len(events) }))[seen:]
		for i, event := range events {
			h, body := got[i].Header, got[i].Body
			if !fitsEllipses(body, `{"events":[{"channel":`+event+`}],"time_ms":1…}`) || h.Get("X-Pusher-Signature") != on[0].sign(body) || h.Get("X-Pusher-Key") != "webhooks-key" {
				t.Fatalf("got %s with %v, want %s, signed", body, h, event)
			}
		}
		seen += len(events)
	}
	want(`"early","name":"channel_occupied"`, `"early","name":"subscription_count","subscription_count":1`)
	s := on[3].connect("early")
	want(`"early","name":"subscription_count","subscription_count":2`)
	_ = early.conn.Close()
	want(`"early","name":"subscription_count","subscription_count":1`)
	s.subscribe("presence-a,b", `{"user_id":7}`)
	want(`"presence-a,b","name":"channel_occupied"`, `"presence-a,b","name":"member_added","user_id":"7"`)
	s.send(`{"event":"client-x","channel":"presence-a,b","data":[1]}`)
	want(`"presence-a,b","data":"[1]","event":"client-x","name":"client_event","socket_id":"` + s.socketID + `","user_id":"7"`)
	s.send(`{"event":"pusher:unsubscribe","data":{"channel":"presence-a,b"}}`)
	want(`"presence-a,b","name":"member_removed","user_id":"7"`, `"presence-a,b","name":"channel_vacated"`)
	_ = s.conn.Close()
	want(`"early","name":"channel_vacated"`)
	on[3].connect("cache-a")
	r.Wait("a cache miss", func(got []harness.Delivery) bool {
		return strings.Contains(fmt.Sprint(got), `"cache-a","name":"cache_miss"`)
	})
}

func pusherBadMessages(_ *testing.T, on pusherNodes) {
	s, other := on[3].connect("open", "private-a"), on[3].connect()
	for message, want := range map[string]string{
		`{"event":`:                    "4200…line 1…",
		`[]`:                           "4200…",
		`null`:                         "4200…event…",
		`{"event":"pusher:subscribe"}`: "4200…data of pusher:subscribe…",
		`{"event":"pusher:signin","data":{"auth":"messages-key:00","user_data":"{}"}}`: "4009…invalid signature…",
		`{"event":"news","channel":"private-a"}`:                                       "4301…client-…",
		`{"event":"client-x","channel":"open"}`:                                        "4301…private or presence…",
		`{"event":"client-x","channel":"private-b"}`:                                   "4301…subscribe to…",
	} {
		s.send("%s", message).expect("error " + want)
	}
	s.send(`{"event":"client-x","channel":"private-a","data":"%0100001d"}`, 0).expect("error 4301…100001 bytes…")
	for _, c := range [][3]string{
		{"a.*", "", "not allowed"},
		{strings.Repeat("a", 201), "", "201 bytes"},
		{"presence-a", "", "user_id"},
		{"presence-a", `{"user_id":{}}`, "user_id"},
		{"presence-a", fmt.Sprintf(`{"user_id":1,"user_info":"%04095d"}`, 0), "4097 bytes"},
		{"#server-to-user-", "", "user ID"},
	} {
		s.subscribe(c[0], c[1]).expect("error 4009…"+c[2]+"…", "subscription_error "+c[0]+` …"status":400}`)
	}
	for _, channel := range []string{"private-b", "presence-b"} {
		for _, auth := range []string{"", other.auth(":" + channel), s.auth(":private-a"), s.auth(`:presence-b`)} {
			s.send(`{"event":"pusher:subscribe","data":{"channel":%q,"auth":%q,"channel_data":"{\"user_id\":1}"}}`, channel, auth)
			s.expect("error 4009…", `subscription_error `+channel+` {"type":"AuthError"…"status":401}`)
		}
	}
	for n := range 128 {
		other.subscribe(fmt.Sprint(n), "").expect("subscription_succeeded …")
	}
	other.subscribe("more", "").expect("error 4009…(--max-subscriptions); unsubscribe…", "subscription_error …LimitReached…")
	for range 1000 {
		s.send(`{"event":"client-x","channel":"private-a"}`)
	}
	s.expect("error 4301…rate limit…")
	s.send("%0300000d", 0).await("error 4301…rate limit…", "error 4301…--max-event-bytes…")
	s.expect("close 1009")
	other.ping()
}

func pusherBadRequests(t *testing.T, on pusherNodes) {
	s := on[0].connect("c")
	const good = `{"name":"e","channel":"c","data":"x"}`
	for _, c := range [][3]string{
		{"/events", `{"name":`, "400 …line 1…"},
		{"/events", `{"channel":"c","data":"x"}`, "400 …name…required…"},
		{"/events", `{"name":"e","channel":"c"}`, "400 …data…required…"},
		{"/events", `{"name":"e","data":"x"}`, "400 …channels…required…"},
		{"/events", `{"name":"pusher:error","channel":"c","data":"x"}`, "400 …reserved…"},
		{"/events", `{"name":"e","channels":["c","a b"],"data":"x"}`, "400 …not allowed…"},
		{"/events", `{"name":"e","channel":"c","data":"x","socket_id":"1"}`, "400 …socket_id…"},
		{"/events", `{"name":"e","data":"x","channels":["c"` + strings.Repeat(`,"c"`, 100) + `]}`, "400 …101 channels…"},
		{"/events", fmt.Sprintf(`{"name":"e","channel":"c","data":"%0100001d"}`, 0), "413 …"},
		{"/batch_events", `{"batch":[` + good + `,{}]}`, "400 …batch[1]…"},
		{"/batch_events", `{"batch":[` + strings.Repeat(good+",", 1000) + good + `]}`, "400 …1001 events…"},
		{"/batch_events", `{"batch":[]}`, "200 {}"},
		{"/channels/c/users", "", "400 …presence…"},
		{"/channels/c?info=size", "", "400 …unknown attribute…"},
		{"/channels?info=user_count", "", "400 …filter_by_prefix…"},
	} {
		on[3].want(c[0], c[1], c[2])
	}
	pusherApp{t, "nobody", on[0].node}.want("/events", good, "401 …no app…")
	pusherApp{t, "disabled", on[0].node}.want("/events", good, "403 …disabled…")
	on[3].trigger("c", "first", "")
	s.expect("e c first")
	on[3].wantNative("/up", `{"health":"OK"}`)
}

func pusherHandshakes(t *testing.T, on pusherNodes) {
	from := func(origin string) ws.Dialer {
		return ws.Dialer{Header: ws.HandshakeHeaderHTTP{"Origin": {origin}}, Protocols: []string{"pusher-channels-protocol-7"}}
	}
	for _, c := range [][3]string{{"nobody", "protocol=7", "4001"}, {"disabled", "protocol=7", "4003"}, {"other", "protocol=8", "4007"}, {"other", "", "4008"}, {"strict", "protocol=7", "4009"}} {
		pusherApp{t, c[0], on[0].node}.dial(c[1], from("https://example.org")).expect("error "+c[2]+"…", "close "+c[2])
	}
	pusherApp{t, "other", on[0].node}.dial("protocol=7", from("https://example.org")).expect("connection_established …")
	s := on[0].dial("protocol=5", from("https://app.example.com"))
	if s.expect("connection_established …"); s.subprotocol != "pusher-channels-protocol-7" {
		t.Errorf("got subprotocol %q, want the offered one", s.subprotocol)
	}
	on[0].dial("protocol=7", ws.Dialer{}).expect("error 4100…max_connections…", "close 4100")
	on[1].connect("private-a").send(`{"event":"client-x","channel":"private-a"}`).expect("error 4301…disabled…")
}
