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
# Labs and benchmarks run the program that is packed. PROGRAM=FILE gives them another, and builds none.
PROGRAM = target/release/palisade
BUILD = $(if $(filter command line,$(origin PROGRAM)),,build)
TESTS = PALISADE_BINARY=$(abspath $(PROGRAM)) scripts/runner.py exec
SEED = 1

##@ Try it

# It builds nothing for the tests, so a later `make test` compiles our packages once more.
##* three hosts on this machine, under attack (as root: with calls and a host's death; DEMO='--template asterisk')
demo: console
	scripts/setup.sh demo
	$(if $(findstring --template,$(DEMO)),scripts/packages.sh mmdebstrap debian-archive-keyring)
	$(FIRST_BUILD) $(WHOLE) cargo build --locked -p palisade
	target/debug/palisade demo --cache target/tools/templates $(DEMO)

##@ Work on the code

##* the tests of what has changed (BASE=main: since that commit; ONLY=word: those with that word)
quick:
	scripts/test.sh $(if $(ONLY),named $(ONLY),changed $(BASE))

##* the first stage of CI: linters, unit tests, simulator, firewall, a browser and a failover
test:
	$(FIRST_BUILD) scripts/test.sh
	@echo 'That was the first stage. The second has the other tests on real hosts: make test-hosts'

##* the second stage: stores, virtual machines, Ceph, ACME, alerts, the console (as root)
test-hosts:
	$(FIRST_BUILD) scripts/test.sh hosts

##* formatting, linters and advisories, without any test
check:
	scripts/setup.sh check
	cargo fmt --check
	scripts/lint.sh
	cargo clippy --locked --workspace --all-targets -- -D warnings
	python3 tests/advisories/check.py

##* writes api/golden/openapi.json, and api.md and metrics.md in docs/reference
openapi:
	UPDATE_GOLDEN=1 scripts/cargo.sh test --locked -p api --lib -- openapi:: tests::reference::

##* writes the generated parts of all pages in docs/reference
reference: openapi
	UPDATE_GOLDEN=1 scripts/cargo.sh test --locked -p palisade --bin palisade -- commands::reference::

## compares the dependencies with the stored security advisories
advisories:
	python3 tests/advisories/check.py

## installs what a build needs
setup:
	scripts/setup.sh build

## installs what the tests need
setup-test:
	scripts/setup.sh test-hosts

## builds the test programs
test-programs: console
	$(FIRST_BUILD) $(WHOLE) scripts/runner.py build

## what each lab needs: its tools, and the program of `make build`
lab: setup-test $(BUILD)

# Its planted defects are off until `--bug` asks for one. No other build may contain them.
## builds the optimised simulator: target/simulation/simulation
simulator:
	RUSTC_WORKSPACE_WRAPPER=$(CURDIR)/scripts/with-bugs.sh cargo build --locked --profile simulation -p simulation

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
##* the program, as it is packed, tested in labs and measured: target/release/palisade
build: console
	PALISADE_NAME_COMMIT=1 $(WHOLE) scripts/reproducible.sh run cargo build --locked --release -p palisade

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

##* the release check: each suite that has not passed with today's inputs (as root; SUITES='kills hosting-*')
verify:
	@scripts/packages.sh python3
	@set -f; scripts/verify.py $(SUITES)

##* emulated machines, fuzzing and further seeds, the oldest result first (as root; SUITES='fuzz*')
soak:
	@scripts/packages.sh python3
	@set -f; scripts/verify.py --soak $(SUITES)

##* the last result of each suite
verify-status:
	@set -f; scripts/verify.py --status $(SUITES)

# Each target of these groups is in scripts/suites.toml, where `make verify` gives it fewer rounds.
##@ Long suites: the log and the cluster

SIMULATOR = target/simulation/simulation
# The seeds of a run with this usual count. SEED=2 takes the next ones.
seeds_of = --seeds $$((($(SEED) - 1) * $(or $(ROUNDS),$1) + 1))..$$(($(SEED) * $(or $(ROUNDS),$1) + 1))
## 2,000 simulated clusters of each kind (ROUNDS=100: fewer; SEED=2: others)
seeds: simulator
	$(SIMULATOR) --regressions
	$(SIMULATOR) $(call seeds_of,2000)
	$(SIMULATOR) $(call seeds_of,2000) --servers
	$(SIMULATOR) $(call seeds_of,2000) --nodes

## the sequence judge: 5,000 orders of commands and faults in a source and its site
sequences: simulator
	$(SIMULATOR) --replay simulation/sequences/*.steps
	$(SIMULATOR) $(call seeds_of,5000) --sequences

## the simulator finds each planted defect
bugs: simulator
	$(SIMULATOR) --seeds 1..2001 --bugs

## 60 kills of real hosts
kills: lab test-programs
	PALISADE_KILL_ROUNDS=$(or $(ROUNDS),20) $(TESTS) hosts kill:: no_mail_is_lost servers::kills --nocapture --test-threads=1

## 300 writes and syncs that fail
syscalls: lab test-programs
	PALISADE_FAULT_POINTS=$(or $(ROUNDS),1000) $(TESTS) hosts syscalls:: --nocapture --test-threads=1

## 70 pauses, partitions and losses
chaos: lab test-programs
	PALISADE_CHAOS_ROUNDS=$(or $(ROUNDS),10) $(TESTS) hosts chaos:: --nocapture --test-threads=1

## 3 full disks (as root)
diskfull: lab
	tests/faults/diskfull.py --palisade $(PROGRAM) --rounds $(or $(ROUNDS),3)

# Needs the network once, for a kernel.
## 20 machines without power, in QEMU
powercuts: lab
	scripts/packages.sh qemu-system-x86 busybox-static cpio
	tests/faults/powercuts.py --palisade $(PROGRAM)

## hosts come and go under a million events
million: lab
	tests/faults/million.py --palisade $(PROGRAM)

# Five minutes, most of them waiting.
## an erased attack is in no file of any host
erasure: lab test-programs
	$(TESTS) hosts chapters:: --ignored --nocapture

##@ Long suites: the package (as root)

# TEST_PACKAGE='--suite bookworm' passes options; `tests/package/run.py --help` lists them.
## installs and purges the packages on Debian 12 and 13 under systemd, also with Ansible
test-package: release
	scripts/packages.sh mmdebstrap debian-archive-keyring python3 procps openssl
	tests/package/run.py --dist target/dist $(TEST_PACKAGE)

# TEST_UPGRADE='--suite bookworm' passes options; `tests/package/servers.py --help` lists them.
## upgrades three hosts and a site from the last release by apt, during calls, copies and backups
test-upgrade: release setup-test
	scripts/packages.sh mmdebstrap debian-archive-keyring
	tests/package/servers.py --dist target/dist $(TEST_UPGRADE)

## follows docs/start.md on bare Debian 12 and 13, from the package files to a pulled plug
test-tutorial: release setup-test
	scripts/packages.sh rclone pngquant sqlite3
	tests/tutorial/run.py --dist target/dist $(TEST_TUTORIAL)

## builds the package in a second folder, and compares the two
test-reproducible: release
	scripts/test-reproducible.sh

##@ Long suites: detection and the console

## all tests in the browser, of which CI runs a share
test-console: lab test-programs
	PALISADE_ALL_BROWSER_TESTS=1 $(TESTS) hosts browser:: --test-threads=1

## a hostile message of twice the length costs at most 2.3 times as much
linearity: $(BUILD)
	$(PROGRAM) bench sensors --linearity

## phones and calls beside the counts of Asterisk, after 1,000 calls (as root)
calls: lab
	python3 -B tests/protection/phones.py --palisade $(PROGRAM) --calls $(or $(ROUNDS),1000)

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
transfers: lab test-programs
	PALISADE_TRANSFER_ROUNDS=$(or $(ROUNDS),50) $(TESTS) stores no_fault --nocapture

# TEST_FAILOVER='--only power' passes options; `tests/faults/never_twice.py --help` lists them.
## each kind of fault of a host, dealt over three kinds of network: no server is there twice (NETWORK=routed: its share)
test-failover: lab
	scripts/setup.sh routing
	tests/faults/never_twice.py --palisade $(PROGRAM) --seed $(SEED) --rounds $(or $(ROUNDS),1) $(NETWORK:%=--network %) $(TEST_FAILOVER)

# Builds the package of the last release once, as test-upgrade does.
## the same faults while one or two hosts still have the last release
test-failover-mixed: lab
	scripts/setup.sh routing
	older=target/test-package/palisade_$$(scripts/releases.py last); mkdir -p target/test-package; \
	{ test -e $$older.deb || tests/package/packed.sh $${older##*_} $$older.deb; } && dpkg-deb --extract $$older.deb $$older && \
	tests/faults/never_twice.py --palisade $(PROGRAM) --older $$older/usr/bin/palisade --seed $(SEED) $(NETWORK:%=--network %) $(TEST_FAILOVER)

## one call lasts through 30 faults of management, beside a plain container (SEED=2: another order; ONLY=frozen: these kinds)
test-management: lab
	tests/faults/management.py --palisade $(PROGRAM) --seed $(SEED) $(if $(ONLY),--only '$(ONLY)')

# Needs rclone 1.65 or newer for its S3 server. RCLONE=FILE names another one than that in PATH.
## loses a whole cluster, and brings a telephone system back from a site, from S3 and from one pool
test-sites: lab test-programs
	scripts/setup.sh restic
	$(TESTS) conformance restic:: --ignored
	$(TESTS) hosts servers::sites servers::archives servers::telephone::lost browser::the_consoles_of_two --include-ignored --skip append_only

## 50 damaged files and an append-only server, with the installed restic and that of Debian 13 (SEED=2 ROUNDS=9)
test-repositories: lab test-programs
	scripts/setup.sh restic
	export PALISADE_SEED=$(SEED) PALISADE_DAMAGE_ROUNDS=$(or $(ROUNDS),50); \
	for PATH in "$$PATH" "$(CURDIR)/target/tools/restic-13/usr/bin:$$PATH"; do \
	    restic version; \
	    $(TESTS) conformance restic:: --include-ignored; \
	    $(TESTS) hosts servers::restic append_only --include-ignored --nocapture; \
	done

# MINUTES: how long each of the three runs of the measured server lasts at least.
## usage beside the kernel's counters, through a move, a failover and a new month
test-billing: lab test-programs
	scripts/packages.sh mmdebstrap debian-archive-keyring
	PALISADE_MINUTES=$(or $(MINUTES),5) PALISADE_TEMPLATE=asterisk $(TESTS) hosts servers::usage:: servers::customers:: --include-ignored --nocapture

## alerts by their real causes; an hour of honest traffic raises none (MINUTES=0: one round)
test-alerts: lab test-programs
	PALISADE_MINUTES=$(or $(MINUTES),60) $(TESTS) hosts servers::alerts:: --include-ignored --nocapture --test-threads=3

# TEST_SYSTEMS='stores --only zfs' chooses steps; `tests/systems/run.py --help` lists them.
## Debian 13 in an emulated machine: OpenZFS, the kernel's RBD, AppArmor, the packaged units, a reboot
test-systems: lab test-programs
	scripts/packages.sh mmdebstrap debian-archive-keyring e2fsprogs
	$(FIRST_BUILD) $(WHOLE) tests/systems/run.py --palisade $(PROGRAM) $(TEST_SYSTEMS)

## three hosts with the package and KVM, on Debian 12 and on 13: a VM and a container, moved and failed over (DEBIAN=trixie: one)
test-kvm: lab
	scripts/setup.sh kvm
	scripts/setup.sh package
	for suite in $(or $(DEBIAN),bookworm trixie); do tests/systems/kvm.py $$suite --palisade $(PROGRAM); done

# ROWS='zfs-fuse qemu-10' chooses among the rows of the script.
## searches for holes with Asterisk and Kamailio; copies and moves a telephone system on every store
test-hosting: lab test-programs
	scripts/setup.sh hosting
	PALISADE_BINARY=$(abspath $(PROGRAM)) SEED=$(SEED) ROUNDS=$(ROUNDS) scripts/test-hosting.sh $(ROWS)

## an upgrade and a drain of three hosts, in which no call may be lost
test-maintenance: lab
	tests/bench/outages.py --palisade $(PROGRAM) --systems reference --rounds $(or $(ROUNDS),3) upgrade drain

## 40 operations and faults on three hosts and a site, after each of which every phone must ring (SEED=2; SHARED=1: on Ceph)
test-month: lab
	scripts/setup.sh client
	tests/faults/month.py --palisade $(PROGRAM) --client target/tools/openapi_python_client/bin/python --seed $(SEED) $(if $(SHARED),--shared) $(STEPS)

## six customers with every default, and each host's plug in turn: all phones ring, and one mail arrives
test-plugs: lab
	tests/faults/plugs.py --palisade $(PROGRAM) $(TEST_PLUGS)

## a running Debian with 2 GB of recordings moves in over ssh, and becomes a customer's image (MOVING_IN=cuts: is interrupted; speed: is timed)
test-moving-in: lab
	scripts/packages.sh mmdebstrap debian-archive-keyring openssh-client rsync
	tests/faults/moving_in.py --palisade $(PROGRAM) $(MOVING_IN)

## breaks the way of a call at every link: the alert names the right side (LINKS='uplink disk': only these)
test-links: lab
	tests/faults/links.py --palisade $(PROGRAM) $(LINKS)

## a phone behind NAT hears its echo through moves and failovers, on each kind of network (LABS='span bgp': only these)
test-networks: lab
	scripts/setup.sh routing
	tests/faults/networks.py --palisade $(PROGRAM) $(LABS)

## no byte of a tunnelled call is on the wire, under Debian's kernel
test-encryption: lab
	scripts/packages.sh qemu-system-x86 busybox-static cpio wireguard-tools
	tests/faults/encryption.py --palisade $(PROGRAM)

# SCENARIOS='figures faults' chooses among those of tests/calls/README.md.
## real calls: their figures equal those of tshark, and 200 drawn ones get the right answer (SEED=2: others)
test-calls: lab
	scripts/packages.sh tshark
	tests/guest/machine.sh
	tests/calls/run.py --palisade $(PROGRAM) --seed $(SEED) $(SCENARIOS)

## certificates of pebble in a browser and a real phone, through a renewal and a failover
test-certificates: lab
	scripts/packages.sh libnss3-tools
	tests/certificates/run.py --palisade $(PROGRAM) $(SCENARIOS)

# SCENARIOS='life troubles' chooses among those of tests/ceph/README.md.
## servers in a pool of a real Ceph: 40 failovers lose no row (COUNT=4: fewer)
test-ceph: lab
	scripts/packages.sh ceph-mgr
	tests/guest/machine.sh
	tests/ceph/run.py --palisade $(PROGRAM) --count $(or $(COUNT),40) $(SCENARIOS)

## the tests of the stores on a real Ceph
test-ceph-stores: setup-test test-programs
	$(TESTS) stores rbd --ignored --test-threads=1

## follows each chapter of docs/disaster-recovery.md until the phones ring; then each of two hosts dies
test-recovery: lab
	tests/faults/recovery.py --palisade $(PROGRAM)

##@ The manual (as root)

## the tests that compare a page with the code, the rules for words and links, and the budget
test-pages: test-programs
	scripts/runner.py rows
	scripts/costs.py check
	python3 -B -m unittest discover --start-directory tests/scripts -k test_figures -k test_releases -k test_makefile
	scripts/runner.py named tests/rules/ api/src/ 'unit src/main.rs' src/node/ log-format/tests/ sensors/tests/

## takes the pictures of README and the manual from the demo: docs/pictures (PROGRAM=FILE builds none)
pictures: lab
	scripts/packages.sh pngquant restic
	cd tests/console && PALISADE=$(abspath $(PROGRAM)) PALISADE_CONSOLE=http://127.0.0.1:7092 \
	    npx playwright test --config playwright.pictures.config.ts

##@ Benchmarks (as root)

# ROUNDS=5 replaces each benchmark's own number.
BENCH = set -f; scripts/bench.py --program $(PROGRAM) $(if $(ROUNDS),--rounds $(ROUNDS))
##* measures, and writes the tables of docs/internals/performance (ONLY='idle log*')
bench: $(BUILD)
	@$(BENCH) $(ONLY)

## until real phones ring after a host's death and a move; calls cut by drains (PATIENT=3: fewer long rounds)
bench-failover: $(BUILD)
	@$(BENCH) $(or $(ONLY),failover failover-move failover-drain)

# `make bench-log` is `make bench ONLY='log*'`.
bench-%: $(BUILD)
	@$(BENCH) '$**'

## each benchmark once at its smallest size, to see that it works; writes nothing
bench-smallest: $(BUILD)
	@$(BENCH) --smallest $(ONLY)

##@ Help

## the common targets
help:
	@awk -f scripts/help.awk Makefile

##* all targets, with each long suite and benchmark
help-all:
	@awk -v all=1 -f scripts/help.awk Makefile
