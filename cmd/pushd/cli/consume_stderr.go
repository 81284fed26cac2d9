package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/input"
)

const (
	maxCitedBytes = protocol.MaxNackErrorBytes / 2 // leaves room for the command's name and status
	pipeBytes     = 64 << 10                       // that a pipe holds
)

// stderrRelay passes on a command's standard error, and keeps its end. The pipe of an [exec.Cmd] would make each event
// wait for the command's background processes, and then be closed under them.
type stderrRelay struct {
	r, w *os.File // the command writes to w
	to   io.Writer
	end  chan []byte // capacity 1: the last bytes up to the command's exit
}

func relayStderr(to io.Writer) (*stderrRelay, error) {
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	s := &stderrRelay{r: r, w: w, to: to, end: make(chan []byte, 1)}
	go s.run()
	return s, nil
}

// run returns once no process has the pipe open.
func (s *stderrRelay) run() {
	defer func() { _ = s.r.Close() }()
	var end []byte
	buffer := make([]byte, pipeBytes)
	pass := func() error {
		n, err := s.r.Read(buffer)
		_, _ = s.to.Write(buffer[:n]) // the command's job does not depend on its log
		end = append(end, buffer[:n]...)
		end = end[max(0, len(end)-2*maxCitedBytes):]
		return err
	}
	err := pass()
	for err == nil {
		err = pass()
	}
	if errors.Is(err, os.ErrDeadlineExceeded) { // the command has exited, so one read gets the rest of its output
		_ = s.r.SetReadDeadline(time.Now().Add(delayWait))
		_ = pass()
		_ = s.r.SetReadDeadline(time.Time{})
	}
	s.end <- end
	for pass() == nil {
	}
}

// finish is called once after the command has exited. It returns the end of its output as one printable line.
func (s *stderrRelay) finish() string {
	_ = s.r.SetReadDeadline(time.Now())
	_ = s.w.Close()
	text := input.EscapeLine(strings.TrimSpace(string(<-s.end)))
	if len(text) > maxCitedBytes {
		return "…" + strings.ToValidUTF8(text[len(text)-maxCitedBytes:], "")
	}
	return text
}

// commandFailure describes a command's failure, with the end of its standard error if there is any.
func commandFailure(name string, err error, stderr string) error {
	if stderr == "" {
		return fmt.Errorf("%s: %w", name, err)
	}
	return fmt.Errorf("%s: %w: %s", name, err, stderr)
}
