//go:build ci

package clients

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol/client"
)

// playInGo plays the cases of badnetwork.json by the Go client.
func playInGo(t *testing.T, control string) {
	resp, err := http.Get(control + "/cases")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	var cases []badCase
	if err := json.NewDecoder(resp.Body).Decode(&cases); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	for _, c := range cases {
		wg.Go(func() { c.subscribe(ctx, t, control) })
	}
	t.Cleanup(func() {
		cancel()
		wg.Wait()
	})
}

// subscribe reads the case's topic until ctx ends, and reports what it gets.
func (c *badCase) subscribe(ctx context.Context, t *testing.T, control string) {
	report := func(r badReport) {
		r.Case = c.Name
		body, _ := json.Marshal(r)
		resp, err := http.Post(control+"/report", "application/json", bytes.NewReader(body))
		if err != nil {
			return // the test has ended
		}
		_ = resp.Body.Close()
	}
	var timing struct{ TimeoutMS, PingMS, ClimbMS int }
	if err := json.Unmarshal(c.Client, &timing); err != nil {
		t.Errorf("%s: %v", c.Client, err)
	}
	cl, err := client.New(client.Options{
		Servers: []string{c.URL}, Timeout: time.Duration(timing.TimeoutMS) * time.Millisecond,
		PingInterval: time.Duration(cmp.Or(timing.PingMS, timing.ClimbMS/2)) * time.Millisecond,
	})
	if err != nil {
		t.Error(err)
		return
	}
	defer cl.Close()
	o := client.SubscribeOptions{
		Topics: []string{c.Topic}, Transport: client.Transport(c.Via), PollEvery: 200 * time.Millisecond,
		OnConnect:    func(_ string, via client.Transport) { report(badReport{State: "open", Via: string(via)}) },
		OnDisconnect: func(err error) { report(badReport{Error: err.Error()}) },
	}
	if c.Via == "auto" {
		o.Transport = ""
	}
	sub, err := cl.Subscribe(ctx, o)
	if err != nil {
		report(badReport{Error: err.Error()})
		return
	}
	defer sub.Close()
	for event, err := range sub.All(ctx) {
		if err == nil {
			report(badReport{Event: string(event.Data)})
		} else if ctx.Err() == nil {
			report(badReport{Event: err.Error()}) // that no test wants
		}
	}
}
