//! Helpers for several integration tests.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: they start programs and read their files"
)]

use std::fmt;
use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::sync::mpsc;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use traffic::namespaces::{DemoNamespace, Namespaces};

/// Longest wait for a condition that must be reached. It only ends a test that hangs: on a busy
/// machine, one full copy of a server with the debug program in it takes over a minute.
pub(crate) const DEADLINE: Duration = Duration::from_secs(180);
/// Shortest and longest pause between two polls of a condition.
const PAUSES: (Duration, Duration) = (Duration::from_millis(5), Duration::from_millis(120));
/// The longest pause of a wait for the clock, and after a poll that has started programs.
const LONG_PAUSE: Duration = Duration::from_secs(1);
/// A pause is this many times as long as the CPU time of the programs that the poll has started.
const PAUSE_PER_COST: u32 = 15;
/// The unit of the times in `/proc`.
const TICK: Duration = Duration::from_millis(10);

/// Waits until the condition is true; fails the test after [`DEADLINE`].
pub(crate) fn wait_until(what: &str, reached: impl FnMut() -> bool) {
    wait_for(1, what, reached);
}

/// Like [`wait_until`] with several deadlines, for a condition that has to wait for the clock.
pub(crate) fn wait_for(deadlines: u32, what: &str, mut reached: impl FnMut() -> bool) {
    let deadline = DEADLINE * deadlines;
    let longest = if deadlines == 1 { PAUSES.1 } else { LONG_PAUSE };
    // The channel has no messages: the receive timeout serves as a pause.
    let (_sender, pause) = mpsc::channel::<()>();
    let start = Instant::now();
    let mut waited = Duration::ZERO;
    let mut spent = children_cpu_time();
    while !reached() {
        waited = start.elapsed();
        assert!(waited < deadline, "not reached in {deadline:?}: {what}");
        let before = std::mem::replace(&mut spent, children_cpu_time());
        let cost_pause = ((spent - before) * PAUSE_PER_COST).min(LONG_PAUSE);
        let _ = pause.recv_timeout((waited / 15).clamp(PAUSES.0, longest).max(cost_pause));
    }
    if deadline / 4 < waited {
        // Unlike `eprintln!`, this is shown even if the test passes.
        writeln!(
            io::stderr(),
            "slow wait: {waited:.0?} of {deadline:?}: {what}"
        )
        .unwrap();
    }
}

/// The processor time of the programs that this process has run to their end.
fn children_cpu_time() -> Duration {
    let stat = fs::read_to_string("/proc/self/stat").unwrap();
    // The fields `cutime` and `cstime` of proc(5).
    let ticks = stat
        .rsplit(')')
        .next()
        .unwrap()
        .split_whitespace()
        .skip(13)
        .take(2);
    TICK * ticks.map(|ticks| ticks.parse::<u32>().unwrap()).sum()
}

/// Whether this process may create network namespaces. If not, reports that the test was not run:
/// the message reaches the terminal even if the harness captures output.
pub(crate) fn may_make_namespaces(test: &str) -> bool {
    const NET_ADMIN_AND_SYS_ADMIN: u64 = (1 << 12) | (1 << 21);
    let status = fs::read_to_string("/proc/self/status").unwrap();
    let effective = status
        .lines()
        .find_map(|line| line.strip_prefix("CapEff:"))
        .unwrap();
    let capabilities = u64::from_str_radix(effective.trim(), 16).unwrap();
    let is_allowed = capabilities & NET_ADMIN_AND_SYS_ADMIN == NET_ADMIN_AND_SYS_ADMIN;
    if !is_allowed {
        not_run(test, "creating network namespaces needs root");
    }
    is_allowed
}

/// A process that is killed when dropped.
pub(crate) struct KilledOnDrop(pub(crate) Child);

impl Drop for KilledOnDrop {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Starts dnsmasq with a command that contains only the program, and waits until its log contains
/// `ready`.
pub(crate) fn start_dnsmasq(
    mut command: Command,
    folder: &Path,
    arguments: &[String],
    ready: &str,
) -> KilledOnDrop {
    let log = folder.join("dnsmasq");
    command.args([
        "--keep-in-foreground",
        "--conf-file=/dev/null",
        "--no-resolv",
        "--no-hosts",
        "--pid-file=",
    ]);
    command
        .args([
            "--user=root",
            "--group=root",
            "--log-facility=-",
            "--bind-interfaces",
        ])
        .args(arguments);
    command
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(fs::File::create(&log).unwrap());
    let server = KilledOnDrop(command.spawn().unwrap());
    wait_until("dnsmasq is ready", || {
        fs::read_to_string(&log).unwrap().contains(ready)
    });
    server
}

/// Prints the last lines of a host's log, for a test that has failed.
pub(crate) fn print_last_lines(log: &Path) {
    const LINES: usize = 25;
    let text = fs::read_to_string(log).unwrap_or_default();
    let lines: Vec<&str> = text.lines().collect();
    println!(
        "--- {}\n{}",
        log.display(),
        lines[lines.len().saturating_sub(LINES)..].join("\n")
    );
}

/// Reports that a test was not run, and why.
pub(crate) fn not_run(test: &str, why: impl fmt::Display) {
    crate::not_run::report(test, why);
}

/// Runs a program and returns its standard output; fails the test if the program fails.
pub(crate) fn output_of(command: &mut Command) -> String {
    let Output {
        status,
        stdout,
        stderr,
    } = command
        .output()
        .unwrap_or_else(|error| panic!("{command:?}: {error}"));
    assert!(
        status.success(),
        "{command:?}: {status}: {}",
        String::from_utf8_lossy(&stderr)
    );
    String::from_utf8(stdout).unwrap()
}

/// Runs `work` on a thread inside a namespace. Threads that it starts are in the namespace, too.
pub(crate) fn thread_in<T: Send + 'static>(
    network: &Namespaces,
    place: DemoNamespace,
    work: impl FnOnce() -> T + Send + 'static,
) -> JoinHandle<T> {
    let namespace = network.handle(place).unwrap();
    thread::spawn(move || {
        namespace.enter().unwrap();
        work()
    })
}

/// A directory of mode 0700, deleted when dropped.
#[derive(Debug)]
pub(crate) struct Scratch(PathBuf);

impl Scratch {
    /// Creates a directory whose name begins with `name`.
    pub(crate) fn new(name: &str) -> Self {
        let made = output_of(Command::new("/usr/bin/mktemp").args([
            "-d",
            "-t",
            &format!("palisade-{name}-XXXXXX"),
        ]));
        Self(PathBuf::from(made.trim_end()))
    }

    pub(crate) fn path(&self) -> &Path {
        &self.0
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}
