# `make demo` and `make test` do all the set-up on a fresh Debian or Ubuntu machine with Rust and Node 20.
# `make help` comes from the comments with two hashes: see scripts/help.awk.
SHELL := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
.DEFAULT_GOAL := help
.DELETE_ON_ERROR:
.PHONY: $(shell sed -n 's/^\([a-z][a-z0-9-]*\):.*/\1/p' Makefile)

# Until a build for work on the code has been made here, data for later builds or for a debugger would only cost time.
FIRST_BUILD = $(if $(wildcard target/debug/incremental/*),,CARGO_INCREMENTAL=0 CARGO_PROFILE_DEV_DEBUG=false)
WHOLE = PALISADE_REQUIRE_CONSOLE=1 PALISADE_REQUIRE_XDP=1
CONSOLE = api/console/dist/index.html
# Labs and benchmarks run the program that is packed. PROGRAM=FILE gives them another, and builds none.
PROGRAM = target/release/palisade
BUILD = $(if $(filter command line,$(origin PROGRAM)),,build)

# Only after a change: each build of the console links the program again.
$(CONSOLE): $(shell find api/console -mindepth 1 \( -name node_modules -o -name dist -o -name .svelte-check \) -prune -o -print)
	scripts/setup.sh compile
	cd api/console && npm run --silent build

##@ Try it

# It builds nothing for the tests, so a later `make test` compiles our packages once more.
## three hosts on this machine, under attack (DEMO='--template asterisk')
demo: $(CONSOLE)
	scripts/setup.sh demo
	$(if $(findstring --template,$(DEMO)),scripts/packages.sh mmdebstrap debian-archive-keyring)
	$(FIRST_BUILD) $(WHOLE) cargo build --locked -p palisade
	target/debug/palisade demo --cache target/tools/templates $(DEMO)

##@ Work on the code

## the tests of what has changed (BASE=main: since then; ONLY=word: by name)
quick:
	scripts/test.sh $(if $(ONLY),named $(ONLY),changed $(BASE))

## CI's first stage: unit tests, simulator, firewall, a browser, a failover
test:
	$(FIRST_BUILD) scripts/test.sh
	@echo 'That was the first stage. The second has the other tests on real hosts: make test-hosts'

## CI's second stage: real hosts, stores, machines, the console (as root)
test-hosts:
	$(FIRST_BUILD) scripts/test.sh hosts

## formatting, linters and advisories, without any test
check:
	scripts/setup.sh check
	cargo fmt --check
	scripts/lint.sh
	cargo clippy --locked --workspace --all-targets -- -D warnings
	python3 tests/advisories/check.py

## writes api/golden/openapi.json, and the pages about the API and its metrics
openapi:
	UPDATE_GOLDEN=1 scripts/cargo.sh test --locked -p api --lib -- openapi:: tests::reference::

## writes the generated parts of all pages in docs/reference
reference: openapi
	UPDATE_GOLDEN=1 scripts/cargo.sh test --locked -p palisade --bin palisade -- commands::reference::

## installs what the tests need
setup-test:
	scripts/setup.sh test-hosts

## builds the Rust tests for scripts/nextest.sh
test-programs: $(CONSOLE)
	scripts/setup.sh test-programs
	$(FIRST_BUILD) $(WHOLE) scripts/nextest.sh build

# Its planted defects are off until `--bug` asks for one. No other build may contain them.
## builds the optimised simulator: target/simulation/simulation
simulator:
	RUSTC_WORKSPACE_WRAPPER=$(CURDIR)/scripts/with-bugs.sh cargo build --locked --profile simulation -p simulation

## deletes all that was built, and the results of `make verify`
clean:
	cargo clean
	rm -rf api/console/dist api/console/.svelte-check api/console/node_modules tests/console/node_modules

##@ Long tests (as root)

## a lab by its name (ONLY=plugs OPTIONS='--seed 2'); without a name, lists all
lab: $(if $(ONLY),setup-test $(BUILD))
	scripts/lab.sh $(if $(ONLY),--palisade=$(PROGRAM) -k '$(ONLY)',--collect-only --quiet) $(OPTIONS)

## the release check: each suite whose inputs have changed (SUITES='kills ceph*')
verify: setup-test
	@set -f; scripts/verify.py $(SUITES)

## emulated machines and further seeds, the oldest result first (SUITES='more-*')
soak: setup-test
	@set -f; scripts/verify.py --soak $(SUITES)

## ten minutes for each fuzz target (SECONDS=60 ONLY='dns hep')
fuzz:
	scripts/fuzz.sh $(or $(SECONDS),600) $(ONLY)

## measures, and writes docs/internals/performance (ONLY='idle log*' ROUNDS=5)
bench: $(BUILD)
	@set -f; scripts/bench.py --program $(PROGRAM) $(if $(ROUNDS),--rounds $(ROUNDS)) $(ONLY)

##@ Release

# The only rule for target/release: with other flags, Cargo would compile everything again.
## the program, as it is packed, tested and measured: target/release/palisade
build: $(CONSOLE)
	scripts/setup.sh build
	PALISADE_NAME_COMMIT=1 $(WHOLE) scripts/reproducible.sh run cargo build --locked --release -p palisade

## the Debian packages, in target/dist
deb: build
	scripts/setup.sh package
	scripts/package.sh --reproducible $@ target/release/palisade

## those, a tarball and a signed apt repository (APT_KEY=FINGERPRINT APT_URL=URL)
release: build
	scripts/setup.sh package
	scripts/packages.sh gpg gpg-agent
	scripts/package.sh --reproducible $@ target/release/palisade
ifeq ($(APT_KEY)$(APT_URL),)
	@echo 'No apt repository was written, since no key is named. For one in target/dist/apt, run:'
	@echo "    gpg --quick-generate-key 'Palisade packages' ed25519 sign never    # once; prints the fingerprint"
	@echo '    make release APT_KEY=FINGERPRINT APT_URL=https://apt.example.com   # where you will serve the folder'
else
	scripts/repository.sh "$$APT_KEY" "$$APT_URL" target/dist/apt target/dist/*.deb $(APT_OLDER)
endif

help:
	@awk -f scripts/help.awk Makefile
