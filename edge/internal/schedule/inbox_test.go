package schedule

import (
	"slices"
	"testing"
)

func TestTasksRunInTheOrderTheyCame(t *testing.T) {
	var b Inbox
	var got []int
	for i := range 3 {
		b.Add(Call(func() { got = append(got, i) }))
	}
	b.Add(Call(func() { b.Add(Call(func() { got = append(got, 3) })) }))
	b.Each(Task.Run)
	if !slices.Equal(got, []int{0, 1, 2}) {
		t.Errorf("got %v, want the tasks that had come", got)
	}
	if b.Each(Task.Run); !slices.Equal(got, []int{0, 1, 2, 3}) {
		t.Errorf("got %v, want the task of a task in the next turn", got)
	}
}

func TestATaskWakesASleepingLoopOnce(t *testing.T) {
	woken := 0
	b := Inbox{Wake: func() { woken++ }}
	nothing := Call(func() {})
	b.Add(nothing)
	if woken != 0 || b.Sleep() {
		t.Errorf("woken %d times, and may sleep with a task; want neither", woken)
	}
	b.Each(Task.Run)
	if !b.Sleep() {
		t.Error("may not sleep without a task")
	}
	b.Add(nothing)
	b.Add(nothing)
	if woken != 1 {
		t.Errorf("woken %d times, want once", woken)
	}
}

func TestAnEndedLoopTakesNoTasks(t *testing.T) {
	var b Inbox
	b.Close()
	if b.Add(Call(func() {})) {
		t.Error("got a task taken")
	}
}
