package peers

import (
	"slices"
	"strings"
)

const headlinesSection = "headlines"

// headline is a row of the README's table, and a bar in the picture on the page of benchmarks.
type headline struct {
	label      string
	table, row string // where it was measured
	more       bool   // a rate: more is better
}

var headlines = []headline{
	{"KiB of memory per idle WebSocket", "memory", "WebSocket, each on its own topic", false},
	{"the same over TLS", browsersSection, "WebSocket: KiB just after connecting", false},
	{"µs of CPU per delivery to many WebSockets, over TLS", browsersSection, "WebSocket: µs of CPU per delivery", false},
	{"ms without publishing when the leader is killed", "failover", "the leader is killed", false},
	{"the same when it is frozen", "failover", "its process is frozen", false},
	{"synced events per second across zones, 32 publishers", "zones-rate", "32 waiting publishers", true},
	{"µs of CPU per delivery with a topic per user", steadySection, "µs of CPU per delivery", false},
	{"ms until such a delivery on one core, p99", steadySection, "ms until delivery, p99", false},
}

// headlineServers are the columns, each with its names in the other tables.
var headlineServers = [][]string{{pushdName}, {"centrifuge"}, {nchanName}, {"NATS", jetStreamAlways, "JetStream"}}

// cells returns a figure for each server, and the first ratio. It returns nil if the row has not been measured.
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
		cell := figure(0)
		if column := slices.IndexFunc(rows[0], func(head string) bool { return slices.Contains(names, head) }); column >= 0 {
			cell = rows[r][column]
		}
		cells = append(cells, cell)
	}
	return append(cells, h.firstRatio(rows[0], rows[r]))
}

// firstRatio returns a row's first ratio, in words that need no table.
func (h headline) firstRatio(heads, row []string) string {
	text := row[len(row)-1]
	if i := slices.IndexFunc(heads, func(head string) bool { return strings.HasPrefix(head, versusPrefix) }); i >= 0 {
		text = withServer(row[i], strings.TrimPrefix(heads[i], versusPrefix))
	}
	if h.more {
		text = strings.Replace(text, "more than", "the rate of", 1)
	}
	return strings.Replace(text, jetStreamAlways, "JetStream with `sync_interval: always`", 1)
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
	return markdownTable(append(heads, ratioHead), rows)
}
