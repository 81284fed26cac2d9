package webpush

import (
	"crypto/ecdh"
	"encoding/base64"
	"testing"

	"github.com/pushd/pushd/protocol"
)

// The example of RFC 8291, section 5 and appendix A.
const (
	rfcSenderPrivate = "yfWPiYE-n46HLnH0KqZOF1fJJU3MYrct3AELtAQ-oRw"
	rfcSenderPublic  = "BP4z9KsN6nGRTbVYI_c7VJSPQTBtkgcy27mlmlMoZIIgDll6e3vCYLocInmYWAmS6TlzAC8wEqKK6PBru3jl7A8"
	rfcBrowserPublic = "BCVxsr7N_eNgVRqvHtD0zTZsEc6-VV-JvLexhqUzORcxaOzi6-AYWXvTBHm4bjyPjs7Vd8pZGH6SRpkNtoIAiw4"
	rfcAuth          = "BTBZMqHH6r4Tts7J_aSIgg"
	rfcSalt          = "DGv6ra1nlYgDCS1FRnbzlw"
	rfcPayload       = "When I grow up, I want to be a watermelon"
	rfcBody          = "DGv6ra1nlYgDCS1FRnbzlwAAEABBBP4z9KsN6nGRTbVYI_c7VJSPQTBtkgcy27mlmlMoZIIgDll6e3vCYLocInmYWAmS6TlzAC8wEqKK6PBru3jl7A" +
		"_yl95bQpu6cVPTpK4Mqgkf1CXztLVBSt2Ks3oZwbuwXPXLWyouBWLVWGNWQexSgSxsj_Qulcy4a-fN"
)

var rfcKeys = protocol.PushKeys{P256DH: rfcBrowserPublic, Auth: rfcAuth}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func TestEncryptionReproducesTheExampleOfRFC8291(t *testing.T) {
	sender := must(ecdh.P256().NewPrivateKey(decodeBase64(rfcSenderPrivate)))
	body := must(must(parseRecipient(rfcKeys)).encryptWith(sender, decodeBase64(rfcSalt), []byte(rfcPayload)))
	if got := encodeBase64(body); got != rfcBody {
		t.Errorf("got %s, want %s", got, rfcBody)
	}
}

func TestEachMessageHasItsOwnSaltAndKeyAndFitsARecord(t *testing.T) {
	to, payload := must(parseRecipient(rfcKeys)), make([]byte, 3993)
	a, b := must(to.encrypt(payload)), must(to.encrypt(payload))
	if len(a) != 4096 || maxPayload != len(payload) {
		t.Errorf("got a body of %d bytes and a limit of %d, want 4096 and 3993", len(a), maxPayload)
	}
	if string(a[:saltBytes]) == string(b[:saltBytes]) || string(a[saltBytes:headerBytes]) == string(b[saltBytes:headerBytes]) {
		t.Error("two messages share a salt or a key")
	}
}

func TestKeysMayBeInStandardBase64(t *testing.T) {
	standard := func(text string) string { return base64.StdEncoding.EncodeToString(decodeBase64(text)) }
	if got := must(parseRecipient(protocol.PushKeys{P256DH: standard(rfcBrowserPublic), Auth: standard(rfcAuth)})).keys(); got != rfcKeys {
		t.Errorf("got %+v, want %+v", got, rfcKeys)
	}
}
