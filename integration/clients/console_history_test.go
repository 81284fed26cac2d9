//go:build ci

package clients

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/browser"
	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol"
)

// picks presses an action in the page's menu.
func (u *consoleUser) picks(label string, texts ...string) {
	u.t.Helper()
	u.presses("More")
	u.presses(label, texts...)
}

// picksTwice cancels the dialog of an action in the page's menu, and opens it again.
func (u *consoleUser) picksTwice(label string, texts ...string) {
	u.t.Helper()
	u.presses("More")
	u.cancels(label, texts...)
	u.picks(label)
}

func (u *consoleUser) dismissesTheMenu() {
	u.t.Helper()
	for _, dismiss := range []string{`dispatchEvent(new KeyboardEvent("keydown", { key: "Escape" }))`, `document.querySelector("h1").click()`} {
		u.presses("More", "Rotate secret…")
		if got := u.run(dismiss + `; String(document.querySelector(".menu").open)`); got != "false" {
			u.t.Errorf("the menu is still open after %s", dismiss)
		}
	}
}

func (u *consoleUser) searchesAttempts(field, value string, texts ...string) {
	u.t.Helper()
	u.fills(field, value)
	u.presses("Search", texts...)
}

func (u *consoleUser) listsScheduledEvents() {
	u.t.Helper()
	topic := "reminders." + u.node.Name
	u.asks(http.MethodPost, "/v1/topics/"+topic+"/events?delay=2h&schedule_key=a", "second")
	u.asks(http.MethodPost, "/v1/topics/"+topic+"/events?delay=1h&schedule_key=b", markup)
	u.visits("topics/"+topic, "Scheduled events", "a second")
	u.shows(`[aria-label="Scheduled events"] tbody code`, markup)
	u.photographs("scheduled")
}

// photographs saves the page in light, dark and phone width, if PUSHD_SCREENSHOTS names a directory.
func (u *consoleUser) photographs(name string) {
	if os.Getenv("PUSHD_SCREENSHOTS") == "" {
		return
	}
	for _, look := range []struct {
		scheme string
		width  int
	}{{"light", 390}, {"dark", 1280}, {"light", 1280}} {
		u.calls("Emulation.setEmulatedMedia", map[string]any{"features": []any{map[string]any{"name": "prefers-color-scheme", "value": look.scheme}}})
		appPage{u.t, u.tab}.screenshotAt(fmt.Sprint(name, "-", look.scheme, "-", look.width), look.width)
	}
}

func TestTheConsoleFindsEachAttemptAfterRestartsAndACrash(t *testing.T) {
	t.Parallel()
	b, nodes := browser.Start(t), harness.StartCluster(t, 3, harness.OpenFlags...)
	r := harness.NewReceiver(t, func(_ int, d harness.Delivery) int {
		if d.Body == "fails" {
			return http.StatusBadRequest
		}
		return http.StatusOK
	})
	id := nodes[0].Register(r, `"topics":["orders.*"],"max_attempts":1`).ID
	const events = 12
	for i := range events {
		nodes[0].Store(fmt.Sprint("orders.", i), []string{"works", "fails"}[i%2], "Pushd-Event-Id", fmt.Sprint("order-", i))
	}
	before := settledHistory(nodes[0], id, events)
	for _, p := range nodes {
		p.Stop()
		p.Serve()
		p.WaitWhole(3)
	}
	wantHistory(nodes[0], id, before, false)
	victim := nodes[slices.IndexFunc(nodes, hasAttemptsOnDisk)]
	victim.Kill()
	victim.Serve()
	wantHistory(victim, id, before, true)

	u := openConsole(t, b, harness.Another(nodes, victim), victim)
	u.visits("webhooks/"+id, fmt.Sprint("Totals ", before.stats.Delivered, " delivered"), "Attempts before ", " may be missing.")
	u.presses("More")
	u.photographs("history")
	for i := range events {
		status := []string{"200", "400"}[i%2]
		u.searchesAttempts("Event ID", fmt.Sprint("order-", i), fmt.Sprintf("%s orders.%d #1", status, i))
		u.presses("Details…", "Status "+status, fmt.Sprint("Event ID order-", i, " URL"))
		if i == 1 {
			u.photographs("attempt")
		}
		u.presses("Close")
	}
	wantErasedAfterAbsence(t, victim, u.node, id)
}

// wantErasedAfterAbsence deletes a webhook while a node that has some of its attempts is down.
func wantErasedAfterAbsence(t *testing.T, absent, other *harness.Process, id string) {
	if absent.Stop(); !hasAttemptsOnDisk(absent) {
		t.Fatalf("%s has no attempts on its disk", absent.Name)
	}
	other.Remove("/v1/webhooks/" + id)
	absent.Serve()
	absent.WaitFor("the erasure", func() bool { return !hasAttemptsOnDisk(absent) })
}

func hasAttemptsOnDisk(p *harness.Process) bool {
	text, err := os.ReadFile(filepath.Join(p.Dir, "webhook-attempts.log"))
	if err != nil {
		p.T.Fatal(err)
	}
	return strings.Contains(string(text), "order-")
}

type webhookHistory struct {
	attempts []string
	stats    protocol.WebhookStats
}

func readHistory(p *harness.Process, id string) (h webhookHistory, incomplete bool, err error) {
	var w protocol.Webhook
	var page protocol.WebhookAttempts
	if err = p.GetJSON("/v1/webhooks/"+id, &w); err == nil {
		err = p.GetJSON("/v1/webhooks/"+id+"/attempts", &page)
	}
	for _, a := range page.Attempts {
		h.attempts = append(h.attempts, fmt.Sprint(a.EventID, a.Time, a.Error, a.DurationMS))
	}
	if h.stats = w.Stats; err == nil && w.Lag.Events > 0 {
		err = fmt.Errorf("%d events wait", w.Lag.Events)
	}
	slices.Sort(h.attempts)
	return h, page.Incomplete, err
}

// settledHistory waits until a webhook has finished its events, so that no restart repeats one.
func settledHistory(p *harness.Process, id string, events int) (h webhookHistory) {
	p.Wait("all attempts", func() (err error) {
		var incomplete bool
		if h, incomplete, err = readHistory(p, id); err == nil && (incomplete || len(h.attempts) < events || len(h.attempts) != int(h.stats.Attempts)) {
			err = fmt.Errorf("got %+v, incomplete %v", h, incomplete)
		}
		return err
	})
	return h
}

func wantHistory(p *harness.Process, id string, want webhookHistory, wantIncomplete bool) {
	p.Wait("the same history", func() error {
		got, incomplete, err := readHistory(p, id)
		if err == nil && (incomplete != wantIncomplete || got.stats != want.stats || !slices.Equal(got.attempts, want.attempts)) {
			err = fmt.Errorf("got %+v, incomplete %v, want %+v, incomplete %v", got, incomplete, want, wantIncomplete)
		}
		return err
	})
}
