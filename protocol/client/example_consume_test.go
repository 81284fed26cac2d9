package client_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"os/signal"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

func ExampleClient_Consume() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	c := newClient()
	if _, err := c.Admin().PutConsumer(ctx, "billing", protocol.ConsumerSpec{Topics: []string{"orders.*"}}); err != nil {
		log.Fatal(err)
	}
	err := c.Consume(ctx, "billing", func(_ context.Context, d client.LeasedEvent) error {
		var order struct{ Cents int }
		if err := json.Unmarshal(d.Data, &order); err != nil {
			return fmt.Errorf("%w: %w", client.ErrDeadLetter, err)
		}
		fmt.Println("charging", order.Cents)
		return nil
	}, client.ConsumeOptions{Concurrency: 8})
	if err != nil {
		log.Fatal(err)
	}
}
