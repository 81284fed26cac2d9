package node

import (
	"crypto/tls"
	"crypto/x509"
	"strings"
	"testing"
	"time"
)

func TestOnlyAnExpiredCertificateIsAProblem(t *testing.T) {
	now, n := time.Now(), &Node{cfg: Config{NodeName: "n1", TLSCertFile: "cert.pem"}}
	if got := n.certificateProblems(now); len(got) > 0 {
		t.Errorf("got %q without TLS, want no problem", got)
	}
	n.door.TLS = &tls.Config{GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
		return &tls.Certificate{Leaf: &x509.Certificate{NotAfter: now}}, nil
	}}
	if got := n.certificateProblems(now.Add(-time.Minute)); len(got) > 0 {
		t.Errorf("got %q a minute before the expiry, want no problem", got)
	}
	if got := n.certificateProblems(now.Add(time.Second)); len(got) != 1 || !strings.Contains(got[0], "n1 has expired") || !strings.Contains(got[0], "cert.pem") {
		t.Errorf("got %q after the expiry, want the node and the file", got)
	}
}
