package edge

import (
	"context"
	"crypto/hmac"
	"crypto/md5"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/broker"
	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/edge/api"
	"github.com/pushd/pushd/edge/pusher"
	"github.com/pushd/pushd/protocol"
)

var pusherApp = pusher.App{ID: "1", Key: "key", Secret: "secret"}

// coveringPolicy spares a Pusher app from creating its own.
type coveringPolicy struct{ api.Policies }

func (coveringPolicy) List(context.Context) ([]protocol.Policy, error) {
	return []protocol.Policy{{Pattern: "**"}}, nil
}

func newPusherSite(t *testing.T, change ...func(*Options)) (*site, *pusher.Service) {
	var service *pusher.Service
	s := newSite(t, append(change, func(o *Options) { service = addPusher(o) })...)
	return s, service
}

func addPusher(o *Options) *pusher.Service {
	c := &catalog.Catalog{}
	service := pusher.New(pusher.Options{
		Broker: o.Broker.(*broker.Broker), Presence: o.Presence, Policies: coveringPolicy{},
		Catalog: func() *catalog.Catalog { return c }, Log: slog.New(slog.DiscardHandler),
		Ask: func(context.Context, []byte) ([][]byte, []string) { return nil, nil },
	})
	service.SetApps([]pusher.App{pusherApp})
	o.Sockets, o.Routes = service.Sockets(), service.Routes
	return service
}

func pusherSignature(message string) string {
	mac := hmac.New(sha256.New, []byte(pusherApp.Secret))
	mac.Write([]byte(message))
	return fmt.Sprintf("%x", mac.Sum(nil))
}

// signedTarget returns the path and query of a POST to the app.
func signedTarget(route, body string) string {
	path := "/apps/1/" + route
	query := fmt.Sprintf("auth_key=key&auth_timestamp=%d&auth_version=1.0&body_md5=%x", time.Now().Unix(), md5.Sum([]byte(body)))
	return path + "?" + query + "&auth_signature=" + pusherSignature("POST\n"+path+"\n"+query)
}

type pusherClient struct {
	*wsClient
	socketID string
}

func (s *site) dialPusher(query string) pusherClient {
	c := s.dial("/app/key?" + query)
	return pusherClient{c, strings.Split(string(c.read().Payload), `\"`)[3]}
}

func (c pusherClient) subscribe(channel string) {
	c.t.Helper()
	c.send(fmt.Sprintf(`{"event":"pusher:subscribe","data":{"channel":%q,"auth":"key:%s"}}`, channel, pusherSignature(c.socketID+":"+channel)))
	c.expect("subscription_succeeded")
}

// expect checks that the next messages contain these texts.
func (c pusherClient) expect(parts ...string) {
	c.t.Helper()
	for _, want := range parts {
		if got := string(c.read().Payload); !strings.Contains(got, want) {
			c.t.Fatalf("got %s, want %s", got, want)
		}
	}
}

func TestAnEncryptedChannelCarriesNothingThatAnSDKCannotDecrypt(t *testing.T) {
	s, _ := newPusherSite(t)
	const channel, refused = "private-encrypted-x", `{"event":"pusher:subscribe","data":{"channel":"private-encrypted-y","auth":"key:00"}}`
	js, java := s.dialPusher("protocol=7&client=js"), s.dialPusher("protocol=5&client=java-client")
	js.subscribe(channel)
	java.subscribe(channel)
	js.send(`{"event":"client-x","channel":"` + channel + `","data":null}`)
	js.send(refused)
	js.expect(`"code":4301`, `"code":4009`, "pusher:subscription_error")
	java.send(refused)
	java.expect(`{"event":"pusher:error","data":{"code":4009`)
	s.do(http.MethodPost, "/v1/topics/pusher.1."+channel+"/events?type=e", `{"nonce":"n","ciphertext":"c"}`).want(201)
	s.do(http.MethodPost, "/v1/topics/pusher.1."+channel+"/end", "").want(201)
	js.expect("ciphertext", `"pushd.end","channel":"`+channel+`","data":""`)
	java.expect("ciphertext", `"pushd.end","channel":"`+channel+`","data":"{}"`)
}

func TestNoPublisherChoosesAPusherUserID(t *testing.T) {
	s, _ := newPusherSite(t)
	const topic = "pusher.1.private-r"
	const path, forged = "/v1/topics/" + topic + "/events?type=t", "&header.pusher-user=ann"
	c := s.dialPusher("protocol=7")
	c.subscribe("private-r")
	for _, ack := range []string{"quorum", "none"} {
		id := func(name string) string { return strings.Replace(cloudFields, `"1"`, `"`+name+`"`, 1) }
		publishes := map[string]func(){
			"URL":       func() { s.do(http.MethodPost, path+forged+"&ack="+ack, "x") },
			"brackets":  func() { s.do(http.MethodPost, path+"&headers[Pusher-User]=ann&ack="+ack, "x") },
			"header":    func() { s.do(http.MethodPost, path+"&ack="+ack, "x", "Pushd-Header-Pusher-User", "ann") },
			"batch URL": func() { s.do(http.MethodPost, "/v1/events?type=t&topic="+topic+forged+"&ack="+ack, `{"data":"x"}`) },
			"binary":    func() { s.do(http.MethodPost, path+forged+"&ack="+ack, "x", cloudHeaders()...) },
			"structured": func() {
				s.do(http.MethodPost, path+forged+"&ack="+ack, "{"+id("2")+`,"data":"x"}`, "Content-Type", "application/cloudevents+json")
			},
			"CloudEvents batch": func() {
				s.do(http.MethodPost, path+forged+"&ack="+ack, "[{"+id("3")+`,"data":"x"}]`, "Content-Type", api.CloudBatch)
			},
		}
		for name, publish := range publishPaths { // the outbox relay sends batches
			publishes[name] = func() { publish(s, topic, `"type":"t","data":"x","ack":"`+ack+`","headers":{"PUSHER-user":"ann"}`) }
		}
		for name, publish := range publishes {
			publish()
			if got := string(c.read().Payload); !strings.Contains(got, `"event":"t"`) || strings.Contains(got, "user_id") {
				t.Errorf("%s with ack %s: got %s, want the event without a user_id", name, ack, got)
			}
		}
	}
	s.do(http.MethodPost, "/v1/topics/"+topic+"/end?"+forged, "").want(201)
	s.do(http.MethodPost, "/v1/topics/other/events?"+forged, "").want(201)
	if got := s.get("/v1/events?topic=other," + topic).Body; strings.Count(got, `"ann"`) != 1 {
		t.Errorf("got %s, want the header only outside the app's topics", got)
	}
}

func TestAPusherRequestIsVerifiedAgainAfterItsBody(t *testing.T) {
	s, service := newPusherSite(t)
	const body = `{"name":"e","channel":"c","data":"x"}`
	rotated, disabled := pusherApp, pusherApp
	rotated.Secret, disabled.Disabled = "other", true
	for _, c := range []struct {
		apps   []pusher.App
		status int
	}{{[]pusher.App{rotated}, 401}, {[]pusher.App{disabled}, 403}, {nil, 401}, {[]pusher.App{pusherApp}, 200}} {
		service.SetApps([]pusher.App{pusherApp})
		r := s.raw()
		r.ask(fmt.Sprintf("POST %s HTTP/1.1\r\nHost: x\r\nExpect: 100-continue\r\nContent-Length: %d\r\n\r\n", signedTarget("events", body), len(body)), 100)
		service.SetApps(c.apps)
		r.ask(body, c.status)
	}
}

func TestRefusedCommandsAreListedOnce(t *testing.T) {
	s, _ := newPusherSite(t)
	native := s.dialJSON("/v1/events")
	for _, command := range []string{
		`"subscribe":{"topic":"a","on_gap":"x"}`, `"subscribe":{"topic":"b","type[x]":1}`, `"history":{"topic":"c","before":""}`,
		`"presence":{"topic":"d"}`, `"publish":{"topic":"e","ack":"x"}`, `"publish":{"topic":"$f"}`, `"refresh":{}`,
	} {
		native.send(`{"id":1,` + command + `}`)
		native.read()
	}
	s.dial("/app/unknown?protocol=7").read()
	c := s.dialPusher("protocol=7")
	c.send(`{"event":"pusher:signin","data":{}}`)
	c.send(`{"event":"client-x","channel":"g"}`)
	c.send(`{"event":"pusher:subscribe","data":{"channel":"private-h"}}`)
	c.expect("pusher:error", "pusher:error", "pusher:error")
	s.do(http.MethodPost, signedTarget("events", "{}"), "{}").want(400)
	var got []string
	for _, r := range s.metrics.Rejections.List("") {
		got = append(got, fmt.Sprint(r.Operation, " ", r.Topic, " ", r.Code, " ", r.Count))
	}
	slices.Reverse(got)
	want := []string{
		"subscribe a bad_request 1", "subscribe b bad_request 1", "subscribe c bad_request 1", "subscribe d presence_off 1",
		"publish e bad_request 1", "publish $f forbidden 1", "connect  bad_request 1", "connect  bad_token 1", "connect  unauthorized 1",
		"publish pusher.1.g forbidden 1", "subscribe pusher.1.private-h unauthorized 1", "publish  bad_event_type 1",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestADrainTellsAPusherClientToReconnectAtOnce(t *testing.T) {
	s, _ := newPusherSite(t)
	c, ended := s.dialPusher("protocol=7"), make(chan error, 1)
	go func() { ended <- s.Shutdown(t.Context()) }()
	c.wantClose(4200)
	_ = c.conn.Close()
	if err := <-ended; err != nil {
		t.Errorf("Shutdown: got %v, want nil", err)
	}
}
