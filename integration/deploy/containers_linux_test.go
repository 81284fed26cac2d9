//go:build ci

package deploy

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/goccy/go-yaml"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/netns"
)

// keys makes the two key files that the printed files ask for.
func keys(t *testing.T) (dir string) {
	t.Helper()
	dir = t.TempDir()
	for _, name := range []string{"cluster.key", "auth.key"} {
		harness.Printed(t, "keygen", filepath.Join(dir, name))
	}
	return dir
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// wantCluster publishes and reads at other nodes, as an operator with the key file.
func wantCluster(t *testing.T, keyDir string, all []*container) {
	t.Helper()
	t.Setenv("PUSHD_TOKEN", strings.TrimSpace(harness.Printed(t, "token", "--auth-hs256-key-file", filepath.Join(keyDir, "auth.key"), "--sub", "me", "--cap", "**=*", "--cap", "$**=admin")))
	last := all[len(all)-1].URL("")
	if got := harness.Printed(t, "cluster", "wait", "--nodes", fmt.Sprint(len(all)), "--server", last); !strings.Contains(got, "3 of 3 nodes up, failure tolerance 1") {
		t.Errorf("got %s, want a healthy cluster of 3", got)
	}
	harness.Printed(t, "publish", "a", "one", "--server", all[0].URL(""))
	if got := harness.Printed(t, "subscribe", "a", "--after", "earliest", "--count", "1", "--server", last); got != "one\n" {
		t.Errorf("got %q, want what was published at another node", got)
	}
}

// composeFile has the keys of the printed compose file. The test knows no others.
type composeFile struct {
	Node     any `yaml:"x-node"`
	Defaults any `yaml:"x-environment"`
	Services map[string]struct {
		Image       string
		Restart     string
		Grace       string `yaml:"stop_grace_period"`
		Secrets     []string
		Ulimits     map[string]int
		Command     []string
		Environment map[string]string
		Ports       []string
		Volumes     []string
	}
	Volumes map[string]any
	Secrets map[string]struct{ File string }
}

func TestTheComposeFileRunsAClusterOfThePrintedImage(t *testing.T) {
	harness.NotShort(t)
	if !netns.Inside(t) {
		return
	}
	var file composeFile
	if err := yaml.UnmarshalWithOptions([]byte(harness.Printed(t, "generate", "compose")), &file, yaml.DisallowUnknownField()); err != nil {
		t.Fatal(err)
	}
	image, net, keyDir := buildImage(t), netns.New(t), keys(t)
	var names strings.Builder
	var all []*container
	for _, name := range slices.Sorted(maps.Keys(file.Services)) {
		service := file.Services[name]
		host := net.AddHost()
		names.WriteString(fmt.Sprintln(host.Peer, name))
		c := image.newContainer(name, host, service.Command, service.Environment)
		for _, secret := range service.Secrets {
			c.image.place("/run/secrets/"+secret, read(t, filepath.Join(keyDir, file.Secrets[secret].File)))
		}
		for _, volume := range service.Volumes { // a new one has what the image has there, and its owner
			source, target, _ := strings.Cut(volume, ":")
			if _, known := file.Volumes[source]; !known || target != image.env["PUSHD_DATA_DIR"] {
				t.Errorf("%s: volume %s is not declared, or not where the data is", name, volume)
			}
		}
		all = append(all, c)
	}
	for _, c := range all {
		c.image.place("/etc/hosts", names.String())
		c.up()
	}
	for _, c := range all {
		c.waitHealthy()
	}
	wantCluster(t, keyDir, all)
}

// The keys of the printed Kubernetes manifests that the test knows, and does something about.
type (
	objectMeta struct {
		Name        string
		Labels      map[string]string
		Annotations map[string]string
	}
	workload struct { // a StatefulSet or a Deployment
		APIVersion string `yaml:"apiVersion"`
		Kind       string
		Metadata   objectMeta
		Spec       struct {
			ServiceName string `yaml:"serviceName"`
			Replicas    int
			Policy      string `yaml:"podManagementPolicy"`
			Selector    labelSelector
			Template    struct {
				Metadata objectMeta
				Spec     podSpec
			}
			Claims []struct {
				Metadata objectMeta
				Spec     any
			} `yaml:"volumeClaimTemplates"`
		}
	}
	podSpec struct {
		Spread   []spreadRule `yaml:"topologySpreadConstraints"`
		Affinity affinity
		Grace    int `yaml:"terminationGracePeriodSeconds"`
		Security struct {
			NonRoot bool                  `yaml:"runAsNonRoot"`
			User    uint32                `yaml:"runAsUser"`
			Group   uint32                `yaml:"runAsGroup"`
			FSGroup uint32                `yaml:"fsGroup"`
			Seccomp struct{ Type string } `yaml:"seccompProfile"`
		} `yaml:"securityContext"`
		Containers []podContainer
		Volumes    []struct {
			Name     string
			EmptyDir *struct{} `yaml:"emptyDir"`
			Secret   struct {
				Name string `yaml:"secretName"`
			}
		}
	}
	podContainer struct {
		Name, Image string
		Args        []string
		Env         []struct {
			Name, Value string
			From        struct {
				Field struct {
					Path string `yaml:"fieldPath"`
				} `yaml:"fieldRef"`
			} `yaml:"valueFrom"`
		}
		Ports []struct {
			Name, Protocol string
			Port           int `yaml:"containerPort"`
		}
		Startup   probe `yaml:"startupProbe"`
		Readiness probe `yaml:"readinessProbe"`
		Liveness  probe `yaml:"livenessProbe"`
		Resources any
		Security  map[string]any `yaml:"securityContext"`
		Mounts    []struct {
			Name     string
			Path     string `yaml:"mountPath"`
			ReadOnly bool   `yaml:"readOnly"`
		} `yaml:"volumeMounts"`
	}
	probe struct {
		Get      struct{ Path, Port string } `yaml:"httpGet"`
		Period   int                         `yaml:"periodSeconds"`
		Failures int                         `yaml:"failureThreshold"`
	}
)

// decodePrinted decodes one object of the printed manifest.
func decodePrinted(t *testing.T, kind, name string, into any, options ...yaml.DecodeOption) {
	t.Helper()
	for doc := range strings.SplitSeq(harness.Printed(t, "generate", "kubernetes"), "\n---\n") {
		if strings.Contains(doc, fmt.Sprintf("\nkind: %s\nmetadata:\n  name: %s\n", kind, name)) {
			if err := yaml.UnmarshalWithOptions([]byte(doc), into, options...); err != nil {
				t.Fatal(err)
			}
			return
		}
	}
	t.Fatalf("the manifest has no %s %s", kind, name)
}

func printedEdges(t *testing.T) (edges workload) {
	t.Helper()
	decodePrinted(t, "Deployment", "pushd-edge", &edges, yaml.DisallowUnknownField())
	return edges
}

func printedStatefulSet(t *testing.T) (set workload) {
	t.Helper()
	decodePrinted(t, "StatefulSet", "pushd", &set, yaml.DisallowUnknownField())
	if set.Spec.Replicas != 3 || len(set.Spec.Template.Spec.Containers) != 1 {
		t.Fatalf("got %+v, want three pods of one container", set.Spec)
	}
	return set
}

func TestTheStatefulSetMeetsTheRestrictedPodSecurityStandard(t *testing.T) {
	pod := printedStatefulSet(t).Spec.Template.Spec
	if !pod.Security.NonRoot || pod.Security.User == 0 || pod.Security.Seccomp.Type != "RuntimeDefault" {
		t.Errorf("got %+v, want a user other than root and the seccomp profile RuntimeDefault", pod.Security)
	}
	container := pod.Containers[0].Security
	if container["allowPrivilegeEscalation"] != false || fmt.Sprint(container["capabilities"]) != "map[drop:[ALL]]" {
		t.Errorf("got %v, want no privilege escalation and no capabilities", container)
	}
}

// newPod makes a pod of the set, with a new disk.
func (s *workload) newPod(i *image, name string, host *netns.Host, keyDir string) *container {
	i.t.Helper()
	pod := &s.Spec.Template.Spec
	spec := &pod.Containers[0]
	env := map[string]string{}
	for _, e := range spec.Env {
		env[e.Name] = e.Value
		if e.From.Field.Path == "metadata.name" {
			env[e.Name] = name
		}
		if label, ok := strings.CutPrefix(e.From.Field.Path, "metadata.labels"); ok {
			env[e.Name] = s.Spec.Template.Metadata.Labels[strings.Trim(label, "[']")]
		}
	}
	c := i.newContainer(name, host, spec.Args, env)
	c.image.user = syscall.Credential{Uid: pod.Security.User, Gid: pod.Security.Group, Groups: []uint32{pod.Security.FSGroup}}
	c.sandbox.ReadOnly = spec.Security["readOnlyRootFilesystem"] == true
	for _, mount := range spec.Mounts {
		if s.isDisk(mount.Name) { // a new disk is root's, and may be written by the group of the pod
			at := filepath.Join(c.image.root, mount.Path)
			i.must(errors.Join(os.Chown(at, 0, int(pod.Security.FSGroup)), os.Chmod(at, 0o2775|os.ModeSetgid)))
			c.sandbox.Writable = append(c.sandbox.Writable, mount.Path)
			continue
		}
		for _, file := range []string{"cluster.key", "auth.key"} {
			c.image.place(filepath.Join(mount.Path, file), read(i.t, filepath.Join(keyDir, file)))
		}
	}
	return c
}

// isDisk reports whether a volume starts empty and can be written.
func (s *workload) isDisk(name string) bool {
	for _, volume := range s.Spec.Template.Spec.Volumes {
		if volume.Name == name {
			return volume.EmptyDir != nil
		}
	}
	return len(s.Spec.Claims) > 0 && s.Spec.Claims[0].Metadata.Name == name
}

func (s *workload) waitProbes(c *container) {
	c.T.Helper()
	spec := &s.Spec.Template.Spec.Containers[0]
	for _, p := range []probe{spec.Startup, spec.Readiness, spec.Liveness} {
		s.waitProbe(c, p)
	}
}

// waitProbe waits until a probe of the pod succeeds.
func (s *workload) waitProbe(c *container, p probe) {
	c.T.Helper()
	for _, port := range s.Spec.Template.Spec.Containers[0].Ports {
		if port.Name == p.Get.Port {
			c.Wait(p.Get.Path, func() error { return c.port(fmt.Sprint(port.Port)).Check(p.Get.Path) })
			return
		}
	}
	c.T.Errorf("no port of the container is %q", p.Get.Port)
}

func TestTheStatefulSetRunsAClusterOfThePrintedImage(t *testing.T) {
	harness.NotShort(t)
	if !netns.Inside(t) {
		return
	}
	set, image, net, keyDir := printedStatefulSet(t), buildImage(t), netns.New(t), keys(t)
	var names strings.Builder
	var all []*container
	for i := range set.Spec.Replicas {
		host, name := net.AddHost(), fmt.Sprint(set.Metadata.Name, "-", i)
		names.WriteString(fmt.Sprintln(host.Peer, name+"."+set.Spec.ServiceName))
		all = append(all, set.newPod(image, name, host, keyDir))
	}
	for _, c := range all {
		c.image.place("/etc/hosts", names.String())
		c.up()
	}
	for _, c := range all {
		set.waitProbes(c)
	}
	wantCluster(t, keyDir, all)
	running := &namespace{t: t, image: image, net: net, keyDir: keyDir, hosts: names.String(), first: all[0]}
	running.wantEdgePodsToServe()
	running.wantTheGuideToScaleDown()

	recipe := regexp.MustCompile(`pushctl (token .*) \|\n# +kubectl exec -i pushd-1 -- (.*)`).FindStringSubmatch(harness.Printed(t, "generate", "kubernetes"))
	if recipe == nil {
		t.Fatal("the manifest has no command that removes a node")
	}
	token := strings.NewReplacer("'", "", "auth.key", filepath.Join(keyDir, "auth.key")).Replace(recipe[1])
	all[1].mustExec(harness.Printed(t, strings.Fields(token)...), strings.Fields(recipe[2])...)
}
