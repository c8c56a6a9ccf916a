//! Runs the hooks of containers. The snapshot hook runs twice: with the argument `before`, and then
//! with `after`.

use std::fs::{self, File};
use std::io::Read;
use std::time::{Duration, Instant};

use engine_protocol::session::Exec;
use log_format::event::Problem;
use rustix::event::{PollFd, PollFlags, Timespec, poll};

use super::Service;
use crate::context::CallContext;
use crate::engine::ServerDir;
use crate::lxc::attach::{self, RunningContainer, Streams};
use crate::lxc::invocation::Invocation;
use crate::problem::{IoContext, failed};
use crate::volume::launch::Launch;
use crate::{console, records};

const HOOK: Hook = Hook {
    name: "snapshot hook",
    path: "/etc/palisade/snapshot-hook",
};
/// The marker in a server's folder that exists from the start of the hook's `before` run until an
/// `after` run has succeeded. The file is empty unless a run has failed.
const HOOK_STARTED_MARKER: &str = "snapshot-hook-started";
/// How long one run of a hook may take.
const DEFAULT_LIMIT_SECONDS: u32 = 30;
/// The file in the service's folder in which root can set another limit, as a number of seconds.
const LIMIT_FILE: &str = "snapshot-hook-seconds";
/// How many bytes from the end of a failed hook's output are added to the server's output.
const KEPT_BYTES: usize = 4_096;
/// The maximum number of bytes that are read from a hook's output at once.
const CHUNK_BYTES: u64 = 1 << 20;
/// How often a running hook is checked for a cancelled request and for its time limit.
const CHECK_INTERVAL: Timespec = Timespec {
    tv_sec: 0,
    tv_nsec: 100_000_000,
};

/// A hook: an optional program in a container that the service runs.
#[derive(Clone, Copy)]
pub(super) struct Hook {
    pub(super) name: &'static str,
    pub(super) path: &'static str,
}

impl Hook {
    /// The running container, if it has this hook.
    pub(super) fn find_container(self, server_dir: &ServerDir) -> Option<RunningContainer> {
        let container = RunningContainer::find(server_dir).ok()??;
        container
            .files()
            .ok()?
            .is_program(self.path)
            .then_some(container)
    }
}

/// The pipe for a hook's standard output and error, and the last bytes that were read from it.
pub(super) struct HookOutput {
    pipe: File,
    tail: Vec<u8>,
}

impl Service {
    /// Calls `take_snapshot` between the two runs of the hook, if the server runs and has a hook.
    /// The caller holds the lock of the server's volume.
    pub(super) fn with_snapshot_hook(
        &self,
        server_dir: &ServerDir,
        context: &CallContext,
        take_snapshot: impl FnOnce() -> Result<(), Problem>,
    ) -> Result<(), Problem> {
        let Some(container) = container_with_hook(server_dir) else {
            return take_snapshot();
        };
        File::options()
            .create(true)
            .append(true)
            .open(server_dir.folder.join(HOOK_STARTED_MARKER))
            .failed_to("record the start of the snapshot hook")?;
        // The pipe stays open until `after` has run, since a background process may write to it.
        let before = self.run_hook(server_dir, container, HOOK, &["before".to_owned()], context);
        let snapshot_result = before
            .as_ref()
            .map_err(Problem::clone)
            .and_then(|_| take_snapshot());
        let after = self.run_pending_after_hook(server_dir);
        snapshot_result.and(after)
    }

    /// Runs the hook with `after`, if a run with `before` was started. This cannot be cancelled.
    pub(super) fn run_pending_after_hook(&self, server_dir: &ServerDir) -> Result<(), Problem> {
        if !is_after_hook_pending(server_dir) {
            return Ok(());
        }
        let run = |container| {
            self.run_hook(
                server_dir,
                container,
                HOOK,
                &["after".to_owned()],
                &CallContext::default(),
            )
        };
        let hook_result = container_with_hook(server_dir).map(run).transpose();
        let marker = server_dir.folder.join(HOOK_STARTED_MARKER);
        let marker_result = if hook_result.is_ok() {
            records::remove(&marker)
        } else {
            fs::write(marker, "failed")
        };
        hook_result.and(marker_result.failed_to("record the end of the snapshot hook"))
    }

    pub(super) fn run_hook(
        &self,
        server_dir: &ServerDir,
        container: RunningContainer,
        Hook { name, path }: Hook,
        arguments: &[String],
        context: &CallContext,
    ) -> Result<HookOutput, Problem> {
        let limit_seconds = records::read(&self.server_dirs.directory.join(LIMIT_FILE))?
            .unwrap_or(DEFAULT_LIMIT_SECONDS);
        let exec = Exec {
            command: [&[path.to_owned()], arguments].concat(),
            ..Exec::default()
        };
        let command_line = format!("{path} {}", arguments.first().map_or("", String::as_str));
        let invocation = Invocation::new(
            &exec,
            &Launch::read(&server_dir.folder)?,
            &container.files()?,
        )?;
        let (mut output, streams) = HookOutput::new(&invocation).failed_to("make a pipe")?;
        let hook = container.attach(&invocation, streams)?;
        let start = Instant::now();
        let failure = |what: String, output: &HookOutput| {
            failed(format!(
                "the {name} `{command_line}` {what}{}",
                output.append_to_console(server_dir, &command_line)
            ))
        };
        // An early return drops `hook`, which kills its processes.
        let mut is_open = true;
        loop {
            let mut entries = vec![PollFd::from_borrowed_fd(
                hook.exit_descriptor(),
                PollFlags::IN,
            )];
            if is_open {
                entries.push(PollFd::new(&output.pipe, PollFlags::IN));
            }
            // The checks below run, whatever has ended the wait.
            let _ = poll(&mut entries, Some(&CHECK_INTERVAL));
            let has_ended = entries
                .first()
                .is_some_and(|entry| !entry.revents().is_empty());
            is_open = output.read();
            if has_ended {
                break;
            }
            context.check_cancelled()?;
            if start.elapsed() >= Duration::from_secs(limit_seconds.into()) {
                return Err(failure(
                    format!("did not end within {limit_seconds} s, and was killed"),
                    &output,
                ));
            }
        }
        let exit = hook
            .wait_for_exit()
            .map_err(|problem| failure(format!("did not start: {}", problem.detail), &output))?;
        match (exit.code, exit.error_message) {
            (0, _) => Ok(output),
            (_, Some(_)) => Err(failure(
                "cannot be run; check its first line, such as #!/bin/sh".to_owned(),
                &output,
            )),
            (code, None) => Err(failure(format!("ended with code {code}"), &output)),
        }
    }
}

/// Whether the hook was started with `before`, and has not yet succeeded with `after`.
pub(super) fn is_after_hook_pending(server_dir: &ServerDir) -> bool {
    server_dir.folder.join(HOOK_STARTED_MARKER).exists()
}

pub(super) fn has_hook_failed(server_dir: &ServerDir) -> bool {
    fs::metadata(server_dir.folder.join(HOOK_STARTED_MARKER)).is_ok_and(|marker| marker.len() != 0)
}

pub(super) fn container_with_hook(server_dir: &ServerDir) -> Option<RunningContainer> {
    HOOK.find_container(server_dir)
}

impl HookOutput {
    /// Makes the pipe, and also returns the hook's streams: an empty input, and that pipe for both
    /// outputs.
    fn new(invocation: &Invocation) -> std::io::Result<(Self, Streams<'static>)> {
        let (empty_input, _) = attach::pipe_for_user(invocation)?;
        let (reader, writer) = attach::pipe_for_user(invocation)?;
        rustix::io::ioctl_fionbio(&reader, true)?;
        let streams = Streams::Pipes([empty_input, writer.try_clone()?, writer]);
        Ok((
            Self {
                pipe: reader.into(),
                tail: Vec::new(),
            },
            streams,
        ))
    }

    /// Reads what is in the pipe, and returns whether more can come.
    fn read(&mut self) -> bool {
        let result = (&self.pipe).take(CHUNK_BYTES).read_to_end(&mut self.tail);
        self.tail
            .drain(..self.tail.len().saturating_sub(KEPT_BYTES));
        !matches!(result, Ok(0))
    }

    /// Appends the hook's output to its server's console log, and returns a phrase for the error
    /// message that says so. The output may contain passwords, so only users who may enter the
    /// server can read it.
    fn append_to_console(&self, server_dir: &ServerDir, command_line: &str) -> &'static str {
        let text = String::from_utf8_lossy(&self.tail);
        let lines = format!(
            "\n--- `{command_line}` has failed, and printed: ---\n{}\n",
            text.trim_end()
        );
        let is_kept = !text.trim().is_empty()
            && console::append(&server_dir.folder, lines.as_bytes()).is_ok();
        if is_kept {
            "; `palisade server logs` shows what it has printed"
        } else {
            ""
        }
    }
}
