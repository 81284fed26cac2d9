package paging

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

// coldFile maps a file of some pages, none of which is in memory.
func coldFile(t *testing.T, pages int) *File {
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, make([]byte, pages*os.Getpagesize()), 0o600); err != nil {
		t.Fatal(err)
	}
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	f, err := Map(file)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(f.Close)
	if !f.Evict() {
		t.Skip("the file system keeps its files in memory")
	}
	return f
}

func (f *File) access(page int) { Guard(func() { f.Need(page << f.pageShift) }) }

func TestAnAttemptGivesUpAndOnlyItsPageIsLoaded(t *testing.T) {
	f := coldFile(t, 256)
	miss := Attempt(func() { f.access(100) })
	if miss == nil || f.Resident() != 0 {
		t.Fatalf("got miss %v with %d pages read, want a miss and none", miss, f.Resident())
	}
	new(Loader).Load(miss)
	if miss = Attempt(func() { f.access(100) }); miss != nil || f.Resident() != 1 || f.Waits() != 0 {
		t.Errorf("got miss %v, %d pages read and %d waits, want only 1 page", miss, f.Resident(), f.Waits())
	}
}

func TestAnAccessOutsideAnAttemptWaits(t *testing.T) {
	f, visits := coldFile(t, 256), 0
	scope := CurrentScope()
	Guard(func() {
		scope.Call(func(page int) bool {
			visits++
			f.access(page)
			return true
		}, 100)
	})
	if visits != 1 || f.Waits() != 1 {
		t.Errorf("got %d visits and %d waits, want 1 of each", visits, f.Waits())
	}
}

func TestAScanIsRepeatedFarLessOftenThanItHasPages(t *testing.T) {
	const pages = 512
	f, repeats := coldFile(t, pages), 0
	scan := func() {
		for page := range pages {
			f.access(page)
		}
	}
	var l Loader
	for miss := Attempt(scan); miss != nil; miss = Attempt(scan) {
		l.Load(miss)
		repeats++
	}
	if repeats > 32 {
		t.Errorf("got %d repeats, want at most 32", repeats)
	}
}

func TestAnEvictionIsNoticedAfterASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := coldFile(t, 1)
		f.access(0)
		evict(f.path, f.bytes)
		time.Sleep(trustFor)
		synctest.Wait()
		if Attempt(func() { f.access(0) }) == nil {
			t.Error("the evicted page still counts as resident")
		}
	})
}

func TestAFileThatCannotBeReadDoesNotMissForever(t *testing.T) {
	f := coldFile(t, 1)
	if err := os.Remove(f.path); err != nil {
		t.Fatal(err)
	}
	new(Loader).Load(Attempt(func() { f.access(0) }))
	if Attempt(func() { f.access(0) }) != nil {
		t.Error("got another miss, want the access to go ahead")
	}
}
