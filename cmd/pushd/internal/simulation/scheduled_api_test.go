package simulation

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

const schedulingSecret = "a secret for the tests of scheduled events"

// schedulingUser sends each request to the next node of a simulated cluster.
type schedulingUser struct {
	*sim
	token string
	turn  int
}

// asSchedulingUser runs a test as ann, who has every permission.
func asSchedulingUser(t *testing.T, test func(u *schedulingUser)) {
	inSim(t, func(t *testing.T, s *sim) {
		file := filepath.Join(s.dir, "auth.key")
		if err := os.WriteFile(file, []byte(schedulingSecret), 0o600); err != nil {
			t.Fatal(err)
		}
		s.partitions, s.adjust = 2, func(c *Config) { c.InsecureNoAuth, c.AuthHS256KeyFile = false, file }
		s.found()
		u := &schedulingUser{sim: s}
		u.become("ann")
		test(u)
	})
}

func (u *schedulingUser) become(sub string) {
	var err error
	spec := protocol.TokenSpec{Subject: sub, Lifetime: time.Hour, Cap: map[string][]string{"**": {"*"}, "$**": {"*"}}}
	if u.token, err = wire.SignToken([]byte(schedulingSecret), spec, time.Now()); err != nil {
		u.Fatal(err)
	}
}

// send sends "METHOD TARGET [BODY]" and returns the response's body. want is the status, and parts of that body.
func (u *schedulingUser) send(request, want string, headers ...string) string {
	u.Helper()
	method, rest, _ := strings.Cut(request, " ")
	target, content, _ := strings.Cut(rest, " ")
	up := u.up()
	u.turn++
	req, _ := http.NewRequest(method, u.node(up[u.turn%len(up)]).ClientURL()+target, strings.NewReader(content))
	req.Header.Set("Authorization", "Bearer "+u.token)
	for i := 0; i < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	resp, err := u.outsider().Do(req)
	if err != nil {
		u.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(resp.Body)
	status, parts, _ := strings.Cut(want, " ")
	ok := err == nil && fmt.Sprint(resp.StatusCode) == status
	for part := range strings.FieldsSeq(parts) {
		ok = ok && strings.Contains(string(body), part)
	}
	if !ok {
		u.Errorf("%s %v: got %d %s (%v), want %s", request, headers, resp.StatusCode, body, err, want)
	}
	return string(body)
}

func (u *schedulingUser) decode(body string, into any) {
	u.Helper()
	if err := json.Unmarshal([]byte(body), into); err != nil {
		u.Fatalf("%s: %v", body, err)
	}
}

// wantPublished checks the ids of a topic's events, once every node has those that are due.
func (u *schedulingUser) wantPublished(topic, want string) []wire.Envelope {
	u.Helper()
	time.Sleep(2 * time.Second)
	var page wire.Page
	u.decode(u.send("GET /v1/events?after=earliest&topic="+topic, "200"), &page)
	var ids []string
	for _, e := range page.Events {
		ids = append(ids, e.ID)
	}
	if got := strings.Join(ids, " "); got != want {
		u.Fatalf("events of %s: got %q, want %q", topic, got, want)
	}
	return page.Events
}

// wantPending checks all pages of a list. want has TOPIC/KEY for each entry, and | between pages.
func (u *schedulingUser) wantPending(query, want string) (list []protocol.ScheduledEvent) {
	u.Helper()
	var names []string
	for after := ""; ; names = append(names, "|") {
		var page struct {
			Scheduled []json.RawMessage
			Next      string
		}
		u.decode(u.send("GET /v1/scheduled?"+query+"&after="+after, "200"), &page)
		for _, entry := range page.Scheduled {
			e, err := wire.ParseScheduledEvent(entry)
			if err != nil {
				u.Fatal(err)
			}
			list, names = append(list, e), append(names, e.Event.Topic+"/"+e.Key)
		}
		if after = page.Next; after == "" {
			break
		}
	}
	if got := strings.Join(names, " "); got != want {
		u.Fatalf("pending events with ?%s: got %q, want %q", query, got, want)
	}
	return list
}

func TestSchedulingAPIPublishesWhenDueDespiteARevocation(t *testing.T) {
	asSchedulingUser(t, func(u *schedulingUser) {
		var result protocol.Published
		began := time.Now()
		u.decode(u.send("POST /v1/topics/a/events?delay=10s&id=1&type=t&header.h=v x", `201 "schedule_key":"1" "replaced":false "duplicate":false`), &result)
		if delay := result.Due.Sub(began); delay.Round(time.Second) != 10*time.Second {
			u.Errorf("got a due time after %v, want 10s", delay)
		}
		u.wantPublished("a", "")
		u.send("GET /v1/topics/a", "404 no_such_topic")
		u.send(`POST /v1/revocations [{"sub":"ann","before":"`+time.Now().Add(time.Second).UTC().Format(time.RFC3339)+`"}]`, "201") // only a batch takes the simulation's year
		time.Sleep(time.Second)
		u.send("GET /v1/scheduled", "401")
		u.become("bob")
		time.Sleep(time.Until(result.Due))
		e := u.wantPublished("a", "1")[0]
		if late := e.Time.Sub(result.Due); late < 0 || late > time.Second || e.Offset != 1 || e.Sender != "ann" || e.Type != "t" || e.Headers["h"] != "v" {
			u.Errorf("got %+v, want ann's event within 1s after %v", e, result.Due)
		}
		u.wantPending("", "")
	})
}

func TestSchedulingAPIOrdersABatchByDueTime(t *testing.T) {
	asSchedulingUser(t, func(u *schedulingUser) {
		u.send(`POST /v1/events?topic=a&delay=5s [{"id":"now","delay":0},{"id":"last","delay":"6s"},{"id":"z"},{"id":"y","schedule_key":"k"},`+
			`{"id":"zero","delay":"0s"},{"id":"past","publish_at":"0001-01-01T00:00:00Z"}]`, "200")
		u.wantPublished("a", "now past zero")
		u.wantPending("", "a/k a/last a/z")
		time.Sleep(4 * time.Second)
		u.wantPublished("a", "now past zero z y last")
	})
}

func TestSchedulingAPIStoresNothingOfABadRequest(t *testing.T) {
	asSchedulingUser(t, func(u *schedulingUser) {
		const post = "POST /v1/topics/a/events?"
		inDays := func(n int) string { return "publish_at=" + time.Now().UTC().AddDate(0, 0, n).Format(time.RFC3339) }
		for _, query := range []string{
			"delay=1s&" + inDays(1), "delay=-1s", "delay=367d", inDays(367), "publish_at=9999-12-31", "delay=1s&if_match=0", "delay=1s&ack=none",
		} {
			u.send(post+query, "400 bad_request")
		}
		u.send(post+"delay=1s", "400 producer", "Pushd-Producer", "p", "Pushd-Producer-Seq", "0")
		u.send("POST /v1/topics/a/end?delay=1s", "400 scheduled")
		u.send(`POST /v1/events?delay=1s&schedule_key=k {"topic":"a"}`, "400 schedule_key")
		for _, fields := range []string{`"ack":"none"`, `"publish_at":"9999-12-31"`} {
			u.send(`POST /v1/events?topic=a&delay=1s [{`+fields+`},{"id":"next"}]`, "207 attempted")
		}
		u.send(`POST /v1/events?topic=a&delay=1s [{"delay":"soon"},{"id":"next"}]`, "207 attempted")
		u.wantPending("", "")
		u.wantPublished("a", "")
		u.send(post+inDays(366), "201")
		u.send(post+"delay=366d", "201")
	})
}

func TestSchedulingAPIReplacesByKeyAndDeduplicatesByID(t *testing.T) {
	asSchedulingUser(t, func(u *schedulingUser) {
		const post = "POST /v1/topics/a/events?schedule_key=k&"
		u.send("POST /v1/topics/a/events?id=1", "201")
		first := u.send(post+"id=1&delay=1s", `201 "replaced":false`)
		second := u.send(post+"id=2&delay=4s", `201 "replaced":true`)
		u.send("POST /v1/topics/b/events?schedule_key=k&id=1&delay=1h", `201 "replaced":false`)
		for _, published := range []string{"1", "1 2"} { // while the second is pending, and afterwards
			u.wantPublished("a", published)
			for id, original := range map[string]string{"1": first, "2": second} {
				u.send(post+"delay=1h&id="+id, "200 "+strings.Replace(original, `"duplicate":false`, `"duplicate":true`, 1))
			}
			time.Sleep(2 * time.Second)
		}
		u.wantPending("", "b/k")
		u.send("POST /v1/topics/a/events?id=2", "201")
		u.send(post+"id=3&delay=1h", `201 "replaced":false`)

		for _, c := range [][2]string{{"/one", "201"}, {"/two", "201"}, {"/one", "200"}} {
			u.send("POST /v1/topics/c/events?delay=1s", c[1]+` "replaced":false`, "Ce-Specversion", "1.0", "Ce-Id", "1", "Ce-Type", "t", "Ce-Source", c[0])
		}
		u.wantPublished("c", "1 1")
	})
}

func TestSchedulingAPICancelsOncePerIdempotencyKey(t *testing.T) {
	asSchedulingUser(t, func(u *schedulingUser) {
		const key = "schedule_key=%C3%A9%2F+%26"
		const post, cancel = "POST /v1/topics/a/events?delay=3s&" + key, "DELETE /v1/topics/a/scheduled?"
		u.send(cancel+key, "404 no_such_schedule", "Idempotency-Key", "early")
		u.send(post+"&id=1", "201")
		u.send(cancel+key, "204", "Idempotency-Key", "1") // not a duplicate of the event
		u.send(post+"&id=1", "200")
		u.send(cancel+key, "404 no_such_schedule")
		u.send(post+"&id=2", `201 "replaced":false`)
		u.send(cancel+key, "204", "Idempotency-Key", "1")
		u.send(cancel+key, "404", "Idempotency-Key", "early")
		for _, query := range []string{"", "schedule_key=", "schedule_key=%00", "key=k", key + "&schedule_key=k", key + "&id=2"} {
			u.send(cancel+query, "400 schedule_key")
		}
		u.send(cancel+key, "400 bad_event_id", "Idempotency-Key", strings.Repeat("k", 256))
		u.send("DELETE /v1/topics/*/scheduled?"+key, "400 bad_topic")
		time.Sleep(3 * time.Second)
		u.wantPublished("a", "2")
		u.send(cancel+key, "404 no_such_schedule")
	})
}

func TestSchedulingAPIListsByTopicAndKeyWithAQuorum(t *testing.T) {
	asSchedulingUser(t, func(u *schedulingUser) {
		u.send(`POST /v1/events?delay=1h [{"topic":"c","id":"1"},{"topic":"a.y","id":"1"},{"topic":"a.x","id":"2"},{"topic":"a.x","id":"1"},{"topic":"b","id":"1"}]`, "200")
		u.wantPending("limit=2", "a.x/1 a.x/2 | a.y/1 b/1 | c/1")
		u.wantPending("topic=a.*", "a.x/1 a.x/2 a.y/1")
		if list := u.wantPending("topic=a.x", "a.x/1 a.x/2"); list[0].Seq <= list[1].Seq {
			u.Errorf("got %+v, want a higher seq for the later event", list)
		}
		for _, query := range []string{"limit=0", "limit=1001", "after=x", "topic=a..b", "topic=a&topic=b", "prefix=a", "schedule_key=1"} {
			u.send("GET /v1/scheduled?"+query, "400")
		}
		time.Sleep(time.Second) // every replica applies the events
		u.Crash(1)
		u.Crash(2)
		time.Sleep(5 * time.Second)
		u.send("GET /v1/scheduled", "503")
		u.wantPending("topic=b&stale=1", "b/1")
	})
}

func TestSchedulingAPICancelsWithTheTopic(t *testing.T) {
	asSchedulingUser(t, func(u *schedulingUser) {
		u.send(`POST /v1/events?delay=5s [{"topic":"ended"},{"topic":"deleted"},{"topic":"kept","id":"1"}]`, "200")
		var end protocol.Published
		u.decode(u.send("POST /v1/topics/ended/end", "201"), &end)
		u.send("POST /v1/topics/ended/events?delay=1s", "409 topic_ended")
		u.send("DELETE /v1/topics/deleted", "204")
		u.wantPending("", "kept/1")
		time.Sleep(5 * time.Second)
		u.wantPublished("ended", end.ID)
		u.wantPublished("deleted", "")
	})
}

func TestSchedulingAPIRefusesOnlyNewKeysOfAFullTopic(t *testing.T) {
	asSchedulingUser(t, func(u *schedulingUser) {
		u.send(`PUT /v1/policies/a {"max_events":1,"when_full":"reject"}`, "200")
		u.send(`PUT /v1/consumers/c {"topics":["a"],"after":"earliest"}`, "201")
		time.Sleep(3 * time.Second) // the consumer holds the topic
		u.send("POST /v1/topics/a/events?delay=1h&schedule_key=k", "201")
		u.send("POST /v1/topics/a/events?id=1", "201")
		u.send("POST /v1/topics/a/events?delay=1h", "429 backlog_full")
		u.send("POST /v1/topics/a/events?delay=0s&schedule_key=k&id=2", `201 "replaced":true`)
		u.wantPublished("a", "1 2")
	})
}

func TestSchedulingAPIRestoresAPageOfTheList(t *testing.T) {
	asSchedulingUser(t, func(u *schedulingUser) {
		const payload = "{\n  \"a\": \"<\"\n}\n"
		u.send("POST /v1/topics/a/events?delay=1h&id=1&content_type=application/json "+payload, "201")
		u.send("POST /v1/topics/b/events?delay=1h&id=1", "201")
		saved := u.wantPending("", "a/1 b/1")[0]
		page := u.send("GET /v1/scheduled", `200 "data":{"a":"<"}`)
		u.send("DELETE /v1/topics/a", "204")
		u.send("POST /v1/topics/b/end", "201")
		u.become("bob")
		for range 2 {
			u.send("POST /v1/cluster/scheduled "+page, `200 "stored":1`)
		}
		if got := u.wantPending("", "a/1")[0]; string(got.Event.Data) != payload || got.Event.Sender != "ann" || !got.Due.Equal(saved.Due) {
			u.Errorf("got %+v, want %+v", got, saved)
		}
	})
}
