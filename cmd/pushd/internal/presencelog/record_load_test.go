package presencelog

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pushd/pushd/broker/catalog"
	"github.com/pushd/pushd/protocol"
)

func TestARecordContinuesAfterItsEventsHaveExpired(t *testing.T) {
	for _, c := range []struct {
		policy   protocol.Policy
		retained int
	}{{protocol.Policy{MaxEvents: 2}, 2}, {protocol.Policy{MaxAge: "1m"}, 0}} {
		t.Run(fmt.Sprint(c.retained, " retained"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newPartition(t, 0)
				c.policy.Pattern = Prefix + "room"
				p.changeCatalog(catalog.PutPolicy{Policy: c.policy})
				p.check(p.newWriter().update(t.Context(), crowd(5), true, true))
				time.Sleep(2 * time.Minute)
				r := p.newWriter()
				if got := len(p.events()); got != c.retained || r.last != 6 {
					t.Errorf("got %d events up to offset %d, want %d up to 6", got, r.last, c.retained)
				}
				p.check(r.update(t.Context(), crowd(6), true, true))
			})
		})
	}
}

// After an error the record is loaded again, and forgets the members whose joins have expired.
func TestALeaveWaitsForAFrozenPartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPartition(t, 0)
		r := p.newWriter()
		p.check(r.update(t.Context(), crowd(2), true, true))
		p.frozenUntil = time.Now().Add(time.Second)
		p.check(r.update(t.Context(), nil, true, true))
		p.check(checkHistory(p.events()))
	})
}
