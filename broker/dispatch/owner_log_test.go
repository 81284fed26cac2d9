package dispatch

import (
	"errors"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pushd/pushd/protocol"
)

func TestTheLogHasWhatAnOwnerDoesNotSee(t *testing.T) {
	const address = "10.1.2.3:443"
	for name, send := range map[string]func(c *cluster, id string){
		"handshake": func(*cluster, string) {},
		"attempt":   func(c *cluster, _ string) { c.publish("a", "1") },
		"test":      func(c *cluster, id string) { _, _ = c.Test(c.t.Context(), id) },
	} {
		t.Run(name, func(t *testing.T) {
			log, err := os.Create(filepath.Join(t.TempDir(), "log"))
			if err != nil {
				t.Fatal(err)
			}
			defer log.Close()
			o := Options{NoVerify: name != "handshake", Log: slog.New(slog.NewTextHandler(log, nil))}
			testCluster(t, 1, o, func(_ *testing.T, c *cluster) {
				c.network.serve("a.example", func(request) (int, http.Header, error) {
					return 0, nil, errors.New("dial tcp " + address + ": connection refused")
				})
				send(c, c.create(protocol.WebhookSpec{Owner: "ann"}).ID)
				time.Sleep(30 * time.Second)
			})
			text, err := os.ReadFile(log.Name())
			if err != nil || strings.Count(string(text), "its owner does not see") != 1 || !strings.Contains(string(text), address) {
				t.Errorf("got %v and the log %s, want one line with the address", err, text)
			}
		})
	}
}
