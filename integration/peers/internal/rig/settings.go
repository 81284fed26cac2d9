package rig

import (
	"cmp"
	"os"
	"strconv"
	"testing"
	"time"
)

// How long a load lasts: what comes in the first part does not count.
const Warm, Span = 200 * time.Millisecond, 700 * time.Millisecond

// TailSpan is the least time over which a p99 is measured. A shorter one often misses the garbage collector.
const TailSpan = 5 * time.Second

// Rounds is how often each load meets each server: PUSHD_ROUNDS, or 3 times.
func Rounds(b *testing.B) int {
	b.Helper()
	n, err := strconv.Atoi(cmp.Or(os.Getenv("PUSHD_ROUNDS"), "3"))
	if err != nil || n < 1 {
		b.Fatalf("PUSHD_ROUNDS: want a number from 1, got %q", os.Getenv("PUSHD_ROUNDS"))
	}
	return n
}

// SizePercent is PUSHD_PERCENT, or 100. At any other size, the page is not written.
func SizePercent(b *testing.B) int {
	b.Helper()
	percent, err := strconv.Atoi(cmp.Or(os.Getenv("PUSHD_PERCENT"), "100"))
	if err != nil || percent < 1 {
		b.Fatalf("PUSHD_PERCENT: want a number from 1, got %q", os.Getenv("PUSHD_PERCENT"))
	}
	return percent
}

// Scaled applies PUSHD_PERCENT to a size.
func Scaled(b *testing.B, n int) int { return max(1, n*SizePercent(b)/100) }
