package edge

import (
	"io"
	"os"
	"time"

	"github.com/pushd/pushd/edge/limits"
	"github.com/pushd/pushd/edge/netpoll"
)

// maxAcceptFailures is how many pending connections may fail in a row before accepting pauses.
const maxAcceptFailures = 100

// addListeners records what Shutdown must close. After Shutdown it closes them and
// returns false.
func (s *Server) addListeners(list ...io.Closer) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended {
		for _, l := range list {
			_ = l.Close()
		}
		return false
	}
	if len(s.listeners) == 0 {
		s.tasks.Go(func() { _ = s.http.Serve(s.http2Conns) }) // returns at Shutdown
		s.tasks.Go(func() { s.history.Run(s.running) })
	}
	s.listeners = append(s.listeners, list...)
	return true
}

func (s *Server) closeListeners() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ended = true
	s.loops.Seal()
	for _, l := range s.listeners {
		_ = l.Close()
	}
}

// acceptAll accepts connections for all loops. One listener for each loop would
// balance no better, and a listener shared by several epolls would wake the
// same loop again and again.
func (s *Server) acceptAll(accept func() (netpoll.Incoming, error), enter func(netpoll.Incoming) error) error {
	var p reservedFD
	p.hold()
	defer p.giveUp()
	for failures := 0; ; {
		in, err := accept()
		served := err == nil
		if err != nil && netpoll.OutOfDescriptors(err) {
			in, served, err = p.accept(s, accept)
		}
		if netpoll.ConnectionFailed(err) {
			if failures++; failures%maxAcceptFailures == 0 { // perhaps the listener's own error: do not spin
				s.log.Warn("accepting connections keeps failing", "err", err)
				time.Sleep(time.Second)
			}
			continue
		}
		if failures = 0; err != nil {
			return err
		}
		if !served {
			continue
		}
		if err := enter(in); err != nil {
			return err
		}
	}
}

// reservedFD is a spare file descriptor. It is closed when accept fails with
// EMFILE, so that the connection can be accepted and closed instead of hanging.
type reservedFD struct {
	file   *os.File
	warned time.Time // when the last warning was logged
}

// hold opens the spare descriptor. It returns false if the process has none left.
func (p *reservedFD) hold() bool {
	if p.file == nil {
		p.file, _ = os.Open(os.DevNull)
	}
	return p.file != nil
}

func (p *reservedFD) giveUp() {
	if p.file != nil {
		_ = p.file.Close()
		p.file = nil
	}
}

// accept accepts a connection with the spare descriptor. It closes the connection,
// unless another descriptor has become free.
func (p *reservedFD) accept(s *Server, accept func() (netpoll.Incoming, error)) (in netpoll.Incoming, served bool, err error) {
	if now := time.Now(); now.Sub(p.warned) > fdWarningEvery {
		p.warned = now
		s.log.Warn("no file descriptors are left, so new connections are closed; raise the limit on open files")
	}
	if !p.hold() {
		time.Sleep(acceptPause)
		return in, false, nil
	}
	p.giveUp()
	in, err = accept()
	switch {
	case err != nil && netpoll.OutOfDescriptors(err): // another goroutine has taken it
		time.Sleep(acceptPause)
		return in, false, nil
	case err != nil:
		return in, false, err
	case p.hold():
		return in, true, nil
	}
	s.metrics.Reached.Add(limits.Connections)
	in.Close()
	p.hold()
	return in, false, nil
}
