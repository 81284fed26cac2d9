package edge

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// fieldsOf writes a query as JSON fields with the same names.
func fieldsOf(t *testing.T, query string) string {
	values, err := url.ParseQuery(query)
	if err != nil {
		t.Fatal(err)
	}
	fields := map[string]any{}
	for name, list := range values {
		if fields[name] = list; len(list) == 1 {
			fields[name] = list[0]
		}
	}
	text, _ := json.Marshal(fields)
	return string(text[1 : len(text)-1])
}

// readToEnd returns the payloads in a stream of messages before the end of the topic, or an error's code.
func readToEnd(next func() wire.Push) (got string) {
	for {
		switch p := next(); {
		case p.Error != nil:
			return string(p.Error.Code)
		case p.Event != nil && p.Event.End:
			return got
		case p.Event != nil:
			got += strings.Trim(string(p.Event.Data), `"`)
		}
	}
}

func replay(events []wire.Envelope) string {
	return readToEnd(func() (p wire.Push) {
		p.Event, events = &events[0], events[1:]
		return p
	})
}

func pushIn(t testing.TB, text string) (p wire.Push) {
	if err := json.Unmarshal([]byte(text), &p); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return p
}

// refusalOf returns the code of a response, or "" if it has the status that accepts the request.
func refusalOf(s *site, target string, accepted int, headers ...string) string {
	r := s.raw()
	r.write(getAt(target, headers...))
	if status, _ := r.in.Peek(len("HTTP/1.1 200")); strings.HasSuffix(string(status), fmt.Sprint(accepted)) {
		return ""
	}
	var problem wire.Problem
	r.answer().into(&problem)
	return string(problem.Code)
}

// urlReads read the ended topic a with a query, and return what readToEnd does.
var urlReads = map[string]func(s *site, query string) string{
	"poll": func(s *site, query string) string {
		if code := refusalOf(s, "/v1/events?"+query, 200); code != "" {
			return code
		}
		return replay(s.get("/v1/events?" + query).page().Events)
	},
	"sse": func(s *site, query string) string {
		if code := refusalOf(s, "/v1/events?"+query, 200, "Accept: text/event-stream\r\n"); code != "" {
			return code
		}
		stream := s.stream("/v1/events?envelope=1&" + query)
		return readToEnd(func() wire.Push {
			block := stream.block()
			if strings.Contains(block, protocol.EndType) {
				return wire.Push{Event: &wire.Envelope{End: true}}
			}
			_, data, _ := strings.Cut(block, "data: ")
			return pushIn(s.t, `{"event":`+data+`}`)
		})
	},
	"websocket": func(s *site, query string) string {
		if code := refusalOf(s, "/v1/events?"+query, 101, strings.TrimSuffix(upgradeHeaders, "\r\n")); code != "" {
			return code
		}
		return readToEnd(s.dialJSON("/v1/events?" + query).push)
	},
	"multi": func(s *site, query string) string {
		stream := s.stream("/v1/events?subscribe=" + url.QueryEscape(query))
		return readToEnd(func() (p wire.Push) {
			if _, data, ok := strings.Cut(stream.block(), "data: "); ok {
				p = pushIn(s.t, data)
			}
			return p
		})
	},
}

// commandReads are urlReads for the fields of a command.
var commandReads = map[string]func(s *site, fields string) string{
	"subscribe": func(s *site, fields string) string {
		c := s.dialJSON("/v1/events")
		c.send(`{"id":1,"subscribe":{` + fields + `}}`)
		return readToEnd(c.push)
	},
	"history": func(s *site, fields string) string {
		c := s.dialJSON("/v1/events")
		c.send(`{"id":1,"history":{` + fields + `}}`)
		p := c.push()
		if p.Error != nil {
			return string(p.Error.Code)
		}
		return replay(p.History.Events)
	},
}

func TestEveryTransportReadsASpellingAlike(t *testing.T) {
	s := newSite(t)
	for i, attributes := range []string{"type=paid&header.region=eu", "type=sent&header.region=us", "type=refund&header.region=7"} {
		s.do(http.MethodPost, "/v1/topics/a/events?"+attributes, fmt.Sprint(i+1)).want(201)
	}
	s.do(http.MethodPost, "/v1/topics/a/end", "").want(201)
	const refused = string(protocol.BadRequest)
	for spelling, want := range map[string]string{ // a query is also sent as fields
		"type=paid": "1", "types=paid": "1", "Type=paid": "1", "event_type=paid": "1", "eventTypes=paid": "1", "type=paid&types=sent": "12",
		"type[]=paid&type[]=sent": "12", "types[0]=paid&types[1]=refund": "13", "type=": "bad_event_type", "types[]=": "bad_event_type",
		"type[in]=paid": refused, "type.0=paid": refused, "filter[type]=paid": refused, "filter=paid": refused,
		"header.region=eu": "1", "headers.region=eu": "1", "header[region]=eu": "1", "Headers[Region]=eu": "1", "header.region[]=eu": "1",
		"header[region][]=eu&header[region][]=us": "12", "headers.region[0]=eu&header.region=7": "13",
		"header[]=region:eu": refused, "header[0]=eu": refused, "header.region[eq]=eu": refused, "headers[0][name]=region": refused,
		"header_region=eu": refused, "header-region=eu": refused, "header:region=eu": refused, "headers_x_a_name_of_many_words=eu": refused, "filter_type=paid": refused,
		"type__in=paid": refused, "type_in=paid": refused, "type!=paid": refused, "event_type_ne=paid": refused, "types=%5B%22paid%22%5D": refused,
		"after[]=latest": refused, "limit=x": refused, "Limit=1001": refused, "limit=10": "123", "onGap=x": refused, "deletions=x": refused,
		"presence=x": refused, "info[name]=Ann": refused, "Before=1": refused,
		"_=1&t[]=2&_type=x&typeface=x&v.type=x&type_id=1&headerless=1": "123",
		`"types":["paid","sent"]`:                                      "12", `"type":["paid"]`: "1", `"types":[],"headers":[],"type":null,"limit":0,"before":null`: "123",
		`"header":{"region":"eu"}`: "1", `"headers":{"region":[7,"us"]}`: "23", `"headers":{"region":null}`: "bad_header",
		`"filter":{"types":["paid"]}`: refused, `"header":"region:eu"`: "bad_json", `"member":42`: "123",
	} {
		fields := spelling
		if !strings.HasPrefix(spelling, `"`) {
			fields = fieldsOf(t, spelling)
			for name, read := range urlReads {
				if got := read(s, "topics[]=a&after=earliest&"+spelling); got != want {
					t.Errorf("%s with %s: got %q, want %q", name, spelling, got, want)
				}
			}
		}
		for name, read := range commandReads {
			if got := read(s, `"topic":"a","after":"earliest",`+fields); got != want {
				t.Errorf("%s with %s: got %q, want %q", name, fields, got, want)
			}
		}
	}
	s.get("/v1/events?topic=a&header=region:eu").wantProblem(protocol.BadRequest)
	s.get("/v1/events?subscribe=topic%3Da&type=paid").wantProblem(protocol.BadRequest)
}

func TestEveryPublishPathReadsASpellingAlike(t *testing.T) {
	s, n := newSite(t), 0
	const refused, eu = `"code":"bad_request"`, `"headers":{"region":"eu"}`
	for spelling, want := range map[string]string{ // a query is also sent as fields
		"header.region=eu": eu, "headers.region=eu": eu, "header[region]=eu": eu, "headers[region][]=eu": eu, "header.region[0]=eu": eu,
		"header.region[]=eu&header.region[]=us": `"region":"eu, us"`, "header.region[2]=eu&header.region[10]=us": `"region":"eu, us"`,
		"header_region=eu": refused, "header-region=eu": refused, "header:region=eu": refused,
		"types=t": `"type":"t"`, "Event-Type=t": `"type":"t"`, "type=t&eventType=t": `"type":"t"`, "idempotencyKey=k": `"id":"k`,
		"type=t&types=u": refused, "type[]=t": refused, "id[0]=k": refused, "header[]=eu": refused, "producerSeq=1": refused, "topics=b": refused,
		"_id=k&filter=x&status[a]=1&type=t": `"type":"t"`,
		`"header":{"region":"eu"}`:          eu, `"headers":{"region":"eu","other":null}`: eu, `"headers":{"region":["eu"]}`: eu, `"id":false`: "bad_json",
	} {
		check := func(path string, publish func(topic string) string) {
			n++
			topic := fmt.Sprint("t", n)
			got := publish(topic)
			if page := s.get("/v1/events?topic=" + topic); len(page.page().Events) > 0 {
				got = page.Body
			}
			if !strings.Contains(got, want) {
				t.Errorf("%s with %s: got %s, want %s", path, spelling, got, want)
			}
		}
		fields := spelling
		if !strings.HasPrefix(spelling, `"`) {
			fields = fieldsOf(t, spelling)
			check("post", func(topic string) string {
				return s.do(http.MethodPost, "/v1/topics/"+topic+"/events?"+spelling, "1").Body
			})
			check("batch URL", func(topic string) string {
				return s.do(http.MethodPost, "/v1/events?topic="+topic+"&"+spelling, `{"data":1}`).Body
			})
		}
		for path, publish := range publishPaths {
			check(path, func(topic string) string { return publish(s, topic, `"data":1,`+fields) })
		}
	}
}

func TestBeforeIsAnOffsetOnEveryTransport(t *testing.T) {
	s := newSite(t)
	s.publishText("a", "1", "2")
	s.do(http.MethodPost, "/v1/topics/a/end", "").want(201)
	const refused = string(protocol.BadRequest)
	yesterday := time.Now().Add(-24 * time.Hour)
	for before, want := range map[any]string{
		"": refused, yesterday.Unix(): refused, yesterday.UnixMilli(): refused, time.Now().UnixMicro(): refused,
		"latest": "12", 99: "12", 4294967295: "12", 9007199254740991: "12", uint64(1<<64 - 1): "12",
	} {
		query := fmt.Sprint("topic=a&before=", before)
		for name, read := range map[string]func() string{
			"poll":    func() string { return urlReads["poll"](s, query) },
			"history": func() string { return commandReads["history"](s, fieldsOf(t, query)) },
		} {
			if got := read(); got != want {
				t.Errorf("%s with %s: got %q, want %q", name, query, got, want)
			}
		}
		c := s.dialJSON("/v1/events")
		c.send(`{"id":1,"subscribe":{` + fieldsOf(t, query) + `}}`)
		c.wantError(protocol.BadRequest)
	}
}

func TestAnOffsetThatLooksLikeATimeStillPages(t *testing.T) {
	s, first := newSite(t), uint64(time.Now().Unix())
	events := []protocol.Event{{Topic: "a", Offset: first, Epoch: 1, ID: "1", Time: time.Now().UnixNano(), Data: []byte("1")}}
	if _, err := s.options.Broker.Restore(t.Context(), 1, events); err != nil {
		t.Fatal(err)
	}
	wantTexts(t, s.get(fmt.Sprint("/v1/events?topic=a&before=", first+1)).page().Events, "1")
	wantTexts(t, s.get(fmt.Sprint("/v1/events?topic=a&before=", first)).page().Events)
}

func TestChangesOfPresenceCountAgainstTheRate(t *testing.T) {
	s := newGuarded(t, "", func(o *Options) { o.Presence = newTestPresence() })
	claims := ann(map[string][]string{"a": {"sub", "pres"}})
	claims["rate"] = 0.001
	c := s.dialAs("/v1/events?topic=a&presence=1", token(t, claims), wire.SubprotocolJSON)
	c.push()
	for i, step := range []struct {
		fields  string
		limited bool
	}{{`,"status":1`, false}, {`,"status":2`, true}, {`,"info":3`, true}, {"", false}} {
		c.send(`{"id":1,"presence":{"topic":"a"` + step.fields + `}}`)
		if p := c.push(); (p.Error != nil) != step.limited || step.limited && (p.Error.Code != protocol.TooManyRequests || p.Error.RetryAfterMS == 0) {
			t.Errorf("command %d: got the error %+v, want limited=%v", i+1, p.Error, step.limited)
		}
	}
}
