package pushservice

import (
	"crypto/ecdh"
	"encoding/base64"
	"strings"
	"testing"
	"time"
)

func decoded(t *testing.T, text string) []byte {
	t.Helper()
	b, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// The example is that of RFC 8291, section 5.
func TestTheExampleMessageIsDecrypted(t *testing.T) {
	key, err := ecdh.P256().NewPrivateKey(decoded(t, "q1dXpw3UpT5VOmu_cf_v6ih07Aems3njxI-JWgLcM94"))
	if err != nil {
		t.Fatal(err)
	}
	auth := decoded(t, "BTBZMqHH6r4Tts7J_aSIgg")
	body := decoded(t, "DGv6ra1nlYgDCS1FRnbzlwAAEABBBP4z9KsN6nGRTbVYI_c7VJSPQTBtkgcy27mlmlMoZIIgDll6e3vCYLocInmYWAmS6TlzAC8wEqKK6PBru3jl7A_"+
		"yl95bQpu6cVPTpK4Mqgkf1CXztLVBSt2Ks3oZwbuwXPXLWyouBWLVWGNWQexSgSxsj_Qulcy4a-fN")
	const want = "When I grow up, I want to be a watermelon"
	if got, err := decrypt(key, auth, body); got != want || err != nil {
		t.Errorf("got %q and %v, want %q", got, err, want)
	}
	for n := range body {
		if got, err := decrypt(key, auth, body[:n]); err == nil {
			t.Errorf("the first %d bytes: got %q, want an error", n, got)
		}
	}
}

// The example is that of RFC 8292, section 2.4.
func TestTheExampleTokenIsValidOnlyAsItWasIssued(t *testing.T) {
	const audience, subject = "https://push.example.net", "mailto:push@example.com"
	const header = "vapid t=eyJ0eXAiOiJKV1QiLCJhbGciOiJFUzI1NiJ9." +
		"eyJhdWQiOiJodHRwczovL3B1c2guZXhhbXBsZS5uZXQiLCJleHAiOjE0NTM1MjM3NjgsInN1YiI6Im1haWx0bzpwdXNoQGV4YW1wbGUuY29tIn0." +
		"i3CYb7t4xfxCDquptFOepC9GAu_HLGkMlMuCGSK2rpiUfnK9ojFwDXb1JrErtmysazNjjvW2L9OkSSHzvoD1oA, " +
		"k=BA1Hxzyi1RUM1b5wjxsn7nGxAszw2u61m164i3MrAIxHF6YK5h4SDYic-dRuU_RCPCfA5aq9ojSwk5Y2EmClBPs"
	valid, err := parseToken(header, audience, subject)
	if err != nil {
		t.Fatal(err)
	}
	for left, want := range map[time.Duration]bool{0: false, time.Second: true, 24 * time.Hour: true, 25 * time.Hour: false} {
		if err := valid.checkExpiry(time.Unix(1453523768, 0).Add(-left)); (err == nil) != want {
			t.Errorf("%v before its expiry: got %v, want valid: %t", left, err, want)
		}
	}
	for _, c := range [][3]string{
		{strings.Replace(header, ".i3CY", ".j3CY", 1), audience, subject},
		{strings.Replace(header, "vapid", "Bearer", 1), audience, subject},
		{header, audience + ":8443", subject},
		{header, audience, "mailto:other@example.com"},
	} {
		if _, err := parseToken(c[0], c[1], c[2]); err == nil {
			t.Errorf("%q: got no error", c)
		}
	}
}
