package egress

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"time"
)

// nameDialer gives the lookup of a host a timeout of its own. A [net.Dialer] has one for both steps, which a single silent
// name server uses up. Addresses are then tried as that type tries them: each family in order, and the two in a race.
type nameDialer struct{ net.Dialer }

// DialContext connects within connectTimeout of the lookup.
func (d *nameDialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(address)
	_, notLiteral := netip.ParseAddr(host)
	if err != nil || notLiteral == nil || host == "" {
		return d.Dialer.DialContext(ctx, network, address)
	}
	lookup, stop := context.WithTimeout(ctx, lookupTimeout)
	addrs, err := d.Resolver.LookupIPAddr(lookup, host)
	stop()
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: network, Err: err}
	}
	var families [2][]string // that of the preferred address first
	for _, addr := range addrs {
		family := 0
		if (addr.IP.To4() == nil) != (addrs[0].IP.To4() == nil) {
			family = 1
		}
		families[family] = append(families[family], net.JoinHostPort(addr.String(), port))
	}
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	if len(families[1]) == 0 {
		return d.dialInOrder(ctx, network, families[0])
	}
	return d.race(ctx, network, families)
}

// dialInOrder shares the time that is left among the addresses, and returns the first error if all fail.
func (d *nameDialer) dialInOrder(ctx context.Context, network string, addresses []string) (_ net.Conn, first error) {
	deadline, _ := ctx.Deadline()
	for i, address := range addresses {
		attempt, cancel := context.WithTimeout(ctx, max(minAddressTime, time.Until(deadline)/time.Duration(len(addresses)-i)))
		conn, err := d.Dialer.DialContext(attempt, network, address)
		cancel()
		if err == nil {
			return conn, nil
		}
		if first == nil {
			first = err
		}
	}
	return nil, first
}

// race starts the second family when the first has failed or is late (RFC 6555). It returns when both have ended.
func (d *nameDialer) race(ctx context.Context, network string, families [2][]string) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var conns [2]net.Conn
	var errs [2]error
	dial := func(family int) {
		conns[family], errs[family] = d.dialInOrder(ctx, network, families[family])
		if errs[family] == nil {
			cancel()
		}
	}
	preferredEnded := make(chan struct{})
	go func() {
		defer close(preferredEnded)
		dial(0)
	}()
	select {
	case <-preferredEnded:
	case <-time.After(fallbackDelay):
	}
	dial(1) // fails at once if the other has succeeded
	<-preferredEnded
	winner := slices.Index(errs[:], nil)
	if winner < 0 {
		return nil, errs[0]
	}
	if winner == 0 && errs[1] == nil {
		_ = conns[1].Close()
	}
	return conns[winner], nil
}
