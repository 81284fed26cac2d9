package edge

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"slices"
	"time"

	"github.com/pushd/pushd/edge/internal/admission"
	"github.com/pushd/pushd/edge/netpoll"
)

// From RFC 8446 §5.1 and RFC 5246 §6.2.3.
const (
	recordHeaderBytes   = 5
	maxRecordBytes      = 1<<14 + 2048
	recordTypeHandshake = 22
)

// gatedConn is the connection below a TLS handshake. crypto/tls computes between reading a handshake record and its
// next read or write, so that is a turn. A record is complete before its turn begins, so no client can prolong one.
type gatedConn struct {
	net.Conn
	enter   func(admission.Work) (leave func(), err error) // nil after the handshake
	leave   func()                                         // ends the turn; nil: it has none
	record  []byte                                         // what crypto/tls has not read of it
	replied bool
	foreign bool // a header was not that of a TLS record
}

var errNotTLS = errors.New("the client does not speak TLS")

func (c *gatedConn) Read(b []byte) (int, error) {
	if len(c.record) == 0 {
		if c.enter == nil {
			return c.Conn.Read(b)
		}
		if err := c.readRecord(); err != nil {
			return 0, err
		}
	}
	n := copy(b, c.record)
	if c.record = c.record[n:]; len(c.record) == 0 {
		c.record = nil
	}
	return n, nil
}

// readRecord reads nothing beyond the record, so an event loop can take the socket after the handshake.
func (c *gatedConn) readRecord() (err error) {
	c.endTurn()
	if c.foreign { // crypto/tls tolerates some versions in a first record, which would then be handled without a turn
		return errNotTLS
	}
	record := make([]byte, recordHeaderBytes)
	if _, err := io.ReadFull(c.Conn, record); err != nil {
		return err
	}
	size := int(binary.BigEndian.Uint16(record[3:]))
	if record[1] != 3 || size > maxRecordBytes { // crypto/tls reports it
		c.record, c.foreign = record, true
		return nil
	}
	record = slices.Grow(record, size)[:recordHeaderBytes+size]
	if _, err := io.ReadFull(c.Conn, record[recordHeaderBytes:]); err != nil {
		return err
	}
	if record[0] == recordTypeHandshake {
		left := func(time.Duration) bool { return !c.replied && admission.HungUp(c.Conn) } // after a reply, a request may precede the FIN
		if c.leave, err = c.enter(admission.Work{Started: c.replied, Bytes: len(record), Left: left}); err != nil {
			return err
		}
	}
	c.record = record
	return nil
}

func (c *gatedConn) Write(b []byte) (int, error) {
	if c.enter != nil {
		c.endTurn()
		c.replied = true
	}
	return c.Conn.Write(b)
}

func (c *gatedConn) endTurn() {
	if c.leave != nil {
		c.leave()
		c.leave = nil
	}
}

// open ends the handshake.
func (c *gatedConn) open() {
	c.endTurn()
	c.enter = nil
}

// Socket lets an event loop take the descriptor.
func (c *gatedConn) Socket() net.Conn { return c.Conn }

// CloseWrite closes the sending side.
func (c *gatedConn) CloseWrite() error {
	netpoll.CloseWrite(c.Conn)
	return nil
}

// awaitTurn waits at the gate. Meanwhile the delay is the node's, so the connection is not among the arrivals, whose
// oldest is closed.
func (a *arrival) awaitTurn(ctx context.Context, w admission.Work) (leave func(), err error) {
	if a.arrivals != nil {
		if !a.leave() {
			return nil, errTooManyArrivals
		}
		defer func() {
			if err == nil {
				a.leave = a.arrivals.enter(a.conn)
			}
		}()
	}
	return a.server.gate.Enter(ctx, w)
}

// paceAccepts slows a TLS listener while handshakes are queueing, after it has accepted so many connections. Setting
// one up only to let it wait takes the CPU that the gate keeps free, whereas the kernel's queue costs nothing.
func (s *Server) paceAccepts(accepted int) {
	if accepted%crowdedAccepts == 0 && s.gate.Crowded() {
		time.Sleep(crowdedPause)
	}
}
