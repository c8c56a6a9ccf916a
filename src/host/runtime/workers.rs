//! The host's workers: processes that each have one role, and only the privileges of that role.
//!
//! ```text
//!  host (no capabilities) ──role, socket─> launcher ──starts──> sensor, firewall, ...
//!    └───────────────── typed messages over that socket ─────────────┘
//! ```
//!
//! The launcher is started before the host gives up its privileges, with the list of roles that the
//! configuration needs. It starts no others. Every worker ends with the host.

pub(super) mod channel;
pub(super) mod launcher;
pub(super) mod role;
pub(super) mod worker;

use std::collections::BTreeMap;
use std::net::Shutdown;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::process::Child;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use anyhow::{Context, anyhow};
use api::ports::ProcessView;
use config::Config;
use serde::Serialize;

use self::channel::{Receiver, Sender};
use self::role::WorkerRole;
use self::worker::Hello;
use crate::runtime::locks::lock;

/// How long a new process may take until it has confined itself.
const START_TIMEOUT: Duration = Duration::from_secs(60);

/// Starts workers, and keeps the list of running ones.
pub(crate) struct Workers {
    roles: Vec<WorkerRole>,
    launcher: Mutex<Child>,
    requests: Mutex<UnixStream>,
    /// The running processes, by process id.
    running: Mutex<BTreeMap<u32, ProcessView>>,
}

/// A running worker. It ends when this is dropped.
pub(crate) struct Worker {
    pub(crate) commands: Sender,
    pub(crate) reports: Receiver,
    pub(crate) list_entry: ProcessListEntry,
}

/// Keeps a worker in the list of processes.
pub(crate) struct ProcessListEntry {
    workers: Arc<Workers>,
    id: u32,
}

impl Workers {
    /// Starts the launcher, which inherits this process's privileges.
    pub(crate) fn launch(config: &Config) -> anyhow::Result<Arc<Self>> {
        let roles = WorkerRole::all_needed_by(config);
        let (requests, launcher_socket) = UnixStream::pair()?;
        let mut command = worker::command(launcher_socket.into());
        command
            .arg(launcher::NAME)
            .args(roles.iter().map(WorkerRole::argument));
        // Put the workers into their own process group, to shield them from Ctrl-C. Ctrl-C stops
        // the host, which still needs its firewall while it stops.
        let launcher = command.process_group(0).spawn()?;
        drop(command);
        let process = await_hello(&mut Receiver::of_worker(requests.try_clone()?))?;
        let running = Mutex::new(BTreeMap::from([(process.id, process)]));
        Ok(Arc::new(Self {
            roles,
            launcher: Mutex::new(launcher),
            requests: Mutex::new(requests),
            running,
        }))
    }

    /// Starts a worker with these settings and this open file, and waits until it has confined
    /// itself. An earlier worker with the same role is ended first.
    pub(crate) fn start(
        self: &Arc<Self>,
        role: &WorkerRole,
        settings: &impl Serialize,
        file: Option<BorrowedFd<'_>>,
    ) -> anyhow::Result<Worker> {
        let number = role
            .number_among(&self.roles)
            .context("the launcher lacks this job")?;
        let (host_socket, worker_socket) = UnixStream::pair()?;
        channel::send_file(
            &lock(&self.requests),
            u16::try_from(number)?,
            Some(worker_socket.as_fd()),
        )
        .context("ask the launcher")?;
        drop(OwnedFd::from(worker_socket));
        let mut commands = Sender::new(host_socket.try_clone()?);
        let mut reports = Receiver::of_worker(host_socket);
        let sent = commands
            .send_file(file)
            .and_then(|()| commands.send(settings));
        // If the worker has ended, its last message says why.
        let process = ProcessView {
            name: role.to_string(),
            ..await_hello(&mut reports)?
        };
        sent?;
        let listed = ProcessListEntry {
            workers: Arc::clone(self),
            id: process.id,
        };
        self.register_process(process);
        Ok(Worker {
            commands,
            reports,
            list_entry: listed,
        })
    }

    /// Adds a process to the list.
    pub(crate) fn register_process(&self, process: ProcessView) {
        lock(&self.running).insert(process.id, process);
    }

    /// The host's processes, each as it has reported itself.
    pub(crate) fn processes(&self) -> Vec<ProcessView> {
        lock(&self.running).values().cloned().collect()
    }

    /// Whether the launcher has ended, and all workers with it.
    pub(crate) fn have_ended(&self) -> bool {
        !matches!(lock(&self.launcher).try_wait(), Ok(None))
    }

    /// Ends all workers and waits for that: the next host needs their sockets and devices.
    pub(crate) fn end(&self) {
        // Both fail only if the launcher is gone already.
        drop(lock(&self.requests).shutdown(Shutdown::Both));
        drop(lock(&self.launcher).wait());
    }
}

impl Drop for ProcessListEntry {
    fn drop(&mut self) {
        lock(&self.workers.running).remove(&self.id);
    }
}

fn await_hello(reports: &mut Receiver) -> anyhow::Result<ProcessView> {
    reports.set_timeout(Some(START_TIMEOUT))?;
    let hello: Hello = reports.receive().context("wait for the new process")?;
    reports.set_timeout(None)?;
    hello.map_err(|why| anyhow!(why))
}
