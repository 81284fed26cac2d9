package gaptest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

var (
	allTopics    = []string{"a.1", "a.2", "a.3", "b.1", "b.2"}
	allSelectors = []string{"a.1", "a.2", "b.1", "a.*", "b.*", "*.1", "*.*"}
)

// generator draws the commands of one history.
type generator struct {
	*rand.Rand
	topics   []string
	selected [][]string // by subscriber
	idle     bool       // no entry takes a position any more
	holding  bool       // the history has consumers
	readers  []string   // their names, and those of webhooks
	patterns []string   // that those may read
	lines    []string
}

// history returns the script of a seed. Each one leaves out some kinds of commands and stresses others.
func history(seed uint64) []string {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0))}
	g.topics = g.some(allTopics, 2+g.IntN(4))
	var deck []func()
	for _, c := range g.choices() {
		if c.weight < always {
			c.weight *= []int{0, 0, 1, 1, 3}[g.IntN(5)]
		}
		deck = append(deck, slices.Repeat([]func(){c.draw}, c.weight)...)
	}
	g.add("policy ** max-events="+g.pick("1", "3", "3", "9"), g.pick("", "max-age=2s"))
	g.maybe(2, "policy", g.pick(allSelectors...), "max-events=9", g.pick("", "max-age=2s"))
	if g.IntN(4) > 0 {
		g.add("watch", allSelectors...)
	}
	if g.IntN(16) == 0 { // with so many topics, Apply leaves a policy change to the background
		g.add("publish a.0.{1..260}")
	}
	steps := 20 + g.IntN(50)
	if seed%4 == 0 {
		deck = append(deck, g.withConsumers()...)
	} else if seed%4 == 2 {
		deck = append(deck, g.withWebhooks()...)
	}
	idleFrom, upgradeAt := g.IntN(3*steps), int(seed)%(2*steps)
	for i := range steps {
		if i == upgradeAt && !g.idle {
			g.upgrade()
		}
		g.idle = i > max(idleFrom, 10)
		deck[g.IntN(len(deck))]()
	}
	g.subscribe()
	for i := range len(g.selected) - 1 {
		g.add("drain", name(i), g.node(), "limit="+g.pick("1", "2", "100", "100"))
	}
	if g.holding {
		g.add("compare")
	}
	busy := g.topic()
	g.add("policy", busy, "max-events=1")
	g.add("drain", name(len(g.selected)-1), g.node(), "limit=1 busy="+busy)
	if seed%3 != 0 {
		return withMisses(g.lines, seed)
	}
	return g.lines
}

// always is the weight from which every history has a kind of command.
const always = 15

// choice is a kind of command, or a few that belong together.
type choice struct {
	weight int
	draw   func()
}

func (g *generator) choices() []choice {
	return []choice{
		{50, g.publish},
		{40, func() { g.read(g.subscriber()) }},
		{15, g.subscribe},
		{10, g.reselect},
		{10, func() { g.branchOn(g.node()) }},
		{5, g.handOver},
		{10, g.removal(g.policy)},
		{10, g.removal(g.age)},
		{4, g.removal(g.delete)},
		{6, func() { g.add("purge", g.some(g.topics, 2)...) }},
		{4, func() { g.add("wait 250ms") }},
		{6, func() { g.add("roll"); g.maybe(2, "wait 250ms") }},
		{10, func() { g.add("pause", g.node()) }},
		{6, func() { g.add("apply", g.storage(), g.pick("1", "2", "5")) }},
		{6, func() { g.add("resume", g.node()) }},
		{2, func() { g.add("watch", g.some(allSelectors, 3)...) }},
		{2, func() { g.add("skew", g.node(), g.pick("-5s", "-1ms", "1ms", "5s")) }},
		{3, g.runAhead},
		{1, func() { g.add("elect", g.storage()) }},
		{2, func() { g.add("restart", g.node()) }},
		{2, func() { g.add("install", g.storage()) }},
		{1, func() { g.add("split", g.pick("2", "2", "4")) }},
		{1, func() { g.add("lose-quorum", g.storage()); g.add("watch", allSelectors...) }},
	}
}

func (g *generator) add(command string, words ...string) {
	g.lines = append(g.lines, strings.Join(strings.Fields(command+" "+strings.Join(words, " ")), " "))
}

// maybe adds a command once in n times.
func (g *generator) maybe(n int, command string, words ...string) {
	if g.IntN(n) == 0 {
		g.add(command, words...)
	}
}

func (g *generator) pick(list ...string) string { return list[g.IntN(len(list))] }

func (g *generator) some(list []string, n int) (sample []string) {
	for _, i := range g.Perm(len(list))[:n] {
		sample = append(sample, list[i])
	}
	return sample
}

func (g *generator) topic() string   { return g.pick(g.topics...) }
func (g *generator) storage() string { return g.pick("n1", "n2", "n2", "n3") }
func (g *generator) node() string    { return g.pick("n1", "n2", "n2", "n3", "edge", "edge") }

func name(subscriber int) string { return fmt.Sprint("s", subscriber) }

// subscriber prefers the newest ones, whose starts still apply.
func (g *generator) subscriber() int {
	if len(g.selected) == 0 {
		g.subscribe()
	}
	return len(g.selected) - 1 - g.IntN(1+g.IntN(len(g.selected)))
}

func (g *generator) publish() {
	var batch []string
	for range 1 + g.IntN(2)*g.IntN(6) {
		batch = append(batch, g.topic())
	}
	if !g.idle {
		g.add("publish", batch...)
	}
}

func (g *generator) delete() {
	if !g.idle {
		g.add("delete", g.topic())
	}
}

// upgrade lets a topic inherit an age that would have kept the events which have just expired.
func (g *generator) upgrade() {
	topic := g.topic()
	g.add("policy ** max-events=9 max-age=200h")
	g.add("policy", topic, "max-events=9")
	for _, between := range []string{"upgrade", g.pick("restart", "install") + " " + g.storage()} {
		g.add("publish", topic)
		g.add("age 25h")
		g.add("publish", g.topic())
		g.add(between)
	}
	g.add("watch", allSelectors...)
}

func (g *generator) policy() {
	whenFull := ""
	if g.holding {
		whenFull = g.pick("", "when-full=reject", "when-full=reject")
	}
	g.add("policy", g.pick(allSelectors...), "max-events="+g.pick("1", "1", "2", "3", "9"), g.pick("", "", "max-age=2s", "max-age=1m"), whenFull)
}

// age moves the clocks. A publish then logs the time before any background pass.
func (g *generator) age() {
	g.add("age", g.pick("1us", "1s", "2s", "3s", "3s", "61s"))
	if g.idle || g.IntN(2) == 0 {
		g.add("wait", g.pick("250ms", "500ms"))
	} else {
		g.publish()
	}
}

// removal puts starts right before and after a command that may remove events, where the stamp decides.
func (g *generator) removal(remove func()) func() {
	return func() {
		if g.IntN(3) == 0 {
			g.subscribe()
		}
		g.maybe(4, "pause", g.storage())
		if remove(); g.IntN(3) > 0 {
			g.subscribe()
			g.add("stream", name(len(g.selected)-1), g.node(), "limit="+g.pick("1", "2"))
		}
	}
}

func (g *generator) runAhead() {
	if g.IntN(3) > 0 { // both followers then have the leader's position, but not its moment
		for _, command := range []string{"resume n2", "resume n3", "pause n2", "pause n3"} {
			g.add(command)
		}
		g.policy()
	}
	follower := g.storage()
	g.add("run-ahead", follower)
	g.branchOn(follower)
}

func (g *generator) subscribe() {
	i := len(g.selected)
	g.selected = append(g.selected, g.some(allSelectors, 1+g.IntN(3)))
	g.add("subscribe "+name(i)+" "+g.pick("earliest", "earliest", "earliest", "earliest", "latest", "-1", "-2", "@2s"), append(slices.Clone(g.selected[i]), g.pick("", "", "", "deletions=1"))...)
	g.read(i)
}

// reselect adds a selector, removes one, or does both.
func (g *generator) reselect() {
	i := g.subscriber()
	for range 1 + g.IntN(2) {
		list := g.selected[i]
		if len(list) > 3 || g.IntN(2) == 0 {
			list = list[1:]
		}
		if added := g.pick(allSelectors...); len(list) == 0 || !slices.Contains(list, added) && g.IntN(4) > 0 {
			list = append(slices.Clone(list), added)
		}
		g.selected[i] = list
		g.add("select "+name(i), list...)
		g.read(i)
	}
}

// handOver replaces a subscriber's selectors by a pattern that has yet to catch up with them.
func (g *generator) handOver() {
	i, pattern := g.subscriber(), g.pick("*.*", "*.*", "a.*", "*.1")
	g.add("poll", name(i), g.node())
	if g.IntN(2) == 0 {
		g.publish()
	}
	g.add("select "+name(i)+" "+pattern, g.selected[i]...)
	g.add("poll", name(i), g.node(), "limit=1")
	g.publish()
	g.selected[i] = []string{pattern}
	g.add("select", name(i), pattern)
	g.read(i)
}

// branchOn breaks off after an item, and resumes from its cursor on several nodes.
func (g *generator) branchOn(first string) {
	from := g.subscriber()
	g.add("stream", name(from), first, "limit=9 take="+g.pick("1", "1", "2"))
	for _, node := range g.some([]string{"n2", "n3", "edge"}, 2) {
		g.add("copy", name(from), name(len(g.selected)))
		g.add("stream", name(len(g.selected)), node, "limit=9")
		g.selected = append(g.selected, g.selected[from])
	}
}

func (g *generator) read(subscriber int) {
	g.add(g.pick("poll", "stream", "stream"), name(subscriber), g.node(), "limit="+g.pick("1", "1", "1", "2", "3", "9"), g.pick("", "", "take=1", "take=2"))
}
