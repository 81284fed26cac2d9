package rig

import (
	"os"
	"os/exec"
	"regexp"
	"slices"
	"testing"
)

// PushdBinary is the pushd that is measured: PUSHD_BINARY, or built from this checkout.
var PushdBinary string

// BaselineBinary is another build of pushd, which is measured beside this one; "" means none.
var BaselineBinary = os.Getenv("PUSHD_BASELINE")

// Build is a pushd binary that is measured.
type Build struct{ Prefix, Binary string }

func (v Build) Name() string { return v.Prefix + PushdName }

// Builds returns this build, and then the baseline if there is one.
func Builds() []Build {
	if BaselineBinary == "" {
		return []Build{{"", PushdBinary}}
	}
	return []Build{{"", PushdBinary}, {BaselinePrefix, BaselineBinary}}
}

// PerBuild returns a contestant for each build.
func PerBuild[T any](contestant func(Build) T) (list []T) {
	for _, v := range Builds() {
		list = append(list, contestant(v))
	}
	return list
}

// InTurn returns a round's order of contestants that begin with those of PerBuild. Neither build is always first.
func InTurn[T any](round int, contestants []T) []T {
	order := slices.Clone(contestants)
	if BaselineBinary != "" && round%2 == 1 {
		order[0], order[1] = order[1], order[0]
	}
	return order
}

// RequireBaseline skips a benchmark that has no other build to compare with.
func RequireBaseline(b *testing.B) string {
	b.Helper()
	if BaselineBinary == "" {
		b.Skip("set PUSHD_BASELINE to the absolute path of the pushd binary to compare with")
	}
	return BaselineBinary
}

var versionNumber = regexp.MustCompile(`\d+\.\d+\.\d+`)

// VersionOf returns a binary's version, such as 0.5.0.
func VersionOf(b *testing.B, binary string) string {
	b.Helper()
	out, err := exec.Command(binary, "version").Output()
	if err != nil || !versionNumber.Match(out) {
		b.Fatalf("version of %s: %q, %v", binary, out, err)
	}
	return string(versionNumber.Find(out))
}
