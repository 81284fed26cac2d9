package peer

import (
	"testing"

	"github.com/pushd/pushd/integration/peers/internal/crowd"
	"github.com/pushd/pushd/integration/peers/internal/proc"
	"github.com/pushd/pushd/integration/peers/internal/rig"
)

// Peer is a server that is compared.
type Peer struct {
	Name  string
	Start func(b *testing.B) *crowd.Server
}

// All returns each build of pushd, centrifuge, NATS and Nchan. It fails if Nchan is not installed.
func All(b *testing.B) []Peer {
	b.Helper()
	nginx, module, err := FindNchan()
	if err != nil {
		b.Fatal(err)
	}
	return append(rig.PerBuild(func(v rig.Build) Peer { return Pushd(v) }), Centrifuge(), natsCore(), Nchan(nginx, module, nil))
}

// StartAll starts a process of each peer, on the servers' CPU. Those that are
// not measured at the moment idle.
func StartAll(b *testing.B) (servers []*crowd.Server) {
	b.Helper()
	proc.DivideCPUs(b)
	for _, p := range All(b) {
		servers = append(servers, p.Start(b))
	}
	return servers
}

// OverTLS are those that serve TLS by themselves here.
func OverTLS(b *testing.B, centrifugeEnv ...string) []Peer {
	b.Helper()
	files := rig.NewCertificate(b)
	nodes := rig.PerBuild(func(v rig.Build) Peer { return Pushd(v, "--tls-cert-file", files.Cert, "--tls-key-file", files.Key) })
	return append(nodes, Centrifuge(append(centrifugeEnv, CertVariable+"="+files.Cert, KeyVariable+"="+files.Key)...))
}
