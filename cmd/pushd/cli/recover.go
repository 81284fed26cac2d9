package cli

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/internal/config"
	"github.com/pushd/pushd/cmd/pushd/recovery"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/client"
	"github.com/pushd/pushd/protocol/input"
	"github.com/pushd/pushd/protocol/wire"
)

func raftCommand() *cli.Command {
	return &cli.Command{
		Name: "raft", Usage: "show the Raft groups; recover a cluster that has permanently lost its quorum",
		Flags: clientFlags(), Action: withClient(0, listPeers),
		Subcommands: []*cli.Command{
			{Name: "list-peers", Usage: "list the replicas of catalog and partitions", Flags: clientFlags(), Action: withClient(0, listPeers)},
			{
				Name: "inspect", Usage: "show what a stopped node has on disk; 'recover' reads its JSON",
				Flags: []cli.Flag{dataDirFlag(), outputFlag()}, Action: withPrinter(anyNumber, inspect),
			},
			recoverCommand(),
		},
	}
}

func listPeers(c *cli.Context, cl *client.Client, p *printer) error {
	s, err := cl.Admin().Cluster(c.Context)
	if err != nil {
		return err
	}
	down := map[string]bool{}
	for _, n := range s.Nodes {
		down[n.Name] = n.State == "dead" || n.State == "left"
	}
	type peer struct {
		Group string `json:"group"`
		protocol.ReplicaStatus
		Leader bool `json:"leader"`
	}
	var rows []peer
	for _, r := range s.Meta.Replicas {
		rows = append(rows, peer{"catalog", r, r.Node == s.Meta.Leader})
	}
	for _, part := range s.Partitions {
		for _, r := range part.Replicas {
			rows = append(rows, peer{fmt.Sprint(part.ID), r, r.Node == part.Leader})
		}
	}
	return list(p, map[string]any{"peers": rows}, rows, []string{"GROUP", "NODE", "STATE", "POSITION", "LAG"}, func(r peer) []string {
		state := "learner"
		switch {
		case down[r.Node]: // nobody knows how much it has
			return []string{r.Group, r.Node, "down", "-", "-"}
		case r.Leader:
			state = "leader"
		case r.Voter:
			state = "follower"
		}
		return []string{r.Group, r.Node, state, fmt.Sprint(r.Position), fmt.Sprintf("%d ms", r.LagMS)}
	})
}

func dataDirFlag() cli.Flag {
	return &cli.StringFlag{Name: "data-dir", EnvVars: []string{"PUSHD_DATA_DIR"}, Value: "pushd-data", Usage: "`DIR` of the stopped node's data"}
}

func recoverCommand() *cli.Command {
	return &cli.Command{
		Name: "recover", Usage: "let a stopped node continue after the permanent loss of a quorum",
		Description: `Use this when the catalog or a partition has no leader because a majority of its replicas
is permanently lost. If a lost node can still start with its data, start it instead:
recovery abandons those nodes and the events that only they had. Recent revocations,
policy changes, topic deletions and ends, and webhook changes can be lost too: repeat them.

Stop all survivors, back up their data directories, and run it on each. With several survivors,
save each one's state with pushctl cluster raft inspect --data-dir DIR -o json > NAME.json,
and pass the others' files as --survivor NAME.json. Damaged replicas are ignored.
Without --yes it only prints the plan.

The cluster gets a new id and every topic a new epoch, so subscribers receive a gap
(epoch_changed). Abandoned nodes can rejoin only with an empty data directory.
Replication is then restored automatically.`,
		Flags: []cli.Flag{
			dataDirFlag(), outputFlag(),
			&cli.StringSliceFlag{Name: "survivor", Usage: "`FILE` that inspect wrote for another survivor; may be given more than once"},
			&cli.BoolFlag{Name: "recreate-lost", Usage: "recreate partitions that no survivor has as empty, and treat damaged replicas as lost"},
			&cli.BoolFlag{Name: "yes", Usage: "apply the plan instead of only printing it"},
		},
		Action: withPrinter(anyNumber, recoverCluster),
	}
}

func inspect(c *cli.Context, p *printer) error {
	in, err := recovery.Inspect(c.String("data-dir"))
	if err != nil {
		return err
	}
	type row struct {
		Group string `json:"group"`
		recovery.Held
	}
	rows := []row{{"catalog", in.Catalog}}
	for i, held := range in.Partitions {
		rows = append(rows, row{fmt.Sprint(i), held})
	}
	names := map[string]string{}
	for _, n := range in.Nodes {
		names[n.ID] = n.Name
	}
	return list(p, in, rows, []string{"GROUP", "INDEX", "TERM", "NEWEST", "REPLICAS"}, func(r row) []string {
		if r.Damaged {
			return []string{r.Group, "-", "-", "-", "damaged: ignored"}
		}
		if r.Index == 0 {
			return []string{r.Group, "-", "-", "-", "none here"}
		}
		var replicas []string
		for _, id := range r.Replicas {
			replicas = append(replicas, cmp.Or(names[id], id))
		}
		return []string{r.Group, fmt.Sprint(r.Index), fmt.Sprint(r.Term), orNone(r.Newest), strings.Join(replicas, ", ")}
	})
}

func orNone(at time.Time) string {
	if at.IsZero() {
		return "-"
	}
	return formatTime(at)
}

func recoverCluster(c *cli.Context, p *printer) error {
	o := recovery.Options{DataDir: c.String("data-dir"), RecreateLost: c.Bool("recreate-lost"), Yes: c.Bool("yes")}
	for _, path := range c.StringSlice("survivor") {
		in, err := readInspection(path)
		if err != nil {
			return err
		}
		o.Survivors = append(o.Survivors, in)
	}
	plan, err := recovery.Recover(o)
	if plan.ClusterID == "" {
		return err
	}
	if printed := printPlan(c, p, &plan, o.Yes && err == nil); printed != nil {
		return printed
	}
	if err == nil && !o.Yes {
		flags := "--yes"
		if len(plan.Lost) > 0 && !o.RecreateLost {
			flags = "--recreate-lost --yes"
		}
		_, err = fmt.Fprintln(c.App.ErrWriter, "pushctl: nothing was changed; to do this, add "+flags)
	}
	return err
}

func readInspection(path string) (in recovery.Inspection, err error) {
	text, err := input.ReadFile(config.LocalPath(path))
	if err != nil {
		return in, fmt.Errorf("--survivor: %w; create the file with pushctl cluster raft inspect -o json", err)
	}
	err = cmp.Or(wire.CheckJSON(text), json.Unmarshal(text, &in))
	if err == nil && in.ID == "" {
		err = errors.New("it names no node")
	}
	if err != nil {
		return in, fmt.Errorf("%s is not what pushctl cluster raft inspect -o json writes for one node: %s", path, wire.DescribeJSONError(err))
	}
	return in, nil
}

func printPlan(c *cli.Context, p *printer, plan *recovery.Plan, done bool) error {
	err := list(p, plan, plan.Partitions, []string{"PARTITION", "FROM", "NEWEST EVENT", "STATE"}, func(r recovery.PartitionFrom) []string {
		if r.Lost {
			return []string{fmt.Sprint(r.Partition), "-", "-", "lost: starts empty on " + r.From.Name}
		}
		return []string{fmt.Sprint(r.Partition), r.From.Name, orNone(r.Newest), "kept"}
	})
	if err == nil {
		explainPlan(c.App.ErrWriter, plan, done)
	}
	return err
}

// explainPlan says what a recovery may cost, and what comes behind it.
func explainPlan(talk io.Writer, plan *recovery.Plan, done bool) {
	line := func(format string, args ...any) { _, _ = fmt.Fprintf(talk, "pushctl: "+format+"\n", args...) }
	line("cluster %s continues as %s with %s; the catalog comes from %s", plan.Was, plan.ClusterID, namesIn(plan.Survivors), plan.Catalog.Name)
	line("permanently abandoned: %s", namesIn(plan.GivenUp))
	line("An acknowledged event is on two of three replicas, so events that were acknowledged while the survivor")
	line("was lagging, disconnected or down are missing: everything after the newest event above. Their number is unknown.")
	line("Unacknowledged events may be present. Subscribers receive a gap at the point of recovery.")
	line("Recent revocations, policy changes, topic deletions and ends, and webhook changes can be missing too: revoked")
	line("tokens work again and deleted topics return. Repeat those changes before clients reconnect.")
	line("A scheduled event can be published again, or despite a cancel.")
	for _, damage := range plan.Damage {
		line("Dropped for damage, although it may have newer events than the other survivors: %s", damage)
	}
	if len(plan.Lost) > 0 {
		line("All events of %d partitions are gone: %v", len(plan.Lost), plan.Lost)
	}
	if !done {
		return
	}
	line("done, and recorded in the data directory (recovery-*.json).")
	if len(plan.Survivors) > 1 {
		line("Recover the other survivors with the same files before any of them is started.")
	}
	line("Start the node as usual. Rejoin each abandoned node with an empty --data-dir")
	line("and a reachable survivor in --join; otherwise they might bootstrap a new cluster.")
	line("Keep their old data until you have verified the result: events that only they have are not recovered.")
}

func namesIn(nodes []recovery.NodeName) string {
	if len(nodes) == 0 {
		return "nobody"
	}
	var names []string
	for _, n := range nodes {
		names = append(names, n.Name)
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}
