package raftstore

import (
	"slices"
	"testing"
	"time"
)

func TestChallengesBackOffWhileAFaultLasts(t *testing.T) {
	var b challengeBackoff
	now := time.Unix(1e9, 0)
	want := []int{0, 1, 2, 3, 5, 8, 12, 18, 27, 41, 62, 93, 140, 200, 260}
	for fault := range 2 {
		now = now.Add(challengeLapse)
		var got []int
		for second := range 270 {
			now = now.Add(time.Second)
			if b.allow(now) {
				got = append(got, second)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("fault %d: got challenges in the seconds %v, want %v", fault, got, want)
		}
	}
}
