package dispatch

import (
	"testing"

	"github.com/pushd/pushd/protocol"
)

// The permission check of a redelivery covers only the current topics.
func TestARedeliverySkipsTopicsThatTheWebhookNoLongerHas(t *testing.T) {
	testCluster(t, 2, trusting, func(t *testing.T, c *cluster) {
		id := c.withDeadLetters(protocol.WebhookSpec{Topics: []string{"a", "b"}}, "a1", "b1")
		if _, err := c.Patch(t.Context(), id, protocol.WebhookPatch{Topics: &[]string{"b"}}); err != nil {
			t.Fatal(err)
		}
		c.wantRedelivered(id, "earliest", "b1")
	})
}
