//! Runs restic once, and ends it when the call is cancelled or makes no progress.

use std::fs::File;
use std::io::{self, Read};
use std::os::fd::OwnedFd;
use std::path::Path;
use std::process::{Child, ChildStdin};
use std::sync::mpsc::Sender;
use std::time::{Duration, Instant};

use log_format::event::Problem;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::fs::OFlags;
use rustix::process::{Pid, Signal, kill_process};

use super::Repository;
use super::failure::{Failure, Messages, TIMEOUT};
use super::location::Backend;
use super::sandbox::{self, Mounts};
use crate::problem::IoContext;
use crate::process::{Process, wait_for};

/// The longest line of output. A list of snapshots is one line, with about 2 KiB for each. This is
/// enough for the maximum number of servers, each with the maximum number of backups.
const MAX_LINE_BYTES: usize = 512 << 20;
const POLL_INTERVAL: Timespec = Timespec {
    tv_sec: 0,
    tv_nsec: 100_000_000,
};
/// How often restic's progress is measured.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// How long restic gets to remove its lock before it is killed.
const GRACE_PERIOD: Duration = Duration::from_secs(3);
/// The amount of I/O that counts as progress. Retries and locks cause less than this.
const PROGRESS_BYTES: u64 = 128 << 10;
/// The processor time that counts as progress, in ticks of 10 ms.
const PROGRESS_TICKS: u64 = 300;
/// A folder with less free space than this counts as full. The limit is above zero, since restic
/// frees some space by removing the files that it could not finish.
const FULL_BELOW_BYTES: u64 = 128 << 20;

/// One call of restic.
#[derive(Default)]
pub(super) struct Call<'a> {
    pub(super) arguments: Vec<String>,
    /// Whether the call changes the repository. Other calls take no lock, so they work on a full
    /// repository.
    pub(super) writes: bool,
    /// The folder that restic sees as [`sandbox::SERVER`].
    pub(super) folder: Option<&'a Path>,
    /// Receives restic's standard input once restic runs.
    pub(super) input: Option<Sender<ChildStdin>>,
    /// Is called with the bytes that restic has written so far. An error ends the call.
    pub(super) on_bytes_written: Option<&'a dyn Fn(u64) -> Result<(), Problem>>,
    /// Is called with each line of restic's error output.
    pub(super) on_error_line: Option<&'a dyn Fn(&str)>,
    /// For `unlock`: the host name under which restic runs, in a PID namespace of its own.
    pub(super) unlocks_as: Option<&'a str>,
}

/// A restic process, which is terminated on drop.
struct ResticProcess(Child);

/// Splits restic's standard output or error into lines.
struct Lines {
    /// `None` if the output has ended.
    pipe: Option<File>,
    unfinished: Vec<u8>,
    total_bytes: u64,
}

/// How much restic had done when it last made progress.
struct Progress {
    at: Instant,
    bytes: u64,
    ticks: u64,
}

impl Call<'_> {
    pub(super) fn reading(arguments: &[&str]) -> Self {
        Self {
            arguments: arguments.iter().map(|word| (*word).to_owned()).collect(),
            ..Self::default()
        }
    }

    pub(super) fn writing(arguments: &[&str]) -> Self {
        Self {
            writes: true,
            ..Self::reading(arguments)
        }
    }
}

impl Repository<'_> {
    /// Runs restic to its end, and passes each line of its output to `read`.
    pub(super) fn run(&self, call: &Call<'_>, read: &mut dyn FnMut(&[u8])) -> Result<(), Failure> {
        let _writer =
            (call.writes && call.unlocks_as.is_none()).then(|| self.locks.register_writer());
        let mut running = self.start(call)?;
        let mut output = Lines::of(running.0.stdout.take()).failed_to("read from restic")?;
        let mut errors = Lines::of(running.0.stderr.take()).failed_to("read from restic")?;
        let began = Instant::now();
        let mut messages = Messages::new(
            &self.location,
            call.arguments.first().map_or("", String::as_str),
        );
        let mut progress = Progress {
            at: began,
            bytes: 0,
            ticks: 0,
        };
        let mut checked_at = began;
        let mut is_released = false;
        loop {
            self.context.check_cancelled()?;
            // Check for the exit before the last read, so that no output is lost.
            let exit_status = running.0.try_wait().failed_to("wait for restic")?;
            for line in output
                .read_available(exit_status.is_some())
                .failed_to("read from restic")?
            {
                if is_released {
                    read(&line);
                } else if line == sandbox::READY {
                    let files = self
                        .location
                        .files
                        .iter()
                        .map(|(path, text)| (*path, text.as_bytes()));
                    let input =
                        sandbox::release(&mut running.0, files).failed_to("start restic")?;
                    let _send_result = call.input.as_ref().map(|sender| sender.send(input));
                    is_released = true;
                }
            }
            for line in errors
                .read_available(exit_status.is_some())
                .failed_to("read from restic")?
            {
                let line = String::from_utf8_lossy(&line);
                call.on_error_line.inspect(|on_error| on_error(&line));
                if messages.record_and_should_abort(&line, began.elapsed()) {
                    return Err(messages.failure(None, false));
                }
            }
            if let Some(status) = exit_status {
                return if status.success() && !messages.has_refused_removal() {
                    Ok(())
                } else {
                    Err(messages.failure(status.code(), call.writes && self.is_folder_full()))
                };
            }
            if checked_at.elapsed() >= CHECK_INTERVAL {
                checked_at = Instant::now();
                let written =
                    progress.measure(running.0.id(), output.total_bytes + errors.total_bytes);
                call.on_bytes_written
                    .map_or(Ok(()), |watch| watch(written))?;
                if progress.at.elapsed() >= TIMEOUT {
                    return Err(messages.stall_failure(self.is_folder_full()));
                }
            }
            wait_for_output([&output, &errors], &mut running.0);
        }
    }

    /// Whether the repository's folder is full. restic 0.14 can then hang or crash without a
    /// message.
    fn is_folder_full(&self) -> bool {
        let Backend::Folder(folder) = &self.location.backend else {
            return false;
        };
        rustix::fs::statvfs(folder)
            .is_ok_and(|disk| disk.f_bavail.saturating_mul(disk.f_frsize) < FULL_BELOW_BYTES)
    }

    fn start(&self, call: &Call<'_>) -> Result<ResticProcess, Problem> {
        let mut command = sandbox::command(&Mounts {
            root: &self.home.join(super::ROOT_FOLDER),
            program: &self.program,
            cache: &self.home.join(super::CACHE_FOLDER),
            server: call.folder,
            repository: if let Backend::Folder(folder) = &self.location.backend {
                Some(folder)
            } else {
                None
            },
            may_write_repository: call.writes,
            host_name: call.unlocks_as.unwrap_or(&self.locks.host_name),
            has_own_pids: call.unlocks_as.is_some(),
        });
        command
            .envs(self.location.environment.iter().cloned())
            .env("RESTIC_PROGRESS_FPS", "2");
        command
            .args(&call.arguments)
            .args((!call.writes).then_some("--no-lock"));
        command.spawn().map(ResticProcess).failed_to("start restic")
    }
}

fn wait_for_output(outputs: [&Lines; 2], child: &mut Child) {
    let pipes = outputs.iter().filter_map(|lines| lines.pipe.as_ref());
    let mut poll_fds: Vec<_> = pipes.map(|pipe| PollFd::new(pipe, PollFlags::IN)).collect();
    if poll_fds.is_empty() {
        wait_for(CHECK_INTERVAL, || !matches!(child.try_wait(), Ok(None)));
    } else {
        // An interrupted poll only leads to another pass of the caller's loop.
        let _ = poll(&mut poll_fds, Some(&POLL_INTERVAL));
    }
}

impl Lines {
    fn of(pipe: Option<impl Into<OwnedFd>>) -> io::Result<Self> {
        let pipe = File::from(pipe.ok_or(io::ErrorKind::BrokenPipe)?.into());
        rustix::fs::fcntl_setfl(&pipe, OFlags::NONBLOCK)?;
        Ok(Self {
            pipe: Some(pipe),
            unfinished: Vec::new(),
            total_bytes: 0,
        })
    }

    /// Returns the lines that have arrived. Once restic has exited, the last one needs no line
    /// break.
    fn read_available(&mut self, has_ended: bool) -> io::Result<Vec<Vec<u8>>> {
        let mut received = Vec::new();
        match self
            .pipe
            .as_ref()
            .map(|pipe| pipe.take(MAX_LINE_BYTES as u64).read_to_end(&mut received))
        {
            Some(Err(error)) if error.kind() != io::ErrorKind::WouldBlock => return Err(error),
            Some(Ok(_)) => self.pipe = None,
            Some(Err(_)) | None => {}
        }
        self.total_bytes += received.len() as u64;
        let mut lines = Vec::new();
        for chunk in received.split_inclusive(|byte| *byte == b'\n') {
            self.unfinished
                .extend(chunk.strip_suffix(b"\n").unwrap_or(chunk));
            if self.unfinished.len() >= MAX_LINE_BYTES {
                return Err(io::Error::other(
                    "a line of its output is longer than 512 MiB",
                ));
            }
            if chunk.ends_with(b"\n") {
                lines.push(std::mem::take(&mut self.unfinished));
            }
        }
        if has_ended && !self.unfinished.is_empty() {
            lines.push(std::mem::take(&mut self.unfinished));
        }
        Ok(lines)
    }
}

impl Progress {
    /// Records whether the process has made progress, and returns the bytes that it has written. It
    /// uses the kernel's counters, which unlike restic's reports work for every command and
    /// version.
    fn measure(&mut self, process: u32, printed_bytes: u64) -> u64 {
        let Some(process) = Process::open(process) else {
            return 0;
        };
        let counters = process.read("io").unwrap_or_default();
        let counter = |name: &str| {
            counters
                .lines()
                .find_map(|line| line.strip_prefix(name)?.trim().parse::<u64>().ok())
                .unwrap_or(0)
        };
        let written = counter("wchar:").saturating_sub(printed_bytes);
        let bytes = counter("rchar:") + written;
        let ticks = process.stat().map_or(0, |stat| stat.cpu_ticks);
        if bytes >= self.bytes + PROGRESS_BYTES || ticks >= self.ticks + PROGRESS_TICKS {
            *self = Self {
                at: Instant::now(),
                bytes,
                ticks,
            };
        }
        written
    }
}

impl Drop for ResticProcess {
    fn drop(&mut self) {
        if matches!(self.0.try_wait(), Ok(None)) {
            let _ = kill_process(Pid::from_child(&self.0), Signal::INT);
            wait_for(GRACE_PERIOD, || !matches!(self.0.try_wait(), Ok(None)));
        }
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}
