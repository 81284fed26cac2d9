package releases

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/pushd/pushd/integration/internal/aged"
	"github.com/pushd/pushd/integration/internal/harness"
	"github.com/pushd/pushd/protocol"
)

const requestsFile = "../testdata/releases/requests.txt"

func TestTheRequestsOfEveryReleaseAreAccepted(t *testing.T) {
	harness.Smoke(t)
	t.Parallel()
	wantRequestsAccepted(t, harness.Binary, aged.Releases...)
}

// wantRequestsAccepted starts a program, and sends it the requests of some releases.
func wantRequestsAccepted(t *testing.T, program string, of ...string) {
	t.Helper()
	p, r := harness.NewNode(t, "n1", harness.OpenFlags...), harness.NewReceiver(t, nil)
	p.Program = program
	p.Serve()
	epoch := fmt.Sprint(p.Store("erasable", "secret").Epoch)
	names := strings.NewReplacer("{epoch}", epoch, "{url}", r.Server.URL, "{webhook}", p.Register(r, `"topics":["unused"]`).ID)
	text := names.Replace(harness.FileText(t, requestsFile))
	for _, release := range of {
		_, rest, found := strings.Cut(text, "\n## "+release+"\n")
		if !found {
			t.Fatalf("%s has no section for %s", requestsFile, release)
		}
		section, _, _ := strings.Cut(rest, "\n## ")
		for line := range strings.SplitSeq(section, "\n") {
			if line != "" && !strings.HasPrefix(line, "#") {
				wantAccepted(p, line)
			}
		}
	}
}

// wantAccepted sends one line of requestsFile, and repeats it while the node reports a temporary condition.
func wantAccepted(p *harness.Process, line string) {
	p.T.Helper()
	request, want, _ := strings.Cut(line, " -> ")
	wantStatus, wantText, _ := strings.Cut(want, " ")
	statuses := []string{wantStatus}
	if wantStatus == "2xx" {
		statuses = []string{"200", "201"}
	}
	words := strings.Fields(request)
	header, body := headerAndBody(words[2:])
	p.Wait(request, func() error {
		status, response, err := p.Do(p.T.Context(), words[0], words[1], body, header...)
		got := string(response)
		switch {
		case err != nil:
			return err
		case status == http.StatusServiceUnavailable, strings.Contains(got, `"status":503`), strings.Contains(got, string(protocol.UpgradePending)):
			return fmt.Errorf("%d: %s", status, got)
		case !slices.Contains(statuses, strconv.Itoa(status)) || !strings.Contains(got, wantText):
			p.T.Errorf("%s: got %d %s, want %s", request, status, got, want)
		}
		return nil
	})
}

// headerAndBody splits the words after a request's path into the names and values of headers, and a JSON body.
func headerAndBody(words []string) (header []string, body string) {
	for i, word := range words {
		if word[0] == '{' || word[0] == '[' {
			return append(header, "Content-Type", "application/json"), strings.Join(words[i:], " ")
		}
		header = append(header, strings.SplitN(word, ":", 2)...)
	}
	return header, ""
}
