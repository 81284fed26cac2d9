package node

import (
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/pushd/pushd/edge/auth"
	"github.com/pushd/pushd/protocol/input"
)

const devTokenDays = 7

// devLogin holds the credentials that a development cluster prints.
type devLogin struct {
	secret, keyFile string // the secret is "" unless it was generated
	admin, ann, bob string
}

// newDevLogin signs tokens with the HS256 key file of c, which it creates in dir if c has none.
func newDevLogin(c *Config, dir string) (l devLogin, err error) {
	if c.AuthHS256KeyFile == "" {
		key := make([]byte, 32)
		_, _ = rand.Read(key) // never fails
		l.secret, c.AuthHS256KeyFile = hex.EncodeToString(key), filepath.Join(dir, "auth.key")
		if err := os.WriteFile(c.AuthHS256KeyFile, []byte(l.secret+"\n"), 0o600); err != nil {
			return l, fmt.Errorf("write the secret: %w", err)
		}
	}
	l.keyFile = c.AuthHS256KeyFile
	secrets, err := input.ReadBytes(l.keyFile)
	sign := func(subject string, caps map[string][]string) (token string) {
		if err == nil {
			token, err = auth.SignToken(secrets, auth.TokenSpec{
				Subject: subject, Cap: caps, Issuer: c.AuthIssuer, Audience: c.AuthAudience, CapClaim: c.AuthCapClaim, Lifetime: devTokenDays * 24 * time.Hour,
			}, time.Now())
		}
		return token
	}
	user := map[string][]string{"**": {"sub", "pub", "hist", "pres"}}
	l.admin = sign("admin", map[string][]string{"**": {"sub", "pub", "hist", "pres", "end", "push", "sched"}, "$**": {"sub", "hist", "admin"}, "$webhooks": {"own"}, "$consumers.*": {"pull"}})
	l.ann, l.bob = sign("ann", user), sign("bob", user)
	if err != nil {
		return l, &ConfigError{"auth-hs256-key-file", err.Error()}
	}
	return l, nil
}

func (l devLogin) print(out io.Writer, program string) {
	_, _ = fmt.Fprintf(out, "\nAuthentication is on. Tokens are valid for %d days: admin has every permission; ann and bob have **=sub,pub,hist,pres\n\n", devTokenDays)
	if l.secret != "" {
		_, _ = fmt.Fprintf(out, "  secret     %s\n", l.secret)
	}
	_, _ = fmt.Fprintf(out, `  admin      export PUSHD_TOKEN=%s
  ann        %s
  bob        %s
  others     %s token --auth-hs256-key-file %s --sub eve --cap 'hello=sub'
`, l.admin, l.ann, l.bob, program, l.keyFile)
}
