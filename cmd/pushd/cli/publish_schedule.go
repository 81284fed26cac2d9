package cli

import (
	"errors"
	"fmt"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
	"github.com/pushd/pushd/protocol/wire"
)

func schedules(c *cli.Context) bool { return c.IsSet("delay") || c.IsSet("publish-at") }

func checkScheduleFlags(c *cli.Context) error {
	switch hasKey := c.IsSet("schedule-key"); {
	case c.IsSet("delay") && c.IsSet("publish-at"):
		return errors.New("--delay cannot be combined with --publish-at")
	case c.Duration("delay") < 0:
		return errors.New("--delay must not be negative")
	case schedules(c) && (c.IsSet("if-match") || c.String("ack") == "none"):
		return errors.New("--delay and --publish-at cannot be combined with --if-match or --ack none")
	case hasKey && !schedules(c):
		return errors.New("--schedule-key needs --delay or --publish-at")
	case hasKey && c.Bool("lines"):
		return errors.New("--lines cannot be combined with --schedule-key, since each line would replace the previous one")
	}
	return nil
}

// readSchedule applies --delay, --publish-at and --schedule-key to an event.
func readSchedule(c *cli.Context, event *client.Event) (err error) {
	if err := checkScheduleFlags(c); err != nil {
		return err
	}
	event.Delay, event.ScheduleKey = c.Duration("delay"), c.String("schedule-key")
	if c.IsSet("publish-at") {
		if event.PublishAt, err = wire.ParsePublishAt(c.String("publish-at")); err != nil {
			return fmt.Errorf("--publish-at: %w", err)
		}
	}
	if schedules(c) && event.Delay == 0 && event.PublishAt.IsZero() {
		event.Delay = time.Nanosecond // zero would be an ordinary publish, whose output has other fields
	}
	return nil
}

// scheduleResult is a [protocol.Published] without the fields that an event gets at its publication.
type scheduleResult struct {
	Topic     string    `json:"topic"`
	ID        string    `json:"id"`
	Key       string    `json:"schedule_key"`
	Due       time.Time `json:"due"`
	Replaced  bool      `json:"replaced"`
	Duplicate bool      `json:"duplicate"`
}

func printScheduleResult(p *printer, r protocol.Published) error {
	state := "scheduled"
	if r.Duplicate {
		state = "duplicate"
	} else if r.Replaced {
		state = "replaced"
	}
	result := scheduleResult{Topic: r.Topic, ID: r.ID, Key: r.ScheduleKey, Due: r.Due, Replaced: r.Replaced, Duplicate: r.Duplicate}
	return list(p, result, []scheduleResult{result}, []string{"TOPIC", "KEY", "DUE", "STATE"}, func(r scheduleResult) []string {
		return []string{r.Topic, r.Key, formatTime(r.Due), state}
	})
}
