//go:build ci

package deploy

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/integration/netns"
)

// systemdUnit holds the directives of the generated unit.
type systemdUnit map[string]string

func printedUnit(t *testing.T) systemdUnit {
	t.Helper()
	return parseUnit(harness.Printed(t, "generate", "systemd"))
}

// parseUnit joins the values of a directive that is repeated.
func parseUnit(text string) systemdUnit {
	u := systemdUnit{}
	for line := range strings.Lines(text) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), "="); ok && line[0] != '#' {
			u[name] = strings.TrimSpace(u[name] + " " + value)
		}
	}
	return u
}

// start runs a node as an unprivileged user with the unit's command, environment, directories, umask, address families
// and system call filter. The image serves as the root file system of the machine.
func (u systemdUnit) start(machine *image, name string, host *netns.Host, settings string) *container {
	machine.t.Helper()
	c := machine.newContainer(name, host, strings.Fields(u["ExecStart"])[1:], nil)
	c.image.dir, c.image.env = u["WorkingDirectory"], map[string]string{"PATH": "/usr/local/bin"}
	for assignment := range strings.FieldsSeq(u["Environment"]) {
		name, value, _ := strings.Cut(assignment, "=")
		c.image.env[name] = value
	}
	umask, err := strconv.ParseInt(u["UMask"], 8, 0)
	machine.must(err)
	c.sandbox = netns.Sandbox{ReadOnly: u["ProtectSystem"] == "strict", Umask: int(umask), Writable: []string{"/var/lib/" + u["StateDirectory"], "/run/" + u["RuntimeDirectory"]}}
	for _, dir := range c.sandbox.Writable {
		dir = filepath.Join(c.image.root, dir)
		machine.must(errors.Join(os.MkdirAll(dir, 0o755), os.Chown(dir, int(c.image.user.Uid), int(c.image.user.Gid))))
	}
	families := map[string]uint32{"AF_INET": syscall.AF_INET, "AF_INET6": syscall.AF_INET6, "AF_UNIX": syscall.AF_UNIX, "AF_NETLINK": syscall.AF_NETLINK}
	for family := range strings.FieldsSeq(u["RestrictAddressFamilies"]) {
		c.sandbox.Families = append(c.sandbox.Families, families[family])
	}
	c.sandbox.Calls = systemCalls(machine.t, u["SystemCallFilter"])
	c.sandbox.CallError = map[string]syscall.Errno{"EPERM": syscall.EPERM}[u["SystemCallErrorNumber"]]
	c.image.place("/etc/pushd/pushd.yaml", "node_name: "+name+"\nclient_addr: 0.0.0.0:7340\npeer_addr: 0.0.0.0:7341\ngossip_addr: 0.0.0.0:7342\n"+
		"insecure_cluster: true\ninsecure_no_auth: true\nfound_after: 0s\n"+settings)
	c.up()
	return c
}

// restarts waits for the node to exit and reports whether systemd would restart it.
func (u systemdUnit) restarts(c *container) bool {
	c.Signal(0)
	code := c.Cmd.ProcessState.ExitCode() // -1 after a signal
	return u["Restart"] == "on-failure" && code != 0 && !slices.Contains(strings.Fields(u["RestartPreventExitStatus"]), fmt.Sprint(code))
}

func TestTheUnitRestartsACrashButNotInvalidSettings(t *testing.T) {
	t.Parallel()
	if !netns.Inside(t) {
		return
	}
	unit, machine, host := printedUnit(t), buildImage(t), netns.New(t).AddHost()
	machine.must(syscall.Setrlimit(syscall.RLIMIT_CORE, &syscall.Rlimit{})) // LimitCORE
	c := unit.start(machine, "n1", host, "client_socket: /run/pushd/pushd.sock\nclient_socket_mode: \"0660\"\n")
	wantSocket := func(mode os.FileMode) {
		t.Helper()
		c.WaitReady()
		if info, err := os.Stat(filepath.Join(c.image.root, "run/pushd/pushd.sock")); err != nil || info.Mode().Perm() != mode {
			t.Errorf("got socket %v, %v; want mode %v", info, err, mode)
		}
	}
	wantSocket(0o660)
	if c.Send(syscall.SIGABRT); !unit.restarts(c) {
		t.Errorf("a crash (%v) is not restarted", c.Cmd.ProcessState)
	}
	delete(c.image.env, "GOTRACEBACK") // as in units that other releases generated
	c.Args = append(c.Args, "--client-socket-mode", "666")
	c.up()
	wantSocket(0o666) // in place of the stale one
	if c.Send(syscall.SIGABRT); !unit.restarts(c) {
		t.Errorf("without GOTRACEBACK, a crash (%v) is not restarted", c.Cmd.ProcessState)
	}
	for settings, want := range map[string]string{"partitions: 1000\n": "partitions", "client_socket: /run/pushd.sock\n": "read-only file system"} {
		if c := unit.start(machine, "n2", host, settings); unit.restarts(c) || !strings.Contains(c.Stderr.String(), want) {
			t.Errorf("%q: got %v, want no restart and %q", settings, c.Cmd.ProcessState, want)
		}
	}
}

func TestNodesWithoutNetlinkAdvertiseTheRouteToTheirSeeds(t *testing.T) {
	t.Parallel()
	if !netns.Inside(t) {
		return
	}
	unit, machine, network := printedUnit(t), buildImage(t), netns.New(t)
	unit["RestrictAddressFamilies"] = strings.ReplaceAll(unit["RestrictAddressFamilies"], "AF_NETLINK", "")
	hosts := []*netns.Host{network.AddHost(), network.AddHost(), network.AddHost()}
	unit.start(machine, "alone", hosts[0], "").WantExit("--advertise-addr")

	join := fmt.Sprintf("join: [%q, %q]\n", hosts[0].Client.String()+":7342", hosts[1].Client.String()+":7342") // each host's second network
	var last *container
	var want []string
	for i, host := range hosts {
		last = unit.start(machine, fmt.Sprint("n", i), host, join)
		want = append(want, fmt.Sprint(host.Client, ":7341"), fmt.Sprint(host.Client, ":7342"))
	}
	wantAdvertised(last.Process, want)
}

// wantAdvertised waits until all nodes replicate, and compares the peer and gossip address of each.
func wantAdvertised(p *harness.Process, want []string) {
	p.T.Helper()
	p.WaitReplicas(len(want) / 2)
	status, err := p.Status()
	var got []string
	for _, n := range status.Nodes {
		got = append(got, n.PeerAddr, n.GossipAddr)
	}
	if !slices.Equal(got, want) {
		p.T.Errorf("got addresses %v, %v; want %v", got, err, want)
	}
}
