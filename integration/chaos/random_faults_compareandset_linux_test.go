//go:build ci

package chaos

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/oracle"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

const casTopic = "register"

// compareAndSet has one publisher per node publish events that must come right
// after the last one it knows of.
func (c *chaos) compareAndSet(register *oracle.CompareAndSet) (stop func()) {
	ctx, cancel := context.WithCancel(c.t.Context())
	var wg sync.WaitGroup
	for i, p := range c.nodes {
		wg.Go(func() {
			var last uint64
			for n := 0; ctx.Err() == nil; n++ {
				id := fmt.Sprintf("%d-%d", i, n)
				end := register.Begin(i, id, last)
				outcome, told := publishAfter(p, last, id)
				end(outcome, told)
				if outcome == oracle.Stored || outcome == oracle.Mismatch {
					last = told
				}
				<-time.After(100 * time.Millisecond)
			}
		})
	}
	return func() {
		cancel()
		wg.Wait()
	}
}

// publishAfter publishes if the topic's last offset is the expected one. It
// returns the last offset if the node told it.
func publishAfter(p *harness.Process, expected uint64, data string) (oracle.Outcome, uint64) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	status, body, err := p.Post(ctx, casTopic, data, "If-Match", strconv.Quote(strconv.FormatUint(expected, 10)))
	var stored wire.PublishResult
	var problem wire.Problem
	switch {
	case err != nil:
	case status < 300 && json.Unmarshal(body, &stored) == nil:
		return oracle.Stored, stored.Offset
	case status < 300 || json.Unmarshal(body, &problem) != nil:
	case problem.Code == protocol.OffsetMismatch && problem.Expected != nil:
		return oracle.Mismatch, *problem.Expected
	case problem.Code == protocol.NoLeader || problem.Code == protocol.Overloaded || problem.Code == protocol.DiskFull:
		return oracle.Refused, 0
	}
	return oracle.Unknown, 0
}

// stored returns a topic's events as a node has them.
func (c *chaos) stored(topic string) (log []oracle.Event) {
	c.t.Helper()
	for _, e := range c.nodes[0].Everything(topic) {
		log = append(log, oracle.Event{Topic: topic, ID: strings.Trim(string(e.Data), `"`), Offset: e.Offset})
	}
	return log
}
