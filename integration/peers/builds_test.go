package peers

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"slices"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

// baselineBinary is another build of pushd, which is measured beside this one; "" means none.
var baselineBinary = os.Getenv("PUSHD_BASELINE")

const (
	pushdName      = "pushd"
	baselinePrefix = "baseline " // of a column's name; see [table.add]
)

// build is a pushd binary that is measured.
type build struct{ prefix, binary string }

func (v build) name() string { return v.prefix + pushdName }

// builds returns this build, and then the baseline if there is one.
func builds() []build {
	if baselineBinary == "" {
		return []build{{"", pushdBinary}}
	}
	return []build{{"", pushdBinary}, {baselinePrefix, baselineBinary}}
}

// perBuild returns a contestant for each build.
func perBuild[T any](contestant func(build) T) (list []T) {
	for _, v := range builds() {
		list = append(list, contestant(v))
	}
	return list
}

// inTurn returns a round's order of contestants that begin with those of perBuild. Neither build is always first.
func inTurn[T any](round int, contestants []T) []T {
	order := slices.Clone(contestants)
	if baselineBinary != "" && round%2 == 1 {
		order[0], order[1] = order[1], order[0]
	}
	return order
}

// requireBaseline skips a benchmark that has no other build to compare with.
func requireBaseline(b *testing.B) string {
	b.Helper()
	if baselineBinary == "" {
		b.Skip("set PUSHD_BASELINE to the absolute path of the pushd binary to compare with")
	}
	return baselineBinary
}

var versionNumber = regexp.MustCompile(`\d+\.\d+\.\d+`)

// versionOf returns a binary's version, such as 0.5.0.
func versionOf(b *testing.B, binary string) string {
	b.Helper()
	out, err := exec.Command(binary, "version").Output()
	if err != nil || !versionNumber.Match(out) {
		b.Fatalf("version of %s: %q, %v", binary, out, err)
	}
	return string(versionNumber.Find(out))
}

// denyIOUring makes io_uring unavailable to this process and its children, as Docker's default seccomp profile does.
// pushd 0.5.0 then writes its log as other releases do. All servers pay for the filter.
func denyIOUring() error {
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the number of the system call
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: unix.SYS_IO_URING_SETUP, Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ERRNO | uint32(unix.EPERM)},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return fmt.Errorf("deny io_uring: %w", err)
	}
	const flags = unix.SECCOMP_FILTER_FLAG_TSYNC | unix.SECCOMP_FILTER_FLAG_TSYNC_ESRCH | unix.SECCOMP_FILTER_FLAG_SPEC_ALLOW
	if _, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags, uintptr(unsafe.Pointer(&program))); errno != 0 {
		return fmt.Errorf("deny io_uring: %w", errno)
	}
	return nil
}
