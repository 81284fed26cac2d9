package client

import (
	"time"

	"github.com/gobwas/ws"
)

// A node removes a member immediately after a close frame, and otherwise gives it time to
// reconnect. So only [Subscription.Close] sends one. That often follows the end of Next's
// context, which must therefore leave the connection writable for a moment.

// interrupt ends the read in progress and all later ones, and closes the connection soon.
func (k *socket) interrupt() {
	k.interrupted.Store(true)
	_ = k.conn.SetReadDeadline(time.Now())
	time.AfterFunc(closeGrace, k.close)
}

func (f *subscribedSocket) close() {
	if !f.interrupted.Load() {
		f.socket.close()
	}
}

// leave sends a close frame if the connection still works, and closes it.
func (k *socket) leave() {
	defer time.AfterFunc(closeGrace, k.close).Stop()
	_ = k.write(ws.MustCompileFrame(ws.MaskFrameInPlace(ws.NewCloseFrame(ws.NewCloseFrameBody(ws.StatusNormalClosure, "")))))
	k.close()
}
