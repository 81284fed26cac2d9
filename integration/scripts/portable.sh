#!/usr/bin/env bash
# Runs go test on this machine with the source files that macOS uses in place of those for Linux.
#
# usage: portable.sh PACKAGES [ARGUMENT ...]
#
# Only the files of the pattern PACKAGES are replaced. The arguments are those of go test.
set -euo pipefail

go=${GO:-go} packages=$1
shift
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT

files_of() {
	GOOS=$1 "$go" list -json=Dir,GoFiles,TestGoFiles,XTestGoFiles "$packages" |
		jq -r '.Dir + "/" + (.GoFiles + .TestGoFiles + .XTestGoFiles // [])[]' | sort
}
files_of linux >"$dir/linux"
files_of darwin >"$dir/darwin"

# Each line has a file, a tab and its replacement. Without a replacement, the file is left out.
comm -23 "$dir/linux" "$dir/darwin" | sed 's/$/\t/' >"$dir/replaced"
comm -13 "$dir/linux" "$dir/darwin" | while read -r file; do
	copy=$(mktemp "$dir/XXXXXX")
	sed 's|^//go:build .*||' "$file" >"$copy"
	printf '%s\t%s\n' "$file" "$copy"
done >>"$dir/replaced"
jq -Rn '{Replace: [inputs | split("\t") | {key: .[0], value: .[1]}] | from_entries}' "$dir/replaced" >"$dir/overlay.json"

PUSHD_POLLER=goroutines "$go" test -overlay "$dir/overlay.json" "$@" "$packages"
