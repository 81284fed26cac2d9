package edge

import (
	"bufio"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/edge/auth"
	"github.com/pushd/pushd/edge/internal/admission"
	"github.com/pushd/pushd/edge/netpoll"
	"github.com/pushd/pushd/protocol"
)

// oneTurn gives the gate a single turn.
func oneTurn(o *Options) { o.loops = 2 }

func takeTurn(t *testing.T, s *Server) (leave func()) {
	leave, err := s.gate.Enter(t.Context(), admission.Work{})
	if err != nil {
		t.Fatal(err)
	}
	return leave
}

// clientHello returns the first record of a handshake.
func clientHello(t *testing.T) string {
	here, there := net.Pipe()
	defer there.Close()
	go func() { _ = tls.Client(here, &tls.Config{ServerName: "localhost"}).Handshake() }()
	b := make([]byte, maxRecordBytes)
	n, err := there.Read(b)
	if err != nil {
		t.Fatal(err)
	}
	return string(b[:n])
}

func TestSilentAndSlowClientsHoldNoTurn(t *testing.T) {
	certificate, _ := loadCertificate(t)
	hello := clientHello(t)
	synctest.Test(t, func(t *testing.T) {
		s := New(Options{Broker: noBroker{}, noEpoll: true, loops: 2})
		waiting := newArrivals(0)
		defer s.startDrain()
		defer s.stop()
		for _, sent := range []string{"", hello[:3], hello[:len(hello)-1], hello} { // the last never reads the reply
			here, there := net.Pipe()
			defer here.Close()
			go (&arrival{ListenerOptions{TLS: certificate.TLS()}, s, there, waiting, waiting.enter(there)}).serve()
			_, _ = io.WriteString(here, sent)
			synctest.Wait()
			began := time.Now()
			if takeTurn(t, s)(); time.Since(began) > 0 {
				t.Errorf("after %d bytes of a hello: got a turn after %v, want it at once", len(sent), time.Since(began))
			}
		}
	})
}

func TestNoHandshakeIsComputedForAClientThatHasLeft(t *testing.T) {
	if !netpoll.HaveEpoll {
		t.Skip("only Linux reports a closed peer without a read")
	}
	h := newTwoListeners(t, true, false, oneTurn)
	leave := takeTurn(t, h.Server)
	r := h.connect(clientHello(t))
	_ = r.conn.(*net.TCPConn).CloseWrite()
	h.waitStats("a waiting handshake", func(s Stats) bool { return s.AdmissionsWaiting == 1 })
	leave()
	if reply, _ := io.ReadAll(r.in); len(reply) > 0 || h.Stats().AdmissionsRefused["left"] != 1 {
		t.Errorf("got a reply of %d bytes and the refusals %v, want no reply, and one client that left", len(reply), h.Stats().AdmissionsRefused)
	}
	h.wantEvent(h.dialTLS(&tls.Config{}))
}

func TestAHelloWithAForeignRecordVersionCannotAvoidTheGate(t *testing.T) {
	certificate, _ := loadCertificate(t)
	hello := []byte(clientHello(t))
	hello[1] = 2
	here, there := net.Pipe()
	defer there.Close()
	go func() {
		_, _ = here.Write(hello)
		_ = here.Close()
	}()
	a := &arrival{ListenerOptions: ListenerOptions{TLS: certificate.TLS()}, server: newServer(Options{}, nil), conn: there}
	if _, err := a.shakeHands(t.Context(), nil); !errors.Is(err, errNotTLS) {
		t.Errorf("got %v, want %v", err, errNotTLS)
	}
}

func TestATokenWaitsForATurnUnlessItsClientLeaves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSiteWith(t, func(_ testing.TB, s *Server) *site { return &site{Server: s} }, oneTurn, func(o *Options) {
			o.Auth, o.noEpoll = openTestAuth(t, auth.Options{}, testSecret, ""), true
		}).Server
		text := token(t, ann(mayAll))
		poll := func() *raw {
			conn := pipeInto(t, s)
			r := &raw{t, conn, bufio.NewReader(conn)}
			r.write(getAt("/v1/events?topic=a&wait=1ms", "Authorization: Bearer "+text+"\r\n"))
			return r
		}
		leave := takeTurn(t, s)
		poll().answer().wantProblem(protocol.Overloaded)
		_ = poll().conn.Close()
		time.Sleep(time.Second)
		leave()
		synctest.Wait()
		_, refused := s.gate.Stats()
		if _, verified, _ := s.options.Auth.Recall(text); verified || refused["timeout"] != 1 || refused["left"] != 1 {
			t.Errorf("got verified %v and the refusals %v, want no check, one timeout and one client that left", verified, refused)
		}
		poll().answer().want(200)
	})
}

func TestATLSListenerSlowsDownOnlyWhileTheGateIsCrowded(t *testing.T) {
	certificate, _ := loadCertificate(t)
	hello := clientHello(t)
	synctest.Test(t, func(t *testing.T) {
		s, l := New(Options{Broker: noBroker{}, noEpoll: true, loops: 2}), newPipes()
		serveListener(t, s, l, ListenerOptions{TLS: certificate.TLS()})
		var clients []net.Conn
		connect := func(n int) time.Duration {
			began := time.Now()
			for range n {
				c, _ := l.dial(t.Context(), "", "")
				clients = append(clients, c)
				_, _ = io.WriteString(c, hello)
				synctest.Wait()
			}
			return time.Since(began)
		}
		const pauses = 10
		defer takeTurn(t, s)()
		if took := connect(pauses * crowdedAccepts); took != 0 {
			t.Errorf("with few waiting: accepting took %v, want no pause", took)
		}
		if connect(50); !s.gate.Crowded() {
			t.Error("the gate is not crowded")
		}
		if took := connect(pauses*crowdedAccepts + 1); took < pauses*crowdedPause || took > (pauses+1)*crowdedPause {
			t.Errorf("with many waiting: accepting took %v, want %d pauses of %v", took, pauses, crowdedPause)
		}
		time.Sleep(admission.MaxWait + time.Second)
		if took := connect(pauses * crowdedAccepts); took != 0 {
			t.Errorf("after they were refused: accepting took %v, want no pause", took)
		}
		for _, c := range clients {
			_ = c.Close()
		}
	})
}
