#!/usr/bin/env bash
# Fails if the Go client's API is incompatible with that of the last release. With the argument record, it records the
# API of the module in the current directory instead.
set -euo pipefail

go=${GO:-go}
package=github.com/pushd/pushd/protocol/client
releases=$(cd "$(dirname "$0")/../testdata/releases" && pwd)
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT

apidiff() { "$go" run -exec 'env GOOS=linux GOARCH=amd64' golang.org/x/exp/cmd/apidiff "$@"; }

apidiff -w "$dir/new" "$package"
if [ "${1:-}" = record ]; then
	gzip -9n <"$dir/new" >"$releases/client-api.gz"
	exit
fi
gzip -dc "$releases/client-api.gz" >"$dir/old"
apidiff -incompatible "$dir/old" "$dir/new" >"$dir/changes"
if grep -vxFf "$releases/client-api-removed.txt" "$dir/changes"; then
	echo "these changes of $package are incompatible with the last release"
	exit 1
fi
