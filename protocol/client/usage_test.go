package client

import (
	"io"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/protocol"
)

func TestUsageWaitsForASlowScanButNotForAHungServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const scan = 45 * time.Second
		scans := 0
		hung := func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }
		slow := func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/v1/usage" {
				scans++
				time.Sleep(scan)
				_, _ = io.WriteString(w, `{"usage":[{"name":"t.a.**","topics":7}]}`)
			}
		}
		began := time.Now()
		list, err := inBubble(t, Options{}, hung, slow).Admin().Usage(t.Context(), "t.", "", 0)
		if took := time.Since(began); err != nil || len(list.Usage) != 1 || scans != 1 || took > scan+defaultTimeout {
			t.Errorf("got %+v, %v after %v and %d scans, want a row after one scan and one timeout", list, err, took, scans)
		}
	})
}

func TestUsageSaysThatAServerIsTooOld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old := func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(http.StatusNotFound)
			_, _ = io.WriteString(w, `{"code":"`+string(protocol.NoSuchRoute)+`","detail":"/v1/usage is not a path of the API"}`)
		}
		if _, err := inBubble(t, Options{}, old).Admin().Usage(t.Context(), "", "", 0); protocol.CodeOf(err) != protocol.UpgradePending {
			t.Errorf("got %v, want upgrade_pending", err)
		}
	})
}
