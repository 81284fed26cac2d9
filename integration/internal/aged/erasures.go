package aged

import (
	"fmt"
	"net/http"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol"
)

// storeErasure erases the second of three events. stage is as for storeApplications.
func (a *History) storeErasure(p *harness.Process, stage string) {
	p.T.Helper()
	topic := "erased." + stage
	p.Put("/v1/policies/"+topic, `{`+century+`}`)
	p.Store(topic, "before")
	secret := p.Store(topic, "secret")
	p.Store(topic, "after")
	p.Change(http.MethodPost, "/v1/topics/"+topic+"/erase", fmt.Sprintf(`{"epoch":%d,"offsets":[%d]}`, secret.Epoch, secret.Offset))
	request := EventsOf(topic, "earliest")
	p.Wait("the placeholder", func() error {
		if got := p.Everything(topic); len(got) != 3 || got[1].Type != protocol.ErasedType {
			return fmt.Errorf("got %+v", got)
		}
		return nil
	})
	a.Responses[request] = p.Answer(request)
}
