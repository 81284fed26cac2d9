//go:build ci

package clients

import (
	"crypto/ed25519"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol/input"
)

// askPython returns the client's result for each case.
func askPython[Result, Case any](t *testing.T, kind string, cases []Case) (results []Result) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "cases.json")
	text, err := json.Marshal(cases)
	if err != nil {
		t.Fatal(err)
	}
	harness.WriteFile(t, file, string(text))
	out := wantSuccess(t, pythonCommand(t, "python3", "tests/live/oracle.py", file, kind))
	if err := json.Unmarshal([]byte(out), &results); err != nil || len(results) != len(cases) {
		t.Fatalf("got %d results (%v), want %d: %.200s", len(results), err, len(cases), out)
	}
	return results
}

func TestPythonReadsKeyFilesAsNodesDo(t *testing.T) {
	t.Parallel()
	const key = "Zq8vK2mXw7Lp4Rt9Yb3Nc6Hd1Fg5Js0A"
	widen := func(format, text string) (wide string) {
		for _, c := range []byte(text) {
			wide += fmt.Sprintf(format, c)
		}
		return wide
	}
	var files [][]byte
	for _, text := range []string{
		key, key + "\r\n", "\ufeff" + key, "\u200b \t" + key + "\u00a0\n", "# old\r" + key + "\rsecond" + key, "// a\n; b\n-- c\n=====\n" + key,
		"#" + key, "# " + key, "#" + key + "\n" + key, "# cl\xe9\n" + key, key + "\xe9\n", key + " # live", `"` + key + `"`, "é" + key, "$" + key,
		"\xff\xfe" + widen("%c\x00", "# a\r\n"+key+"\r\n"), "\xfe\xff" + widen("\x00%c", key), widen("%c\x00", key), "\xff\xfe\x00\x00" + widen("%c\x00\x00\x00", key),
		"", "short", "-----BEGIN PUBLIC KEY-----\n" + key, "ssh-ed25519 AAAA" + key, `{"kty":"RSA","n":"` + key + `"}`, "https://example.com/jwks.json",
		"${AUTH_SIGNING_SECRET}", "$AUTH_SIGNING_SECRET", "${x9Tq2xLm4Pw8Rz1v}", key + "${APP_SUFFIX}", "$(cat /run/secrets/key)", "{{ .Values.signing.secret }}",
		"%AUTH_SIGNING_SECRET%", "<your signing secret>", "your-256-bit-secret", "change-me-in-production", strings.Repeat("x", 32),
		`os.environ["SIGNING_SECRET"]`, "op://vault/pushd/secret", `SECRET="${AUTH_SIGNING_SECRET}"`,
		"whsec_" + key, "whsec_your_webhook_secret", "whsec_" + strings.Repeat("0", 32), "sk_live_Zq8vK2mX...Js0A", "sk_test_$SIGNING_SECRET",
		"whpk_" + key, "pk_live_" + key, "we_" + key[:24], "---- BEGIN SSH2 PUBLIC KEY ----\n" + key,
	} {
		files = append(files, []byte(text))
	}
	source := rand.NewChaCha8([32]byte{})
	for i := range 3000 {
		file := make([]byte, 16+i%49)
		_, _ = source.Read(file)
		if i%3 == 0 { // a generated password
			for j := range file {
				file[j] = '!' + file[j]%94
			}
		}
		files = append(files, file)
	}
	for i, token := range askPython[string](t, "tokens", files) {
		secrets, _, refusal := input.HS256Secrets(files[i])
		if (refusal != nil) != (token == "") {
			t.Errorf("%q: got the token %q, and from a node the error %v", files[i], token, refusal)
		} else if refusal == nil {
			if _, err := jwt.Parse(token, func(*jwt.Token) (any, error) { return []byte(secrets[0].Reveal()), nil }); err != nil {
				t.Errorf("%q: %v, want a token signed with %q", files[i], err, secrets[0].Reveal())
			}
		}
	}
}

func TestPythonVerifiesEd25519AsGoDoes(t *testing.T) {
	t.Parallel()
	type request struct {
		Key    string
		Header map[string]string
		Body   []byte
	}
	var requests []request
	var want []bool
	source, encode, now := rand.NewChaCha8([32]byte{}), base64.StdEncoding.EncodeToString, fmt.Sprint(time.Now().Unix())
	random := rand.New(source)
	flip := func(b []byte) []byte {
		b = slices.Clone(b)
		b[random.IntN(len(b))] ^= 1 << random.IntN(8)
		return b
	}
	for range 16 {
		seed := make([]byte, ed25519.SeedSize)
		_, _ = source.Read(seed)
		private, body := ed25519.NewKeyFromSeed(seed), flip(seed)
		public, signature := []byte(private.Public().(ed25519.PublicKey)), ed25519.Sign(private, []byte("m."+now+"."+string(body)))
		for _, c := range [][3][]byte{
			{public, body, signature},
			{flip(public), body, signature},
			{public, flip(body), signature},
			{public, body, flip(signature)},
			{public, body, append(slices.Clone(signature), 0)},
			{public, body, make([]byte, ed25519.SignatureSize)},
		} {
			header := map[string]string{"webhook-id": "m", "webhook-timestamp": now, "webhook-signature": "v1a," + encode(c[2])}
			requests = append(requests, request{"whpk_" + encode(c[0]), header, c[1]})
			want = append(want, ed25519.Verify(c[0], []byte("m."+now+"."+string(c[1])), c[2]))
		}
	}
	for i, got := range askPython[bool](t, "webhooks", requests) {
		if got != want[i] {
			t.Errorf("%+v: got %v, want %v", requests[i], got, want[i])
		}
	}
}
