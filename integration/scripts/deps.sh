#!/usr/bin/env bash
# Installs the programs that make ci needs beside Go, on Debian or Ubuntu. With the argument release, it also installs
# those that only make release-check needs.
set -euo pipefail

# Each entry is COMMAND:PACKAGE.
programs=(
	chromium:chromium nginx:nginx haproxy:haproxy caddy:caddy promtool:prometheus /usr/sbin/pgbouncer:pgbouncer
	nft:nftables ip:iproute2 systemd-analyze:systemd strace:strace mkfs.ext4:e2fsprogs
	node:nodejs npm:npm php:php-cli curl:curl jq:jq h2load:nghttp2-client gcc:build-essential git:git shellcheck:shellcheck zsh:zsh
)
case "${1:-}" in
"") ;;
release)
	programs+=(certutil:libnss3-tools)
	command -v firefox >/dev/null || programs+=(firefox-esr:firefox-esr)
	;;
*)
	echo "usage: $0 [release]" >&2
	exit 2
	;;
esac

missing=()
for program in "${programs[@]}"; do
	command -v "${program%%:*}" >/dev/null || missing+=("${program#*:}")
done
/usr/bin/python3 -c "import websockets" 2>/dev/null || missing+=(python3-websockets)
/usr/bin/python3 -c "import requests" 2>/dev/null || missing+=(python3-requests)
/usr/bin/python3 -c "import aiohttp" 2>/dev/null || missing+=(python3-aiohttp)
/usr/bin/python3 -c "import ensurepip" 2>/dev/null || missing+=(python3-venv)
compgen -G '/usr/lib/postgresql/*/bin/initdb' >/dev/null || command -v initdb >/dev/null || missing+=(postgresql)

if [ ${#missing[@]} -gt 0 ]; then
	if ! command -v apt-get >/dev/null; then
		echo "install these for all tests to run: ${missing[*]}" >&2
		exit 1
	fi
	as_root=(env DEBIAN_FRONTEND=noninteractive)
	[ "$(id -u)" = 0 ] || as_root=(sudo "${as_root[@]}")
	"${as_root[@]}" apt-get update -qq
	"${as_root[@]}" apt-get install -y -qq --no-install-recommends "${missing[@]}"
fi

# conda_environment NAME MODULES PACKAGE... creates an environment, or adds to one in which a module is missing.
conda_environment() {
	local prefix=$HOME/.cache/pushd/$1 modules=$2 action=create
	shift 2
	if "$prefix/bin/python" -c "import $modules" 2>/dev/null; then
		return
	fi
	if ! command -v micromamba >/dev/null; then
		echo "install micromamba for all checks of the Python client to run; it provides $*" >&2
		command -v ruff >/dev/null && command -v mypy >/dev/null
		return
	fi
	[ ! -x "$prefix/bin/python" ] || action=install
	micromamba "$action" -y -q -p "$prefix" -c conda-forge "$@"
}

# The tests look here first. This is the oldest Python that the client supports. Debian has no ruff, and its httpx fails
# at any GOAWAY.
conda_environment python "aiohttp, exceptiongroup, fastapi, h2, httpx, mypy, ruff, uvicorn, uvloop" \
	python=3.10 ruff=0.16.9 mypy=1.20.0 httpx=0.28.1 h2 aiohttp=3.14 fastapi-core=0.136 uvicorn=0.52 uvloop=0.22 exceptiongroup
# Cancellation differs between the versions of asyncio.
conda_environment python-newest aiohttp python=3.15 aiohttp
