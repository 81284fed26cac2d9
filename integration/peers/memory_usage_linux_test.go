package peers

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
)

const (
	mebibyte = 1 << 20

	// defaultCollector keeps a node from inheriting a GOGC that is meant for the tests.
	defaultCollector = "GOGC=100"
)

// statusMiB returns a size from the process's status, such as RssAnon or VmHWM.
func (p *process) statusMiB(b *testing.B, name string) float64 {
	return float64(procBytes(b, fmt.Sprintf("/proc/%d/status", p.pid()), name+":")) / mebibyte
}

var heapAlloc = regexp.MustCompile(`# HeapAlloc = (\d+)`)

// liveMiB forces a collection, and returns the size of the heap.
func (a *agent) liveMiB(b *testing.B) float64 {
	found := heapAlloc.FindSubmatch(a.heapProfile(b, "?gc=1&debug=1"))
	if found == nil {
		b.Fatalf("the heap profile of %s has no HeapAlloc", a.name)
	}
	bytes, err := strconv.ParseFloat(string(found[1]), 64)
	must(b, err)
	return bytes / mebibyte
}

// jetStreamHeapMiB is [agent.liveMiB] for a JetStream server.
func (p *process) jetStreamHeapMiB(b *testing.B) float64 {
	var bytes float64
	_, err := fmt.Fprintln(p.stdin, liveHeap)
	must(b, err)
	_, err = fmt.Fscanln(p.stdout, &bytes)
	must(b, err)
	return bytes / mebibyte
}

func (a *agent) heapProfile(b *testing.B, query string) (profile []byte) {
	wait(b, "the heap profile of "+a.name, func() (err error) {
		profile, _, err = get("http://"+a.addr+"/debug/pprof/heap"+query, "*/*")
		return err
	})
	return profile
}

// printUsage prints what a node's memory and disk hold, and returns the MiB of its live heap. It saves a heap profile
// if PUSHD_PROFILES names a directory.
func (a *agent) printUsage(b *testing.B, minute int) float64 {
	anonymous, mapped, live := a.statusMiB(b, "RssAnon"), a.statusMiB(b, "RssFile"), a.liveMiB(b)
	fmt.Printf("minute %d, %s: MiB live %.0f, anonymous %.0f, file-backed %.0f, peak %.0f, on disk %v\n",
		minute, a.name, live, anonymous, mapped, a.statusMiB(b, "VmHWM"), a.fileMiB())
	if dir := os.Getenv("PUSHD_PROFILES"); dir != "" {
		writeFile(b, filepath.Join(dir, fmt.Sprintf("%s-%02d.pprof", a.name, minute)), string(a.heapProfile(b, "")))
	}
	return live
}

// fileMiB returns the disk space that a node's files take, by directory and extension.
func (a *agent) fileMiB() map[string]int64 {
	sizes := map[string]int64{}
	_ = fs.WalkDir(os.DirFS(a.dataDir), ".", func(name string, _ fs.DirEntry, _ error) error {
		info, err := os.Stat(filepath.Join(a.dataDir, name)) // the node removes files meanwhile
		if dir, _, nested := strings.Cut(name, "/"); err == nil && nested && !info.IsDir() {
			const blockBytes = 512
			sizes[dir+"/*"+filepath.Ext(name)] += info.Sys().(*syscall.Stat_t).Blocks * blockBytes
		}
		return nil
	})
	for kind := range sizes {
		sizes[kind] /= mebibyte
	}
	return sizes
}

// restart kills a node if it runs, and starts it again.
func (a *agent) restart(b *testing.B) {
	a.end()
	a.process = startProcess(b, a.env, a.cmd.Path, a.cmd.Args[1:]...)
}
