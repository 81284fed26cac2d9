package peer

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/pushd/pushd/integration/peers/internal/proc"
	"github.com/pushd/pushd/integration/peers/internal/rig"
)

// DefaultCollector keeps a node from inheriting a GOGC that is meant for the tests.
const DefaultCollector = "GOGC=100"

var heapAlloc = regexp.MustCompile(`# HeapAlloc = (\d+)`)

// LiveMiB forces a collection, and returns the size of the heap.
func (a *Agent) LiveMiB(b *testing.B) float64 {
	found := heapAlloc.FindSubmatch(a.heapProfile(b, "?gc=1&debug=1"))
	if found == nil {
		b.Fatalf("the heap profile of %s has no HeapAlloc", a.Name)
	}
	bytes, err := strconv.ParseFloat(string(found[1]), 64)
	rig.Must(b, err)
	return bytes / proc.MiB
}

func (a *Agent) heapProfile(b *testing.B, query string) (profile []byte) {
	rig.Wait(b, "the heap profile of "+a.Name, func() (err error) {
		profile, _, err = rig.Get("http://"+a.Addr+"/debug/pprof/heap"+query, "*/*")
		return err
	})
	return profile
}

// PrintUsage prints what a node's memory and disk hold, and returns the MiB of its live heap. It saves a heap profile
// if PUSHD_PROFILES names a directory.
func (a *Agent) PrintUsage(b *testing.B, minute int) float64 {
	anonymous, mapped, live := a.StatusMiB(b, "RssAnon"), a.StatusMiB(b, "RssFile"), a.LiveMiB(b)
	fmt.Printf("minute %d, %s: MiB live %.0f, anonymous %.0f, file-backed %.0f, peak %.0f, on disk %v\n",
		minute, a.Name, live, anonymous, mapped, a.StatusMiB(b, "VmHWM"), a.fileMiB())
	if dir := os.Getenv("PUSHD_PROFILES"); dir != "" {
		rig.WriteFile(b, filepath.Join(dir, fmt.Sprintf("%s-%02d.pprof", a.Name, minute)), string(a.heapProfile(b, "")))
	}
	return live
}

// fileMiB returns the disk space that a node's files take, by directory and extension.
func (a *Agent) fileMiB() map[string]int64 {
	sizes := map[string]int64{}
	_ = fs.WalkDir(os.DirFS(a.DataDir), ".", func(name string, _ fs.DirEntry, _ error) error {
		info, err := os.Stat(filepath.Join(a.DataDir, name)) // the node removes files meanwhile
		if dir, _, nested := strings.Cut(name, "/"); err == nil && nested && !info.IsDir() {
			const blockBytes = 512
			sizes[dir+"/*"+filepath.Ext(name)] += info.Sys().(*syscall.Stat_t).Blocks * blockBytes
		}
		return nil
	})
	for kind := range sizes {
		sizes[kind] /= proc.MiB
	}
	return sizes
}
