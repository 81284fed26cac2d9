package edge

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strconv"
	"testing"

	"golang.org/x/sys/unix"
)

// acceptedSocket returns the descriptor of this process that is the other end of a connection.
func acceptedSocket(t *testing.T, client net.Conn) int {
	files, _ := os.ReadDir("/proc/self/fd")
	for _, f := range files {
		fd, _ := strconv.Atoi(f.Name())
		peer, _ := unix.Getpeername(fd)
		own, _ := unix.Getsockname(fd)
		if at, ok := peer.(*unix.SockaddrInet4); ok && at.Port == client.LocalAddr().(*net.TCPAddr).Port && own.(*unix.SockaddrInet4).Port == client.RemoteAddr().(*net.TCPAddr).Port {
			return fd
		}
	}
	t.Fatal("the accepted socket was not found")
	return -1
}

func TestAcceptedConnectionsHaveTheirSocketOptions(t *testing.T) {
	for i := range 8 {
		multipath, early, proxied := i&1 != 0, i&2 != 0, i&4 != 0
		t.Run(fmt.Sprintf("MPTCP %v, before Serve %v, accepted by Go %v", multipath, early, proxied), func(t *testing.T) {
			var config net.ListenConfig
			config.SetMultipathTCP(multipath)
			l, err := config.Listen(t.Context(), "tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			s := &site{t: t, addr: l.Addr().String()}
			c, request := s.raw(), getAt("/livez")
			serveListener(t, New(trustingLoopback(t)), l, ListenerOptions{ProxyProtocol: proxied})
			if proxied {
				request = "PROXY TCP4 192.0.2.1 192.0.2.2 1 2\r\n" + request
			}
			if c.ask(request, 200); !early {
				c = s.raw()
				c.ask(request, 200)
			}
			fd := acceptedSocket(t, c.conn)
			for name, o := range map[string][3]int{
				"TCP_NOTSENT_LOWAT": {unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, 128 << 10}, "TCP_NODELAY": {unix.IPPROTO_TCP, unix.TCP_NODELAY, 1},
				"TCP_KEEPIDLE": {unix.IPPROTO_TCP, unix.TCP_KEEPIDLE, 60}, "TCP_KEEPINTVL": {unix.IPPROTO_TCP, unix.TCP_KEEPINTVL, 60},
				"SO_KEEPALIVE": {unix.SOL_SOCKET, unix.SO_KEEPALIVE, 1},
			} {
				if got, err := unix.GetsockoptInt(fd, o[0], o[1]); got != o[2] {
					t.Errorf("%s: got %d, %v, want %d", name, got, err, o[2])
				}
			}
		})
	}
}

// failingListener returns errors before it accepts.
type failingListener struct {
	net.Listener
	errors []error
}

func (l *failingListener) Accept() (net.Conn, error) {
	if len(l.errors) == 0 {
		return l.Listener.Accept()
	}
	err := l.errors[0]
	l.errors = l.errors[1:]
	return nil, &net.OpError{Op: "accept", Err: os.NewSyscallError("accept4", err)}
}

func TestOnlyTheListenersOwnErrorsEndAccepting(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := New(trustingLoopback(t))
	serveListener(t, s, &failingListener{l, []error{unix.EPROTO, unix.ENETUNREACH, unix.EHOSTDOWN, unix.EPERM}}, ListenerOptions{})
	(&site{t: t, addr: l.Addr().String()}).raw().ask(getAt("/livez"), 200)
	if err := s.Serve(&failingListener{l, []error{unix.EBADF}}, ListenerOptions{}); !errors.Is(err, unix.EBADF) {
		t.Errorf("got %v, want EBADF", err)
	}
}

func trustingLoopback(t *testing.T) Options {
	return Options{Broker: newSite(t).options.Broker, loops: 1, AnyHost: true, Proxies: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}}
}
