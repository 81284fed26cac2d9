package report

import (
	"encoding/xml"
	"fmt"
	"math"
	"regexp"
	"strings"
)

// The picture's measures, in its own units.
const (
	pictureWidth = 860
	evenX        = 480 // where a bar begins: as good as the other server
	decadeWidth  = 80  // ten times better, or worse
	longestLoss  = 130 // a longer bar would cover its label
	barHeight    = 13
	rowHeight    = 24
)

const pictureHead = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" role="img" aria-labelledby="title" font-family="system-ui, sans-serif" font-size="13">
  <title id="title">How many times better or worse pushd is than another server, in the main measurements</title>
  <style>
    text { fill: #1f2937; }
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

// ratio is what [headline.ratioToBest] returns, unless the servers are equal.
var ratio = regexp.MustCompile(`^([0-9.,]+)× (more|less|the rate) `)

// draw draws the ratios of the headlines as bars, on a logarithmic scale: to the right where pushd is better, and to
// the left where it is worse.
func draw(tables []written) string {
	var body strings.Builder
	y := 28
	for _, h := range headlines {
		if cells := h.cells(tables); cells != nil {
			y += rowHeight
			h.drawBar(&body, y, cells[len(cells)-1])
		}
	}
	var scale strings.Builder
	for i, label := range []string{"10× worse", "equal", "10× better", "100× better"} {
		x := evenX + (i-1)*decadeWidth
		fmt.Fprintf(&scale, "  <text class=\"scale\" x=\"%d\" y=\"20\">%s</text><path d=\"M%d 28V%d\"/>\n", x, label, x, y+8)
	}
	return fmt.Sprintf(pictureHead, pictureWidth, y+rowHeight) + scale.String() + body.String() + "</svg>\n"
}

func (h headline) drawBar(body *strings.Builder, y int, text string) {
	length, better := 0.0, true
	if m := ratio.FindStringSubmatch(text); m != nil {
		length, better = math.Log10(numbersIn(m[1])[0])*decadeWidth, (m[2] != "less") == h.more
	}
	class, left := "better", float64(evenX)
	if !better {
		length = min(length, longestLoss)
		class, left = "worse", evenX-length
	}
	fmt.Fprintf(body, "  <text x=\"8\" y=\"%d\">%s</text>", y, escape(h.label))
	fmt.Fprintf(body, "<rect class=\"%s\" x=\"%.0f\" y=\"%d\" width=\"%.0f\" height=\"%d\" rx=\"2\"/>", class, left, y-barHeight+2, length, barHeight)
	fmt.Fprintf(body, "<text x=\"%.0f\" y=\"%d\">%s</text>\n", left+length+6, y, escape(strings.ReplaceAll(text, "`", "")))
}

func escape(text string) string {
	var b strings.Builder
	_ = xml.EscapeText(&b, []byte(text)) // a Builder returns no errors
	return b.String()
}
