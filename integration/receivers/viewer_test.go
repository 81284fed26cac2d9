//go:build ci

package receivers

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pushd/pushd/integration/internal/cell"
	"github.com/pushd/pushd/integration/oracle"
)

const (
	reloaded = "reloaded" // the moment after the end of the topic

	// What a viewer waits for.
	caughtUp = "it shows the words so far"
	settled  = "it shows the outcome"
)

// viewer is a cell in the table of answers: one display that was opened at one moment of a scenario.
type viewer struct {
	*display
	scenario *scenario
	id       int
	moment   string
	changed  chan struct{}

	mu   sync.Mutex // guards what follows
	view oracle.View
	err  error // the first
}

func startViewer(s *scenario, d *display, moment string) *viewer {
	v := &viewer{display: d, scenario: s, id: int(s.site.lastID.Add(1)), moment: moment, changed: make(chan struct{}, 1)}
	s.site.cells.Store(v.id, v)
	d.open(v)
	return v
}

func (v *viewer) topic() string { return v.scenario.topics[v.format] }

func (v *viewer) streamID() string { return strings.TrimPrefix(v.topic(), v.format.prefix+".") }

func (v *viewer) token() string { return tokenUntil(time.Now().Add(time.Hour)) }

// take judges a report.
func (v *viewer) take(r cell.Report) {
	v.mu.Lock()
	defer v.mu.Unlock()
	switch {
	case v.err != nil:
	case r.Error != "":
		v.err = fmt.Errorf("after %q: %s", v.view.Text, r.Error)
	case r.View != nil:
		v.view = oracle.View{Text: r.View.Text, Status: oracle.Status(r.View.Status), Code: r.View.Code}
		v.err = v.scenario.answer.Shown(v.view)
	}
	select {
	case v.changed <- struct{}{}:
	default:
	}
}

// await waits until a check of the view passes, or the viewer has failed.
func (v *viewer) await(what string, check func(oracle.View) error) {
	patience := v.scenario.site.patience()
	if v.plants[v.scenario.name] == what {
		patience = staleWait
	}
	for late := time.After(patience); ; {
		v.mu.Lock()
		failed, err := v.err != nil, check(v.view)
		v.mu.Unlock()
		if failed || err == nil {
			return
		}
		select {
		case <-v.changed:
		case <-late:
			v.take(cell.Report{Error: fmt.Sprintf("timed out waiting until %s: %v", what, err)})
			if v.plants == nil {
				v.scenario.site.failed.Store(true)
			}
		}
	}
}

func (v *viewer) verdict(t *testing.T) {
	v.mu.Lock()
	defer v.mu.Unlock()
	switch want := v.plants[v.scenario.name]; {
	case want == "" && v.err != nil:
		t.Error(v.err)
	case want != "" && (v.err == nil || !strings.Contains(v.err.Error(), want)):
		t.Errorf("the recipe has a bug: got %v, want an error with %q", v.err, want)
	}
}
