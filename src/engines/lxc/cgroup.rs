//! A container's cgroups, of version 1 or 2: freezing, processor time, memory and processes.

use std::cmp::Reverse;
use std::fs::{self, File};
use std::io::Read;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

use log_format::event::{Cpus, Problem};

use crate::background;
use crate::cgroups::{find_controller, set_if_present};
use crate::engine::Load;
use crate::problem::{IoContext, failed};
use crate::process::{Process, Stat, TICK_MILLIS, millis, wait_for};

/// The longest time that a container stays frozen; a longer freeze would drop phone calls.
const MAX_FREEZE_TIME: Duration = Duration::from_secs(10);
/// The time over which the use of the processor is measured.
const CPU_SAMPLE_TIME: Duration = Duration::from_millis(250);
const TOP_PROCESSES: usize = 5;
/// The maximum number of cgroups that one sample reads, since a container can create any number of
/// them.
const MAX_CGROUPS: usize = 1_024;
const MAX_PROCESSES: usize = 16_384;

pub(super) struct Cgroups<'a> {
    /// The container's LXC monitor process. The cgroups are reached through its mounts.
    monitor: &'a Process,
    /// The contents of `/proc/PID/cgroup` of the container's init process.
    membership: String,
    /// The index of the container's PID namespace in the `NSpid` line of `/proc/PID/status`.
    pid_namespace_depth: usize,
}

struct Freezer {
    control_file: PathBuf,
    frozen: &'static str,
    thawed: &'static str,
    /// A file, and the text that it contains once every process is frozen.
    frozen_state: (PathBuf, &'static str),
}

/// The cgroup file and the value that limit CPU time. Both cgroup versions count microseconds per
/// period of 100 ms.
pub(super) fn cpu_limit(cpus: Option<Cpus>, is_v1: bool) -> (&'static str, String) {
    let (file, unlimited) = if is_v1 {
        ("cpu.cfs_quota_us", "-1")
    } else {
        ("cpu.max", "max")
    };
    (
        file,
        cpus.map_or(unlimited.to_owned(), |Cpus(hundredths)| {
            (u64::from(hundredths) * 1_000).to_string()
        }),
    )
}

/// Limits the CPU time of a container's monitor; `None` if the monitor has no cgroup of its own.
pub(super) fn limit_monitor(monitor: &Process, cpus: Option<Cpus>) -> Option<std::io::Result<()>> {
    let membership = monitor.read("cgroup")?;
    let (hierarchy, path) =
        find_controller(&membership, "cpu").or_else(|| find_controller(&membership, ""))?;
    let path = path
        .strip_prefix('/')
        .filter(|path| path.contains("lxc.monitor.palisade-"))?;
    let (file, value) = cpu_limit(cpus, !hierarchy.is_empty());
    Some(fs::write(
        monitor
            .path("root/sys/fs/cgroup")
            .join(hierarchy)
            .join(path)
            .join(file),
        value,
    ))
}

/// Whether one of a container's [`Cgroups::freezer_files`] says that it is frozen.
pub(crate) fn is_frozen(files: &[PathBuf]) -> bool {
    files.iter().any(|file| {
        let mut text = [0; 64];
        // Fails only if the container has ended.
        let _ = File::open(file).and_then(|mut file| file.read(&mut text));
        text.starts_with(b"FROZEN") || text.windows(8).any(|window| window == b"frozen 1")
    })
}

impl<'a> Cgroups<'a> {
    pub(super) fn of(monitor: &'a Process, init: &Process) -> Option<Self> {
        Some(Self {
            monitor,
            membership: init.read("cgroup")?,
            pid_namespace_depth: init.namespace_pids().len().checked_sub(1)?,
        })
    }

    /// The folder of the container's topmost cgroup. systemd moves itself into a cgroup below it.
    pub(super) fn folder(&self, controller: &str) -> Option<PathBuf> {
        let (hierarchy, path) = find_controller(&self.membership, controller)?;
        let start = path.find("/lxc.payload.palisade-")?;
        let end = path
            .get(start + 1..)?
            .find('/')
            .map_or(path.len(), |length| start + 1 + length);
        let root = self.monitor.path("root/sys/fs/cgroup");
        let is_beside_v1 = hierarchy.is_empty() && !root.join("cgroup.procs").exists();
        Some(
            root.join(if is_beside_v1 { "unified" } else { hierarchy })
                .join(path.get(1..end)?),
        )
    }

    fn freezer(&self) -> Option<Freezer> {
        if let Some(folder) = self.folder("") {
            let switch = folder.join("cgroup.freeze");
            let frozen_state = (folder.join("cgroup.events"), "frozen 1");
            return Some(Freezer {
                control_file: switch,
                frozen: "1",
                thawed: "0",
                frozen_state,
            });
        }
        let switch = self.folder("freezer")?.join("freezer.state");
        Some(Freezer {
            frozen_state: (switch.clone(), "FROZEN"),
            control_file: switch,
            frozen: "FROZEN",
            thawed: "THAWED",
        })
    }

    /// The files that show a freeze in cgroup v1 and v2. The paths are valid while the monitor
    /// runs.
    pub(super) fn freezer_files(&self) -> Vec<PathBuf> {
        let monitor = Path::new("/proc").join(self.monitor.id().to_string());
        let path = |(controller, file)| {
            Some(
                monitor
                    .join(
                        self.folder(controller)?
                            .strip_prefix(self.monitor.path(""))
                            .ok()?,
                    )
                    .join(file),
            )
        };
        [("", "cgroup.events"), ("freezer", "freezer.state")]
            .into_iter()
            .filter_map(path)
            .collect()
    }

    /// Runs `work` while the container is frozen. The container is thawed after ten seconds at
    /// most.
    pub(super) fn while_frozen(
        &self,
        work: impl FnOnce() -> Result<(), Problem>,
    ) -> Result<(), Problem> {
        let open_switch = |freezer: Freezer| {
            Some((
                File::options()
                    .write(true)
                    .open(&freezer.control_file)
                    .ok()?,
                freezer,
            ))
        };
        let Some((switch, freezer)) = self.freezer().and_then(open_switch) else {
            tracing::warn!("a container has no freezer; its snapshot is crash-consistent");
            return work();
        };
        // This shell thaws the container when its stdin closes, so also if the service is killed.
        let mut command = Command::new("/bin/sh");
        command
            .args([
                "-c",
                "trap '' HUP INT TERM; read -r _; echo $0",
                freezer.thawed,
            ])
            .process_group(0);
        let mut thawer = command
            .stdin(Stdio::piped())
            .stdout(switch)
            .spawn()
            .failed_to("prepare a freeze")?;
        let (done_sender, done_receiver) = mpsc::channel::<()>();
        thread::scope(|scope| {
            let is_freeze_requested = fs::write(&freezer.control_file, freezer.frozen).is_ok();
            scope.spawn(move || {
                // Wait until the work is done, or the freeze has lasted too long.
                let _ = done_receiver.recv_timeout(MAX_FREEZE_TIME);
                // `wait` closes the shell's stdin first, which triggers the thaw.
                let _ = thawer.wait();
            });
            let (file, frozen_state) = &freezer.frozen_state;
            let is_frozen = || {
                fs::read_to_string(file)
                    .ok()
                    .is_none_or(|text| text.contains(frozen_state))
            };
            if !(is_freeze_requested && wait_for(MAX_FREEZE_TIME, is_frozen)) {
                tracing::warn!(
                    "could not freeze a container in 10 s; its snapshot is crash-consistent"
                );
            }
            let result = work();
            drop(done_sender);
            result
        })
    }

    pub(super) fn thaw(&self) {
        if let Some(freezer) = self.freezer() {
            // Fails only if the container has ended.
            let _ = fs::write(freezer.control_file, freezer.thawed);
        }
    }

    pub(super) fn limit_cpus(&self, cpus: Option<Cpus>) -> Result<(), Problem> {
        let v1 = self.folder("cpu");
        let (file, value) = cpu_limit(cpus, v1.is_some());
        let folder = v1
            .or_else(|| self.folder(""))
            .ok_or_else(|| failed("the container has no cgroup for the processor"))?;
        fs::write(folder.join(file), value).failed_to("limit the processor")
    }

    /// Gives the container the weights of work in the background.
    pub(super) fn lower_weights(&self) {
        for (controller, file, value) in background::WEIGHTS {
            let folder = self.folder(controller).or_else(|| self.folder(""));
            folder.inspect(|folder| set_if_present(&folder.join(file), value));
        }
    }

    pub(super) fn processor_time(&self) -> Option<Duration> {
        let read = |controller, file| fs::read_to_string(self.folder(controller)?.join(file)).ok();
        let v2 = || {
            read("", "cpu.stat")?
                .lines()
                .find_map(|line| line.strip_prefix("usage_usec ")?.parse().ok())
        };
        let v1 = || read("cpuacct", "cpuacct.usage")?.trim().parse().ok();
        v2().map(Duration::from_micros)
            .or_else(|| v1().map(Duration::from_nanos))
    }

    /// The cgroup that counts memory, and its file with that count.
    fn memory_counter(&self) -> Option<(PathBuf, &'static str)> {
        let v1 = self
            .folder("memory")
            .map(|folder| (folder, "memory.usage_in_bytes"));
        v1.or_else(|| Some((self.folder("")?, "memory.current")))
    }

    pub(super) fn memory_bytes(&self) -> Option<u64> {
        let (folder, file) = self.memory_counter()?;
        fs::read_to_string(folder.join(file))
            .ok()?
            .trim()
            .parse()
            .ok()
    }

    pub(super) fn sample_load(&self) -> Load {
        let Some((folder, _)) = self.memory_counter() else {
            return Load::default();
        };
        Load {
            memory_bytes: self.memory_bytes(),
            processes: self.busiest_processes(member_pids(&folder)),
        }
    }

    fn busiest_processes(&self, members: Vec<u32>) -> Vec<engine_protocol::Process> {
        let first_samples: Vec<_> = members
            .into_iter()
            .filter_map(|id| Some((id, Stat::of(id)?.cpu_ticks, Instant::now())))
            .collect();
        thread::sleep(CPU_SAMPLE_TIME);
        let measure = |(id, ticks, since): (u32, u64, Instant)| {
            let process = Process::open(id)?;
            let stat = process.stat()?;
            let busy_millis = stat.cpu_ticks.saturating_sub(ticks) * TICK_MILLIS;
            Some(engine_protocol::Process {
                cpu_permille: (busy_millis * 1_000 / millis(since.elapsed()).max(1))
                    .try_into()
                    .ok()?,
                id: *process.namespace_pids().get(self.pid_namespace_depth)?,
                name: stat.name,
                memory_bytes: process.resident_bytes().unwrap_or(0),
            })
        };
        let mut processes: Vec<_> = first_samples.into_iter().filter_map(measure).collect();
        processes.sort_by_key(|process| Reverse((process.cpu_permille, process.memory_bytes)));
        processes.truncate(TOP_PROCESSES);
        processes
    }
}

/// The processes of a cgroup and of those below it.
fn member_pids(top: &Path) -> Vec<u32> {
    let mut pids = Vec::new();
    let mut pending_folders = vec![top.to_owned()];
    for _ in 0..MAX_CGROUPS {
        let Some(folder) = pending_folders.pop() else {
            break;
        };
        let procs_text = fs::read_to_string(folder.join("cgroup.procs")).unwrap_or_default();
        pids.extend(
            procs_text
                .lines()
                .filter_map(|id| id.parse::<u32>().ok())
                .take(MAX_PROCESSES - pids.len()),
        );
        let entries = fs::read_dir(&folder).into_iter().flatten().flatten();
        let subfolders = entries.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()));
        pending_folders.extend(
            subfolders
                .map(|entry| entry.path())
                .take(MAX_CGROUPS - pending_folders.len()),
        );
    }
    pids
}
