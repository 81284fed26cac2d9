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
			if b.allow(now, 1) {
				got = append(got, second)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("fault %d: got challenges in the seconds %v, want %v", fault, got, want)
		}
	}
}

func TestAReplicaWithNewEntriesChallengesSooner(t *testing.T) {
	var b challengeBackoff
	var got []int64
	for second := range int64(225) {
		lastIndex := uint64(max(second, 209)) // grows from second 210
		if b.allow(time.Unix(1e9+second, 0), lastIndex) && second > 100 {
			got = append(got, second)
		}
	}
	if want := []int64{140, 200, 210, 215, 220}; !slices.Equal(got, want) {
		t.Errorf("got challenges in the seconds %v, want %v", got, want)
	}
}
