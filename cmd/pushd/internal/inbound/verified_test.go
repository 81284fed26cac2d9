package inbound

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"
)

// limitedBody stands in for the router's body, which has tight limits until its sender is verified.
type limitedBody struct {
	io.Reader
	verified bool
}

func (b *limitedBody) SenderVerified() { b.verified = true }
func (*limitedBody) Close() error      { return nil }

func TestOnlyARightTokenVerifiesTheSenderBeforeTheBody(t *testing.T) {
	for scheme := range schemes {
		for _, secret := range []string{newSecret, oldSecret} {
			body := &limitedBody{Reader: strings.NewReader("{}")}
			newFixture(t, newSecret).request(http.MethodPost, scheme, body, sign(scheme, secret, "{}", time.Now()))
			if want := scheme == "token" && secret == newSecret; body.verified != want {
				t.Errorf("%s with the secret %s: got verified %v, want %v", scheme, secret, body.verified, want)
			}
		}
	}
}
