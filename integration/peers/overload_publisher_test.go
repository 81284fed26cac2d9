package peers

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"sync"
)

// bulkPublisher posts batches with little CPU. The Go client would use as much as the node, and on two cores the other
// users would wait for it.
type bulkPublisher struct {
	url    string
	topics int
	http   *http.Client
	bodies sync.Pool
}

func newBulkPublisher(t *trial, node *agent, topics int) *bulkPublisher {
	p := &bulkPublisher{
		url: "http://" + node.addr + "/v1/events", topics: topics,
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
	response, err := p.http.Post(p.url, "application/x-ndjson", bytes.NewReader(body.Bytes()))
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("publishing a batch: got %s, want every event stored", response.Status)
	}
	p.bodies.Put(body)
	_, err = io.Copy(io.Discard, response.Body)
	return err
}
