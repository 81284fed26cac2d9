package simulation

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/pushd/pushd/cmd/pushd/node"
	"github.com/pushd/pushd/edge/auth"
	"github.com/pushd/pushd/protocol"
)

// revoking is a simulation whose nodes verify tokens. Its fourth node is an edge.
type revoking struct {
	*sim
	issued time.Time
}

const revokingSecret = "a secret of thirty-two bytes or so"

func newRevoking(s *sim) revoking {
	file := filepath.Join(s.dir, "auth.key")
	if err := os.WriteFile(file, []byte(revokingSecret), 0o600); err != nil {
		s.Fatal(err)
	}
	s.edges, s.adjust = true, func(c *Config) { c.InsecureNoAuth, c.AuthHS256KeyFile = false, file }
	r := revoking{s, time.Now()}
	s.found()
	s.start(simFounders)
	time.Sleep(10 * time.Second)
	return r
}

func (s revoking) revoke(user string, until time.Time) {
	s.Helper()
	s.within(time.Minute, "a revocation stored", func() bool {
		_, err := s.node(0).Revocations.Add(s.Context(), []protocol.Revocation{{Subject: user, Before: time.Now(), Until: until}})
		return err == nil
	})
}

func (s revoking) verdict(node int, user string) protocol.Code {
	token, err := auth.SignToken([]byte(revokingSecret), auth.TokenSpec{Subject: user, Lifetime: time.Hour}, s.issued)
	if err == nil {
		_, err = s.node(node).Auth.Identify(s.Context(), token)
	}
	return protocol.CodeOf(err)
}

func (s revoking) want(user string, want protocol.Code, nodes ...int) {
	s.Helper()
	for _, i := range nodes {
		if got := s.verdict(i, user); got != want {
			s.Errorf("%s on node %d: got %q, want %q", user, i, got, want)
		}
	}
}

func TestRevocationsSurviveRestartsAndNetworkPartitions(t *testing.T) {
	inSim(t, func(t *testing.T, world *sim) {
		s := newRevoking(world)
		s.Crash(2)
		s.Crash(3)
		s.revoke("ann", time.Time{})
		time.Sleep(time.Minute)
		for _, i := range []int{2, 3} {
			s.Start(i)
			for began := time.Now(); s.verdict(i, "ann") == protocol.NoLeader && time.Since(began) < time.Minute; {
				time.Sleep(time.Millisecond)
			}
			s.want("ann", protocol.TokenExpired, i)
		}

		s.revoke("brief", time.Now().Add(3*time.Second))
		time.Sleep(200 * time.Millisecond)
		s.want("brief", protocol.TokenExpired, s.up()...)
		time.Sleep(8 * time.Second)
		s.want("brief", "", s.up()...)

		s.net.Cut([]string{host(0), host(1)}, []string{host(2), host(3)})
		s.revoke("bob", time.Time{})
		time.Sleep(20 * time.Second)
		s.Heal()
		s.within(10*time.Second, "the revocation on the nodes that rejoined", func() bool {
			return s.verdict(2, "bob") == protocol.TokenExpired && s.verdict(3, "bob") == protocol.TokenExpired
		})

		for _, i := range s.up() {
			s.Crash(i)
		}
		s.Start(0)
		time.Sleep(2 * node.RevocationPatience)
		s.want("bob", protocol.NoLeader, 0)
		s.Start(1)
		s.within(time.Minute, "the node ready", func() bool { return s.node(0).CheckReady() == nil })
		s.want("bob", protocol.TokenExpired, 0)
		s.want("eve", "", 0)
	})
}

func TestTokensNeedAQuorumAtStartOnlyAfterTheFirstRevocation(t *testing.T) {
	for used, want := range map[bool]protocol.Code{false: "", true: protocol.NoLeader} {
		inSim(t, func(t *testing.T, world *sim) {
			s := newRevoking(world)
			if used {
				s.revoke("ann", time.Time{})
				time.Sleep(100 * time.Millisecond)
			}
			for _, i := range s.up() {
				s.Crash(i)
			}
			s.Start(1)
			time.Sleep(node.RevocationPatience)
			s.want("ann", want, 1)
		})
	}
}
