package edge

import (
	"testing"

	"github.com/pushd/pushd/protocol"
)

func TestUsageNeedsAdminAndChecksItsQuery(t *testing.T) {
	s := newRejecting(t)
	if got, want := s.get("/v1/usage", bearer(s.admin)...).want(200).Body, `{"usage":[]}`+"\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	s.publishAs(s.user, "mine", "accepted")
	s.get("/v1/usage?prefix=mine", bearer(s.user)...).want(403)
	for _, query := range []string{"limit=0", "limit=1001", "stale=perhaps"} {
		s.get("/v1/usage?"+query, bearer(s.admin)...).wantProblem(protocol.BadRequest)
	}
	var list protocol.UsageList
	s.get("/v1/usage?prefix=mi&limit=1", bearer(s.admin)...).want(200).into(&list)
	if len(list.Usage) != 1 || list.Usage[0].Name != "mine" || list.Next != "" {
		t.Errorf("got %+v, want only the topic mine", list)
	}
}
