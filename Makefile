# make run     a throw-away node with the console
# make example APP=board, chat, stream, dashboard or webhooks: an example application on three temporary nodes
# make install copies pushd and pushctl to PREFIX (/usr/local), with completion and a manual page
# make release static binaries for Linux and macOS and the npm tarball below dist/, with checksums; two runs give the same bytes
# make check   quick tests, for use after every edit: no real processes
# make test    every gate and every test
# make race    the quick tests of concurrent packages under the race detector; part of make test
# make lint-js ESLint and strict tsc on the JavaScript; part of make test
# make journeys everything that a user can do, with every flag: integration/testdata/journeys.txt
# make deps    installs what some tests need beside Go (Debian, Ubuntu)
# make compare pushd beside other servers: writes the guide's page of benchmarks, in about twelve minutes;
#              ONLY=Publish measures one part, PUSHD_ROUNDS=20 takes longer
# make fleet   100,000 WebSockets (PUSHD_SOCKETS) on storage and edge nodes; kills an edge (Linux, 5 GiB)
# make bench   pushd alone
# make growth  CPU and memory at N and 10 N topics, patterns, policies, webhooks and so on (Linux)
# make scale   idle patterns, quiet cursors, a million expired topics and policy changes (Linux)
# make chaos   faults against simulated clusters and real processes, long
# make teeth   plants bugs, which the simulation must find
# make soak    badly behaved clients, 2 x 10 minutes under the race detector
# make fuzz    each decoder for FUZZTIME

GO       ?= go
FUZZTIME ?= 30s
ONLY     ?= .
PREFIX   ?= /usr/local

# Without libc, so that the program runs anywhere. The tests run what is shipped.
export CGO_ENABLED ?= 0
# As in a release, which has no debug information, so that every build shares one cache.
# go runs a compiler per core, and each takes less CPU on one thread and without garbage collection.
export GOFLAGS := $(shell $(GO) env GOFLAGS) -trimpath -gcflags=all=-dwarf=false '-toolexec=env GOMAXPROCS=1 GOGC=off GOMEMLIMIT=1GiB'

# The tools of go.mod. go tool would ignore GOFLAGS, and compile the standard library a second time.
GOFUMPT     = $(GO) run mvdan.cc/gofumpt
STATICCHECK = $(GO) run honnef.co/go/tools/cmd/staticcheck
DEADCODE    = $(GO) run golang.org/x/tools/cmd/deadcode
APIDIFF     = $(GO) run -exec 'env GOOS=linux GOARCH=amd64' golang.org/x/exp/cmd/apidiff

RELEASES ?= linux/amd64 linux/arm64 darwin/amd64 darwin/arm64

# What some tests need beside Go, as command:package. They are skipped, with a
# reason, where the command is missing; with CI set they fail.
TOOLS = chromium:chromium nginx:nginx haproxy:haproxy promtool:prometheus nft:nftables \
        ip:iproute2 systemd-analyze:systemd node:nodejs npm:npm php:php-cli curl:curl strace:strace mkfs.ext4:e2fsprogs \
        gcc:build-essential git:git /usr/sbin/pgbouncer:pgbouncer

# Runs go test and ends with a list of the skipped tests and their reasons.
GOTEST = $(GO) run gotest.tools/gotestsum --format standard-quiet --format-hide-empty-pkg -- -vet=off -timeout 40m -count=1
# The slowest come first, so that they do not finish alone.
PACKAGES = ./edge ./cmd/pushd/node ./cmd/pushd/cli ./broker/webhook ./raftstore $$($(GO) list ./... | grep -v /integration$$)

.PHONY: run example build install release check test test-compile test-processes test-packages race race-compile apidiff lint-js journeys vet deps bench growth scale compare fleet fuzz chaos teeth soak

run: build
	./bin/pushctl dev

example: build
	node protocol/js/examples/apps/start.mjs $(APP) $(ARGS)

build:
	$(GO) build -o bin/pushd ./cmd/pushd
	@ln -sf pushd bin/pushctl

install: build
	install -d $(DESTDIR)$(PREFIX)/bin $(addprefix $(DESTDIR)$(PREFIX)/share/,man/man8 bash-completion/completions zsh/site-functions fish/vendor_completions.d)
	install -m 755 bin/pushd $(DESTDIR)$(PREFIX)/bin/pushd
	ln -sf pushd $(DESTDIR)$(PREFIX)/bin/pushctl
	bin/pushctl manual >$(DESTDIR)$(PREFIX)/share/man/man8/pushctl.8
	bin/pushctl completion bash >$(DESTDIR)$(PREFIX)/share/bash-completion/completions/pushctl
	bin/pushctl completion zsh >$(DESTDIR)$(PREFIX)/share/zsh/site-functions/_pushctl
	bin/pushctl completion fish >$(DESTDIR)$(PREFIX)/share/fish/vendor_completions.d/pushctl.fish

release:
	rm -rf dist && mkdir dist
	set -e; for r in $(RELEASES); do \
		GOOS=$${r%/*} GOARCH=$${r#*/} $(GO) build -trimpath -ldflags '-s -w -buildid=' -o dist/pushd-$${r%/*}-$${r#*/} ./cmd/pushd; \
	done
	@if command -v npm >/dev/null; then cd protocol/js && npm pack --loglevel error --pack-destination ../../dist; \
	else echo "npm tarball skipped: it needs npm (make deps installs it)"; test -z "$$CI"; fi
	@set -e; { echo "Go $$($(GO) env GOROOT)"; echo "highlight.js cmd/pushd/docs/site/highlight"; for r in $(RELEASES); do \
		GOOS=$${r%/*} GOARCH=$${r#*/} $(GO) list -deps -f '{{with .Module}}{{if not .Main}}{{.Path}}@{{.Version}} {{.Dir}}{{end}}{{end}}' ./cmd/pushd; \
	done; } | LC_ALL=C sort -u | while read -r name dir; do \
		printf '\n==== %s ====\n\n' "$$name"; \
		ls "$$dir" | grep -iE 'licen[cs]e|^copying|^notice' | LC_ALL=C sort | while read -r f; do test -d "$$dir/$$f" || cat "$$dir/$$f"; done; \
	done >dist/pushd-third-party.txt
	cd dist && sha256sum pushd-* >SHA256SUMS && cat SHA256SUMS

# Most of these tests wait more than they compute, so more run at once than there are cores.
check:
	@test -z "$$($(GOFUMPT) -l .)" || { echo "gofumpt would change:"; $(GOFUMPT) -l .; exit 1; }
	$(GO) test -short -p 4 ./...

# What computes is nice to the real processes, which have to answer in time.
test: test-compile build
	@$(MAKE) --no-print-directory -j test-processes test-packages vet apidiff race-compile
	@$(MAKE) --no-print-directory race

# Commands that start together would each compile what they share.
test-compile:
	@$(GO) list -export -deps -test ./... >/dev/null
	@$(GO) list -export -deps tool >/dev/null

test-processes:
	$(GOTEST) ./integration

test-packages:
	PUSHD_SEEDS=40 nice -n 5 $(GOTEST) -p 3 $(PACKAGES)

# These check sizes and costs with much data, which is slow under the race detector. test-packages runs them.
BULK_TESTS = TopicWithOneEventTakes|LastEventsAreExactForAny|EveryPageEqualsAPlainScan|AHostileAnswer|ProgressCostsLess|AnOutageCostsProbes|AnswersThatNobodyReads|EverySettingWithASecret|UnderAMemoryCap

# A race needs two goroutines, so these are the packages whose code or tests start one. test-packages runs the others.
STARTS_GOROUTINE = (^[[:space:]]*|\{ )go |\.(Go|Parallel|AfterFunc)\(|httptest\.New[A-Za-z]*Server|synctest\.|broker\.New\(
RACE_PACKAGES = $$(grep -lE '$(STARTS_GOROUTINE)' $$($(GO) list -f '.{{slice .ImportPath (len .Module.Path)}}/*.go' $(PACKAGES)) | sed 's,/[^/]*$$,,' | uniq)

# Flags that save compile time on modules whose code hardly runs.
unoptimized = $(foreach module,$1,'-gcflags=$(module)/...=-N -l -dwarf=false')
RACE = -race $(call unoptimized,github.com/jackc github.com/miekg github.com/prometheus go.opentelemetry.io google.golang.org golang.org/x/text)

HAS_CC = command -v "$$($(GO) env CC | cut -d' ' -f1)" >/dev/null

# Uses the time in which the other tests wait.
race-compile:
	@if $(HAS_CC); then CGO_ENABLED=1 nice -n 19 $(GO) list $(RACE) -export -deps -test $(RACE_PACKAGES) >/dev/null; fi

race:
	@if $(HAS_CC); then CGO_ENABLED=1 GORACE=atexit_sleep_ms=0 PUSHD_ROUNDS=1 $(GOTEST) $(RACE) -short -p 3 -skip '$(BULK_TESTS)' $(RACE_PACKAGES); \
	else echo "race detector skipped: it needs a C compiler (make deps installs one)"; test -z "$$CI"; fi

# Linters trade memory for CPU.
vet apidiff: export GOGC = 400

# Compares the exported API with that of each release that has an api.gz.
apidiff:
	@set -e; dir=$$(mktemp -d); trap 'rm -rf $$dir' EXIT; \
	$(APIDIFF) -m -w $$dir/new $$($(GO) list -m); \
	for api in integration/testdata/releases/*/api.gz; do \
		gzip -dc $$api >$$dir/old; \
		broken=$$($(APIDIFF) -m -incompatible $$dir/old $$dir/new 2>$$dir/log) || { cat $$dir/log; exit 1; }; \
		test -z "$$broken" || { echo "incompatible with $$api:"; echo "$$broken"; exit 1; }; \
	done

# make test runs this package in test-packages.
lint-js:
	$(GO) test -v ./integration/jslint

journeys:
	PUSHD_JOURNEYS=all $(GO) test -count=1 -run 'Journey' -v ./integration

vet:
	@test -z "$$($(GOFUMPT) -l .)" || { echo "gofumpt would change:"; $(GOFUMPT) -l .; exit 1; }
	$(GO) vet ./...
	@test -z "$$($(GO) fix -diff ./...)" || { echo "go fix would change:"; $(GO) fix -diff ./...; exit 1; }
	nice -n 5 $(STATICCHECK) ./...
	@test -z "$$(nice -n 5 $(DEADCODE) -test ./...)" || { echo "dead code:"; $(DEADCODE) -test ./...; exit 1; }
	$(GO) mod tidy -diff
	cd integration/peers && $(GO) vet $(call unoptimized,$(addprefix github.com/,nats-io centrifugal redis maypok86)) ./...

deps:
	@missing=; for t in $(TOOLS); do command -v $${t%%:*} >/dev/null || missing="$$missing $${t#*:}"; done; \
	/usr/bin/python3 -c "import websockets" 2>/dev/null || missing="$$missing python3-websockets"; \
	ls /usr/lib/postgresql/*/bin/initdb >/dev/null 2>&1 || command -v initdb >/dev/null || missing="$$missing postgresql"; \
	[ -z "$$missing" ] && exit 0; \
	command -v apt-get >/dev/null || { echo "install these for all tests to run:$$missing"; exit 1; }; \
	sudo=; [ "$$(id -u)" = 0 ] || sudo=sudo; \
	$$sudo apt-get update -qq && $$sudo env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends $$missing

bench:
	$(GO) test -run '^$$' -bench . -skip '^BenchmarkScale' -benchtime 10s -timeout 60m ./integration
	$(GO) test -run '^$$' -bench 'Presence(Spreads|AMillion)' -benchtime 1x -timeout 10m ./cluster/presence

growth:
	$(GO) test -run '^$$' -bench 'ScaleGrowth/$(ONLY)' -benchtime 1x ./integration

scale:
	$(GO) test -run '^$$' -bench '^BenchmarkScale' -skip ScaleGrowth -benchtime 1x ./integration ./broker

compare:
	cd integration/peers && $(GO) test -run '^$$' -bench '$(ONLY)' -benchtime 1x -timeout 60m .

fleet:
	cd integration/peers && PUSHD_SOCKETS=$(or $(PUSHD_SOCKETS),100000) $(GO) test -run '^$$' -bench Fleet -benchtime 1x -timeout 20m .

fuzz:
	@$(GO) test -list '^Fuzz' ./... | awk '/^Fuzz/{f[n++]=$$1} /^ok/{for(i=0;i<n;i++)print $$2,f[i];n=0}' | \
	while read -r pkg f; do echo "$$pkg $$f"; $(GO) test -run '^$$' -fuzz "^$$f$$" -fuzztime $(FUZZTIME) "$$pkg" || exit 1; done

chaos:
	PUSHD_CHAOS=long $(GO) test -count=1 -timeout 60m -run 'Chaos|Failover|Growth|CutOff|PresenceHeals|BadNetworks|Release1|Aged|Split' -v ./integration
	cd cmd/pushd/node && PUSHD_SEEDS=10000 $(GO) test -count=1 -timeout 180m -run Survive
	PUSHD_CHAOS=long $(GO) test -count=1 -timeout 20m -run Chaos ./cluster/presence
	PUSHD_HISTORIES=10000 $(GO) test -count=1 -timeout 30m -run 'Histories$$' ./broker/internal/gaptest

teeth:
	PUSHD_TEETH=1 $(GO) test -count=1 -timeout 60m -run PlantedBugs -v ./cmd/pushd/node ./broker/internal/gaptest

soak:
	CGO_ENABLED=1 PUSHD_SOAK=10m $(GO) test -race -count=1 -timeout 40m -run Soak -v ./edge
