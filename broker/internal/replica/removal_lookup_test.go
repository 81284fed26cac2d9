package replica

import (
	"testing"

	"github.com/pushd/pushd/broker/internal/command"
)

func TestAnEventOfUnknownEpochIsDeletedOnlyWithItsTopicsLastEpoch(t *testing.T) {
	d := newDiskReplica(t)
	d.add("a", "first")
	d.remove("a")
	if _, deleted := d.p.RemovalOf("a", 0, 1); !deleted {
		t.Error("the event of a deleted topic does not count as deleted")
	}
	r := d.addMarked("a", "second")
	d.propose(command.EncodeForget(d.now.UnixNano(), []command.UnusedTopic{{Name: r.Topic, Epoch: r.Epoch, LastPosition: r.Position}}))
	if _, deleted := d.p.RemovalOf("a", 0, 1); deleted {
		t.Error("the event of a purged topic counts as deleted")
	}
}
