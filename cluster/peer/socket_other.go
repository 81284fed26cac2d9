//go:build !linux

package peer

import (
	"net"
	"time"
)

// limitSilence does nothing: this system lacks the socket option. Pings and
// write deadlines remain.
func limitSilence(*net.TCPConn, time.Duration) error { return nil }

// resendSteadily does nothing: this system lacks the socket option.
func resendSteadily(*net.TCPConn) error { return nil }

// quiet returns the connection unchanged: only Linux has raw system calls.
func quiet(conn net.Conn) net.Conn { return conn }
