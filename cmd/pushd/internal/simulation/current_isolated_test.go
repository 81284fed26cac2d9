package simulation

import (
	"net/http"
	"testing"
	"time"
)

func TestANodeThatIsCutOffServesWhatNeedsNoQuorum(t *testing.T) {
	forEachRole(t, func(t *testing.T, s *sim, node int, _ string) {
		for _, when := range []string{"just after the cut", "once the others are known to be gone"} {
			began := time.Now()
			page := s.pageAt(node, "after=-1")
			const promised, network = 200 * time.Millisecond, 20 * time.Millisecond
			if took := time.Since(began); took > promised+network || len(page.Events) != 1 || page.Events[0].Offset != 1 || page.UpToDate {
				t.Errorf("after=-1, %s: got %+v after %v of simulated time, want offset 1 without up_to_date within %v", when, page, took, promised)
			}
			for path, want := range map[string]int{
				"/v1/connections":                      http.StatusOK,
				"/v1/users":                            http.StatusOK,
				"/v1/rejections":                       http.StatusOK,
				"/v1/topics/" + simTopic + "/presence": http.StatusOK,
				"/v1/consumers":                        http.StatusServiceUnavailable,
			} {
				if status, body := s.getAt(node, path); status != want {
					t.Errorf("%s, %s: got %d %s, want %d", path, when, status, body, want)
				}
			}
			time.Sleep(10 * time.Second)
		}
	}, "follower")
}
