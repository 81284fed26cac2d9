package webpush

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol/wire"
)

func TestOnlyTheFirstLeaseOfARetryStandsForItsFailure(t *testing.T) {
	now := time.Unix(1e9, 0)
	for name, c := range map[string]struct {
		result        result
		wait          time.Duration
		attempt, most int
		want          bool
	}{
		"during the backoff":         {failed, time.Second, 1, 8, true},
		"pulled late":                {failed, -time.Second, 1, 8, true},
		"second lease":               {failed, time.Second, 2, 8, false},
		"redelivered to one attempt": {failed, -time.Second, 1, 1, false},
		"refused with Retry-After":   {refused, time.Second, 1, 8, true},
		"never tried":                {deferred, -time.Second, 1, 8, false},
	} {
		p := pending{result: c.result, notBefore: now.Add(c.wait)}
		if got := p.standsForFailure(&wire.LeasedEnvelope{Attempt: c.attempt, MaxAttempts: c.most}, now); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}

func TestAFailureQuotesTheReasonInMicrosoftsHeader(t *testing.T) {
	resp := &http.Response{StatusCode: http.StatusBadRequest, Header: http.Header{"X-Wns-Error-Description": {"Ttl value conflicts"}}}
	at, err := Hosts{}.parseEndpoint("https://a.notify.windows.com/w/?token=0123456789")
	if err != nil {
		t.Fatal(err)
	}
	if got := interpret(at, resp, "", time.Time{}).failure; !strings.HasSuffix(got, ": Ttl value conflicts") {
		t.Errorf("got %q, want the header's text", got)
	}
}
