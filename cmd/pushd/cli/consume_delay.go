package cli

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
	"github.com/pushd/pushd/protocol/input"
)

const (
	maxDelayBytes = 64
	delayWait     = 250 * time.Millisecond // for an empty pipe that a child of the command keeps open
)

// runWithDelayPipe runs a command. If that fails, it returns what the command has written to file descriptor 3.
func runWithDelayPipe(cmd *exec.Cmd) (delay string, err error) {
	r, w, err := os.Pipe()
	if err != nil {
		return "", err
	}
	defer func() { _ = r.Close() }()
	cmd.ExtraFiles = []*os.File{w}
	err = cmd.Run()
	if _ = w.Close(); err == nil {
		return "", nil
	}
	_ = r.SetReadDeadline(time.Now().Add(delayWait))
	text := make([]byte, maxDelayBytes)
	n, _ := r.Read(text) // an error means that there is no delay
	return strings.TrimSpace(string(text[:n])), err
}

// withRetryDelay adds the delay that a command has named, if any, to its failure.
func withRetryDelay(failure error, text string) error {
	if text == "" {
		return failure
	}
	delay, err := input.Duration(text)
	if err != nil || delay < 0 || delay > protocol.MaxLease {
		return fmt.Errorf("%w; the backoff applies, because %s on file descriptor 3 is not a duration of at most 12h, such as 10m", failure, protocol.Quote(text))
	}
	return client.RetryAfter(failure, delay)
}
