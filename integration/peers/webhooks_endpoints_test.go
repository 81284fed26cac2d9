package peers

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net"
	"net/http"
	"os"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pushd/pushd/integration/peers/internal/crowd"
	"github.com/pushd/pushd/integration/peers/internal/peer"
	"github.com/pushd/pushd/integration/peers/internal/proc"
	"github.com/pushd/pushd/integration/peers/internal/rig"
)

const (
	maxEndpoints        = 10_000
	hostsPerCertificate = 50
	slowResponse        = 5 * time.Second // requests to such endpoints are not recorded
)

// endpoints is a process that serves HTTPS and HTTP/2 for many hosts in 127.1.0.0/16.
type endpoints struct {
	b             *testing.B
	authority     rig.Certificate
	port, control string
}

// arrival is a request whose response is ready.
type arrival struct{ Due, At time.Time }

func startEndpoints(b *testing.B) *endpoints {
	b.Helper()
	e := &endpoints{b: b, authority: rig.NewAuthority(b)}
	p := proc.Start(b, []string{proc.ChildVariable + "=endpoints", peer.CertVariable + "=" + e.authority.Cert, peer.KeyVariable + "=" + e.authority.Key}, os.Args[0])
	var addrs proc.ChildAddrs
	rig.Must(b, json.NewDecoder(p.Stdout).Decode(&addrs))
	_, port, err := net.SplitHostPort(addrs.Clients)
	rig.Must(b, err)
	e.port, e.control = port, "http://"+addrs.Publish
	return e
}

// endpointIP has the number of the host's certificate as its third byte.
func endpointIP(host int) net.IP {
	return net.IPv4(127, 1, byte(host/hostsPerCertificate), byte(1+host%hostsPerCertificate))
}

// url is that of a host that responds after a delay.
func (e *endpoints) url(host int, delay time.Duration) string {
	return fmt.Sprintf("https://%s:%s/%s", endpointIP(host), e.port, delay)
}

// await returns the next n arrivals.
func (e *endpoints) await(n int) (list []arrival) {
	e.b.Helper()
	for last := time.Now(); len(list) < n; time.Sleep(100 * time.Millisecond) {
		var more []arrival
		if err := rig.GetJSON(e.control, &more); err != nil || time.Since(last) > crowd.Patience {
			e.b.Fatalf("%d of %d requests have arrived; error: %v", len(list), n, err)
		}
		if len(more) > 0 {
			list, last = append(list, more...), time.Now()
		}
	}
	return list
}

// stampedPayload is 256 bytes that tell an endpoint when they were due.
func stampedPayload(due time.Time) string { return fmt.Sprintf("%0256d", due.UnixNano()) }

// arrivalLog is the state of the endpoints' process.
type arrivalLog struct {
	mu   sync.Mutex
	list []arrival
}

func (l *arrivalLog) receive(w http.ResponseWriter, r *http.Request) {
	body, readErr := io.ReadAll(r.Body)
	due, dueErr := strconv.ParseInt(string(body), 10, 64)
	delay, delayErr := time.ParseDuration(r.URL.Path[1:])
	if err := errors.Join(readErr, dueErr, delayErr); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	if time.Sleep(delay); delay == slowResponse {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.list = append(l.list, arrival{time.Unix(0, due), time.Now()})
}

// take responds with the arrivals since its last call.
func (l *arrivalLog) take(w http.ResponseWriter, _ *http.Request) {
	l.mu.Lock()
	list := l.list
	l.list = nil
	l.mu.Unlock()
	_ = json.NewEncoder(w).Encode(list)
}

func serveEndpoints() (proc.ChildAddrs, error) {
	secure, secureErr := endpointsTLS()
	hosts, hostsErr := listenOnAllOfLoopback()
	control, controlErr := net.Listen("tcp", "127.0.0.1:0")
	if err := errors.Join(secureErr, hostsErr, controlErr); err != nil {
		return proc.ChildAddrs{}, err
	}
	log := &arrivalLog{}
	server := &http.Server{Handler: http.HandlerFunc(log.receive), TLSConfig: secure}
	go func() { _ = server.ServeTLS(hosts, "", "") }()
	go func() { _ = http.Serve(control, http.HandlerFunc(log.take)) }()
	return proc.ChildAddrs{Clients: hosts.Addr().String(), Publish: control.Addr().String()}, nil
}

// listenOnAllOfLoopback accepts connections to any address of the loopback device, and from no other device.
func listenOnAllOfLoopback() (net.Listener, error) {
	config := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) error {
		var bindErr error
		err := c.Control(func(fd uintptr) { bindErr = unix.BindToDevice(int(fd), "lo") })
		return errors.Join(err, bindErr)
	}}
	return config.Listen(context.Background(), "tcp4", ":0")
}

// endpointsTLS issues the hosts' certificates. They have their authority's key.
func endpointsTLS() (*tls.Config, error) {
	authority, err := tls.LoadX509KeyPair(os.Getenv(peer.CertVariable), os.Getenv(peer.KeyVariable))
	if err != nil {
		return nil, err
	}
	issued := make([]tls.Certificate, maxEndpoints/hostsPerCertificate)
	for i := range issued {
		template := &x509.Certificate{SerialNumber: big.NewInt(int64(2 + i)), NotBefore: authority.Leaf.NotBefore, NotAfter: authority.Leaf.NotAfter}
		for host := range hostsPerCertificate {
			template.IPAddresses = append(template.IPAddresses, endpointIP(i*hostsPerCertificate+host))
		}
		der, err := x509.CreateCertificate(rand.Reader, template, authority.Leaf, authority.Leaf.PublicKey, authority.PrivateKey)
		if err != nil {
			return nil, err
		}
		issued[i] = tls.Certificate{Certificate: [][]byte{der}, PrivateKey: authority.PrivateKey}
	}
	return &tls.Config{GetCertificate: func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
		return &issued[hello.Conn.LocalAddr().(*net.TCPAddr).IP.To4()[2]], nil
	}}, nil
}
