package chaos

import (
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pushd/pushd/integration/internal/harness"
)

// Signs of life must not wait behind work: else leaders lose their leases, and publishers are not told what became of
// their events.
func TestNoPublishIsRefusedWhile256PublishersKeepOneCoreBusy(t *testing.T) {
	nodes := harness.NewNodes(t, 3)
	for _, p := range nodes {
		p.Run = onOneCore
		p.Serve()
	}
	for _, p := range nodes {
		p.WaitReplicas(3)
	}

	const publishers = 256
	c := &http.Client{Timeout: time.Minute, Transport: &http.Transport{MaxIdleConnsPerHost: publishers}}
	defer c.CloseIdleConnections()
	var answered, refused atomic.Int64
	end := time.Now().Add(3 * time.Second)
	var wg sync.WaitGroup
	for i := range publishers {
		wg.Go(func() {
			for time.Now().Before(end) {
				resp, err := c.Post(nodes[i%3].URL(fmt.Sprintf("/v1/topics/busy.%d/events", i)), "text/plain", strings.NewReader("x"))
				if err != nil {
					t.Errorf("publisher %d: %v", i, err)
					return
				}
				body, err := io.ReadAll(resp.Body)
				_ = resp.Body.Close()
				if answered.Add(1); resp.StatusCode != http.StatusCreated {
					refused.Add(1)
					t.Logf("publisher %d: %s: %s %v", i, resp.Status, body, err)
				}
			}
		})
	}
	wg.Wait()
	t.Logf("%d publishes", answered.Load())
	if refused.Load() > 0 {
		t.Errorf("%d of %d publishes were refused", refused.Load(), answered.Load())
	}
}

// onOneCore starts a program that gets only one of the machine's cores.
func onOneCore(cmd *exec.Cmd) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var before, one unix.CPUSet
	if err := unix.SchedGetaffinity(0, &before); err != nil {
		return err
	}
	for i := range 1024 {
		if before.IsSet(i) {
			one.Set(i)
			break
		}
	}
	if err := unix.SchedSetaffinity(0, &one); err != nil {
		return err
	}
	defer func() { _ = unix.SchedSetaffinity(0, &before) }()
	return cmd.Start()
}
