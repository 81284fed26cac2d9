package cli

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

// Limits of counting the events that a command deletes.
const (
	maxCountedTopics = 50_000
	maxCountTime     = 10 * time.Second
)

// A loss is the stored events that a command deletes, counted before it acts.
type loss struct {
	Events    uint64 `json:"events"`
	Topics    int    `json:"topics"`
	Estimated bool   `json:"estimated,omitempty"` // a size limit applies, and only the average size of events is known
	Scheduled uint64 `json:"scheduled,omitempty"` // pending events, which Events excludes

	Unfinished uint64                  `json:"unfinished,omitempty"` // of Events; counted only for a change of policies
	From       []protocol.PolicyEvents `json:"from,omitempty"`       // the policies that keep the events until such a change

	first       string  // the first of the topics
	err         error   // why the count is incomplete
	behind      holders // that may not have finished some of the events
	withLetters holders // that may have dead letters of the topic
}

func dryRunFlag() cli.Flag {
	return &cli.BoolFlag{Name: "dry-run", Usage: "print how many events would be deleted, and change nothing"}
}

func (l loss) String() string {
	text := counted(l.Events, "event")
	if l.Estimated {
		text = "about " + text
	}
	if l.Scheduled > 0 {
		text += " and " + counted(l.Scheduled, "pending event")
	}
	switch {
	case l.Topics == 1:
		text += " of " + l.first
	case l.Topics > 1:
		text += fmt.Sprintf(" of %d topics", l.Topics)
	}
	return text
}

func counted(n uint64, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}

// preview is the result of --dry-run.
func (l loss) preview(p *printer) error {
	if l.err != nil {
		return fmt.Errorf("count the events: %w", l.err)
	}
	return p.show(l, "would delete "+l.String())
}

// report follows the deletion. It uses standard error, since scripts parse standard output.
func (l loss) report(c *cli.Context) {
	switch {
	case l.err != nil:
		warnf(c, "events may have been deleted, but could not be counted: %v", l.err)
	case l.Topics > 0:
		_, _ = fmt.Fprintln(c.App.ErrWriter, "deleted", l)
	}
}

// risk describes the loss, and returns "" if nothing is lost.
func (l loss) risk() string {
	if l.Events == 0 && l.Scheduled == 0 {
		return ""
	}
	return "this deletes " + l.inDetail()
}

// inDetail is String with the policies that keep the events now, and those who have yet to finish them.
func (l loss) inDetail() string {
	text := l.String()
	if len(l.From) > 0 {
		text += ", now kept by " + describeSources(l.From)
	}
	switch {
	case l.Unfinished > 0:
		text += fmt.Sprintf(", including %s of %s", counted(l.Unfinished, "unfinished event"), cmp.Or(l.behind.String(), "a consumer or webhook"))
	case len(l.behind) > 0:
		text += ", which may include unfinished events of " + l.behind.String()
	}
	return text
}

// eachTopic visits the topics that begin like a pattern.
func eachTopic(ctx context.Context, cl *client.Client, pattern string, visit func(protocol.TopicInfo) error) error {
	prefix, _, wild := strings.Cut(pattern, "*")
	after := ""
	for range maxCountedTopics / protocol.MaxPageEvents {
		page, err := cl.Admin().Topics(ctx, prefix, after, protocol.MaxPageEvents)
		if err != nil {
			return fmt.Errorf("cannot check its topics: %w", err)
		}
		for _, topic := range page.Topics {
			if err := visit(topic); err != nil {
				return err
			}
		}
		if after = page.Next; after == "" || !wild {
			return nil
		}
	}
	return fmt.Errorf("there are more than %d topics to check for events that would be deleted", maxCountedTopics)
}
