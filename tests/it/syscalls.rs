//! Injects failures into each write and sync of a host with strace: an error, or death of the
//! process.
//!
//! In each scenario, a single host starts and accepts one write after another until the n-th system
//! call of some kind fails. The host is then restarted without strace. It must accept a write, and
//! its log must contain each acknowledged event once.
//!
//! `PALISADE_FAULT_POINTS` sets how many failure points are tried: a few by default, all by `make
//! syscalls`.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: they start threads and programs and read the environment"
)]

use std::net::Ipv4Addr;
use std::process::{Command, Stdio};
use std::sync::Mutex;
use std::thread;

use serde_json::{Value, json};

use crate::cluster::{Cluster, Request};
use crate::kill::{Write, check_writes};
use crate::support::{not_run, wait_until};

/// The default number of failure points, spread evenly.
const DEFAULT_POINTS: usize = 8;
/// Hosts tested in parallel: each spends most of the time waiting for its election.
const PARALLEL: usize = 4;
/// Writes per scenario: more than the highest point, so that every point is reached.
const WRITES: usize = 53;
/// The last call of each kind that fails while the host accepts writes.
const LAST_FAILING_CALL: usize = 48;
/// Calls that fail while a new log is created: the first file is zeroed in 8 pieces and then gets
/// its header.
const FRESH_LOG_CALLS: [usize; 5] = [1, 2, 5, 8, 9];
/// Spare files that a host keeps ready.
const SPARES: usize = 2;
/// The injected failures, in strace's syntax.
const FAULTS: [&str; 3] = ["error=EIO", "error=ENOSPC", "signal=KILL"];

/// A system call that fails. strace counts the calls of each thread separately.
#[derive(Debug, Clone, Copy)]
struct FaultPoint {
    call: &'static str,
    fault: &'static str,
    when: usize,
    log: Log,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Log {
    /// The host keeps the log from earlier failure points.
    Kept,
    /// The host creates its log when the call fails.
    Fresh,
}

/// The results of all points.
#[derive(Debug, Default)]
struct Counts {
    points: usize,
    /// How many times the host exited or was killed.
    ended: usize,
    acknowledged: usize,
}

#[test]
fn no_failing_write_or_sync_loses_an_acknowledged_event() {
    if Command::new("strace")
        .arg("--version")
        .stdout(Stdio::null())
        .status()
        .is_err()
    {
        return not_run("syscalls", "strace is not installed");
    }
    let points = sample_points(all_points());
    let writers = PARALLEL.min(points.len().div_ceil(DEFAULT_POINTS));
    let points = Mutex::new(points.into_iter());
    let counts: Vec<Counts> = thread::scope(|scope| {
        let writers: Vec<_> = (0..writers)
            .map(|_| scope.spawn(|| try_points(&points)))
            .collect();
        writers
            .into_iter()
            .map(|writer| writer.join().unwrap())
            .collect()
    });
    let sum = |count: fn(&Counts) -> usize| counts.iter().map(count).sum::<usize>();
    println!(
        "syscalls: {} points, {} of them ended the host, {} events acknowledged, all kept",
        sum(|counts| counts.points),
        sum(|counts| counts.ended),
        sum(|counts| counts.acknowledged),
    );
    assert!(sum(|counts| counts.ended) > 0, "no failure ended a host");
}

fn all_points() -> Vec<FaultPoint> {
    let serving = |call, last| (1..=last).map(move |when| (call, when, Log::Kept));
    let fresh = |call| FRESH_LOG_CALLS.map(|when| (call, when, Log::Fresh));
    let calls = serving("pwrite64", LAST_FAILING_CALL)
        .chain(serving("fdatasync", LAST_FAILING_CALL))
        .chain(serving("fsync", 4))
        .chain(serving("rename", 4))
        .chain(fresh("pwrite64"))
        .chain(fresh("fdatasync"));
    calls
        .flat_map(|(call, when, log)| {
            FAULTS.map(|fault| FaultPoint {
                call,
                fault,
                when,
                log,
            })
        })
        .filter(|point| {
            point.fault != "error=ENOSPC" || point.call != "fdatasync" || point.when % 3 == 0
        })
        .collect()
}

fn sample_points(points: Vec<FaultPoint>) -> Vec<FaultPoint> {
    let wanted = std::env::var("PALISADE_FAULT_POINTS")
        .map_or(DEFAULT_POINTS, |wanted| wanted.parse().unwrap());
    let step = (points.len() / wanted.clamp(1, points.len())).max(1);
    points.into_iter().step_by(step).collect()
}

fn try_points(points: &Mutex<impl Iterator<Item = FaultPoint>>) -> Counts {
    let mut writer = WritingHost {
        cluster: Cluster::make(1),
        acknowledged: Vec::new(),
        written: 0,
    };
    let mut counts = Counts::default();
    loop {
        let point = points.lock().unwrap().next();
        let Some(point) = point else { break };
        counts.points += 1;
        counts.ended += usize::from(match point.log {
            Log::Kept => writer.try_point(point),
            Log::Fresh => {
                let mut fresh = WritingHost {
                    cluster: Cluster::make(1),
                    acknowledged: Vec::new(),
                    written: 0,
                };
                let ended = fresh.try_point(point);
                counts.acknowledged += fresh.acknowledged.len();
                ended
            }
        });
    }
    counts.acknowledged += writer.acknowledged.len();
    counts
}

/// A host and the writes that it has acknowledged.
struct WritingHost {
    cluster: Cluster,
    acknowledged: Vec<Write>,
    written: u32,
}

impl WritingHost {
    /// Returns whether the failure ended the host.
    fn try_point(&mut self, point: FaultPoint) -> bool {
        if point.log == Log::Kept && self.written == 0 {
            self.prepare();
        }
        let strace = self.under_strace(point);
        self.cluster.restart_as(0, strace);
        let ended = !self.write_until_fault();
        if !ended {
            self.cluster.kill9(0);
        }
        self.check_restart(point);
        self.check_log(point);
        ended
    }

    /// Creates the log and its spare files, so that later failures hit the writing of events.
    fn prepare(&mut self) {
        self.cluster.restart(0);
        wait_until("the host takes a write and has its spare files", || {
            (self.written > 0 || self.write()) && self.spare_count() >= SPARES
        });
        self.cluster.kill9(0);
    }

    fn spare_count(&self) -> usize {
        let names = std::fs::read_dir(self.cluster.data(0).join("wal")).unwrap();
        let names = names.map(|entry| entry.unwrap().file_name().into_string().unwrap());
        names
            .filter(|name| name.starts_with("spare-") && name.ends_with(".zero"))
            .count()
    }

    fn under_strace(
        &self,
        FaultPoint {
            call,
            fault,
            when,
            log: _,
        }: FaultPoint,
    ) -> Command {
        let serve = self.cluster.serve(0);
        let mut strace = Command::new("strace");
        // With -D, the host is this process's child, and strace is detached.
        strace.args(["-D", "-f", "--seccomp-bpf", "-qqq", "-o", "/dev/null"]);
        strace
            .arg(format!("--trace={call}"))
            .arg(format!("--inject={call}:{fault}:when={when}"));
        strace
            .arg(serve.get_program())
            .args(serve.get_args())
            .stdin(Stdio::null());
        strace
    }

    /// Writes until enough writes are acknowledged or the host has ended; returns whether it still
    /// runs.
    fn write_until_fault(&mut self) -> bool {
        let mut done = 0;
        let mut ended = false;
        wait_until("the host accepts writes or ends", || {
            while done < WRITES && self.write() {
                done += 1;
            }
            ended = self.cluster.exit_status(0).is_some();
            ended || done == WRITES
        });
        !ended
    }

    /// Starts the host without strace and kills it after it has accepted a write.
    fn check_restart(&mut self, point: FaultPoint) {
        self.cluster.restart(0);
        wait_until("the host accepts a write after the fault", || {
            let ended = self.cluster.exit_status(0);
            assert_eq!(
                ended,
                None,
                "{point:?}: the host refuses to start:\n{}",
                self.cluster.log(0)
            );
            self.write()
        });
        self.cluster.kill9(0);
    }

    fn write(&mut self) -> bool {
        let [_, high, middle, low] = (self.written + 1).to_be_bytes();
        let address = Ipv4Addr::new(20, high, middle, low).to_string();
        let body = json!({ "address": address, "seconds": 86_400 });
        let request = Request {
            method: "POST",
            path: "/blocks",
            key: &address,
            body: &body,
        };
        let Ok(answer) = self.cluster.api(0).send(&request) else {
            return false;
        };
        if answer.status != 201 {
            assert!(
                matches!(answer.status, 401 | 503),
                "{address}: {} {}",
                answer.status,
                answer.body
            );
            return false;
        }
        self.written += 1;
        self.acknowledged
            .push(Write::new(&address, &answer.body, 1));
        true
    }

    /// Checks that the log is valid and contains each acknowledged event once, at its index.
    fn check_log(&self, point: FaultPoint) {
        let verified = self.cluster.log_command(0, &["verify"]);
        assert!(verified.status.success(), "{point:?}: {verified:?}");
        let dumped = self.cluster.log_command(0, &["dump", "--format", "jsonl"]);
        assert!(dumped.status.success(), "{point:?}: {dumped:?}");
        let dump = String::from_utf8(dumped.stdout).unwrap();
        let dump: Vec<Value> = dump
            .lines()
            .map(|line| serde_json::from_str(line).unwrap())
            .collect();
        check_writes(&dump, &self.acknowledged, &format!("{point:?}"));
    }
}
