package simulation

import (
	"slices"
	"testing"
	"time"

	"github.com/pushd/pushd/broker/dispatch"
)

func TestAPushMessageThatGetsNoConnectionKeepsItsAttempts(t *testing.T) {
	inPushWorld(t, 1, func(w *pushWorld) {
		const refusals = 12 // more than a message has attempts
		w.register("users.ann", "a.test/ann")
		script := slices.Repeat([]pushReply{{after: 2 * time.Second, err: dispatch.ErrNoConnection}}, refusals)
		w.reply("a.test/ann", append(script, pushReply{})...)
		w.notify("users.ann", "hi", "")
		w.finish(3 * time.Minute)
		w.wantRequests("a.test/ann", refusals+1)
	})
}
