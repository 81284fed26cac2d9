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

type spreadRule struct {
	Key           string        `yaml:"topologyKey"`
	Selector      labelSelector `yaml:"labelSelector"`
	Unsatisfiable string        `yaml:"whenUnsatisfiable"`
	MaxSkew       int           `yaml:"maxSkew"`
}

type affinity struct {
	Anti struct {
		Preferred []struct {
			Weight int
			Term   spreadRule `yaml:"podAffinityTerm"`
		} `yaml:"preferredDuringSchedulingIgnoredDuringExecution"`
	} `yaml:"podAntiAffinity"`
}

// spreadRules returns the preferences that storage pods state, since an autoscaler knows no others.
func spreadRules(t *testing.T) (zones, hosts spreadRule) {
	set := printedStatefulSet(t)
	pod := set.Spec.Template.Spec
	if len(pod.Spread) != 1 || len(pod.Affinity.Anti.Preferred) != 1 {
		t.Fatalf("got %+v, want one spread constraint and one preferred anti-affinity", pod)
	}
	zones, hosts = pod.Spread[0], pod.Affinity.Anti.Preferred[0].Term
	if zones.Key != "topology.kubernetes.io/zone" || zones.Unsatisfiable != "ScheduleAnyway" || hosts.Key != "kubernetes.io/hostname" {
		t.Errorf("got %+v and %+v, want preferences for zones and hosts", zones, hosts)
	}
	return zones, hosts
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
	zones, hosts := spreadRules(t)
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
		{"the spread over zones", zones.Selector, []string{"storage"}},
		{"the spread over hosts", hosts.Selector, []string{"storage"}},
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
