package auth

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/golang-jwt/jwt/v5"

	"github.com/pushd/pushd/protocol"
)

// newSigners makes keys for ES256.
func newSigners(t testing.TB, n int) (list []*ecdsa.PrivateKey) {
	t.Helper()
	for range n {
		k, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		list = append(list, k)
	}
	return list
}

func publicPEM(t testing.TB, signers []*ecdsa.PrivateKey) (text []byte) {
	t.Helper()
	for _, k := range signers {
		der, err := x509.MarshalPKIXPublicKey(&k.PublicKey)
		if err != nil {
			t.Fatal(err)
		}
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der})...)
	}
	return text
}

func TestATokenIsTriedByFewKeys(t *testing.T) {
	signers := newSigners(t, maxTried+1)
	if _, err := parsePublicKeys(publicPEM(t, signers)); err == nil || !strings.Contains(err.Error(), "auth-jwks-url") {
		t.Errorf("%d keys of one algorithm in a file: got %v, want a refusal", len(signers), err)
	}
	if keys, err := parsePublicKeys(publicPEM(t, signers[1:])); err != nil || len(keys) != maxTried {
		t.Errorf("%d keys of one algorithm in a file: got %d, %v, want them", maxTried, len(keys), err)
	}
	var set []map[string]string
	for i, k := range signers {
		set = append(set, publicJWK(t, fmt.Sprint(i), &k.PublicKey))
	}
	a := openTestAuth(t, issuedBy(newIssuer(t, set...).URL), "", "")
	last := signers[maxTried]
	if _, err := a.Identify(t.Context(), signed(t, jwt.SigningMethodES256, last, fmt.Sprint(maxTried), forUs(ann(nil)))); err != nil {
		t.Errorf("with a kid: got %v, want nil", err)
	}
	if issued, _ := a.candidates("ES256", "3"); len(issued) != 1 {
		t.Errorf("a kid: got %d keys to try, want 1", len(issued))
	}
	_, err := a.known(signed(t, jwt.SigningMethodES256, last, "3", forUs(ann(nil))))
	wantCode(t, "another key's kid", err, protocol.BadToken)
	_, err = a.known(signed(t, jwt.SigningMethodES256, last, "", forUs(ann(nil))))
	wantCode(t, "without a kid, of many keys", err, protocol.BadToken)
	if err != nil && !strings.Contains(err.Error(), "kid") {
		t.Errorf("without a kid, of many keys: got %v, want it to say what is missing", err)
	}
}

func TestASecretThatStandsTwiceIsGoneWhenItIsTakenOut(t *testing.T) {
	a := openTestAuth(t, Options{}, testSecret+"\n"+testSecret, "")
	text := token(t, ann(nil))
	p, err := a.known(text)
	if err != nil {
		t.Fatal(err)
	}
	rewrite(t, a.Options.HS256KeyFile, "another secret of thirty-two bytes or so")
	a.LookAtFiles()
	_, err = a.known(text)
	wantCode(t, "a token by a secret that was taken out", err, protocol.BadToken)
	if !p.Key.isRemoved() {
		t.Error("its connections: got their key good, want it gone")
	}
}

func BenchmarkVerify(b *testing.B) {
	signers := newSigners(b, maxTried)
	file := filepath.Join(b.TempDir(), "public.pem")
	if err := os.WriteFile(file, publicPEM(b, signers), 0o600); err != nil {
		b.Fatal(err)
	}
	a, err := Open(Options{PublicKeyFile: file})
	if err != nil {
		b.Fatal(err)
	}
	for what, text := range map[string]string{
		"good": signed(b, jwt.SigningMethodES256, signers[0], "", ann(map[string][]string{"**": {"*"}})),
		"junk": signed(b, jwt.SigningMethodES256, newSigners(b, 1)[0], "", ann(map[string][]string{"**": {"*"}})),
	} {
		b.Run(what, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				_, _ = a.verify(text)
			}
		})
	}
}
