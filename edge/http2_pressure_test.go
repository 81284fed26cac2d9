package edge

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/pushd/pushd/edge/api"
	"github.com/pushd/pushd/edge/internal/edgetest"
	"github.com/pushd/pushd/protocol"
)

// crowdedSite has an HTTP/2 connection that many users share, as behind a proxy.
type crowdedSite struct {
	*site
	waiting chan struct{} // gets a value for each request that has reached /wait
	release func()        // lets them return
}

// newCrowdedSite fills a share of the memory budget. Its route /wait stands for a pull, or a publish to a slow disk.
func newCrowdedSite(t *testing.T, percent int) *crowdedSite {
	released, release := context.WithCancel(t.Context())
	s := &crowdedSite{waiting: make(chan struct{}, 250), release: release}
	wait := func(w http.ResponseWriter, r *http.Request) error {
		_, err := io.Copy(io.Discard, r.Body)
		s.waiting <- struct{}{}
		<-released.Done()
		return api.WriteDone(w, err)
	}
	s.site = newSite(t, func(o *Options) {
		o.Limits = Limits{ClientMemoryBytes: abuseBudget}
		o.Routes = func(*api.Publishing) []api.Route {
			return []api.Route{{Path: "/wait", Methods: api.On(http.MethodPost, wait)}}
		}
	}).overHTTP2()
	t.Cleanup(release)
	s.get("/livez").want(http.StatusOK)
	s.loops.Memory.Add(abuseBudget * percent / 100)
	return s
}

// post sends a request that cannot be repeated, like one that a proxy passes on.
func (s *crowdedSite) post(path, body string, want int) error {
	r, err := http.NewRequestWithContext(s.t.Context(), http.MethodPost, s.url+path, io.NopCloser(strings.NewReader(body)))
	if err != nil {
		return err
	}
	r.ContentLength = int64(len(body))
	response, err := s.transport.RoundTrip(r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != want {
		return fmt.Errorf("got status %d, want %d", response.StatusCode, want)
	}
	return nil
}

func atEachPressure(t *testing.T, test func(*testing.T, *crowdedSite)) {
	for _, percent := range []int{51, 77, 90, 100} {
		t.Run(fmt.Sprint(percent, "%"), func(t *testing.T) { test(t, newCrowdedSite(t, percent)) })
	}
}

func TestRequestsThatWaitForTheNodeLeaveASharedConnectionOpen(t *testing.T) {
	atEachPressure(t, func(t *testing.T, s *crowdedSite) {
		var requests sync.WaitGroup
		defer requests.Wait()
		defer s.release()
		failed := make(chan error, cap(s.waiting))
		for i := range 200 {
			requests.Go(func() { failed <- s.post("/wait", "{}", http.StatusNoContent) })
			select {
			case <-s.waiting:
			case err := <-failed:
				t.Fatalf("request %d: %v", i+1, err)
			}
		}
		err := s.post(abusePublish, "hi", http.StatusCreated)
		if err != nil {
			t.Errorf("a publish: %v", err)
		}
		s.get("/readyz").want(http.StatusOK)
		s.get("/pushd.js").want(http.StatusOK)
	})
}

func TestConcurrentPublishesOnASharedConnectionAreServed(t *testing.T) {
	atEachPressure(t, func(t *testing.T, s *crowdedSite) {
		const publishes = 200
		f := edgetest.NewFrames()
		for i := range uint32(publishes) {
			f.Post(2*i+1, abusePublish).Data(2*i+1, true, "hi")
		}
		in := edgetest.NewFrameReader(s.connectHTTP2(t, f))
		for served := 0; served < publishes; {
			frame, err := in.ReadFrame()
			if err != nil {
				t.Fatal(err)
			}
			switch text := edgetest.Describe(frame); {
			case strings.Contains(text, "HEADERS 201"):
				served++
			case strings.Contains(text, "HEADERS"), strings.Contains(text, "RST_STREAM"):
				t.Fatalf("got %s after %d publishes, want 201", text, served)
			}
		}
	})
}

func TestPollsWithCookiesOnASharedConnectionWaitUntilTheBudgetIsFull(t *testing.T) {
	const polls = 120
	cookie := "c=" + strings.Repeat("x", 6000)
	s, f := newCrowdedSite(t, 77), edgetest.NewFrames()
	for i := range uint32(polls) {
		f.Get(2*i+1, waitingPoll, "cookie", cookie)
	}
	in := edgetest.NewFrameReader(s.connectHTTP2(t, f.Ping()))
	for text := ""; !strings.Contains(text, "PING ack"); {
		frame, err := in.ReadFrame()
		if err != nil {
			t.Fatal(err)
		}
		text = edgetest.Describe(frame)
		if strings.Contains(text, "HEADERS") || strings.Contains(text, "RST_STREAM") {
			t.Fatalf("got %s, want every poll to wait", text)
		}
	}
	s.waitStats("every poll waiting", func(got Stats) bool { return got.Readers == polls })
	s.loops.Memory.Add(abuseBudget / 4)
	s.get(waitingPoll, "Cookie", cookie).wantProblem(protocol.Overloaded)
}
