package edge

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

func TestOnlyASocketThatAsksGetsAHello(t *testing.T) {
	s := newSite(t, func(o *Options) { o.Limits.FrameBytes, o.Limits.CommandsPerSecond = 70_000, 500 })
	c := s.dialJSON("/v1/events?topic=a&hello=1")
	h := c.push().Hello
	if h == nil || !slices.Contains(h.Features, wire.FeatureUnsubscribeSub) || h.MaxEventBytes != 64<<10 || h.MaxMessageBytes != 70_000 || h.MaxCommandsPerSecond != 500 {
		t.Errorf("got %+v, want the features and the node's limits", h)
	}
	if c.push().Subscribed == nil || s.dialJSON("/v1/events?topic=a").push().Subscribed == nil {
		t.Error("got another message, want subscribed")
	}
}

func TestUnsubscribeEndsOneOfSeveralSubscriptionsToATopic(t *testing.T) {
	s := newSite(t)
	c := s.dialJSON("/v1/events")
	for id := 1; id <= 3; id++ {
		c.send(fmt.Sprintf(`{"id":%d,"subscribe":{"topics":["a","b"],"types":["t%[1]d"]}}`, id))
		c.push()
	}
	c.send(`{"id":4,"unsubscribe":{"sub":1}}`, `{"id":5,"unsubscribe":{"sub":2,"topics":["a"]}}`)
	for range 2 {
		if c.push().Unsubscribed == nil {
			t.Fatal("got another reply, want unsubscribed")
		}
	}
	for _, wrong := range []string{`"sub":1`, `"sub":0`, `"sub":2,"topic":"a"`} {
		c.send(`{"id":6,"unsubscribe":{` + wrong + `}}`)
		c.wantError(protocol.BadRequest)
	}
	for _, event := range []struct {
		topic     string
		sub       uint64
		delivered bool
	}{{"a", 1, false}, {"a", 2, false}, {"a", 3, true}, {"b", 1, false}, {"b", 2, true}, {"b", 3, true}} {
		s.do(http.MethodPost, fmt.Sprintf("/v1/topics/%s/events?type=t%d", event.topic, event.sub), "x").want(201)
		if !event.delivered {
			continue
		}
		if p := c.push(); p.Event == nil || p.Event.Topic != event.topic || *p.Sub != event.sub {
			t.Errorf("got %+v, want %+v", p, event)
		}
	}
}

func TestAWebSocketPublishHasTheResultsOfAPost(t *testing.T) {
	s := newSite(t)
	c := s.dialJSON("/v1/events?hello=1")
	c.push()
	large := strings.Repeat("x", 64<<10+1)
	for _, step := range []struct{ fields, query, body string }{
		{`"if_match":0,"id":"a"`, "if_match=0&id=a", ""},
		{`"if_match":0,"id":"a"`, "if_match=0&id=a", ""},
		{`"if_match":0`, "if_match=0", ""},
		{`"ifMatch":"1"`, "ifMatch=1", ""},
		{`"if_match":-1`, "if_match=-1", ""},
		{`"if_match":2,"ack":"none"`, "if_match=2&ack=none", ""},
		{`"ack":"none"`, "ack=none", ""},
		{`"type":"pushd.x"`, "type=pushd.x", ""},
		{`"data":"` + large + `"`, "", large},
	} {
		var post struct {
			wire.Problem
			protocol.Published
		}
		s.do(http.MethodPost, "/v1/topics/post/events?"+step.query, step.body).into(&post)
		c.send(`{"id":1,"publish":{"topic":"socket",` + step.fields + `}}`)
		switch p := c.push(); {
		case p.Error != nil && (p.Error.Code != post.Code || p.Error.Status != post.Status || (p.Error.Expected == nil) != (post.Expected == nil)):
			t.Errorf("%.40s: got %+v, want %+v", step.fields, p.Error, post.Problem)
		case p.Error == nil && (post.Code != "" || p.Published.Offset != post.Offset || p.Published.Duplicate != post.Duplicate):
			t.Errorf("%.40s: got %+v, want %+v", step.fields, p.Published, post)
		}
	}
}

func TestOnePreflightCoversLaterPublishesToItsURL(t *testing.T) {
	const asked = "authorization,content-type,if-match,pushd-event-id"
	newSite(t).do(http.MethodOptions, "/v1/topics/a/events", "", "Origin", "http://localhost:3000", "Access-Control-Request-Method", "POST", "Access-Control-Request-Headers", asked).
		want(204).wantHeader("Access-Control-Allow-Headers", asked).wantHeader("Access-Control-Max-Age", "600")
}
