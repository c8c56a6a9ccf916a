//! Runs a command inside a running container, through `lxc-attach`.
//!
//! ```text
//! sh ─> setsid ─> env ─> nsenter ─> lxc-attach     one process, which has the host's root
//!                                   └─ command     in the container, with all its confinement
//! ```
//! `lxc-attach` needs the mounts and the network of the container's monitor, since it reads the
//! configuration in /run/vps and talks to the monitor over an abstract socket. The command's words
//! and variables are only arguments here, so they cannot change how the host's programs behave.

use std::fs::{self, File};
use std::io::{self, Read};
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::os::unix::fs::fchown;
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::{Child, Command};
use std::sync::LazyLock;
use std::time::Duration;

use log_format::event::Problem;
use rustix::fs::{MemfdFlags, OFlags, memfd_create};
use rustix::process::{Pid, PidfdFlags, pidfd_open};

use super::Container;
use super::hang_up::{self, OWNER_VARIABLE};
use super::invocation::Invocation;
use crate::engine::{FIRST_ID, ServerDir};
use crate::problem::{IoContext, failed, quoted};
use crate::process::Process;
use crate::volume::files::GuestFiles;
use crate::{program, records};

/// The maximum number of bytes that are read of the log of `lxc-attach`.
const MAX_LOG_BYTES: u64 = 16 << 10;

/// A container whose first process runs.
pub(crate) struct RunningContainer {
    container: Container,
    init: Process,
}

/// The standard input, output and error of a command.
pub(crate) enum Streams<'a> {
    Pipes([OwnedFd; 3]),
    /// The slave of a pseudo-terminal. `lxc-attach` keeps the slave, and relays between it and a
    /// second terminal, which the command gets.
    Terminal(BorrowedFd<'a>),
}

/// A command in a container. Dropping it before [`Self::wait_for_exit`] kills the command's
/// processes.
pub(crate) struct Attached {
    lxc_attach: Child,
    pidfd: OwnedFd,
    log: File,
    program: String,
    /// Kept open, since `nsenter` opens the monitor's namespaces through this handle.
    container: Container,
    is_reaped: bool,
}

/// How a command has ended.
pub(crate) struct CommandExit {
    /// The exit code as a shell reports it: 128 plus the number of a fatal signal.
    pub(crate) code: u8,
    /// Why the program could not be started, if it could not.
    pub(crate) error_message: Option<String>,
}

impl RunningContainer {
    /// Finds a running container. Fails while LXC sets the container up, also after a reboot from
    /// inside: until then, the root folder of the first process is still the host's.
    pub(crate) fn find(server_dir: &ServerDir) -> Result<Option<Self>, Problem> {
        let Some(container) = Container::find(server_dir) else {
            return Ok(None);
        };
        let init = container
            .init_process()
            .filter(|init| init.stat().is_some_and(|stat| stat.has_called_exec));
        let init = init
            .ok_or_else(|| failed("the server is starting or stopping; try again in a moment"))?;
        Ok(Some(Self { container, init }))
    }

    /// The files as the container sees them, with its own mounts.
    pub(crate) fn files(&self) -> Result<GuestFiles, Problem> {
        GuestFiles::open(
            &self.init.path("root/."),
            &self.container.monitor.path("root/run/rootfs"),
        )
    }

    pub(crate) fn attach(
        self,
        invocation: &Invocation,
        streams: Streams<'_>,
    ) -> Result<Attached, Problem> {
        let log = File::from(
            memfd_create("attach", MemfdFlags::CLOEXEC).failed_to("make a log for LXC")?,
        );
        let Self { container, .. } = self;
        let mut command = shell_without_inherited_state();
        command
            .env_clear()
            .env("PATH", program::search_path())
            .env(OWNER_VARIABLE, &container.server_dir.name);
        command.args(program::without_oom_protection());
        // `setsid` keeps the command away from any terminal that the service has.
        command.arg("setsid");
        let [input, output, errors] = match streams {
            Streams::Pipes(pipes) => pipes,
            Streams::Terminal(slave) => {
                command.arg("--ctty");
                let copy = || slave.try_clone_to_owned().failed_to("prepare the terminal");
                [copy()?, copy()?, copy()?]
            }
        };
        // A service that was started in the background or by `nohup` ignores Ctrl-C or SIGHUP, and
        // the command would inherit that.
        command.args(["env", "--default-signal"]);
        command.args([
            "nsenter".to_owned(),
            format!(
                "--mount={}",
                path_for_child(&container.monitor.path("ns/mnt"))
            ),
            format!(
                "--net={}",
                path_for_child(&container.monitor.path("ns/net"))
            ),
        ]);
        command.args([
            "lxc-attach",
            "--lxcpath=/run/vps",
            "--clear-env",
            "--quiet",
            "--logpriority=ERROR",
        ]);
        command.args([
            format!("--logfile={}", path_for_child(&records::path_of(&log))),
            format!("--name={}", container.server_dir.name),
            format!("--uid={}", invocation.uid),
            format!("--gid={}", invocation.gid),
        ]);
        command.args(
            invocation
                .variables
                .iter()
                .map(|variable| format!("--set-var={variable}")),
        );
        command
            .arg("--")
            .args(&invocation.words)
            .stdin(input)
            .stdout(output)
            .stderr(errors);
        let mut lxc_attach = command.spawn().failed_to("start lxc-attach")?;
        let pidfd =
            pidfd_open(Pid::from_child(&lxc_attach), PidfdFlags::empty()).inspect_err(|_| {
                // Fails only if `lxc-attach` has exited already.
                let _ = lxc_attach.kill().and_then(|()| lxc_attach.wait());
            });
        let pidfd = pidfd.failed_to("watch lxc-attach")?;
        let program = invocation.words.first().cloned();
        Ok(Attached {
            lxc_attach,
            pidfd,
            log,
            program: program.unwrap_or_default(),
            container,
            is_reaped: false,
        })
    }
}

/// Makes a pipe for a command, and returns its reading and its writing end. The pipe belongs to the
/// command's user, so that the command can open it again as `/dev/stdout`.
pub(crate) fn pipe_for_user(invocation: &Invocation) -> io::Result<(OwnedFd, OwnedFd)> {
    let (reader, writer) = io::pipe()?;
    fchown(
        &reader,
        Some(FIRST_ID + invocation.final_uid),
        Some(FIRST_ID),
    )?;
    Ok((reader.into(), writer.into()))
}

/// Builds a shell command that runs its remaining arguments with the usual umask instead of the
/// service's 077. It closes the service's inherited descriptors, so that the guest gets none.
fn shell_without_inherited_state() -> Command {
    static INHERITED: LazyLock<Vec<u32>> = LazyLock::new(inherited_descriptors);
    let close_redirections: String = INHERITED
        .iter()
        .map(|number| format!(" {number}>&-"))
        .collect();
    // `sh` starts faster, but cannot close a descriptor above 9.
    let mut command = Command::new(if INHERITED.is_empty() {
        "/bin/sh"
    } else {
        "/bin/bash"
    });
    command.args([
        "-c",
        &format!(r#"umask 022; exec{close_redirections}; exec "$@""#),
        "sh",
    ]);
    command
}

/// The descriptors above 2 that stay open when the service starts a program.
fn inherited_descriptors() -> Vec<u32> {
    let inherited = |entry: fs::DirEntry| {
        let number = entry.file_name().to_str()?.parse().ok()?;
        let info = fs::read_to_string(entry.path()).ok()?;
        let flags = info
            .lines()
            .find_map(|line| u32::from_str_radix(line.strip_prefix("flags:")?.trim(), 8).ok())?;
        (number > 2 && flags & OFlags::CLOEXEC.bits() == 0).then_some(number)
    };
    fs::read_dir("/proc/self/fdinfo")
        .into_iter()
        .flatten()
        .flatten()
        .filter_map(inherited)
        .collect()
}

/// Turns a path below `/proc/self` into one that another process can open.
fn path_for_child(path: &Path) -> String {
    path.to_string_lossy()
        .replacen("self", &std::process::id().to_string(), 1)
}

impl Attached {
    /// A descriptor that becomes readable when `lxc-attach` has ended.
    pub(crate) fn exit_descriptor(&self) -> BorrowedFd<'_> {
        self.pidfd.as_fd()
    }

    /// A descriptor that becomes readable when the command has ended; `None` until it has started.
    pub(crate) fn command_exit_descriptor(&self) -> Option<OwnedFd> {
        let children = Process::open(self.lxc_attach.id())?.children();
        let command = children
            .into_iter()
            .find(|child| child.namespace_pids().len() > 1)?;
        pidfd_open(
            Pid::from_raw(command.id().try_into().ok()?)?,
            PidfdFlags::empty(),
        )
        .ok()
    }

    /// Makes `lxc-attach` close the terminal. It would otherwise relay until all processes close
    /// it.
    pub(crate) fn close_terminal(&self) {
        // Fails only if `lxc-attach` has exited already.
        let _ = rustix::process::pidfd_send_signal(&self.pidfd, rustix::process::Signal::TERM);
    }

    /// Waits for the command to exit. Processes that it has left behind keep running.
    pub(crate) fn wait_for_exit(mut self) -> Result<CommandExit, Problem> {
        let status = self.lxc_attach.wait().failed_to("wait for lxc-attach")?;
        self.is_reaped = true;
        let code = status.code().or(status.signal().map(|signal| 128 + signal));
        let code = code
            .and_then(|code| u8::try_from(code).ok())
            .unwrap_or(u8::MAX);
        let log = self.read_log().unwrap_or_default();
        // A line is `lxc-attach NAME TIME ERROR part - source - message`.
        let mut messages = log.lines().filter_map(|line| line.splitn(3, " - ").nth(2));
        if let Some((reason, _)) = messages
            .clone()
            .find_map(|message| message.split_once(" - Failed to exec"))
        {
            let program = quoted(&self.program);
            let error_message = if code == 127 {
                format!("the server has no program {program}")
            } else {
                format!("the server cannot run {program}: {reason}")
            };
            return Ok(CommandExit {
                code: if code == 127 { code } else { 126 },
                error_message: Some(error_message),
            });
        }
        match messages.next() {
            // `lxc-attach` ends with one of these codes after a failure of its own.
            Some(cause) if matches!(code, 1 | 255) => {
                Err(failed(format!("LXC cannot enter the container: {cause}")))
            }
            Some(_) | None => Ok(CommandExit {
                code,
                error_message: None,
            }),
        }
    }

    /// Sends the command's processes `SIGHUP`, and kills those that are left after `grace`.
    pub(crate) fn hang_up(&mut self, grace: Duration) {
        if std::mem::replace(&mut self.is_reaped, true) {
            return;
        }
        if let Some(lxc_attach) = Process::open(self.lxc_attach.id()) {
            hang_up::end_command(&self.container.server_dir, &lxc_attach, grace);
        }
        // Fails only if `lxc-attach` has exited already.
        let _ = self.lxc_attach.kill().and_then(|()| self.lxc_attach.wait());
    }

    fn read_log(&self) -> io::Result<String> {
        let mut bytes = Vec::new();
        (&self.log).take(MAX_LOG_BYTES).read_to_end(&mut bytes)?;
        Ok(String::from_utf8_lossy(&bytes).into_owned())
    }
}

impl Drop for Attached {
    fn drop(&mut self) {
        self.hang_up(Duration::ZERO);
    }
}
