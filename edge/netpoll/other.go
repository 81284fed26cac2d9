//go:build !linux

package netpoll

import (
	"errors"
	"net"
)

const HaveEpoll = false

func NewEpoll() (Poller, error) { return nil, errors.New("this system has no epoll") }

// acceptor exists only on systems with epoll.
type acceptor struct{}

func NewAcceptor(net.Listener) (*acceptor, error) { return nil, nil }

func (*acceptor) Accept() (Incoming, error) { return Incoming{}, net.ErrClosed }

func (*acceptor) Close() error { return nil }

func NewTLSTransport(c net.Conn, from net.Addr) net.Conn { return &Proxied{Conn: c, From: from} }

func canServeTLS(net.Conn) bool { return false }

func closeDescriptor(int32) {}

func TuneListener(net.Listener) error { return nil }

// setOptions keeps what Go has chosen for the delay and for keep-alive.
func setOptions(fd int) { limitUnsent(fd) }

func ConnectionFailed(error) bool { return false }
