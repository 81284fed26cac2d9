package client_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"

	"github.com/pushd/pushd/protocol/client"
)

func ExampleClient_Consume() {
	server := startConsumer()
	defer server.Close()
	c, err := client.New(client.Options{Servers: []string{server.URL}})
	if err != nil {
		panic(err)
	}
	defer c.Close()

	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	err = c.Consume(ctx, "billing", func(_ context.Context, e client.LeasedEvent) error {
		defer stop() // a real worker runs until it is told to stop
		var order struct{ Cents int }
		if err := json.Unmarshal(e.Data, &order); err != nil {
			return fmt.Errorf("%w: %w", client.ErrDeadLetter, err)
		}
		fmt.Println("charging", order.Cents)
		return nil
	}, client.ConsumeOptions{})
	if err != nil {
		panic(err)
	}
	// Output: charging 320
}

// startConsumer stands in for a node whose consumer billing has one event.
func startConsumer() *httptest.Server {
	var pulled atomic.Bool
	mux := http.NewServeMux()
	mux.HandleFunc("POST /v1/consumers/billing/pull", func(w http.ResponseWriter, _ *http.Request) {
		if pulled.Swap(true) {
			fmt.Fprint(w, `{"events":[]}`)
			return
		}
		fmt.Fprint(w, `{"events":[{"topic":"orders.eu","offset":1,"content_type":"application/json","data":{"cents":320},"receipt":"r","attempt":1,"lease_ms":30000}]}`)
	})
	mux.HandleFunc("POST /v1/consumers/billing/ack", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"results":[{"status":200}]}`) })
	return httptest.NewServer(mux)
}
