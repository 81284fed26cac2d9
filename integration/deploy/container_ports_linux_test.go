//go:build ci

package deploy

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"path/filepath"
	"testing"

	"github.com/pushd/pushd/integration/netns"
)

// publishPort forwards TCP connections and UDP datagrams from one address to another, as a container engine does.
func publishPort(t *testing.T, from, to netip.AddrPort) {
	t.Helper()
	streams, tcpErr := net.Listen("tcp", from.String())
	packets, udpErr := net.ListenUDP("udp", net.UDPAddrFromAddrPort(from))
	if err := errors.Join(tcpErr, udpErr); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = streams.Close(), packets.Close() })
	pipe := func(dst, src net.Conn) {
		_, _ = io.Copy(dst, src)
		_ = dst.Close()
	}
	go func() {
		for in, err := streams.Accept(); err == nil; in, err = streams.Accept() {
			out, err := net.Dial("tcp", to.String())
			if err != nil {
				_ = in.Close()
				continue
			}
			go pipe(out, in)
			go pipe(in, out)
		}
	}()
	go func() {
		packet := make([]byte, 64<<10)
		for n, err := packets.Read(packet); err == nil; n, err = packets.Read(packet) {
			_, _ = packets.WriteToUDPAddrPort(packet[:n], to)
		}
	}()
}

func TestContainersFormAClusterThroughPublishedPorts(t *testing.T) {
	t.Parallel()
	if !netns.Inside(t) {
		return
	}
	image, network := buildImage(t), netns.New(t)
	published := func(node, port uint16) netip.AddrPort { return netip.AddrPortFrom(network.Here(), 10000*(node+1)+port) }
	var last *container
	var want []string
	for i := range uint16(2) {
		host := network.AddHost()
		for _, port := range []uint16{7341, 7342} {
			publishPort(t, published(i, port), netip.AddrPortFrom(host.Client, port))
			want = append(want, published(i, port).String())
		}
		name := fmt.Sprint("n", i)
		last = image.newContainer(name, host, []string{
			"agent", "join", published(0, 7342).String(), published(1, 7342).String(), "--advertise-addr", published(i, 7342).String(),
			"--node-name", name, "--insecure-cluster", "--insecure-no-auth", "--found-after", "0s",
		}, nil)
		last.up()
	}
	wantAdvertised(last.Process, want)
}

func TestProbesAndScrapesPassWithTLSAndTheProxyProtocol(t *testing.T) {
	t.Parallel()
	if !netns.Inside(t) {
		return
	}
	set := printedStatefulSet(t)
	c := set.newPod(buildImage(t), "pushd-0", netns.New(t).AddHost(), keys(t))
	c.mustExec("", "pushctl", "tls", "ca")
	c.mustExec("", "pushctl", "tls", "cert", "pod")
	c.Args = []string{
		"agent", "join", "127.0.0.1:7352", "--bootstrap", "--found-after", "0s", "--data-dir", filepath.Join(c.image.dir, "node"),
		"--tls-cert-file", "pod.crt", "--tls-key-file", "pod.key", "--proxy-protocol", "--trusted-proxies", "10.0.0.0/8",
	}
	c.image.place("/proc/self/cgroup", "0::/\n")
	c.image.place("/sys/fs/cgroup/memory.max", "1000000000\n")
	c.up()
	set.waitProbes(c)
	c.waitHealthy()
	c.mustExec("", "pushctl", "check", "node", "--health-addr", "127.0.0.1:7343")
	scraped := c.port(set.Spec.Template.Metadata.Annotations["prometheus.io/port"])
	for _, line := range []string{"pushd_ready 1", "go_gc_gomemlimit_bytes 8.5e+08"} {
		if !scraped.HasMetric(line) {
			t.Errorf("the metrics lack %q", line)
		}
	}
}
