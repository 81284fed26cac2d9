package e2e

import (
	"cmp"
	"crypto/md5"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
)

// verbatim sends a request without escaping it. signed is the target as the SDK signs it.
func (a pusherApp) verbatim(method, sent, signed, body string) string {
	a.t.Helper()
	credentials := fmt.Sprintf("auth_key=%s-key&auth_timestamp=%d&auth_version=1.0&body_md5=%x", a.id, time.Now().Unix(), md5.Sum([]byte(body)))
	path, query, _ := strings.Cut(signed, "?")
	signature := a.sign(method + "\n/apps/" + a.id + path + "\n" + strings.TrimSuffix(credentials+"&"+query, "&"))
	conn, err := net.Dial("tcp", a.node.Client)
	if err != nil {
		a.t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(harness.ReadyWithin))
	path, query, _ = strings.Cut(sent, "?")
	_, _ = fmt.Fprintf(conn, "%s /apps/%s%s?%s&auth_signature=%s HTTP/1.1\r\nHost: push.example\r\nConnection: close\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s",
		method, a.id, path, strings.TrimPrefix(query+"&"+credentials, "&"), signature, len(body), body)
	response, _ := io.ReadAll(conn) // the caller compares what has arrived
	return strings.TrimPrefix(strings.Join(strings.Fields(string(response)), " "), "HTTP/1.1 ")
}

// Server SDKs differ in escaping, in nulls, and in whether a request without a body has a checksum and a content type.
func pusherRequestShapes(t *testing.T, on pusherNodes) {
	s := on[3].connect("a=@,;")
	for _, c := range []struct{ method, sent, signed, body, want string }{
		{"GET", "/channels/a=@,;?info=subscription_count,cache", "", "", `200 …{"occupied":true,"subscription_count":1}`},
		{"GET", "/channels?filter_by_prefix=a%3D%40%2C%3B&info=", "/channels?filter_by_prefix=a=@,;&info=", "", `200 …{"channels":{"a=@,;":{}}}`},
		{"POST", "/events", "", `{"name": "App\\Events\\Paid", "channels": ["a=@,;"], "data": "\u00e9\/", "socket_id": null, "info": null}`, "200 …{}"},
		{"POST", "/users/nobody/terminate_connections", "", "", "200 …{}"},
		{"POST", "/users//terminate_connections", "", "{}", "404 …"},
		{"POST", "/users/a%b/terminate_connections", "", "{}", "400 …as %25…"},
	} {
		if got := on[0].verbatim(c.method, c.sent, cmp.Or(c.signed, c.sent), c.body); !fitsEllipses(got, c.want) {
			t.Errorf("%+v: got %s", c, got)
		}
	}
	s.expect(`App\Events\Paid a=@,; é/`)
}

func pusherUserIDs(t *testing.T, on pusherNodes) {
	longest := strings.Repeat("x", 219-len(on[0].id))
	for _, c := range []struct{ id, sent, signed string }{
		{"a/b", "a/b", "a/b"},
		{"gid://shop/User/1/", "gid://shop/User/1/", "gid://shop/User/1/"},
		{"auth0|a/b c", "auth0|a/b%20c", "auth0|a/b c"},
		{"a%b", "a%25b", "a%b"},
		{"a%41/?#", "a%2541%2F%3F%23", "a%2541%2F%3F%23"},
		{longest, longest, longest},
	} {
		s := on[3].connect().signIn(`{"id":"` + c.id + `"}`)
		s.expect("signin_success …")
		if got := on[0].verbatim("POST", "/users/"+c.sent+"/terminate_connections", "/users/"+c.signed+"/terminate_connections", "{}"); !fitsEllipses(got, "200 …") {
			t.Fatalf("%+v: got %s, want 200", c, got)
		}
		s.expect("error 4009…", "close 4009")
	}
	on[3].connect().signIn(`{"id":"x` + longest + `"}`).expect(fmt.Sprintf("error 4009…user ID…at most %d bytes…", len(longest)))
}

func pusherEndedChannel(t *testing.T, on pusherNodes) {
	s, topic := on[0].connect("done", "open"), "/v1/topics/pusher."+on[0].id+".done"
	if status, body := on[0].node.Ask(http.MethodPost, topic+"/end", ""); status != http.StatusCreated {
		t.Fatalf("got %d %s, want 201", status, body)
	}
	s.expect("pushd.end done")
	const done = `{"name":"e","data":"1","channel":"done"}`
	on[3].want("/events", done, "409 …topic_ended…")
	on[3].want("/events", `{"name":"e","data":"1","channels":["done","open"]}`, "409 …1 of 2 events…")
	on[3].want("/batch_events", `{"batch":[`+done+`,`+done+`,{"name":"e","data":"2","channel":"open"}]}`, "409 …1 of 3 events…")
	s.expect("e open 1", "e open 2")
	on[3].want("/events", `{"name":"pushd.end","data":"","channel":"open"}`, "400 …reserved…")
	on[3].connect("done").ping()
}

func pusherWebhookCommand(t *testing.T, on pusherNodes) {
	r := harness.NewReceiver(t, func(int, harness.Delivery) int { return http.StatusOK })
	for _, output := range []string{"table", "json"} {
		got := harness.Printed(t, "webhooks", "add", "--server", on[0].node.URL(""), "--output", output, "--format", "pusher", r.Server.URL+"/"+output, "$pusher."+on[0].id+".**")
		if strings.Contains(got, "whsec_") || !strings.Contains(got, r.Server.URL) {
			t.Errorf("got %s, want the webhook without a secret", got)
		}
	}
}
