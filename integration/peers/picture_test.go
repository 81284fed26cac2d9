package peers

import (
	"encoding/xml"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// The picture's measures, in its own units.
const (
	pictureWidth = 760
	evenX        = 400 // where a bar begins: as good as the other server
	decadeWidth  = 100 // ten times better, or worse
	barHeight    = 13
	rowHeight    = 21
)

const pictureHead = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" role="img" aria-labelledby="title" font-family="system-ui, sans-serif" font-size="13">
  <title id="title">How many times better pushd is than other servers, in each row of the tables</title>
  <style>
    text { fill: #1f2937; }
    .head { font-weight: 600; }
    .scale { fill: #4b5563; font-size: 12px; text-anchor: middle; }
    .better { fill: #0f9f8f; }
    .worse { fill: #e08a1e; }
    path { stroke: #d5dbe3; }
    @media (prefers-color-scheme: dark) {
      text { fill: #e5e7eb; }
      .scale { fill: #b6bfcc; }
      .better { fill: #2bb8a6; }
      .worse { fill: #e9a23b; }
      path { stroke: #3b4658; }
    }
  </style>
`

// ratio is one of those in the last cell of a row.
var ratio = regexp.MustCompile(`([0-9.,]+)× ([^;]+)`)

// draw draws the ratios of the tables as bars, on a logarithmic scale: to the right
// where pushd is better, to the left where it is worse.
func draw(tables []written) string {
	var body strings.Builder
	y := 44
	for _, t := range tables {
		if len(t.rows) == 0 || slices.Contains([]string{"publish-cpu", "consumers-growth", overloadSection, webhookIsolationSection, fleetSection, fleetCostsSection, overheadSection}, t.name) { // one repeats the rate, the others compare no servers
			continue
		}
		y += 10
		fmt.Fprintf(&body, "  <text class=\"head\" x=\"8\" y=\"%d\">%s</text>\n", y, escape(t.rows[0][0]))
		for _, row := range t.rows[1:] {
			label := row[0]
			for _, r := range ratio.FindAllStringSubmatch(row[len(row)-1], -1) {
				y += rowHeight
				drawBar(&body, y, label, r[1], r[2])
				label = "" // once for all bars of the row
			}
		}
		y += rowHeight
	}
	var scale strings.Builder
	for decade, label := range []string{"equal", "10× better", "100× better"} {
		x := evenX + decade*decadeWidth
		fmt.Fprintf(&scale, "  <text class=\"scale\" x=\"%d\" y=\"20\">%s</text><path d=\"M%d 28V%d\"/>\n", x, label, x, y-rowHeight+8)
	}
	return fmt.Sprintf(pictureHead, pictureWidth, y) + scale.String() + body.String() + "</svg>\n"
}

func drawBar(body *strings.Builder, y int, label, times, other string) {
	value, err := strconv.ParseFloat(strings.ReplaceAll(times, ",", ""), 64)
	if err != nil {
		panic(err) // the expression matches numbers only
	}
	length := max(math.Log10(value), -1) * decadeWidth // a longer bar would cover its label
	class, left := "better", float64(evenX)
	if value < 1 {
		class, left = "worse", evenX+length
	}
	fmt.Fprintf(body, "  <text x=\"20\" y=\"%d\">%s</text>", y, escape(label))
	fmt.Fprintf(body, "<rect class=\"%s\" x=\"%.0f\" y=\"%d\" width=\"%.0f\" height=\"%d\" rx=\"2\"/>", class, left, y-barHeight+2, math.Abs(length), barHeight)
	fmt.Fprintf(body, "<text x=\"%.0f\" y=\"%d\">%s× %s</text>\n", evenX+max(length, 0)+6, y, times, escape(other))
}

func escape(text string) string {
	var b strings.Builder
	_ = xml.EscapeText(&b, []byte(text)) // a Builder returns no errors
	return b.String()
}
