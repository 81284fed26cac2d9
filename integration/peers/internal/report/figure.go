package report

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
)

// Figure writes a number with two digits that count, or three from 100 on.
func Figure(v float64) string {
	switch {
	case v == 0:
		return "–"
	case v >= 100:
		unit := math.Pow(10, math.Floor(math.Log10(v))-2)
		return Thousands(int(math.Round(v/unit) * unit))
	case v >= 10:
		return fmt.Sprintf("%.0f", v)
	case v >= 1:
		return fmt.Sprintf("%.1f", v)
	case v < 0.01:
		return fmt.Sprintf("%.4f", v)
	}
	return fmt.Sprintf("%.2f", v)
}

// Thousands writes a number with commas, as in 10,000.
func Thousands(n int) string {
	if n < 1000 {
		return fmt.Sprint(n)
	}
	return fmt.Sprintf("%s,%03d", Thousands(n/1000), n%1000)
}

var decimal = regexp.MustCompile(`[0-9][0-9,]*(\.[0-9]+)?`)

func numbersIn(text string) (numbers []float64) {
	for _, digits := range decimal.FindAllString(text, -1) {
		n, _ := strconv.ParseFloat(strings.ReplaceAll(digits, ",", ""), 64) // the expression matches numbers only
		numbers = append(numbers, n)
	}
	return numbers
}
