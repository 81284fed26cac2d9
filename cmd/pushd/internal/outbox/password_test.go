package outbox

import (
	"testing"

	"github.com/pushd/pushd/protocol/input"
)

func TestAVariableHoldsTheLiteralPassword(t *testing.T) {
	for _, password := range []string{"a@b/c#1", "ab%zz", "ab%41cd", `it's a\b+c&pass=d`, "$HOME", "é?:"} {
		t.Setenv("PW", password)
		for _, text := range []string{
			"postgres://u:${PW}@h/d", "postgres://u:$PW@h/d", "postgres://${NO_USER:-u}:${PW}@h/d", `DATABASE_URL="postgres://u:${PW}@h/d"`,
			"postgres://h/d?user=u&password=${PW}", "password=$PW host=h", "host=h password='${PW}' user=u",
		} {
			secret, err := input.ParseSecretURL(text)
			if err != nil {
				t.Fatalf("%s with %s: %v", text, password, err)
			}
			if d, err := ParseDatabase(secret); err != nil || d.config.Password != password || d.config.Host != "h" {
				t.Errorf("%s with %s: got %s and %v, want that password for host h", text, password, secret.Reveal(), err)
			}
		}
	}
}
