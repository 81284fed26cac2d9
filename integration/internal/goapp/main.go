// Command goapp is an application of the Go client, for the suite receivers. Package cell has its protocol.
package main

import (
	"context"
	"encoding/json"
	"os"
	"sync"

	"github.com/pushd/pushd/integration/internal/cell"
)

func main() {
	var mu sync.Mutex // guards reports
	reports := json.NewEncoder(os.Stdout)
	apps := map[int]*app{}
	for orders := json.NewDecoder(os.Stdin); ; {
		var order cell.Order
		err := orders.Decode(&order)
		switch {
		case err != nil:
			return
		case order.Start != nil:
			ctx, stop := context.WithCancel(context.Background())
			a := &app{Cell: *order.Start, going: make(chan struct{}), stop: stop, report: func(r cell.Report) {
				mu.Lock()
				defer mu.Unlock()
				r.ID = order.ID
				_ = reports.Encode(r) // fails only after the test has ended
			}}
			apps[order.ID] = a
			go a.run(ctx)
		case order.Go:
			close(apps[order.ID].going)
		case order.Stop:
			apps[order.ID].stop()
		}
	}
}
