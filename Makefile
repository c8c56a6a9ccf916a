# `make demo` and `make test` do all the set-up on a fresh Debian or Ubuntu machine with Rust and Node 20.
SHELL := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
.DEFAULT_GOAL := help
.DELETE_ON_ERROR:
.PHONY: help setup setup-test console build fast measured deb release demo quick test test-long test-console test-alerts test-billing test-sites test-failover test-hosting test-package test-upgrade test-systems check openapi advisories seeds bugs kills transfers syscalls chaos powercuts diskfull million erasure bench-idle bench-live bench-log bench-sensors bench-drops bench-filter bench-query bench-lists bench-replication bench-failover bench-start bench-guests bench-sites bench-console bench-phones calls linearity fuzz latency clean

help:
	@echo 'make demo     three hosts on this machine, real attack traffic, console (as root: real blocks; DEMO="--template asterisk": a real Asterisk)'
	@echo 'make quick    the tests of what has changed (BASE=main: since that commit; ONLY=word: the tests with that word)'
	@echo 'make test     everything that CI runs'
	@echo 'make test-long  that, then make test-console, make seeds and make bugs'
	@echo 'make test-console  all tests in the browser, of which CI runs a share'
	@echo 'make build    the binary, optimised: target/release/palisade'
	@echo 'make fast     the binary for work on the code, optimised and soon built again: target/fast/palisade'
	@echo 'make deb      the Debian package, in target/dist;  make release  that, a tarball and checksums'
	@echo 'make test-alerts   raises every kind of alert by its real cause, and follows it to mail, webhook and metrics (as root)'
	@echo 'make test-billing  usage beside the counters of the kernel, through a move, a failover and a new month; the page about billing with Asterisk (as root)'
	@echo 'make test-sites    loses a whole cluster, and brings a telephone system back from a site, from S3 and from one pool (as root)'
	@echo 'make test-failover  50 real faults of a host, with a watcher on the wire: no server is on the network twice (as root)'
	@echo 'make test-hosting  searches for holes with real Asterisk and Kamailio; copies, moves and restores a telephone system on every store (as root)'
	@echo 'make test-package  installs, upgrades and purges the package on Debian 12 and 13 under systemd (as root)'
	@echo 'make test-upgrade  upgrades three hosts of an earlier package while a telephone system runs and is copied (as root)'
	@echo 'make test-systems  Debian 13 in an emulated machine: OpenZFS, AppArmor, the packaged units, a reboot (as root)'
	@echo 'make check    formatting, linters and advisories, without any test'
	@echo 'make openapi  writes api/golden/openapi.json and the list of routes in docs/reference/api.md'
	@echo 'make seeds    2,000 simulated clusters;  make bugs    planted defects, each found;  make kills    60 kills of real hosts;  make latency    50 timed blocks, also beside other programs'
	@echo 'make chaos    70 pauses, partitions and losses;  make powercuts    20 machines without power, in QEMU;  make diskfull    3 full disks'
	@echo 'make million  hosts come and go under a million events;  make erasure    erased attacks are in no file'
	@echo 'make transfers  1,050 copies of snapshots that are cut, changed, stalled or killed'
	@echo 'make syscalls 300 writes and syncs that fail;  make bench-log    the log alone, and three hosts beside etcd'
	@echo 'make bench-sensors  the sensor, stage by stage, and beside other programs;  make linearity  hostile messages of twice the length'
	@echo 'make bench-idle  memory and disk of an idle host;  make bench-live  what 100,000 wrong passwords cost it'
	@echo 'make bench-drops  what it costs to drop a frame, beside one bare rule and one bare XDP program'
	@echo 'make bench-filter  what the filter of a port costs the packets of a call, beside a bare bridge'
	@echo 'make bench-query  ten million attacks, asked beside SQLite and PostgreSQL;  make bench-console  the pages that show them'
	@echo 'make bench-replication  a full copy of a virtual server beside `btrfs send | nc`, and a takeover;  make bench-start  its start beside `lxc-start`'
	@echo 'make bench-failover  what phones notice of a dead host, an upgrade and a drain; a run over 100 servers'
	@echo 'make bench-guests  a further server from an image, a command and a snapshot, beside LXD'
	@echo 'make bench-sites   an export beside LXD, a backup beside restic, and a copy to a far site'
	@echo 'make calls    phones and calls beside the counts of Asterisk, after 1,000 calls;  make bench-phones  what 10,000 phones cost a host'
	@echo 'make fuzz     10 minutes of fuzzing for each of 12 targets (FUZZ_SECONDS=60: a minute; needs nightly and cargo-fuzz)'

setup:
	scripts/setup.sh build

setup-test:
	scripts/setup.sh test

# Only after a change: each build of the console compiles the program again.
console: setup api/console/dist/index.html

api/console/dist/index.html: $(shell find api/console -mindepth 1 \( -name node_modules -o -name dist \) -prune -o -print) | setup
	cd api/console && npm run --silent build

build: console
	PALISADE_NAME_COMMIT=1 PALISADE_REQUIRE_CONSOLE=1 PALISADE_REQUIRE_XDP=1 cargo build --locked --release -p palisade

fast: console
	PALISADE_REQUIRE_CONSOLE=1 PALISADE_REQUIRE_XDP=1 cargo build --locked --profile fast -p palisade

# Published figures come from `release`. To try a change sooner: `make bench-log PROFILE=fast`.
PROFILE = release
MEASURED = target/$(PROFILE)/palisade
measured:
	cargo build --locked --profile $(PROFILE) -p palisade

deb release: build
	scripts/setup.sh package
	scripts/package.sh $@ target/release/palisade

# Needs root. MINUTES=60 makes the test of honest traffic last an hour.
test-alerts: setup-test
	scripts/cargo.sh build --locked --workspace --all-targets
	PALISADE_MINUTES=$(or $(MINUTES),0) scripts/cargo.sh test --locked --workspace --test hosts -- servers::alerts:: --include-ignored --nocapture --test-threads=3

# Needs root. MINUTES: how long each of the three runs of the measured server lasts at least.
test-billing: setup-test
	scripts/packages.sh mmdebstrap debian-archive-keyring
	scripts/cargo.sh build --locked --workspace --all-targets
	PALISADE_MINUTES=$(or $(MINUTES),5) PALISADE_TEMPLATE=asterisk scripts/cargo.sh test --locked --workspace --test hosts -- servers::usage:: servers::customers:: --include-ignored --nocapture

# Needs root, and rclone 1.65 or newer for its S3 server. RCLONE=FILE names another one than that in PATH.
test-sites: setup-test
	scripts/packages.sh rclone
	scripts/cargo.sh build --locked --workspace --all-targets
	scripts/cargo.sh test --locked --workspace --test conformance -- restic:: --include-ignored
	scripts/cargo.sh test --locked --workspace --test hosts -- servers::restic servers::sites servers::archives servers::telephone::lost browser::the_consoles_of_two --include-ignored

# Needs root. TEST_FAILOVER='--seed 2 --only power' passes options; `tests/faults/never_twice.py --help` lists them.
test-failover: setup-test fast
	tests/faults/never_twice.py --palisade target/fast/palisade $(TEST_FAILOVER)

# Needs root. ROWS='zfs-fuse qemu-10' chooses among the rows of the script.
test-hosting: setup-test
	scripts/setup.sh hosting
	scripts/test-hosting.sh $(ROWS)

# Needs root. TEST_PACKAGE='--suite bookworm' passes options; `tests/package/run.py --help` lists them.
test-package: release
	scripts/packages.sh mmdebstrap debian-archive-keyring python3 procps openssl
	tests/package/run.py --dist target/dist $(TEST_PACKAGE)

# Needs root. TEST_UPGRADE='--suite bookworm' passes options; `tests/package/servers.py --help` lists them.
test-upgrade: release setup-test
	scripts/packages.sh mmdebstrap debian-archive-keyring
	tests/package/servers.py --dist target/dist $(TEST_UPGRADE)

# Needs root. TEST_SYSTEMS='stores --only zfs' chooses steps; `tests/systems/run.py --help` lists them.
test-systems: setup-test fast
	scripts/packages.sh mmdebstrap debian-archive-keyring e2fsprogs
	tests/systems/run.py $(TEST_SYSTEMS)

# Until a build for work on the code has been made here, data for later builds or for a debugger would only cost time.
FIRST_BUILD = $(if $(wildcard target/debug/incremental/*),,CARGO_INCREMENTAL=0 CARGO_PROFILE_DEV_DEBUG=false)

demo: console
	scripts/setup.sh demo
	$(if $(findstring --template,$(DEMO)),scripts/packages.sh mmdebstrap debian-archive-keyring)
	$(FIRST_BUILD) PALISADE_REQUIRE_CONSOLE=1 PALISADE_REQUIRE_XDP=1 cargo build --locked -p palisade
	target/debug/palisade demo --cache target/tools/templates $(DEMO)

test:
	$(FIRST_BUILD) scripts/test.sh

quick: setup-test
	scripts/test.sh $(if $(ONLY),named $(ONLY),changed $(BASE))

# Thousands of simulated clusters need an optimised build of their own, which takes minutes.
test-long: test test-console seeds bugs

test-console: setup-test
	$(FIRST_BUILD) PALISADE_ALL_BROWSER_TESTS=1 scripts/test.sh named browser::

check:
	scripts/setup.sh check
	cargo fmt --check
	scripts/lint.sh
	cargo clippy --locked --workspace --all-targets -- -D warnings
	python3 tests/advisories/check.py

openapi:
	UPDATE_GOLDEN=1 cargo test --locked -p api --lib -- openapi:: tests::reference::

advisories:
	python3 tests/advisories/check.py

seeds:
	cargo run --locked --profile simulation -p simulation -- --seeds 1..2001
	cargo run --locked --profile simulation -p simulation -- --seeds 1..2001 --servers
	cargo run --locked --profile simulation -p simulation -- --seeds 1..2001 --nodes
	cargo test --locked --profile simulation -p simulation --lib -- --ignored all_seeds

# In a folder of its own: no other build may contain a planted defect.
bugs:
	RUSTC_WORKSPACE_WRAPPER=$(CURDIR)/scripts/with-bugs.sh cargo build --locked --profile simulation -p simulation --target-dir target/bugs
	target/bugs/simulation/simulation --seeds 1..2001 --bugs

kills: setup-test
	scripts/cargo.sh build --locked --workspace --all-targets
	PALISADE_KILL_ROUNDS=20 scripts/cargo.sh test --locked --workspace --test hosts -- kill:: no_mail_is_lost servers::kills --nocapture --test-threads=1

transfers: setup-test
	PALISADE_TRANSFER_ROUNDS=50 scripts/cargo.sh test --locked --workspace --test stores no_fault -- --nocapture

syscalls: setup-test
	scripts/cargo.sh build --locked --workspace --all-targets
	PALISADE_FAULT_POINTS=1000 scripts/cargo.sh test --locked --workspace --test hosts syscalls:: -- --nocapture --test-threads=1

chaos: setup-test
	scripts/cargo.sh build --locked --workspace --all-targets
	PALISADE_CHAOS_ROUNDS=10 scripts/cargo.sh test --locked --workspace --test hosts chaos:: -- --nocapture --test-threads=1

# Needs qemu-system-x86, busybox-static and cpio, and the network once for a kernel.
powercuts: fast
	tests/faults/powercuts.py --palisade target/fast/palisade

# Needs root, for a loop mount.
diskfull: fast
	tests/faults/diskfull.py --palisade target/fast/palisade

# A million events, then hosts come and go by command.
million: fast
	tests/faults/million.py --palisade target/fast/palisade

# An attack's data is in no file of any host once it is erased; five minutes, most of them waiting.
erasure: setup-test
	scripts/cargo.sh build --locked --workspace --all-targets
	scripts/cargo.sh test --locked --workspace --test hosts chapters:: -- --ignored --nocapture

# The log's writer alone, three hosts beside etcd (`apt-get install etcd-server`), a leader that is killed, a restart with a long log.
bench-log: measured
	CARGO_TARGET_DIR=target/bench cargo build --locked --release --manifest-path tests/bench/etcd-load/Cargo.toml
	$(MEASURED) bench log --dir target
	tests/bench/etcd.py --palisade $(MEASURED) --load target/bench/release/etcd-load
	tests/bench/failover.py --palisade $(MEASURED)
	tests/bench/restart.py --palisade $(MEASURED)
	tests/bench/restart.py --palisade $(MEASURED) --hosts 3

# The stages of the sensor, a flood of forged sources, and other programs on the same capture (`apt-get install tcpdump sngrep tshark`).
bench-sensors: measured
	$(MEASURED) bench sensors
	$(MEASURED) bench sensors --flood
	$(MEASURED) bench sensors --tables
	tests/bench/sensors.py --palisade $(MEASURED)

# Needs root. An idle host with a sensor, nftables, XDP and countries.
bench-idle: console measured
	tests/bench/idle.py --palisade $(MEASURED) --countries target/share/palisade/countries.mmdb

# Needs root. Wrong passwords from 50,000 addresses on a wire.
bench-live: measured
	scripts/packages.sh tcpreplay
	tests/bench/guesses.py --palisade $(MEASURED)

# Needs root, and ethtool beside what `make demo` needs. What else the machine does disturbs it less than one would think: it counts processor time.
bench-drops:
	scripts/packages.sh ethtool
	CARGO_TARGET_DIR=target/bench cargo build --locked --release --manifest-path tests/bench/drops/Cargo.toml
	mkdir -p target/bench/rule-sets
	PALISADE_RULE_SETS=$(CURDIR)/target/bench/rule-sets scripts/cargo.sh test --locked --workspace --test hosts -- firewall::partitions::a_thousand
	PALISADE_RULE_SETS=target/bench/rule-sets unshare --net target/bench/release/drops

# Needs root. The packets of a call through the filters of two containers, beside a bare bridge.
bench-filter: measured
	scripts/packages.sh lxc busybox-static btrfs-progs
	tests/bench/filter.py --palisade $(MEASURED)

# The same questions to the attack log, SQLite and PostgreSQL (`apt-get install postgresql`), and a host that starts with these attacks.
bench-query: measured
	tests/bench/query.py --palisade $(MEASURED)

bench-console: console measured setup-test
	tests/bench/console.sh $(MEASURED)

# Needs root. A full copy of a virtual server beside `btrfs send | nc`, on loopback and over 1 Gbit/s, and the time of a takeover.
bench-replication: measured setup-test
	scripts/packages.sh netcat-openbsd
	tests/bench/replication.py --palisade $(MEASURED) --link 1gbit --guest target/tools/reference-guest

# Needs root. ROWS='death drain' chooses among death, thirty, upgrade, drain and idle.
bench-failover: measured setup-test
	tests/bench/outages.py --palisade $(MEASURED) $(ROWS)

# Needs root. The start of a virtual server beside a bare `lxc-start`.
bench-start: measured
	scripts/packages.sh lxc busybox-static btrfs-progs
	tests/bench/start.py --palisade $(MEASURED)

# Needs root. A further server from an image, a command in it and a snapshot, beside LXD.
bench-guests: measured setup-test
	scripts/packages.sh lxd lxd-client
	tests/bench/guests.py --palisade $(MEASURED) --guest target/tools/reference-guest

# Needs root. An export beside LXD, a backup beside restic, and a copy over a far link.
bench-sites: measured setup-test
	scripts/packages.sh lxd lxd-client
	tests/bench/sites.py --palisade $(MEASURED) --guest target/tools/reference-guest

# Needs root. 100 telephone systems with 10,000 phones; BEFORE=PATH measures another binary beside it.
bench-phones: measured
	tests/bench/phones.py --palisade $(MEASURED) $(if $(BEFORE),--before $(BEFORE))

# Needs root. Phones and calls beside the counts of a real Asterisk.
calls: setup-test
	scripts/cargo.sh build --locked --workspace --bin palisade
	python3 -B tests/protection/phones.py --palisade target/debug/palisade --calls 1000

# Pages of long lists, and writes beside 40 readers.
bench-lists: measured
	tests/bench/lists.py --palisade $(MEASURED)

# Fails if a hostile message of twice the length costs more than 2.3 times as much.
linearity: measured
	$(MEASURED) bench sensors --linearity

# `rustup toolchain install nightly`, `cargo install cargo-fuzz --locked`. What is found goes to sensors/fuzz/artifacts; what is new to
# a corpus goes to target/fuzz/corpus, from where a small input may be taken into sensors/fuzz/corpus.
FUZZ_SECONDS ?= 600
FUZZ_TARGETS ?= authorization datagram dns hep list mmdb packet reassembly records stream tftp websocket
fuzz:
	for name in $(FUZZ_TARGETS); do \
	    mkdir -p target/fuzz/corpus/$$name; \
	    CARGO_TARGET_DIR=$(CURDIR)/target/fuzz cargo +nightly fuzz run --fuzz-dir sensors/fuzz $$name \
	        target/fuzz/corpus/$$name $$([ $$name = list ] && echo projections/golden/lists || echo sensors/fuzz/corpus/$$name) \
	        -- -max_total_time=$(FUZZ_SECONDS) -max_len=8192 -timeout=10 -print_final_stats=1; \
	done

# With fail2ban, python3-pyinotify, crowdsec and crowdsec-firewall-bouncer installed, beside those, too.
latency: setup-test measured
	for lost in 0 20; do \
	    PALISADE_LATENCY_LOSS=$$lost PALISADE_LATENCY_RUNS=50 PALISADE_BINARY=$(CURDIR)/$(MEASURED) scripts/cargo.sh test --locked --workspace --test hosts latency:: -- --nocapture --test-threads=1; \
	done
	tests/bench/latency.py --palisade $(MEASURED)
	tests/bench/loaded.py --palisade $(MEASURED) --attacks 300

clean:
	cargo clean
	rm -rf api/console/dist api/console/node_modules tests/console/node_modules
