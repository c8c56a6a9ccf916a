//! Inspects and signals processes that are not children of the service, through /proc.

use std::fs::{self, File};
use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use log_format::event::Problem;
use rustix::process::{Pid, PidfdFlags, Signal, pidfd_open, pidfd_send_signal};
use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};
use rustix::time::{ClockId, clock_gettime};

use crate::context::CallContext;
use crate::problem::{IoContext, failed};
use crate::{program, records};

/// The pause between two checks of a condition that has to be polled.
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// The milliseconds in one clock tick of /proc, on every supported architecture.
pub(crate) const TICK_MILLIS: u64 = 10;
/// The maximum number of a server's processes that one check of its threads visits.
const MAX_DESCENDANTS: usize = 1_024;
/// The flag `PF_FORKNOEXEC` in `/proc/PID/stat`.
const FORKED_WITHOUT_EXEC: u32 = 0x40;

/// A handle to one process. It holds the process's folder in /proc open, so it never refers to a
/// later process with the same PID.
pub(crate) struct Process {
    id: u32,
    folder: File,
}

/// The fields of `/proc/PID/stat` that the service uses.
pub(crate) struct Stat {
    pub(crate) name: String,
    is_dead: bool,
    is_active: bool,
    pub(crate) parent: u32,
    pub(crate) session: u32,
    /// Whether the process has started a program since it was forked.
    pub(crate) has_called_exec: bool,
    pub(crate) cpu_ticks: u64,
    pub(crate) started_ticks: u64,
}

impl Process {
    pub(crate) fn open(id: u32) -> Option<Self> {
        Some(Self {
            id,
            folder: File::open(format!("/proc/{id}")).ok()?,
        })
    }

    /// The running process that a PID file names, if `is_owner` accepts its user and it has `name`
    /// in its command line. These checks are needed since the file may predate the last boot.
    pub(crate) fn from_pid_file(
        path: &Path,
        name: &str,
        is_owner: impl FnOnce(u32) -> bool,
    ) -> Option<Self> {
        let process = Self::open(fs::read_to_string(path).ok()?.trim().parse().ok()?)?;
        let owner = process
            .status_field("Uid")?
            .split_whitespace()
            .next()?
            .parse()
            .ok()?;
        (is_owner(owner) && process.read("cmdline")?.contains(name)).then_some(process)
    }

    pub(crate) const fn id(&self) -> u32 {
        self.id
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        records::path_of(&self.folder).join(name)
    }

    pub(crate) fn read(&self, name: &str) -> Option<String> {
        Some(String::from_utf8_lossy(&fs::read(self.path(name)).ok()?).into_owned())
    }

    /// The value of the line `key` in `/proc/PID/status`.
    pub(crate) fn status_field(&self, key: &str) -> Option<String> {
        let status = self.read("status")?;
        status
            .lines()
            .find_map(|line| Some(line.strip_prefix(key)?.strip_prefix(':')?.trim().to_owned()))
    }

    /// The process's PID in each PID namespace, from the service's namespace down to its own.
    pub(crate) fn namespace_pids(&self) -> Vec<u32> {
        self.status_field("NSpid")
            .unwrap_or_default()
            .split_whitespace()
            .filter_map(|id| id.parse().ok())
            .collect()
    }

    pub(crate) fn resident_bytes(&self) -> Option<u64> {
        Some(
            self.status_field("VmRSS")?
                .strip_suffix(" kB")?
                .parse::<u64>()
                .ok()?
                << 10,
        )
    }

    pub(crate) fn stat(&self) -> Option<Stat> {
        Stat::read(&self.path("stat"))
    }

    pub(crate) fn has_ended(&self) -> bool {
        // The main thread is already a zombie while other threads still close their files.
        self.stat().is_none_or(|stat| {
            stat.is_dead
                && self
                    .status_field("Threads")
                    .is_none_or(|count| count == "1")
        })
    }

    /// A descriptor that becomes readable when the process ends; `None` if it has ended.
    pub(crate) fn pidfd(&self) -> Option<OwnedFd> {
        let pidfd = pidfd_open(
            Pid::from_raw(self.id.try_into().ok()?)?,
            PidfdFlags::empty(),
        )
        .ok()?;
        // Check after opening the pidfd: if the process had ended, the PID may have belonged to a
        // later one.
        (!self.has_ended()).then_some(pidfd)
    }

    /// When the process started, by the boot clock.
    pub(crate) fn started(&self) -> Option<Duration> {
        Some(Duration::from_millis(
            self.stat()?.started_ticks * TICK_MILLIS,
        ))
    }

    pub(crate) fn age(&self) -> Option<Duration> {
        Some(since_boot().saturating_sub(self.started()?))
    }

    pub(crate) fn children(&self) -> Vec<Self> {
        let open = |id: &str| Self::open(id.parse().ok()?);
        let is_child = |child: &Self| child.stat().is_some_and(|stat| stat.parent == self.id);
        if let Some(listed) = self.read(&format!("task/{}/children", self.id)) {
            return listed
                .split_whitespace()
                .filter_map(open)
                .filter(is_child)
                .collect();
        }
        // Not every kernel has the `children` file, so fall back to scanning all processes.
        let mut children = Vec::new();
        for entry in fs::read_dir("/proc").into_iter().flatten().flatten() {
            if self.has_ended() {
                break;
            }
            children.extend(entry.file_name().to_str().and_then(open).filter(is_child));
        }
        children
    }

    /// Whether a thread of the process or of a descendant runs, or waits for a processor or a disk.
    pub(crate) fn is_any_thread_active(&self) -> bool {
        let mut unvisited = self.children();
        let mut is_active = self.has_active_thread();
        for _ in 0..MAX_DESCENDANTS {
            if is_active {
                break;
            }
            let Some(process) = unvisited.pop() else {
                break;
            };
            is_active = process.has_active_thread();
            unvisited.extend(process.children());
        }
        is_active
    }

    fn has_active_thread(&self) -> bool {
        let threads = fs::read_dir(self.path("task"))
            .into_iter()
            .flatten()
            .flatten();
        let mut stats = threads.filter_map(|thread| Stat::read(&thread.path().join("stat")));
        stats.any(|stat| stat.is_active)
    }

    /// Sends a signal. Does nothing if the process has exited.
    pub(crate) fn signal(&self, number: i32) {
        if let Some(signal) = Signal::from_named_raw(number) {
            // Fails if the process has exited.
            let _ = pidfd_send_signal(&self.folder, signal);
        } else if !self.has_ended() {
            // rustix has no safe way to send a real-time signal, which systemd needs to halt.
            let script = format!("kill -{number} {}", self.id);
            // Fails if the process has exited.
            let _ = program::run(
                program::command("sh").args(["-c", &script]),
                &CallContext::default(),
            );
        }
    }

    pub(crate) fn kill(&self) {
        self.signal(Signal::KILL.as_raw());
    }

    /// Opens the process's network namespace.
    pub(crate) fn open_network_namespace(&self) -> io::Result<File> {
        File::open(self.path("ns/net"))
    }

    /// Runs `work` in the process's network namespace. Sockets that it opens stay in that
    /// namespace.
    pub(crate) fn in_network<T: Send>(
        &self,
        work: impl FnOnce() -> Result<T, Problem> + Send,
    ) -> Result<T, Problem> {
        let enter = || -> io::Result<()> {
            Ok(move_into_link_name_space(
                self.open_network_namespace()?.as_fd(),
                Some(LinkNameSpaceType::Network),
            )?)
        };
        let enter_and_work = || {
            enter()
                .failed_to("enter the server's network")
                .and_then(|()| work())
        };
        thread::scope(|scope| scope.spawn(enter_and_work).join())
            .unwrap_or_else(|_| Err(failed("a thread failed")))
    }
}

impl Stat {
    pub(crate) fn of(id: u32) -> Option<Self> {
        Self::read(Path::new(&format!("/proc/{id}/stat")))
    }

    fn read(file: &Path) -> Option<Self> {
        let stat = plumbing::proc::stat(file)?;
        Some(Self {
            name: stat.comm,
            is_dead: matches!(stat.state, 'Z' | 'X'),
            is_active: matches!(stat.state, 'R' | 'D'),
            parent: stat.ppid.try_into().ok()?,
            session: stat.session.try_into().ok()?,
            has_called_exec: stat.flags & FORKED_WITHOUT_EXEC == 0,
            cpu_ticks: stat.utime + stat.stime,
            started_ticks: stat.starttime,
        })
    }
}

/// The time since boot. This clock cannot be set, and keeps running during a suspend.
pub fn since_boot() -> Duration {
    Duration::try_from(clock_gettime(ClockId::Boottime)).unwrap_or_default()
}

/// The kernel's id of this boot; empty if it cannot be read.
pub fn boot_id() -> String {
    std::fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default()
}

pub(crate) fn millis(duration: Duration) -> u64 {
    duration.as_millis().try_into().unwrap_or(u64::MAX)
}

/// Polls a condition, and returns whether it became true within `limit`.
pub(crate) fn wait_for(limit: Duration, mut is_reached: impl FnMut() -> bool) -> bool {
    let start = Instant::now();
    while !is_reached() {
        if start.elapsed() >= limit {
            return false;
        }
        thread::sleep(POLL_INTERVAL);
    }
    true
}
