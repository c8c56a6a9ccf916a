//! The start-up of a worker in its own process: it receives its settings, opens what it needs,
//! confines itself, and reports to the host.

#![expect(clippy::disallowed_methods, reason = "this shell starts processes")]

use std::ffi::CString;
use std::os::fd::{AsFd, AsRawFd, OwnedFd, RawFd};
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};

use anyhow::{Context, bail, ensure};
use api::ports::ProcessView;
use rustix::fs::FileType;
use rustix::process::Signal;
use serde::de::DeserializeOwned;
use tokio::signal::unix::{SignalKind, signal};

use super::channel::{self, Receiver, Sender};
use super::role::WorkerRole;
use crate::runtime::confinement::{self, Calls, Files, Rights};

/// The first argument of a worker's command line.
pub const COMMAND: &str = "worker";

/// A worker's first message, which says how it is confined, or why it cannot start.
pub(super) type Hello = Result<ProcessView, String>;

/// A worker that has not confined itself yet.
pub(crate) struct UnconfinedWorker {
    role: WorkerRole,
    channel: RawFd,
    host: Link,
    /// The file or socket that the host has opened for the worker.
    pub(crate) file: Option<OwnedFd>,
}

/// A worker's end of the channel.
pub(crate) struct Link {
    pub(crate) commands: Receiver,
    pub(crate) reports: Sender,
}

/// Builds the command that starts a worker with this socket. It runs the host's own executable,
/// even after an upgrade has replaced the file.
pub(super) fn command(socket: OwnedFd) -> Command {
    let mut command = Command::new("/proc/self/exe");
    command
        .arg0("palisade")
        .arg(COMMAND)
        .stdin(socket)
        .stdout(Stdio::null());
    for variable in engines::supervisor::VARIABLES {
        command.env_remove(variable);
    }
    // Return freed memory at once. By default the allocator does that only during later work, which
    // an idle worker does not have.
    command.env("MIMALLOC_PURGE_DELAY", "0");
    command
}

/// Sets the process's name, makes it end with its parent, and returns the socket to the host.
pub(super) fn begin(name: &str) -> anyhow::Result<UnixStream> {
    let socket = std::io::stdin().as_fd().try_clone_to_owned()?;
    let is_socket =
        FileType::from_raw_mode(rustix::fs::fstat(&socket)?.st_mode) == FileType::Socket;
    ensure!(is_socket, "only `palisade serve` starts workers");
    // If the parent has ended already, the socket is closed.
    rustix::process::set_parent_process_death_signal(Some(Signal::KILL))?;
    rustix::thread::set_name(&CString::new(format!("palisade-{name}"))?)?;
    ignore_signals().context("ignore signals")?;
    confinement::harden_process()?;
    Ok(socket.into())
}

/// Ignores the signals that end a process. A service manager or `pkill` signals all processes, but
/// only the host may decide when a worker ends. The handlers outlive the runtime.
fn ignore_signals() -> std::io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_io()
        .build()?;
    let _runtime_guard = runtime.enter();
    let signals = [
        SignalKind::terminate(),
        SignalKind::interrupt(),
        SignalKind::hangup(),
    ];
    signals
        .into_iter()
        .try_for_each(|kind| signal(kind).map(drop))
}

impl UnconfinedWorker {
    /// Receives the worker's settings.
    pub(crate) fn begin<T: DeserializeOwned>(role: &WorkerRole) -> anyhow::Result<(Self, T)> {
        let socket = begin(role.name())?;
        let (_, file) = channel::receive_file(&socket)?;
        let mut commands = Receiver::of_host(socket.try_clone()?);
        let settings = commands.receive()?;
        let channel = socket.as_raw_fd();
        let host = Link {
            commands,
            reports: Sender::new(socket),
        };
        Ok((
            Self {
                role: role.clone(),
                channel,
                host,
                file,
            },
            settings,
        ))
    }

    /// Drops the privileges that the role no longer needs.
    pub(crate) fn confine(self) -> anyhow::Result<Link> {
        let (calls, files) = match self.role {
            WorkerRole::Sensor(_)
            | WorkerRole::Bridge(_)
            | WorkerRole::Playback
            | WorkerRole::Reports
            | WorkerRole::Selftest(_) => (
                Calls::Reader {
                    channel: self.channel,
                },
                Files::None,
            ),
            WorkerRole::Firewall(_) | WorkerRole::Flows => (Calls::Firewall, Files::Programs),
            WorkerRole::Survey => (Calls::Survey, Files::All),
        };
        let rights = Rights {
            capabilities: self.role.kept_capabilities(),
            calls,
            files,
        };
        let confined = confinement::confine(self.role.to_string(), &rights);
        let hello: Hello = confined.map_err(|error| format!("{error:#}"));
        let mut host = self.host;
        host.reports.send(&hello)?;
        if let Err(why) = hello {
            bail!(why);
        }
        Ok(host)
    }

    /// Reports to the host why the worker cannot start.
    pub(crate) fn report_start_failure(
        mut self,
        error: impl Into<anyhow::Error>,
    ) -> anyhow::Result<()> {
        Ok(self
            .host
            .reports
            .send(&Hello::Err(format!("{:#}", error.into())))?)
    }
}
