package config

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/pushd/pushd/cmd/pushd/internal/inbound"
	"github.com/pushd/pushd/cmd/pushd/internal/testfile"
)

const sourceSecret = "k7Qm2vXr9LpT4wZn"

func sourcesIn(t *testing.T, text string) ([]inbound.Source, error) {
	dir := t.TempDir()
	for name, text := range map[string]string{"sources.yaml": text, "two": "# rotation\r\n" + sourceSecret + "-1\r\n" + sourceSecret + "-2\r\n", "template": "{{ webhook_secret_of_github }}"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	c := &Node{sources: filepath.Join(dir, "sources.yaml")}
	err := c.loadSources()
	return c.Sources, err
}

func TestSourcesKeepTheSpellingOfTheirSecrets(t *testing.T) {
	t.Setenv("SOURCE_SECRET", sourceSecret+",x")
	list, err := sourcesIn(t, `
- &first
  name: 007
  scheme: hmac
  topic: in
  header: X-Signature
  keep_headers: [X-A, X-B]
  secrets: ["${SOURCE_SECRET}", 0012345678901234567]
- {<<: *first, name: b, secret_file: two, keep_headers: []}
- {<<: *first, name: c, secrets: `+sourceSecret+`}
`)
	var got []string
	for _, s := range list {
		got = append(got, s.Name+fmt.Sprint(s.KeepHeaders))
		for _, secret := range s.Secrets {
			got = append(got, secret.Reveal())
		}
	}
	want := []string{"007[X-A X-B]", sourceSecret + ",x", "0012345678901234567", "b[]", sourceSecret + "-1", sourceSecret + "-2", "c[X-A X-B]", sourceSecret}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
}

func TestErrorsAboutSourcesNameTheCauseButNoSecret(t *testing.T) {
	valid := "- &s {name: s, scheme: github, topic: in, secrets: [" + sourceSecret + "]}\n"
	var many strings.Builder
	for i := range inbound.MaxSources {
		fmt.Fprintf(&many, "- {<<: *s, name: s%d}\n", i)
	}
	with := func(fields string) string { return valid + "- {<<: *s, name: t, " + fields + "}" }
	for text, want := range map[string]string{
		"":                                   "is empty",
		sourceSecret:                         "want a list of sources",
		valid + "- *s":                       "sources.yaml:2: duplicate name s",
		valid + many.String():                "at most 1000 sources",
		"- {scheme: github}":                 "name: want",
		with("scheme: " + sourceSecret):      "scheme: want one of github, hmac",
		with("topic: a.*"):                   "topic: want",
		with("topic: $webhook.x"):            "topic: want",
		with("secret: x"):                    "did you mean secrets?",
		with("secrets: []"):                  "want 1 to 4 secrets",
		with("secrets: [a, b, c, d, e]"):     "want 1 to 4 secrets",
		with("secrets: [k7Qm2vXr9LpT4wZ]"):   "at least 16 bytes",
		with(`secrets: ["${UNSET_SECRET}"]`): "not set",
		with("secret_file: template"):        "placeholder",
		with("secret_file: absent"):          "absent",
		with("secret_file: two, secrets: x"): "either secrets or secret_file",
		with("scheme: standard"):             "16 bytes in base64",
		with("header: X-Signature"):          "only to the schemes hmac and token",
		with("scheme: hmac"):                 "header is missing",
		with("keep_headers: [cookie]"):       "credentials",
		with("keep_headers: [Pushd-Type]"):   "are ignored",
		with("keep_headers: [CE-time]"):      "are ignored",
		with("keep_headers: [If-Match]"):     "are ignored",

		with("secrets: [whsec_your_webhook_secret]"):                                  "placeholder",
		with("scheme: standard, secrets: [whsec_" + strings.Repeat("x", 32) + "]"):    "placeholder",
		with(`scheme: stripe, secrets: ["whsec_$(pushctl keygen)"]`):                  "placeholder",
		with("scheme: standard, secrets: [whpk_" + sourceSecret + sourceSecret + "]"): "is an Ed25519 public key",
		with("scheme: token, secrets: [pk_live_" + sourceSecret + "]"):                "is a publishable API key",
		with("keep_headers: [X-Hub-Signature-256]"):                                   "a signature without a timestamp",
		with("scheme: hmac, header: X-Sig, id_header: x-sig"):                         "id_header: a signature without a timestamp",

		with("scheme: hmac, header: X, encoding: base32"):        "want hex or base64",
		with("scheme: token, header: X, keep_headers: [x]"):      "keep_headers: Authorization",
		with("scheme: token, id_header: Authorization"):          "id_header: Authorization",
		with(`scheme: token, header: "X: ` + sourceSecret + `"`): "header: want the name",
	} {
		if _, err := sourcesIn(t, text); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), sourceSecret[:8]) {
			t.Errorf("file %.200q: got %v, want %q without the secret", text, err, want)
		}
	}
}

func TestAHarmlessMistakeInASourceIsAWarning(t *testing.T) {
	secrets := ", secrets: [" + sourceSecret + "]"
	for fields, want := range map[string]string{
		"scheme: stripe, secrets: [sk_test_" + sourceSecret + "]": "is an API key",
		"scheme: github, secrets: [ghp_" + sourceSecret + "]":     "is a GitHub access token",
		`scheme: github, keep_headers: ["X-Shop-*"]` + secrets:    "keep_headers: patterns",
		"scheme: github, keep_headers: [Host]" + secrets:          "keep_headers: Host",
		"scheme: token, id_header: X-Shop-" + secrets:             "id_header: patterns",
		"scheme: token, type_header: host" + secrets:              "type_header: Host",
		"scheme: hmac, header: X-Shop-" + secrets:                 "header: patterns",
	} {
		list, err := sourcesIn(t, "- {name: s, topic: in, "+fields+"}")
		if err != nil {
			t.Fatalf("%s: got %v, want a source", fields, err)
		}
		if got := list[0].Warnings(); len(got) != 1 || !strings.Contains(got[0], want) || strings.Contains(got[0], sourceSecret[:8]) {
			t.Errorf("%s: got the warnings %q, want %q without the secret", fields, got, want)
		}
	}
}

func TestALabelInASecretFileGetsAWarning(t *testing.T) {
	t.Chdir(t.TempDir())
	testfile.Save(t, "sources.yaml", "- {name: s, scheme: github, topic: in, secret_file: secret}")
	for text, want := range map[string]int{"Shop signing key (live)\n" + sourceSecret: 1, "# Shop signing key (live)\n" + sourceSecret: 0, "a passphrase of several words": 0} {
		testfile.Save(t, "secret", text)
		c := &Node{sources: "sources.yaml"}
		if err := c.loadSources(); err != nil || len(c.Problems) != want {
			t.Errorf("%q: got %v and the warnings %q, want %d", text, err, c.Problems, want)
		}
	}
}
