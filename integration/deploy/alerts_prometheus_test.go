//go:build ci

package deploy

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/tool"
)

var sampleLine = regexp.MustCompile(`(?m)^(\w+)(?:\{(.*)\})? (\S+)$`)

type object = map[string]any

// monitor scrapes nodes, and has promtool evaluate the generated rules as if their state lasted for 20 minutes.
type monitor struct {
	t       *testing.T
	nodes   []*harness.Process
	rules   string
	scraped map[*harness.Process]string // the latest metrics, also of nodes that have exited since
}

func newMonitor(t *testing.T, nodes ...*harness.Process) *monitor {
	return &monitor{t: t, nodes: nodes, rules: harness.Printed(t, "generate", "prometheus"), scraped: map[*harness.Process]string{}}
}

// want waits until the given alerts fire, and no other critical one. Other warnings depend on the machine.
func (m *monitor) want(when string, alerts ...string) {
	m.t.Helper()
	promtool, dir := tool.Find(m.t, "promtool"), m.t.TempDir()
	var firing []object
	for _, name := range alerts {
		firing = append(firing, object{"labels": fmt.Sprintf("{alertname=%q}", name), "value": 1})
	}
	query := fmt.Sprintf(`group by (alertname) (ALERTS{alertstate="firing",severity="critical"} or ALERTS{alertstate="firing",alertname=~%q})`, strings.Join(alerts, "|"))
	prometheus := &harness.Process{T: m.t, Name: "promtool", Stderr: &harness.TailBuffer{}}
	prometheus.Wait("the alerts "+when, func() error {
		series, err := m.scrape()
		if err != nil {
			return err
		}
		test := object{"interval": "1m", "input_series": series, "promql_expr_test": []object{{"expr": query, "eval_time": "20m", "exp_samples": firing}}}
		text, err := json.Marshal(object{"rule_files": []string{"rules.yaml"}, "tests": []object{test}})
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, "rules.yaml"), []byte(m.rules), 0o600), os.WriteFile(filepath.Join(dir, "tests.yaml"), text, 0o600))
		if err != nil {
			return err
		}
		if out, err := harness.RunIn(dir, promtool, "test", "rules", "tests.yaml"); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
}

// scrape returns the series that the rules use, in the job that discovers Kubernetes pods by their annotations.
func (m *monitor) scrape() (series []object, err error) {
	for _, p := range m.nodes {
		add := func(name, labels, values string) {
			series = append(series, object{"series": fmt.Sprintf(`%s{job="kubernetes-pods",instance=%q,%s}`, name, p.Name, labels), "values": values})
		}
		up, future := "1 0x20", " stale"
		if !p.HasEnded() {
			text, err := p.Get("/metrics")
			if err != nil {
				return nil, err
			}
			m.scraped[p], up, future = string(text), "1x20", "x20"
		}
		add("up", "", up)
		for _, sample := range sampleLine.FindAllStringSubmatch(m.scraped[p], -1) {
			switch name, labels, value := sample[1], sample[2], sample[3]; {
			case !strings.Contains(m.rules, name):
			case strings.HasSuffix(name, "_age_seconds") && value != "0" && !p.HasEnded():
				add(name, labels, value+"+60x20")
			default:
				add(name, labels, value+future)
			}
		}
	}
	return series, nil
}

// waitMetrics waits for lines of a node's metrics, which is cheaper than to repeat promtool.
func waitMetrics(p *harness.Process, lines ...string) {
	p.T.Helper()
	for _, line := range lines {
		p.WaitFor(line, func() bool { return p.HasMetric(line) })
	}
}
