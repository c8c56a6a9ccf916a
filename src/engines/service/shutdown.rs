//! The request `ShutDown`: stops all servers while the host can still report that to its cluster.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use engine_protocol::EngineResponse;
use log_format::event::{Problem, ProblemCode};

use super::leases::boot_id;
use super::locks::LockKind;
use super::{DEFAULT_GRACE_PERIOD, Service, find_guest};
use crate::context::CallContext;
use crate::engine::ServerDir;
use crate::problem::IoContext;
use crate::{program, records};

/// The file in the service's folder with the id of the boot whose shutdown has begun.
const FILE: &str = "shutdown";
/// How many seconds `systemctl` may take.
const SYSTEMCTL_SECONDS: &str = "3";

pub(super) struct Shutdown {
    path: PathBuf,
    has_begun: AtomicBool,
}

impl Shutdown {
    pub(super) fn open(directory: &Path) -> Result<Self, Problem> {
        let path = directory.join(FILE);
        let boot = boot_id()?;
        let has_begun = fs::read_to_string(&path).is_ok_and(|recorded_boot| recorded_boot == boot)
            && is_system_stopping();
        if !has_begun {
            records::remove(&path).failed_to("remove the note of a shutdown")?;
        }
        Ok(Self {
            path,
            has_begun: AtomicBool::new(has_begun),
        })
    }

    pub(super) fn check_not_begun(&self) -> Result<(), Problem> {
        if self.has_begun.load(Ordering::SeqCst) {
            return Err(Problem::new(
                ProblemCode::Fenced,
                "this machine shuts down, and starts no server",
            ));
        }
        Ok(())
    }

    fn begin(&self) -> Result<(), Problem> {
        self.has_begun.store(true, Ordering::SeqCst);
        records::write_if_changed(&self.path, boot_id()?.as_bytes())
    }
}

fn is_system_stopping() -> bool {
    // The exit code of `systemctl` is not 0 for any state but `running`.
    let script = r#"[ "$(timeout --signal KILL "$0" systemctl is-system-running)" = stopping ]"#;
    let mut command = program::command("sh");
    program::run(
        command.args(["-c", script, SYSTEMCTL_SECONDS]),
        &CallContext::default(),
    )
    .is_ok()
}

impl Service {
    /// Stops all servers. Like the stop of one server, it cannot be cancelled.
    pub(super) fn shut_down(&self) -> Result<EngineResponse, Problem> {
        if self.shutdown.check_not_begun().is_ok() && !is_system_stopping() {
            return Ok(EngineResponse::ShutDown { has_stopped: false });
        }
        self.pools.cancel_maintenance();
        let begin_result = self.shutdown.begin();
        // A start checks the flag after creating its folder, so it is either refused or listed
        // here.
        let server_dirs = self.server_dirs.all();
        thread::scope(|scope| {
            for server_dir in &server_dirs {
                if thread::Builder::new()
                    .spawn_scoped(scope, || self.stop_for_shutdown(server_dir))
                    .is_err()
                {
                    self.stop_for_shutdown(server_dir);
                }
            }
        });
        self.leases.expire_all();
        self.settle_leases().and(begin_result)?;
        Ok(EngineResponse::ShutDown {
            has_stopped: server_dirs
                .iter()
                .all(|server_dir| find_guest(server_dir).is_none()),
        })
    }

    fn stop_for_shutdown(&self, server_dir: &ServerDir) {
        let grace = self
            .leases
            .grace(server_dir.server)
            .unwrap_or(DEFAULT_GRACE_PERIOD);
        let lock = self
            .locks
            .take(server_dir.server, LockKind::Power, &CallContext::default());
        if let Err(problem) = lock.and_then(|_lock| self.stop_locked(server_dir, grace)) {
            tracing::warn!("vps" = %server_dir.server, "cannot stop a server for the shutdown: {problem}");
        }
    }
}
