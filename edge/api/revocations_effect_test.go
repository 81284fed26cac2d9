package api

import (
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func TestARevocationMatchesWhatItsAuthorMeantOrIsRefused(t *testing.T) {
	const token = "eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiJhbm4ifQ.c2lnbmF0dXJl"
	now := time.Unix(1800000000, 0)
	for item, want := range map[string]string{
		`{"sub":42}`:                                   `"42" "" permanent`,
		`{"jti":12345678901234567890123}`:              `"" "12345678901234567890123" permanent`,
		`{"sub":"pk_7","until":"24h"}`:                 `"pk_7" "" 24h0m0s`,
		`{"sub":4.2}`:                                  "sub is of type number",
		`{"sub":"ann","until":3600}`:                   "in the past",
		`{"sub":"ann","until":"3600"}`:                 "in the past",
		`{"sub":"ann","until":1209600000}`:             "in the past",
		`{"sub":"ann","until":"-1h"}`:                  "until",
		`{"sub":"ann","before":3600}`:                  "precedes every token",
		`{"sub":"ann\r"}`:                              "line end",
		`{"sub":" ann "}`:                              "whitespace",
		`{"jti":"a\nb"}`:                               "line end",
		`{"sub":"\ufeffann"}`:                          "byte order mark",
		`{"jti":"` + token + `"}`:                      "claim jti",
		`{"sub":"Bearer ` + token + `"}`:               "claim jti",
		`{"jti":"pk_` + strings.Repeat("k", 43) + `"}`: "API key",
		`{"sub":"ann","before":"2026-01-01","until":"1970-01-01T01:00:00Z"}`: "in the past",
	} {
		for _, body := range []string{item, "[" + item + "]"} {
			list, _, err := parseRevocations([]byte(body), now)
			got := fmt.Sprint(err)
			if err == nil && list[0].Until.IsZero() {
				got = fmt.Sprintf("%q %q permanent", list[0].Subject, list[0].TokenID)
			} else if err == nil {
				got = fmt.Sprintf("%q %q %v", list[0].Subject, list[0].TokenID, list[0].Until.Sub(now))
			}
			if !strings.Contains(got, want) || strings.Contains(got, token[:20]) {
				t.Errorf("%s: got %s, want %s", body, got, want)
			}
		}
	}
	backup := `[{"sub":"ann\r","before":"2026-01-01T00:00:00Z"},{"jti":"` + token + `","before":"1970-01-01T01:00:00Z"},
		{"sub":"a","before":"2020-01-01T00:00:00Z","until":"2020-01-02T00:00:00Z"},{"sub":"b","until":1799999000}]`
	if list, _, err := parseRevocations([]byte(backup), now); err != nil || len(list) != 4 {
		t.Errorf("stored and recently expired revocations: got %v, %v, want all", list, err)
	}
}

func TestWebhookBodiesTakeNumericOwnersAndOmitNullHeaders(t *testing.T) {
	const body = `{"owner":42,"headers":{"a":null,"b":""}}`
	spec, err := readWebhookSpec(httptest.NewRecorder(), httptest.NewRequest("POST", "/", strings.NewReader(body)))
	if err != nil || spec.Owner != "42" || fmt.Sprint(spec.Headers) != "map[b:]" {
		t.Errorf("got %+v, %v", spec, err)
	}
	patch, err := readWebhookPatch(httptest.NewRecorder(), httptest.NewRequest("PATCH", "/", strings.NewReader(body)))
	if err != nil || *patch.Owner != "42" || fmt.Sprint(*patch.Headers) != "map[b:]" {
		t.Errorf("got %+v, %v", patch, err)
	}
}
