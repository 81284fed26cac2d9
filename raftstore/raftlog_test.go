package raftstore

import (
	"sync/atomic"
	"testing"

	"github.com/pushd/pushd/raftstore/wal"
)

func TestAVoteIsStoredWholeOrNotAtAll(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		w := c.nodes["node-1"].store.wal
		s := &stableStore{raftLog: raftLog{wal.NewGroupLog(1, w)}, wal: w, waiting: new(atomic.Bool)}
		w.Join(s.GroupLog)
		_ = s.SetUint64([]byte(keyLastVoteTerm), 5)
		_ = s.Set([]byte(keyLastVoteCand), []byte("a"))
		_ = s.SetUint64([]byte(keyLastVoteTerm), 15) // the node stops before it stores the candidate
		c.stop("node-1")
		l := raftLog{c.start("node-1").store.wal.Group(1)}
		if term, _ := l.GetUint64([]byte(keyLastVoteTerm)); term != 5 || string(l.Value(keyLastVoteCand)) != "a" {
			t.Errorf("got a vote for %q in term %d, want for a in term 5", l.Value(keyLastVoteCand), term)
		}
	})
}
