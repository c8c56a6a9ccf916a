# `make demo` and `make test` do all the set-up on a fresh Debian or Ubuntu machine with Rust and Node 20.
# `make help` comes from the comments with two hashes: see scripts/help.awk.
SHELL := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
.DEFAULT_GOAL := help
.DELETE_ON_ERROR:
.PHONY: $(shell sed -n 's/^\([a-z][a-z0-9-]*\):.*/\1/p' Makefile)

# Until a build for work on the code has been made here, data for later builds or for a debugger would only cost time.
FIRST_BUILD = $(if $(wildcard target/debug/incremental/*),,CARGO_INCREMENTAL=0 CARGO_PROFILE_DEV_DEBUG=false)

##@ Try it

##* three hosts on this machine, under attack (as root: with calls and a host's death; DEMO='--template asterisk')
demo: console
	scripts/setup.sh demo
	$(if $(findstring --template,$(DEMO)),scripts/packages.sh mmdebstrap debian-archive-keyring)
	$(FIRST_BUILD) PALISADE_REQUIRE_CONSOLE=1 PALISADE_REQUIRE_XDP=1 cargo build --locked -p palisade
	target/debug/palisade demo --cache target/tools/templates $(DEMO)

##@ Work on the code

##* the tests of what has changed (BASE=main: since that commit; ONLY=word: those with that word)
quick:
	scripts/test.sh $(if $(ONLY),named $(ONLY),changed $(BASE))

##* everything that CI runs
test:
	$(FIRST_BUILD) scripts/test.sh

##* formatting, linters and advisories, without any test
check:
	scripts/setup.sh check
	cargo fmt --check
	scripts/lint.sh
	cargo clippy --locked --workspace --all-targets -- -D warnings
	python3 tests/advisories/check.py

##* the program, optimised and soon built again: target/fast/palisade
fast: console
	PALISADE_REQUIRE_CONSOLE=1 PALISADE_REQUIRE_XDP=1 cargo build --locked --profile fast -p palisade

##* writes api/golden/openapi.json and the list of routes in docs/reference/api.md
openapi:
	UPDATE_GOLDEN=1 scripts/cargo.sh test --locked -p api --lib -- openapi:: tests::reference::

## compares the dependencies with the stored security advisories
advisories:
	python3 tests/advisories/check.py

## installs what a build needs
setup:
	scripts/setup.sh build

## installs what the tests need
setup-test:
	scripts/setup.sh test

# Only after a change: each build of the console links the program again.
## builds the web console
console: setup api/console/dist/index.html

api/console/dist/index.html: $(shell find api/console -mindepth 1 \( -name node_modules -o -name dist -o -name .svelte-check \) -prune -o -print) | setup
	cd api/console && npm run --silent build

## deletes all that was built, and the results of `make verify`
clean:
	cargo clean
	rm -rf api/console/dist api/console/.svelte-check api/console/node_modules tests/console/node_modules

##@ Release

# The only rule for target/release: with other flags, Cargo would compile everything again.
##* the program, as it is packed and measured: target/release/palisade
build: console
	PALISADE_NAME_COMMIT=1 PALISADE_REQUIRE_CONSOLE=1 PALISADE_REQUIRE_XDP=1 scripts/reproducible.sh run cargo build --locked --release -p palisade

##* the Debian packages, in target/dist
deb: build
	scripts/setup.sh package
	scripts/packages.sh python3
	scripts/package.sh --reproducible $@ target/release/palisade

##* those, a tarball, checksums and a signed apt repository (APT_KEY=FINGERPRINT APT_URL=https://apt.example.com)
release: build
	scripts/setup.sh package
	scripts/packages.sh python3 gpg gpg-agent
	scripts/package.sh --reproducible $@ target/release/palisade
ifeq ($(APT_KEY)$(APT_URL),)
	@echo 'No apt repository was written, since no key is named. For one in target/dist/apt, run:'
	@echo "    gpg --quick-generate-key 'Palisade packages' ed25519 sign never    # once; prints the fingerprint"
	@echo '    make release APT_KEY=FINGERPRINT APT_URL=https://apt.example.com   # where you will serve the folder'
else
	scripts/repository.sh "$$APT_KEY" "$$APT_URL" target/dist/apt target/dist/*.deb $(APT_OLDER)
endif

##* every long suite that has not passed on this commit (as root; SUITES='kills hosting-*')
verify:
	@scripts/packages.sh python3
	@set -f; scripts/verify.py $(SUITES)

##* the commit on which each long suite last passed
verify-status:
	@set -f; scripts/verify.py --status $(SUITES)

## a share of the long suites: test, test-console, seeds and bugs
test-long: test test-console seeds bugs

# Each target of these groups has a row in scripts/suites.txt.
##@ Long suites: the log and the cluster

# Thousands of simulated clusters need an optimised build of their own, which takes minutes.
## 2,000 simulated clusters
seeds:
	cargo run --locked --profile simulation -p simulation -- --seeds 1..2001
	cargo run --locked --profile simulation -p simulation -- --seeds 1..2001 --servers
	cargo run --locked --profile simulation -p simulation -- --seeds 1..2001 --nodes
	cargo test --locked --profile simulation -p simulation --lib -- --ignored all_seeds

## the sequence judge: 5,000 orders of commands and faults in a source and its site
sequences:
	cargo run --locked --profile simulation -p simulation -- --seeds 1..5001 --sequences

# In a folder of its own: no other build may contain a planted defect.
## the simulator finds each planted defect
bugs:
	RUSTC_WORKSPACE_WRAPPER=$(CURDIR)/scripts/with-bugs.sh cargo build --locked --profile simulation -p simulation --target-dir target/bugs
	target/bugs/simulation/simulation --seeds 1..2001 --bugs

## 60 kills of real hosts
kills: setup-test
	scripts/cargo.sh build --locked --workspace --all-targets
	PALISADE_KILL_ROUNDS=20 scripts/cargo.sh test --locked --workspace --test hosts -- kill:: no_mail_is_lost servers::kills --nocapture --test-threads=1

## 300 writes and syncs that fail
syscalls: setup-test
	scripts/cargo.sh build --locked --workspace --all-targets
	PALISADE_FAULT_POINTS=1000 scripts/cargo.sh test --locked --workspace --test hosts syscalls:: -- --nocapture --test-threads=1

## 70 pauses, partitions and losses
chaos: setup-test
	scripts/cargo.sh build --locked --workspace --all-targets
	PALISADE_CHAOS_ROUNDS=10 scripts/cargo.sh test --locked --workspace --test hosts chaos:: -- --nocapture --test-threads=1

## 3 full disks (as root)
diskfull: fast
	tests/faults/diskfull.py --palisade target/fast/palisade

# Needs the network once, for a kernel.
## 20 machines without power, in QEMU
powercuts: fast
	scripts/packages.sh qemu-system-x86 busybox-static cpio
	tests/faults/powercuts.py --palisade target/fast/palisade

## hosts come and go under a million events
million: fast
	tests/faults/million.py --palisade target/fast/palisade

# Five minutes, most of them waiting.
## an erased attack is in no file of any host
erasure: setup-test
	scripts/cargo.sh build --locked --workspace --all-targets
	scripts/cargo.sh test --locked --workspace --test hosts chapters:: -- --ignored --nocapture

##@ Long suites: the package (as root)

# TEST_PACKAGE='--suite bookworm' passes options; `tests/package/run.py --help` lists them.
## installs, upgrades and purges the packages on Debian 12 and 13 under systemd, also with Ansible
test-package: release
	scripts/packages.sh mmdebstrap debian-archive-keyring python3 procps openssl
	tests/package/run.py --dist target/dist $(TEST_PACKAGE)

# TEST_UPGRADE='--suite bookworm' passes options; `tests/package/servers.py --help` lists them.
## upgrades three hosts and a site from the last release by apt, during calls, copies and backups
test-upgrade: release setup-test
	scripts/packages.sh mmdebstrap debian-archive-keyring
	tests/package/servers.py --dist target/dist $(TEST_UPGRADE)

## follows docs/start.md on bare Debian 12 and 13, from the apt repository to a pulled plug
test-tutorial: release setup-test
	scripts/packages.sh rclone pngquant
	tests/tutorial/run.py --dist target/dist

## builds the package in a second folder, and compares the two
test-reproducible: release
	scripts/test-reproducible.sh

##@ Long suites: detection and the console

## all tests in the browser, of which CI runs a share
test-console: setup-test
	$(FIRST_BUILD) PALISADE_ALL_BROWSER_TESTS=1 scripts/test.sh named browser::

## a hostile message of twice the length costs at most 2.3 times as much
linearity: measured
	$(MEASURED) bench sensors --linearity

## phones and calls beside the counts of Asterisk, after 1,000 calls (as root)
calls: setup-test
	scripts/cargo.sh build --locked --workspace --bin palisade
	python3 -B tests/protection/phones.py --palisade target/debug/palisade --calls 1000

FUZZ_SECONDS ?= 600
FUZZ_TARGETS ?= authorization datagram dns hep list mmdb packet reassembly records stream tftp websocket
## 10 minutes for each fuzz target (FUZZ_SECONDS=60: a minute)
fuzz:
	scripts/fuzz.sh sensors/fuzz $(FUZZ_SECONDS) $(FUZZ_TARGETS)

## the same for the readers of what guests and customers send
fuzz-guests:
	scripts/fuzz.sh tests/fuzz $(FUZZ_SECONDS)

##@ Long suites: virtual servers (as root)

## 1,050 copies of snapshots that are cut, changed, stalled or killed
transfers: setup-test
	PALISADE_TRANSFER_ROUNDS=50 scripts/cargo.sh test --locked --workspace --test stores no_fault -- --nocapture

# TEST_FAILOVER='--seed 2 --only power' passes options; `tests/faults/never_twice.py --help` lists them.
## 50 real faults of a host on each kind of network: no server is there twice (NETWORKS=routed: only there)
test-failover: setup-test fast
	scripts/setup.sh routing
	for network in $(or $(NETWORKS),switch routed spanning); do \
	    tests/faults/never_twice.py --palisade target/fast/palisade --network $$network $(TEST_FAILOVER); \
	done

# Needs rclone 1.65 or newer for its S3 server. RCLONE=FILE names another one than that in PATH.
## loses a whole cluster, and brings a telephone system back from a site, from S3 and from one pool
test-sites: setup-test
	scripts/setup.sh restic
	scripts/cargo.sh build --locked --workspace --all-targets
	scripts/cargo.sh test --locked --workspace --test conformance -- restic:: --include-ignored
	scripts/cargo.sh test --locked --workspace --test hosts -- servers::restic servers::sites servers::archives servers::telephone::lost browser::the_consoles_of_two --include-ignored

## 50 damaged files and an append-only server, with the installed restic and that of Debian 13 (SEED=2 ROUNDS=9)
test-repositories: setup-test
	scripts/setup.sh restic
	scripts/cargo.sh build --locked --workspace --all-targets
	export PALISADE_SEED=$(or $(SEED),1) PALISADE_DAMAGE_ROUNDS=$(or $(ROUNDS),50); \
	for PATH in "$$PATH" "$(CURDIR)/target/tools/restic-13/usr/bin:$$PATH"; do \
	    restic version; \
	    scripts/cargo.sh test --locked --workspace --test conformance -- restic:: --include-ignored; \
	    scripts/cargo.sh test --locked --workspace --test hosts -- servers::restic append_only --include-ignored --nocapture; \
	done

# MINUTES: how long each of the three runs of the measured server lasts at least.
## usage beside the kernel's counters, through a move, a failover and a new month
test-billing: setup-test
	scripts/packages.sh mmdebstrap debian-archive-keyring
	scripts/cargo.sh build --locked --workspace --all-targets
	PALISADE_MINUTES=$(or $(MINUTES),5) PALISADE_TEMPLATE=asterisk scripts/cargo.sh test --locked --workspace --test hosts -- servers::usage:: servers::customers:: --include-ignored --nocapture

## alerts by their real causes; an hour of honest traffic raises none (MINUTES=0: one round)
test-alerts: setup-test
	scripts/cargo.sh build --locked --workspace --all-targets
	PALISADE_MINUTES=$(or $(MINUTES),60) scripts/cargo.sh test --locked --workspace --test hosts -- servers::alerts:: --include-ignored --nocapture --test-threads=3

# TEST_SYSTEMS='stores --only zfs' chooses steps; `tests/systems/run.py --help` lists them.
## Debian 13 in an emulated machine: OpenZFS, the kernel's RBD, AppArmor, the packaged units, a reboot
test-systems: setup-test fast
	scripts/packages.sh mmdebstrap debian-archive-keyring e2fsprogs
	tests/systems/run.py $(TEST_SYSTEMS)

# ROWS='zfs-fuse qemu-10' chooses among the rows of the script.
## searches for holes with Asterisk and Kamailio; copies and moves a telephone system on every store
test-hosting: setup-test
	scripts/setup.sh hosting
	scripts/test-hosting.sh $(ROWS)

## an upgrade and a drain of three hosts, in which no call may be lost
test-maintenance: setup-test fast
	tests/bench/outages.py --palisade target/fast/palisade --systems reference upgrade drain

# PROGRAM=FILE tests that program, and builds none.
PROGRAM = target/fast/palisade
BUILD = $(if $(filter target/fast/palisade,$(PROGRAM)),fast)
## 40 operations and faults on three hosts and a site, after each of which every phone must ring (SEED=2; SHARED=1: on Ceph)
test-month: setup-test $(BUILD)
	tests/faults/month.py --palisade $(PROGRAM) --seed $(or $(SEED),1) $(if $(SHARED),--shared)

## six customers with every default, and each host's plug in turn: all phones ring, and one mail arrives
test-plugs: setup-test $(BUILD)
	tests/faults/plugs.py --palisade $(PROGRAM)

## breaks the way of a call at every link: the alert names the right side (LINKS='uplink disk': only these)
test-links: setup-test $(BUILD)
	tests/faults/links.py --palisade $(PROGRAM) $(LINKS)

## a phone behind NAT hears its echo through moves and failovers, on each kind of network (LABS='span bgp': only these)
test-networks: setup-test $(BUILD)
	scripts/setup.sh routing
	tests/faults/networks.py --palisade $(PROGRAM) $(LABS)

# SCENARIOS='figures faults' chooses among those of tests/calls/README.md.
## real calls: their figures equal those of tshark, and the right side is blamed for 100 faults (SEED=2: other faults)
test-calls: setup-test $(BUILD)
	scripts/packages.sh tshark
	tests/guest/machine.sh
	tests/calls/run.py --palisade $(PROGRAM) --seed $(or $(SEED),1) $(SCENARIOS)

## certificates of pebble in a browser and a real phone, through a renewal and a failover
test-certificates: setup-test $(BUILD)
	scripts/packages.sh libnss3-tools
	tests/certificates/run.py --palisade $(PROGRAM) $(SCENARIOS)

# SCENARIOS='life troubles' chooses among those of tests/ceph/README.md, and leaves out the tests of the stores.
## servers in a pool of a real Ceph: 40 failovers lose no row (COUNT=4: fewer)
test-ceph: setup-test $(BUILD)
	scripts/packages.sh ceph-mgr
	tests/guest/machine.sh
	$(if $(SCENARIOS),,scripts/cargo.sh test --locked --workspace --test stores -- rbd --ignored --test-threads=1)
	tests/ceph/run.py --palisade $(PROGRAM) --count $(or $(COUNT),40) $(SCENARIOS)

## follows each chapter of docs/disaster-recovery.md until the phones ring
test-recovery: setup-test $(BUILD)
	tests/faults/recovery.py --palisade $(PROGRAM)

##@ The manual (as root)

## takes the pictures of README and the manual from the demo: docs/pictures (PROGRAM=FILE builds none)
pictures: setup-test $(BUILD)
	scripts/packages.sh pngquant restic
	cd tests/console && PALISADE=$(abspath $(PROGRAM)) PALISADE_CONSOLE=http://127.0.0.1:7092 \
	    npx playwright test --config playwright.pictures.config.ts

##@ Benchmarks (as root)

# Published figures come from `release`. To try a change sooner: `make bench ONLY=idle PROFILE=fast`.
PROFILE = release
MEASURED = target/$(PROFILE)/palisade
## the program that the benchmarks run: that of `make build`, or with PROFILE=fast that of `make fast`
measured: $(if $(filter release,$(PROFILE)),build,console)
	$(if $(filter release,$(PROFILE)),,cargo build --locked --profile $(PROFILE) -p palisade)

# PROGRAM=FILE measures that program, and builds none. ROUNDS=5 replaces each benchmark's own number.
IS_GIVEN = $(filter command line,$(origin PROGRAM))
TO_MEASURE = $(if $(IS_GIVEN),,measured)
BENCH = set -f; scripts/bench.py --program $(if $(IS_GIVEN),$(PROGRAM),$(MEASURED)) $(if $(ROUNDS),--rounds $(ROUNDS))
##* measures, and writes the tables of docs/internals/performance (ONLY='idle log*')
bench: $(TO_MEASURE)
	@$(BENCH) $(ONLY)

## until real phones ring after a host's death and a move; calls cut by drains (PATIENT=3: fewer long rounds)
bench-failover: $(TO_MEASURE)
	@$(BENCH) $(or $(ONLY),failover failover-move failover-drain)

# `make bench-log` is `make bench ONLY='log*'`.
bench-%: $(TO_MEASURE)
	@$(BENCH) '$**'

## each benchmark once at its smallest size, to see that it works; writes nothing
bench-smallest: $(TO_MEASURE)
	@$(BENCH) --smallest $(ONLY)

##@ Help

## the common targets
help:
	@awk -f scripts/help.awk Makefile

##* all targets, with each long suite and benchmark
help-all:
	@awk -v all=1 -f scripts/help.awk Makefile
