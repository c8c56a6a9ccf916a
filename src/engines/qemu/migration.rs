//! Drives the two QEMUs of a live move. The disk is mirrored over NBD, and then the memory is
//! migrated. Each QEMU gets its connections as sockets, so neither listens on a network.

use std::os::unix::net::{UnixListener, UnixStream};
use std::path::PathBuf;
use std::time::{Duration, Instant};

use log_format::event::Problem;
use serde_json::{Value, json};

use super::copy::DISK_NODE;
use super::jobs::{self, Job};
use super::qmp::Qmp;
use super::{Machine, run_state};
use crate::engine::{Guest, ServerDir};
use crate::problem::{IoContext, failed, invalid};
use crate::process::{millis, wait_for};
use crate::records;
use crate::wire::ShortPath;

/// The QMP socket that is reserved for a move, so that a move never waits for another client.
pub(super) const SOCKET: &str = "migration.sock";
const DISK_SOCKET: &str = "mirror.sock";
const JOB: &str = "mirror";
/// How often QEMU is polled while it sends no event.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The initial and the maximum downtime limit of a migration, in milliseconds. The limit doubles
/// after every few passes over the memory that fail to meet it.
const PAUSE_MILLIS: (u64, u64) = (10, 2_000);
const PASSES_PER_DOUBLING: u64 = 3;
const MAX_PASSES: u64 = 40;
/// A move is aborted when its machine has been paused for this long.
const MAX_PAUSE: Duration = Duration::from_secs(20);
/// A mirror is aborted when it has copied this many times the disk's size, plus a gigabyte.
const MAX_DISK_COPIES: u64 = 3;
/// A bandwidth limit, in bytes per second, that no link reaches.
const NO_LIMIT: u64 = 1 << 40;

/// A file in a machine's folder that says how far a live move has come. It holds the move's epoch.
///
/// ```text
/// source:  no mark ──> HandedOver
/// target:  Arriving ──> Arrived
/// ```
#[derive(Clone, Copy)]
pub(crate) enum Mark {
    /// At the source: the target may run the machine.
    HandedOver,
    /// At the target: the machine has not been seen to run here.
    Arriving,
    /// At the target: the machine has run here.
    Arrived,
}

impl Mark {
    pub(crate) fn path(self, server_dir: &ServerDir) -> PathBuf {
        server_dir.folder.join(match self {
            Self::HandedOver => "handed-over.json",
            Self::Arriving => "arriving.json",
            Self::Arrived => "arrived.json",
        })
    }
}

/// Whether a paused machine must stay paused, since the other host of its move may be running it.
pub(super) fn must_stay_paused(server_dir: &ServerDir) -> bool {
    [Mark::HandedOver, Mark::Arriving]
        .iter()
        .any(|mark| mark.path(server_dir).exists())
}

/// The source or the target QEMU of a live move.
pub(crate) struct Side {
    machine: Machine,
    qmp: Qmp,
    /// False for a disk in a shared pool, which needs no mirror.
    has_mirror: bool,
}

/// A callback that is called repeatedly while a side waits. An error aborts the move.
pub(crate) type AbortCheck<'a> = &'a dyn Fn() -> Result<(), Problem>;

impl Side {
    fn open(server_dir: &ServerDir, capabilities: &[&str]) -> Result<Self, Problem> {
        let machine =
            Machine::find(server_dir).ok_or_else(|| invalid("the machine does not run"))?;
        let mut qmp = Qmp::connect_to(&server_dir.folder.join(SOCKET), jobs::TIMEOUT)?;
        let enabled = Vec::from_iter(
            capabilities
                .iter()
                .map(|name| json!({"capability": name, "state": true})),
        );
        qmp.execute("migrate-set-capabilities", json!({"capabilities": enabled}))?;
        Ok(Self {
            machine,
            qmp,
            has_mirror: false,
        })
    }

    pub(crate) fn source(server_dir: &ServerDir) -> Result<Self, Problem> {
        if must_stay_paused(server_dir) {
            return Err(invalid("an earlier attempt has handed the machine over"));
        }
        let mut side = Self::open(server_dir, &["events", "pause-before-switchover"])?;
        match run_state(&mut side.qmp)?.as_str() {
            "running" => Ok(side),
            other => Err(invalid(format!("the machine is paused ({other})"))),
        }
    }

    /// Connects to the QEMU that waits for the incoming machine.
    pub(crate) fn target(server_dir: &ServerDir) -> Result<Self, Problem> {
        Self::open(server_dir, &["events"])
    }

    /// The connection through which the mirror writes the target's disk.
    pub(crate) fn open_disk(&mut self) -> Result<UnixStream, Problem> {
        let what = "open the disk for the mirror";
        let path =
            ShortPath::to(&self.machine.server_dir.folder.join(DISK_SOCKET)).failed_to(what)?;
        let listener = records::remove(path.as_ref())
            .and_then(|()| UnixListener::bind(&path))
            .failed_to(what)?;
        self.qmp.pass_named_file(JOB, &listener)?;
        self.qmp.execute(
            "nbd-server-start",
            json!({"addr": {"type": "fd", "data": {"str": JOB}}}),
        )?;
        self.qmp.execute(
            "block-export-add",
            json!({"type": "nbd", "id": JOB, "node-name": DISK_NODE, "writable": true}),
        )?;
        self.has_mirror = true;
        UnixStream::connect(&path).failed_to(what)
    }

    /// Lets the target read the machine's memory from this socket.
    pub(crate) fn expect_memory(&mut self, socket: UnixStream) -> Result<(), Problem> {
        self.qmp.pass_named_file("memory", &socket)?;
        drop(socket);
        self.qmp
            .execute("migrate-incoming", json!({"uri": "fd:memory"}))
            .map(drop)
    }

    /// Copies the disk, and returns once the target is in sync. New writes are then mirrored too.
    pub(crate) fn mirror_disk(
        &mut self,
        socket: UnixStream,
        disk_bytes: u64,
        check: AbortCheck<'_>,
    ) -> Result<(), Problem> {
        self.qmp.pass_named_file(JOB, &socket)?;
        drop(socket);
        let server = json!({"type": "fd", "str": JOB});
        self.qmp.execute(
            "blockdev-add",
            json!({"driver": "nbd", "node-name": JOB, "server": server, "export": DISK_NODE}),
        )?;
        let job = json!({"job-id": JOB, "device": DISK_NODE, "target": JOB, "sync": "full", "auto-dismiss": false});
        self.qmp.execute("blockdev-mirror", job)?;
        self.has_mirror = true;
        self.wait_until(check, |qmp| {
            let job = Job::require_healthy(qmp, JOB)?;
            if MAX_DISK_COPIES * disk_bytes + (1 << 30) < job.progress().0 {
                return Err(failed(
                    "the machine writes to its disk faster than that can be copied",
                ));
            }
            Ok(job.has_status("ready"))
        })
    }

    /// Copies the memory, and returns the time at which the machine was paused. By then its whole
    /// state has been sent.
    pub(crate) fn send_memory(
        &mut self,
        socket: UnixStream,
        check: AbortCheck<'_>,
    ) -> Result<Instant, Problem> {
        self.qmp.pass_named_file("memory", &socket)?;
        drop(socket);
        let mut downtime_limit = PAUSE_MILLIS.0;
        let has_mirror = self.has_mirror;
        self.qmp.execute(
            "migrate-set-parameters",
            json!({"max-bandwidth": NO_LIMIT, "downtime-limit": downtime_limit}),
        )?;
        self.qmp.execute("migrate", json!({"uri": "fd:memory"}))?;
        self.wait_until(check, |qmp| {
            let response = query_migration(qmp)?;
            let passes = response
                .pointer("/ram/dirty-sync-count")
                .and_then(Value::as_u64)
                .unwrap_or(0);
            let new_limit = PAUSE_MILLIS
                .1
                .min(PAUSE_MILLIS.0 << (passes.min(MAX_PASSES) / PASSES_PER_DOUBLING));
            if has_status(&response, "pre-switchover") {
                return Ok(true);
            } else if passes > MAX_PASSES {
                return Err(failed(
                    "the machine changes its memory faster than that can be copied",
                ));
            } else if std::mem::replace(&mut downtime_limit, new_limit) != new_limit {
                qmp.execute(
                    "migrate-set-parameters",
                    json!({"downtime-limit": downtime_limit}),
                )?;
            }
            if has_mirror {
                Job::require_healthy(qmp, JOB).map(|_| false)
            } else {
                Ok(false)
            }
        })?;
        let paused_at = Instant::now();
        let check = || check().and(check_pause_limit(paused_at));
        if has_mirror {
            // Cancelling a mirror that is ready completes it, with all writes at its target.
            self.qmp
                .execute("block-job-cancel", json!({"device": JOB}))?;
            self.wait_until(&check, |qmp| {
                Ok(Job::require_healthy(qmp, JOB)?.has_status("concluded"))
            })?;
        }
        self.qmp
            .execute("migrate-continue", json!({"state": "pre-switchover"}))?;
        self.wait_until(&check, |qmp| {
            Ok(has_status(&query_migration(qmp)?, "completed"))
        })
        .map(|()| paused_at)
    }

    /// Waits until the target has the whole machine, which is paused.
    pub(crate) fn await_machine(&mut self, check: AbortCheck<'_>) -> Result<(), Problem> {
        self.wait_until(check, |qmp| {
            Ok(has_status(&query_migration(qmp)?, "completed"))
        })
    }

    pub(crate) fn close_mirror(&mut self) -> Result<(), Problem> {
        if self.has_mirror {
            self.qmp.execute("nbd-server-stop", json!({})).map(drop)
        } else {
            Ok(())
        }
    }

    /// Resumes the machine on the target.
    pub(crate) fn resume(&mut self) -> Result<(), Problem> {
        self.qmp.execute("cont", json!({}))?;
        // A failure is ignored: the start announces the machine again.
        let _ = self.machine.announce();
        Ok(())
    }

    fn wait_until(
        &mut self,
        check: AbortCheck<'_>,
        mut is_reached: impl FnMut(&mut Qmp) -> Result<bool, Problem>,
    ) -> Result<(), Problem> {
        // QEMU closes its socket a moment before it ends.
        let explain = |problem| match wait_for(POLL_INTERVAL, || self.machine.has_ended()) {
            true => failed("QEMU has ended during the move"),
            false => problem,
        };
        while !is_reached(&mut self.qmp).map_err(explain)? {
            check()?;
            self.qmp.wait_for_event(POLL_INTERVAL);
        }
        Ok(())
    }
}

/// Fails once a machine has been paused for longer than [`MAX_PAUSE`].
pub(crate) fn check_pause_limit(since: Instant) -> Result<(), Problem> {
    let is_long = since.elapsed() > MAX_PAUSE;
    if is_long {
        Err(failed(format!(
            "the machine stood still for {} ms",
            millis(since.elapsed())
        )))
    } else {
        Ok(())
    }
}

/// Queries the status of the migration. Fails if the migration has failed.
fn query_migration(qmp: &mut Qmp) -> Result<Value, Problem> {
    let response = qmp.execute("query-migrate", json!({}))?;
    if has_status(&response, "failed") || has_status(&response, "cancelled") {
        let reason = response
            .get("error-desc")
            .and_then(Value::as_str)
            .unwrap_or("it names no cause");
        return Err(failed(format!("QEMU cannot copy the memory: {reason}")));
    }
    Ok(response)
}

fn has_status(response: &Value, status: &str) -> bool {
    response
        .get("status")
        .is_some_and(|actual| actual == status)
}

/// Whether the QEMU of an incoming machine is still alive, and has resumed the machine.
pub(crate) fn has_run(server_dir: &ServerDir) -> Result<bool, Problem> {
    let Some(machine) = Machine::find(server_dir) else {
        return Ok(false);
    };
    match Qmp::connect(&server_dir.folder, jobs::TIMEOUT).and_then(|mut qmp| run_state(&mut qmp)) {
        Ok(status) => Ok(!matches!(
            status.as_str(),
            "inmigrate" | "paused" | "prelaunch"
        )),
        // QEMU ends by itself when its migration fails.
        Err(_) if wait_for(MAX_PAUSE, || machine.has_ended()) => Ok(false),
        Err(problem) => Err(problem),
    }
}

/// Aborts and cleans up a move at its source. The machine continues unless it was handed over.
pub(crate) fn abort_move(server_dir: &ServerDir) -> Result<(), Problem> {
    let Some(machine) = Machine::find(server_dir) else {
        return Ok(());
    };
    let connect = || Qmp::connect(&server_dir.folder, jobs::TIMEOUT);
    connect()?.execute("migrate_cancel", json!({}))?;
    let response = || connect().and_then(|mut qmp| qmp.execute("query-migrate", json!({})));
    wait_for(jobs::TIMEOUT, || {
        !response().is_ok_and(|response| has_status(&response, "cancelling"))
    });
    let job_result = jobs::cancel_and_close(&connect, JOB);
    if !must_stay_paused(server_dir) {
        // QEMU continues the machine by itself a moment later, unless all of it was sent.
        wait_for(MAX_PAUSE, || {
            !connect()
                .and_then(|mut qmp| run_state(&mut qmp))
                .is_ok_and(|state| state == "finish-migrate")
        });
        machine.resume()?;
        machine.announce()?;
    }
    job_result
}

/// Aborts a move that a killed service has left unfinished.
pub(super) fn recover(machine: &Machine) -> Result<(), Problem> {
    let has_mirror = jobs::find_node(&mut machine.connect()?, JOB)?.is_some();
    let is_stuck = matches!(
        run_state(&mut machine.connect()?)?.as_str(),
        "postmigrate" | "finish-migrate"
    ) && !must_stay_paused(&machine.server_dir);
    if has_mirror || is_stuck {
        abort_move(&machine.server_dir)
    } else {
        Ok(())
    }
}
