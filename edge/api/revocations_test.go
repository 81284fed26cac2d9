package api

import (
	"strings"
	"testing"
	"time"
)

func TestRevocationTimesAreRoundedUp(t *testing.T) {
	for _, until := range []string{`1800000060`, `"1800000060"`, `1800000059500`, `"2027-01-15T10:00:59.1+02:00"`} {
		list, _, err := parseRevocations([]byte("\ufeff"+`{"sub":"a nn","until":`+until+`}`), time.Unix(1800000000, 0))
		if err != nil || list[0].Subject != "a nn" || list[0].Before.Unix() != 1800000001 || list[0].Until.Unix() != 1800000060 {
			t.Errorf("until %s: got %v and %v", until, list, err)
		}
	}
}

func TestInvalidRevocationsAreExplained(t *testing.T) {
	for body, want := range map[string]string{
		``:                                  "must have the form",
		`{"sub":""}`:                        "exactly one",
		`{"sub":"a","jti":"b"}`:             "exactly one",
		`{"sub":7.5}`:                       "sub",
		`{"user":"a"}`:                      "user",
		`{"sub":"a","until":3600}`:          "in the past",
		`{"sub":"a","until":0}`:             "until",
		`{"sub":"a","until":"soon"}`:        "until",
		`{"sub":"a","before":"2999-01-01"}`: "in the future",
		`[{"sub":"a"},null,{"sub":"b"}]`:    "revocation 2",
		`{"sub":"` + strings.Repeat("x", 1025) + `"}`:      "limit is 1024",
		`[` + strings.Repeat(`{"sub":"a"},`, 1000) + `{}]`: "more than 1000",
	} {
		if _, _, err := parseRevocations([]byte(body), time.Now()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.50s: got %v, want %s", body, err, want)
		}
	}
}
