package peers

import (
	"fmt"
	"slices"
	"strings"
)

const headlinesSection = "headlines"

// headline is a row of the table that the README and the page of benchmarks begin with.
type headline struct {
	label      string
	table, row string // where it was measured
	more       bool   // more is better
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
	first, _, _ := strings.Cut(rows[r][len(rows[r])-1], ";")
	return append(cells, first)
}

func headlinesMarkdown(tables []written) string {
	var b strings.Builder
	b.WriteString("| Measurement |")
	for _, names := range headlineServers {
		fmt.Fprintf(&b, " %s |", names[0])
	}
	fmt.Fprintf(&b, " Ratio |\n|---|%s---|\n", strings.Repeat("---|", len(headlineServers)))
	for _, h := range headlines {
		if cells := h.cells(tables); cells != nil {
			fmt.Fprintf(&b, "| %s | %s |\n", h.label, strings.Join(cells, " | "))
		}
	}
	return b.String()
}
