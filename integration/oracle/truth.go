package oracle

import (
	"fmt"
	"slices"
	"strings"
)

// Truth is what a node's status has to say. The zero value stands for a cluster in which nothing is wrong.
type Truth struct {
	Faulty  bool     // there is a fault, so the status may have problems and warnings
	Failing bool     // it fails requests, so the state is not healthy
	Cause   []string // words that one problem or warning has to contain
}

// Check returns an error if a status hides a fault or invents one. lines are its problems and warnings.
func (t Truth) Check(state string, lines []string) error {
	names := func(line string) bool {
		return !slices.ContainsFunc(t.Cause, func(word string) bool { return !strings.Contains(line, word) })
	}
	switch healthy := state == "healthy"; {
	case !t.Faulty && (!healthy || len(lines) > 0):
		return fmt.Errorf("nothing is wrong, but the status is %s: %q", state, lines)
	case t.Failing && healthy:
		return fmt.Errorf("the status hides a fault: requests fail, but it is healthy: %q", lines)
	case len(t.Cause) > 0 && !slices.ContainsFunc(lines, names):
		return fmt.Errorf("the status hides a fault: no line names %q: %q", t.Cause, lines)
	}
	return nil
}
