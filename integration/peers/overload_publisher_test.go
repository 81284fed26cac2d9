package peers

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"

	"github.com/pushd/pushd/integration/peers/internal/peer"
)

// bulkPublisher posts batches with little CPU. The Go client would use as much as the node, and on two cores the other
// users would wait for it.
type bulkPublisher struct {
	node   *peer.Agent
	topics int
	http   *http.Client
	bodies sync.Pool
}

func newBulkPublisher(t *trial, node *peer.Agent, topics int) *bulkPublisher {
	p := &bulkPublisher{
		node: node, topics: topics,
		http:   &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: snapshotPublishers}},
		bodies: sync.Pool{New: func() any { return new(bytes.Buffer) }},
	}
	t.Cleanup(p.http.CloseIdleConnections)
	return p
}

// publish sends a text that needs no escaping to n topics in a row. The ids are as long as those of the clients.
func (p *bulkPublisher) publish(first, n int, text string) error {
	body := p.bodies.Get().(*bytes.Buffer)
	body.Reset()
	for i := range n {
		fmt.Fprintf(body, `{"id":"%018x%018x","topic":"%s","content_type":"text/plain","data":"%s"}`+"\n", rand.Uint64(), rand.Uint64(), itemTopic((first+i)%p.topics), text)
	}
	if err := postBatch(p.http, p.node, body.Bytes()); err != nil {
		return err // the transport may still be reading the body
	}
	p.bodies.Put(body)
	return nil
}
