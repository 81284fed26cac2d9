package e2e

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol/wire"
)

// dialFor bounds the wait for an answer to DIAL.
const dialFor = 8 * time.Second

// dial does DIAL HOST:PORT TEXT: it sends the text over a connection of its own, and returns what comes until the node
// closes that, or until the user sees what the step wants. With & nothing is read, and the connection stays open.
func (v *traveller) dial(s step, do []string) (string, error) {
	network := "tcp"
	if strings.HasPrefix(do[1], "/") {
		network = "unix"
	}
	conn, err := net.Dial(network, do[1])
	if err != nil {
		return "", err
	}
	if s.stays {
		v.t.Cleanup(func() { _ = conn.Close() })
		_ = conn.(*net.TCPConn).SetReadBuffer(4 << 10) // or the kernel would take megabytes for it
	} else {
		defer conn.Close()
	}
	if _, err := conn.Write([]byte(strings.ReplaceAll(do[2], `\n`, "\r\n"))); err != nil || s.stays {
		return "", err
	}
	_ = conn.SetReadDeadline(time.Now().Add(dialFor))
	return v.readAll(s, func() (string, error) {
		part := make([]byte, 4096)
		n, err := conn.Read(part)
		return string(part[:n]), err
	})
}

// socket does SOCKET HOST:PORT TEXT…: it sends each text as one frame of a WebSocket, and returns what comes, as dial does.
func (v *traveller) socket(s step, do []string) (string, error) {
	dialer := ws.Dialer{Protocols: []string{wire.SubprotocolJSON}, Header: ws.HandshakeHeaderHTTP{"Authorization": {"Bearer " + v.cluster.token}}}
	conn, _, _, err := dialer.Dial(v.t.Context(), "ws://"+do[1]+"/v1/events")
	if err != nil {
		return "", err
	}
	defer conn.Close()
	for _, text := range do[2:] {
		if err := wsutil.WriteClientText(conn, []byte(text)); err != nil {
			return "", err
		}
	}
	_ = conn.SetReadDeadline(time.Now().Add(dialFor))
	return v.readAll(s, func() (string, error) {
		text, err := wsutil.ReadServerText(conn)
		return string(text), err
	})
}

// readAll collects what comes until the user sees what the step wants, or until an error, which ends it.
func (v *traveller) readAll(s step, read func() (string, error)) (text string, err error) {
	for v.compare(s, text) != nil {
		var more string
		more, err = read()
		text += more
		if err != nil {
			text += fmt.Sprint(" closed: ", err)
			break
		}
	}
	if wait, ok := err.(net.Error); ok && wait.Timeout() {
		return "", fmt.Errorf("%s", text)
	}
	return text, nil
}

// issuer makes a key pair of somebody who signs tokens: its public key as a file and at a URL, and a token.
func issuer(t *testing.T, dir string) map[string]string {
	t.Helper()
	public, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	der, err := x509.MarshalPKIXPublicKey(public)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, "issuer.pem")
	harness.WriteFile(t, file, string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der})))
	text := base64.RawURLEncoding.EncodeToString
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(map[string]any{"keys": []any{map[string]string{"kty": "OKP", "crv": "Ed25519", "alg": "EdDSA", "kid": "1", "x": text(public)}}})
	}))
	t.Cleanup(server.Close)
	claims := fmt.Sprintf(`{"sub":"ann","iss":"provider","aud":"pushd","exp":%d,"cap":{"**":["*"],"$**":["admin"]}}`, time.Now().Add(time.Hour).Unix())
	signed := text([]byte(`{"alg":"EdDSA","typ":"JWT","kid":"1"}`)) + "." + text([]byte(claims))
	return map[string]string{"issuer.pem": file, "issuer.jwks": server.URL, "issuer.token": signed + "." + text(ed25519.Sign(private, []byte(signed)))}
}
