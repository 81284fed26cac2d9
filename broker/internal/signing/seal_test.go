package signing

import (
	"bytes"
	"testing"
)

func TestASealedSecretOpensForItsWebhookOnly(t *testing.T) {
	key, otherKey := bytes.Repeat([]byte{1}, KeyBytes), bytes.Repeat([]byte{2}, KeyBytes)
	sealed, err := Seal(key, "wh_1", vectorSecret)
	if err != nil {
		t.Fatal(err)
	}
	if text, err := Unseal(key, "wh_1", sealed); err != nil || text != vectorSecret {
		t.Errorf("got %q, %v", text, err)
	}
	if _, err := Unseal(key, "wh_2", sealed); err == nil {
		t.Errorf("opened for another webhook")
	}
	if _, err := Unseal(otherKey, "wh_1", sealed); err == nil {
		t.Errorf("opened with another key")
	}
	sealed[len(sealed)-1] ^= 1
	if _, err := Unseal(key, "wh_1", sealed); err == nil {
		t.Errorf("opened though damaged")
	}
}
