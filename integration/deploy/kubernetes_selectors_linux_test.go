//go:build ci

package deploy

import (
	"maps"
	"slices"
	"testing"
)

type labelSelector struct {
	Labels      map[string]string `yaml:"matchLabels"`
	Expressions []struct {
		Key, Operator string
		Values        []string
	} `yaml:"matchExpressions"`
}

// matches knows the operators In and NotIn.
func (s labelSelector) matches(labels map[string]string) bool {
	for key, value := range s.Labels {
		if labels[key] != value {
			return false
		}
	}
	for _, e := range s.Expressions {
		if slices.Contains(e.Values, labels[e.Key]) == (e.Operator == "NotIn") {
			return false
		}
	}
	return true
}

func TestTheManifestSelectsReleasedPodsAndKeepsEdgePodsOutOfTheBudget(t *testing.T) {
	set, edges := printedStatefulSet(t), printedEdges(t)
	released := map[string]string{"app": "pushd"}
	if got := set.Spec.Selector; !maps.Equal(got.Labels, released) || got.Expressions != nil {
		t.Errorf("got the selector %v, want the released one, which is immutable: %v", got, released)
	}
	service := func(name string) labelSelector {
		var s struct {
			Spec struct{ Selector map[string]string }
		}
		decodePrinted(t, "Service", name, &s)
		return labelSelector{Labels: s.Spec.Selector}
	}
	var budget workload
	decodePrinted(t, "PodDisruptionBudget", "pushd", &budget)
	pods := map[string]map[string]string{"released": released, "storage": set.Spec.Template.Metadata.Labels, "edge": edges.Spec.Template.Metadata.Labels}
	for _, c := range []struct {
		name     string
		selector labelSelector
		want     []string
	}{
		{"the clients' Service", service("pushd"), []string{"released", "storage", "edge"}},
		{"the Service of DNS names", service("pushd-nodes"), []string{"released", "storage", "edge"}},
		{"the scheduler's Service", service("pushd-storage"), []string{"storage"}},
		{"the disruption budget", budget.Spec.Selector, []string{"released", "storage"}},
		{"the Deployment", edges.Spec.Selector, []string{"edge"}},
	} {
		for pod, labels := range pods {
			if got := c.selector.matches(labels); got != slices.Contains(c.want, pod) {
				t.Errorf("%s selects %s pods: got %t, want only %v", c.name, pod, got, c.want)
			}
		}
	}
}
