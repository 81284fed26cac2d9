package peers

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/peers/internal/peer"
	"github.com/pushd/pushd/integration/peers/internal/report"
	"github.com/pushd/pushd/integration/peers/internal/rig"
)

// BenchmarkVersions records the versions of the compared servers in the page.
func BenchmarkVersions(b *testing.B) {
	nginx, module, err := peer.FindNchan()
	if err != nil {
		b.Fatal(err)
	}
	status, head, err := rig.Get("http://"+peer.Nchan(nginx, module, nil).Start(b).Addr+"/status", "text/plain")
	_, nchan, found := strings.Cut(string(status), "nchan version: ")
	if !found {
		b.Fatalf("Nchan's status has no version: %q, %v", status, err)
	}
	report.WriteSection(b, "versions", fmt.Sprintf("The peers are centrifuge %s, nats-server %s and Nchan %s on %s.\n",
		moduleVersion(b, "github.com/centrifugal/centrifuge"), moduleVersion(b, "github.com/nats-io/nats-server/v2"),
		strings.Fields(nchan)[0], strings.Replace(head.Get("Server"), "/", " ", 1)))
}

func moduleVersion(b *testing.B, path string) string {
	b.Helper()
	out, err := exec.Command("go", "list", "-m", "-f", "{{.Version}}", path).Output()
	if err != nil {
		b.Fatalf("version of %s: %v", path, err)
	}
	return strings.Trim(string(out), "v\n")
}
