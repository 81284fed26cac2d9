package cli

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/internal/usage"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
)

func topicsCommand() *cli.Command {
	c := listNoun("topics", "list topics", topicFlags, withClient(0, listTopics), &cli.Command{
		Name: "info", Usage: "show one topic", ArgsUsage: "TOPIC", Flags: append(clientFlags(), staleFlag()), Action: withClient(1, showTopic),
	}, &cli.Command{
		Name: "rm", Usage: "delete a topic, or all topics of a pattern, with their stored and pending events", ArgsUsage: "TOPIC|PATTERN",
		Description: "One topic needs the permission erase on it, or admin on $topics. A pattern needs the latter.\n" +
			"It first counts the events, and asks for confirmation. A pattern looks like 't.acme.**'.\n" +
			"After an interruption, run it again. Web Push devices and presence logs remain.",
		Flags: append(clientFlags(), dryRunFlag(), forceFlag()), Action: withClient(1, removeTopic),
	})
	c.Usage, c.ArgsUsage = "list topics, or show one", "[TOPIC]"
	c.Action = withClient(1, func(c *cli.Context, cl *client.Client, p *printer) error {
		return printTopics(c, cl, p, c.Args().Slice()...)
	})
	return c
}

func topicFlags() []cli.Flag {
	return append(clientFlags(),
		&cli.StringFlag{Name: "prefix", Usage: "only topics that begin with `PREFIX`"},
		&cli.StringFlag{Name: "after", Usage: "start after topic `NAME`, the previous page's \"next\" value"},
		&cli.IntFlag{Name: "limit", Value: 1000, Usage: "list at most `N` topics"},
		staleFlag(),
	)
}

// typedVerb returns the spelling by which a subcommand was called.
func typedVerb(c *cli.Context) string { return c.Lineage()[1].Args().First() }

// listTopics is "topics ls". An existing topic of that name takes precedence.
func listTopics(c *cli.Context, cl *client.Client, p *printer) error {
	err := printTopics(c, cl, p, typedVerb(c))
	if err == nil && p.format == "table" {
		_, _ = fmt.Fprintf(c.App.ErrWriter, "pushctl: this is the topic named %s; 'pushctl topics' lists all topics\n", typedVerb(c))
	}
	if protocol.CodeOf(err) == protocol.NoSuchTopic {
		return printTopics(c, cl, p)
	}
	return err
}

// showTopic is "topics info". Without an argument, it shows the topic of that name.
func showTopic(c *cli.Context, cl *client.Client, p *printer) error {
	return printTopics(c, cl, p, cmp.Or(c.Args().First(), typedVerb(c)))
}

func removeTopic(c *cli.Context, cl *client.Client, p *printer) error {
	if !c.Args().Present() {
		if verb := typedVerb(c); verb != "rm" { // it may be a topic's name
			if err := printTopics(c, cl, p, verb); protocol.CodeOf(err) != protocol.NoSuchTopic {
				return err
			}
		}
		return usage.New("name the topic to delete", "pushctl topics rm --help")
	}
	name := c.Args().First()
	if looksLikePattern(name) {
		return removeMatching(c, cl, p)
	}
	if c.Bool("dry-run") && protocol.IsSystemTopic(name) {
		return protocol.Forbidden.Errorf("topic %s is a system topic and cannot be deleted", protocol.Quote(name))
	}
	lost := topicLoss(c, cl, name)
	risk := lost.risk()
	switch code := protocol.CodeOf(lost.err); {
	case code == protocol.Unauthorized || code == protocol.BadTopic:
		return lost.err
	case protocol.IsSystemTopic(name) || c.Bool("dry-run") && len(lost.behind) == 0 && lost.Scheduled == 0:
		risk = "" // the server refuses, or the result says the same
	case code == protocol.Forbidden: // the permission erase does not allow counting
		risk = "this deletes all events of " + name
	case lost.err != nil && code != protocol.NoSuchTopic && !c.Bool("force"):
		return fmt.Errorf("nothing was deleted, because the events could not be counted; --force continues without a count: %w", lost.err)
	}
	var letters string // they can outlive all events of the topic
	if len(lost.withLetters) > 0 {
		letters = fmt.Sprintf("this erases any dead letters that %s has of %s", lost.withLetters, name)
	}
	if err := announce(c, "Delete the topic?", risk, letters); err != nil {
		return err
	}
	if c.Bool("dry-run") {
		return lost.preview(p)
	}
	if err := cl.Admin().DeleteTopic(c.Context, name); err != nil {
		return err
	}
	if protocol.CodeOf(lost.err) == protocol.Forbidden {
		_, _ = fmt.Fprintln(c.App.ErrWriter, "deleted", name)
		return nil
	}
	lost.report(c)
	return nil
}

// topicLoss counts what deleting a topic deletes. The deletion does not need the permissions for that.
func topicLoss(c *cli.Context, cl *client.Client, name string) loss {
	info, err := cl.Admin().Topic(c.Context, name)
	lost := loss{Events: info.Events, Topics: 1, first: name, err: err}
	if protocol.IsSystemTopic(name) || err != nil && protocol.CodeOf(err) != protocol.NoSuchTopic {
		return lost
	}
	if lost.Scheduled, err = countScheduled(c.Context, cl, name); err != nil {
		warnf(c, "deleting the topic also cancels any pending events, which could not be counted: %v", err)
	} else if lost.Scheduled > 0 {
		lost.err = nil // pending events do not create their topic
	}
	found, _ := findHolders(c.Context, cl, name)
	if lost.Events > 0 {
		lost.behind = found.behind(name)
	}
	lost.withLetters = slices.DeleteFunc(slices.Clone(found), func(h holder) bool { return !h.mayHaveLetters })
	return lost
}

// printTopics prints the named topic, or without a name a page of the list.
func printTopics(c *cli.Context, cl *client.Client, p *printer, name ...string) error {
	var whole any
	var rows []protocol.TopicInfo
	if len(name) > 0 {
		info, err := cl.Admin().Topic(c.Context, name[0])
		if err != nil {
			return err
		}
		whole, rows = info, []protocol.TopicInfo{info}
		if info.Ended && p.format == "table" {
			_, _ = fmt.Fprintf(c.App.ErrWriter, "pushctl: topic %s has ended\n", info.Topic)
		}
	} else {
		topics, err := cl.Admin().Topics(c.Context, c.String("prefix"), c.String("after"), c.Int("limit"))
		if err != nil {
			return err
		}
		whole, rows = topics, topics.Topics
		if topics.Next != "" {
			_, _ = fmt.Fprintf(c.App.ErrWriter, "pushctl: more topics follow; continue with --after %s\n", topics.Next)
		}
	}
	return list(p, whole, rows, []string{"TOPIC", "PARTITION", "EVENTS", "FIRST", "LAST", "BYTES"}, func(t protocol.TopicInfo) []string {
		return []string{t.Topic, fmt.Sprint(t.Partition), fmt.Sprint(t.Events), fmt.Sprint(t.FirstOffset), fmt.Sprint(t.LastOffset), fmt.Sprint(t.Bytes)}
	})
}
