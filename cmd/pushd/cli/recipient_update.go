package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
	"github.com/pushd/pushd/protocol/input"
)

// update builds the command that changes a recipient. It first announces what --topic and --type would discard.
func (r recipient[T]) update(flags []cli.Flag, apply func(*cli.Context, *client.Client, *printer, string) error) *cli.Command {
	topics := &cli.StringSliceFlag{Name: "topic", Usage: "replace all topics with `TOPIC` or a pattern; repeatable or comma-separated"}
	flags = slices.Concat([]cli.Flag{topics}, flags, []cli.Flag{forceFlag()})
	command := r.command("update", "change the settings that are given as flags", flags, func(c *cli.Context, cl *client.Client, p *printer, id string) error {
		if err := announce(c, "Update the "+r.noun+"?", r.updateRisk(c, cl, id)); err != nil {
			return err
		}
		return apply(c, cl, p, id)
	})
	command.Description = `--topic and --type replace the whole list, so repeat the entries that should stay.
Unfinished events that the new lists exclude are discarded without dead letters.
The command warns of that first, and asks for confirmation. All other progress stays.`
	return command
}

// updateRisk describes the unfinished events that the flags exclude, and returns "" if there are none.
func (r recipient[T]) updateRisk(c *cli.Context, cl *client.Client, id string) string {
	if !c.IsSet("topic") && !c.IsSet("type") {
		return ""
	}
	ctx, cancel := context.WithTimeout(c.Context, maxCountTime)
	defer cancel()
	v, err := r.get(cl.Admin(), ctx, id)
	if code := protocol.CodeOf(err); code == protocol.NoSuchConsumer || code == protocol.NoSuchWebhook {
		return "" // the update reports it
	} else if err != nil {
		return fmt.Sprintf("cannot check whether this discards unfinished events: %v", err)
	}
	h := r.holder(v)
	flag, list, events := "--type", h.types, h.lag
	if !narrowsTypes(h.types, input.List(c.StringSlice("type")...)) {
		flag, list, events = "--topic", h.topics, excludedEvents(ctx, cl, h, input.List(c.StringSlice("topic")...))
	}
	if events == 0 {
		return ""
	}
	if len(list) == 0 {
		list = []string{"**"}
	}
	return fmt.Sprintf("%s replaces the list of %s (%s), which discards up to %s without dead letters", flag, h, strings.Join(list, " "), counted(events, "unfinished event"))
}

// narrowsTypes reports whether a new list of types excludes one that the old list selects.
func narrowsTypes(before, after []string) bool {
	next := protocol.NewTypeFilter(after)
	if protocol.NewTypeFilter(before).Match("") { // only the filter of all events selects those without a type
		return !next.Match("")
	}
	return slices.ContainsFunc(before, func(term string) bool {
		longest := strings.Replace(term, "**", strings.Repeat("*.", protocol.MaxLabelBytes)+"*", 1)
		return !next.Match(term) || !next.Match(longest)
	})
}

// excludedEvents returns an upper bound of a holder's unfinished events outside a new list of topics.
func excludedEvents(ctx context.Context, cl *client.Client, h holder, topics []string) (events uint64) {
	kept, err := protocol.ParseSelectors(topics)
	if err != nil || len(kept) == 0 || h.lag == 0 {
		return 0 // the update reports an invalid list
	}
	for _, text := range h.topics {
		old, _ := protocol.ParseSelector(text) // the server has validated it
		if slices.ContainsFunc(kept, func(s protocol.Selector) bool { return s.Covers(old) }) {
			continue
		}
		err := eachTopic(ctx, cl, text, func(t protocol.TopicInfo) error {
			if old.Match(t.Topic) && !matchesAny(kept, t.Topic) {
				events += t.Events
			}
			return nil
		})
		if err != nil || events >= h.lag {
			return h.lag
		}
	}
	return events
}

func matchesAny(selectors []protocol.Selector, topic string) bool {
	return slices.ContainsFunc(selectors, func(s protocol.Selector) bool { return s.Match(topic) })
}
