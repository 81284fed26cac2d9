package report

import (
	"slices"
	"strings"

	"github.com/pushd/pushd/integration/peers/internal/rig"
)

// BrowsersSection names the table of the paths over TLS.
const BrowsersSection = "browsers"

// SteadySection names the table of the steady load.
const SteadySection = "steady"

const headlinesSection = "headlines"

// headline is a row of the README's table, and a bar in the picture on the page of benchmarks.
type headline struct {
	label      string
	table, row string // where it was measured
	more       bool   // a rate: more is better
}

var headlines = []headline{
	{"KiB of memory per idle WebSocket", "memory", "WebSocket, each on its own topic", false},
	{"the same over TLS", BrowsersSection, "WebSocket: KiB just after connecting", false},
	{"µs of CPU per delivery to many WebSockets, over TLS", BrowsersSection, "WebSocket: µs of CPU per delivery", false},
	{"ms without publishing when the leader is killed", "failover", "the leader is killed", false},
	{"the same when it is frozen", "failover", "its process is frozen", false},
	{"synced events per second across zones, 32 publishers", "zones-rate", "32 waiting publishers", true},
	{"µs of CPU per delivery with a topic per user", SteadySection, "µs of CPU per delivery", false},
	{"ms until such a delivery on one core, p99", SteadySection, "ms until delivery, p99", false},
}

// headlineServers are the columns, each with its names in the other tables.
var headlineServers = [][]string{{rig.PushdName}, {"centrifuge"}, {rig.NchanName}, {"NATS", rig.JetStreamAlways, "JetStream"}}

// cells returns a figure for each server, and the ratio to the best peer. It returns nil if the row has not been measured.
func (h headline) cells(tables []written) (cells []string) {
	t := slices.IndexFunc(tables, func(t written) bool { return t.name == h.table })
	if t < 0 {
		return nil
	}
	rows := tables[t].rows
	r := slices.IndexFunc(rows, func(row []string) bool { return row[0] == h.row })
	if r < 0 {
		return nil
	}
	for _, names := range headlineServers {
		cell := Figure(0)
		if column := columnOf(rows[0], names); column >= 0 {
			cell = rows[r][column]
		}
		cells = append(cells, cell)
	}
	return append(cells, h.ratioToBest(rows[0], rows[r]))
}

// bestPeer returns the column of a row's best figure among the other headline servers.
func (h headline) bestPeer(heads, row []string) int {
	var columns []int
	for _, names := range headlineServers[1:] {
		if column := columnOf(heads, names); column >= 0 && row[column] != Figure(0) {
			columns = append(columns, column)
		}
	}
	byFigure := func(x, y int) int { return slices.Compare(numbersIn(row[x]), numbersIn(row[y])) }
	if h.more {
		return slices.MaxFunc(columns, byFigure)
	}
	return slices.MinFunc(columns, byFigure)
}

// columnOf returns the column of a server that has one of several names, or -1.
func columnOf(heads, names []string) int {
	return slices.IndexFunc(heads, func(head string) bool { return slices.Contains(names, head) })
}

// ratioToBest compares pushd with a row's best peer, in words that need no table. It prefers the table's own ratio,
// which was computed before the figures were rounded.
func (h headline) ratioToBest(heads, row []string) string {
	best := h.bestPeer(heads, row)
	text := withServer(ratioText(numbersIn(row[1])[0]/numbersIn(row[best])[0]), heads[best])
	if i := slices.Index(heads, versusPrefix+heads[best]); i >= 0 {
		text = withServer(row[i], heads[best])
	} else if i := slices.Index(heads, ratioHead); i >= 0 {
		text = row[i]
	}
	if h.more {
		text = strings.Replace(text, "more than", "the rate of", 1)
	}
	return strings.Replace(text, rig.JetStreamAlways, "JetStream with `sync_interval: always`", 1)
}

func headlinesMarkdown(tables []written) string {
	heads := []string{"Measurement"}
	for _, names := range headlineServers {
		heads = append(heads, names[0])
	}
	var rows [][]string
	for _, h := range headlines {
		if cells := h.cells(tables); cells != nil {
			rows = append(rows, append([]string{h.label}, cells...))
		}
	}
	return MarkdownTable(append(heads, ratioHead), rows)
}
