package h2

import "golang.org/x/net/http2"

func streamError(id uint32, code http2.ErrCode) error {
	return http2.StreamError{StreamID: id, Code: code}
}

// malformed returns the error for a malformed request (RFC 9113 §8.1.1).
func malformed(id uint32) error { return streamError(id, http2.ErrCodeProtocol) }

// receive handles what measure has found. It returns a stream error or a connection error.
func (c *conn) receive(b []byte) error {
	switch {
	case c.greeting == awaitsPreface:
		c.greeting = awaitsSettings
		return nil
	case c.greeting == awaitsSettings && frameType(b) != http2.FrameSettings:
		return errProtocol
	case frameType(b) == http2.FrameHeaders:
		h, err := c.server.parser.headers(b, c.decoder)
		if err != nil {
			return err
		}
		c.work += int32(h.bytes + blockWork*len(b))
		if err := c.spend(max(h.bytes, len(b)) / bytesPerPoint); err != nil {
			return err
		}
		return c.receiveHeaders(h)
	}
	f, err := c.server.parser.frame(b)
	if err != nil {
		return err
	}
	if data, ok := f.(*http2.DataFrame); ok {
		return c.receiveData(data)
	}
	if err := c.spend(1); err != nil {
		return err
	}
	return c.receiveControl(f)
}

// receiveControl ignores frames of unknown types, and priorities.
func (c *conn) receiveControl(f http2.Frame) error {
	switch f := f.(type) {
	case *http2.SettingsFrame:
		return c.receiveSettings(f)
	case *http2.WindowUpdateFrame:
		return c.receiveWindowUpdate(f)
	case *http2.RSTStreamFrame:
		return c.receiveReset(f.StreamID)
	case *http2.PingFrame:
		if !f.IsAck() {
			_ = c.frames().WritePing(true, f.Data)
		}
	case *http2.GoAwayFrame:
		c.stopAccepting()
	case *http2.PriorityFrame:
		if f.StreamDep == f.StreamID {
			return streamError(f.StreamID, http2.ErrCodeProtocol)
		}
	case *http2.PushPromiseFrame:
		return errProtocol
	}
	return nil
}

func (c *conn) receiveSettings(f *http2.SettingsFrame) error {
	switch {
	case f.IsAck() && c.greeting != greeted:
		return errProtocol
	case f.IsAck():
		return nil
	case f.NumSettings() > maxSettings:
		return errExcessive
	}
	before, highest := c.initialWindow, c.initialWindow
	for i := range f.NumSettings() {
		s := f.Setting(i)
		if err := s.Valid(); err != nil {
			return err
		}
		if s.ID == http2.SettingInitialWindowSize {
			c.initialWindow = int32(s.Val)
			highest = max(highest, c.initialWindow)
		}
	}
	for _, s := range c.streams {
		if !widen(&s.window, highest-before) {
			return errFlowControl
		}
		s.window -= highest - c.initialWindow
	}
	_ = c.frames().WriteSettingsAck()
	if c.greeting != greeted {
		c.greeting = greeted
		c.rearm()
	}
	c.wakeWriters()
	return c.spend(costlyFrame - 1)
}

func (c *conn) receiveWindowUpdate(f *http2.WindowUpdateFrame) error {
	if f.StreamID == 0 {
		wasClosed := c.window <= 0
		if !widen(&c.window, int32(f.Increment)) {
			return errFlowControl
		}
		if wasClosed {
			c.wakeWriters()
		}
		return nil
	}
	switch s := c.find(f.StreamID); {
	case c.isIdle(f.StreamID):
		return errProtocol
	case s == nil:
	case !widen(&s.window, int32(f.Increment)):
		return streamError(s.id, http2.ErrCodeFlowControl)
	default:
		s.notify()
	}
	return nil
}

func (c *conn) receiveReset(id uint32) error {
	if c.isIdle(id) {
		return errProtocol
	}
	s := c.find(id)
	if s == nil {
		return nil
	}
	if s.end(); !s.responding && c.server.now()-s.opened < earlyReset {
		return c.spend(costlyFrame - 1)
	}
	return nil
}

func (c *conn) receiveHeaders(h *head) error {
	id := h.StreamID
	if c.isIdle(id) && id%2 == 1 {
		c.lastID = id
		return c.open(h)
	}
	switch s := c.find(id); {
	case s != nil:
		return s.receiveTrailers(h)
	case !c.isIdle(id) && c.mayBeReset(id):
		return c.spend(costlyFrame)
	}
	return errProtocol
}

func (c *conn) receiveData(f *http2.DataFrame) error {
	switch {
	case c.isIdle(f.StreamID):
		return errProtocol
	case !c.inflow.take(f.Length):
		return errFlowControl
	}
	s := c.find(f.StreamID)
	if s == nil || s.requestEnded() {
		c.refund(int(f.Length))
		return streamError(f.StreamID, http2.ErrCodeStreamClosed)
	}
	useless := s.body.dropped || 2*len(f.Data()) <= int(f.Length) // also if it is empty, or mostly padding
	if err := s.receiveData(f); err != nil {
		c.refund(int(f.Length))
		return err
	}
	if !useless || f.StreamEnded() {
		return nil
	}
	if s.body.dropped && c.flooded { // a proxy would pass the rest on, until all of its users lose their streams
		s.cut(http2.ErrCodeEnhanceYourCalm)
	}
	return c.spend(1)
}

// streamFailed resets a stream. It returns an error if the connection must end instead.
func (c *conn) streamFailed(e http2.StreamError) error {
	switch {
	case c.isIdle(e.StreamID): // it must not be reset (RFC 9113 §6.4)
		return http2.ConnectionError(e.Code)
	case c.mayBeReset(e.StreamID):
		return c.spend(1)
	}
	c.reset(e.StreamID, e.Code)
	return c.spend(costlyFrame)
}
