//! Limits a container's memory, swap, processes and disk I/O, with cgroup v1 or v2.
//!
//! The limits are set in the container's topmost cgroup. Its files belong to the host's root, so
//! the guest can only make cgroups below it, which share the limits.

use std::collections::BTreeSet;
use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt, chown};
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use engine_protocol::LimitUsage;
use log_format::event::Problem;

use super::Container;
use super::cgroup::Cgroups;
use crate::cgroups::{MOUNT, find_controller, set_if_present};
use crate::engine::ServerDir;
use crate::limits::Limits;
use crate::problem::{IoContext, failed};
use crate::records::held;

/// The maximum number of entries of a hierarchy's top folder that are searched for a controller's
/// file.
const MAX_SEARCHED_ENTRIES: usize = 256;
const PROCESS_FILE: &str = "pids.max";
const MEMORY_FILE_V1: &str = "memory.limit_in_bytes";
const MEMORY_FILE_V2: &str = "memory.max";
/// While a guest uses less than its limit divided by this number, the kernel reclaims other memory
/// first, such as the page cache of a backup. The whole limit cannot be protected, since hosts
/// overcommit.
const PROTECTED_MEMORY_DIVISOR: u64 = 4;
/// The cgroup v1 file for swap, which limits the sum of memory and swap.
const SWAP_FILE_V1: &str = "memory.memsw.limit_in_bytes";
const SWAP_FILE_V2: &str = "memory.swap.max";
const IO_FILES_V1: [&str; 2] = [
    "blkio.throttle.read_bps_device",
    "blkio.throttle.write_bps_device",
];
const IO_FILE_V2: &str = "io.max";

/// The files that the service has written in some container's cgroup, which shows that the kernel
/// has them. Under `ip netns exec` the service sees no other cgroups.
static WRITTEN_FILES: Mutex<BTreeSet<&str>> = Mutex::new(BTreeSet::new());

/// A file of a cgroup, and a line to write into it.
type Setting = (&'static str, String);

/// A container's topmost cgroup for one controller.
struct Cgroup {
    folder: PathBuf,
    is_v1: bool,
}

/// The lines of LXC's configuration that set the recorded limits before the guest's first process
/// runs, also at a reboot from inside. LXC fails at a file that the kernel lacks, so a limit is
/// left to [`apply`] unless its file is known to exist.
pub(super) fn config_lines(server_dir: &ServerDir) -> Vec<String> {
    let Some(limits) = Limits::read(server_dir) else {
        return Vec::new();
    };
    let membership = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    let [pids, memory, blkio] = ["pids", "memory", "blkio"]
        .map(|controller| find_controller(&membership, controller).map(|(hierarchy, _)| hierarchy));
    let mut settings = vec![
        (pids, (PROCESS_FILE, limits.processes.to_string())),
        (
            memory,
            swap_setting(limits.memory_bytes, limits.swap_bytes, memory.is_some()),
        ),
    ];
    for device in &limits.devices {
        let device_settings = io_settings(device, limits.io_rate, blkio.is_some());
        settings.extend(device_settings.into_iter().map(|setting| (blkio, setting)));
    }
    let line = |(hierarchy, (file, value)): (Option<&str>, Setting)| {
        let is_certain = hierarchy.is_some() && file == PROCESS_FILE;
        let version = if hierarchy.is_some() {
            "cgroup"
        } else {
            "cgroup2"
        };
        (is_certain || has_file(hierarchy.unwrap_or_default(), file))
            .then(|| format!("{version}.{file} = {value}"))
    };
    settings.into_iter().filter_map(line).collect()
}

/// Whether a cgroup of this hierarchy has the file. The top cgroup lacks most files for limits.
fn has_file(hierarchy: &str, file: &str) -> bool {
    let top = Path::new(MOUNT).join(hierarchy);
    let mut child_cgroups = fs::read_dir(&top)
        .into_iter()
        .flatten()
        .flatten()
        .take(MAX_SEARCHED_ENTRIES);
    let is_known = held(&WRITTEN_FILES).contains(file);
    is_known
        || top.join(file).exists()
        || child_cgroups.any(|entry| entry.path().join(file).exists())
}

fn swap_setting(memory_bytes: u64, swap_bytes: u64, is_v1: bool) -> Setting {
    match is_v1 {
        true => (
            SWAP_FILE_V1,
            memory_bytes.saturating_add(swap_bytes).to_string(),
        ),
        false => (SWAP_FILE_V2, swap_bytes.to_string()),
    }
}

fn io_settings(device: &str, rate: Option<u64>, is_v1: bool) -> Vec<Setting> {
    if is_v1 {
        return IO_FILES_V1
            .map(|file| (file, format!("{device} {}", rate.unwrap_or(0))))
            .into();
    }
    let rate = rate.map_or("max".to_owned(), |rate| rate.to_string());
    vec![(IO_FILE_V2, format!("{device} rbps={rate} wbps={rate}"))]
}

/// The processes and threads of a running container, with their limit.
pub(crate) fn process_usage(server_dir: &ServerDir) -> Option<LimitUsage> {
    let container = Container::find(server_dir)?;
    let pids = Cgroup::of(&container.cgroups()?, "pids").ok()?;
    Some(LimitUsage {
        used: pids.read_number("pids.current")?,
        limit: pids.read_number(PROCESS_FILE)?,
    })
}

/// Gives a running container its recorded limits.
pub(crate) fn apply(server_dir: &ServerDir) -> Result<(), Problem> {
    let Some(limits) = Limits::read(server_dir) else {
        return Ok(());
    };
    let container = Container::find(server_dir);
    let Some(cgroups) = container.as_ref().and_then(Container::cgroups) else {
        return Ok(());
    };
    let pids = Cgroup::of(&cgroups, "pids")?;
    let memory = Cgroup::of(&cgroups, "memory")?;
    let processes = pids.write(&(PROCESS_FILE, limits.processes.to_string()));
    let protected = limits.memory_bytes / PROTECTED_MEMORY_DIVISOR;
    set_if_present(&memory.folder.join("memory.low"), &protected.to_string());
    let io = Cgroup::of(&cgroups, "blkio").and_then(|blkio| blkio.limit_io(&limits));
    processes
        .and(memory.limit_memory(server_dir, &limits))
        .and(io)
}

impl Cgroup {
    /// Finds the cgroup for a controller, which is given by its name in cgroup v1.
    fn of(cgroups: &Cgroups<'_>, controller: &str) -> Result<Self, Problem> {
        let v1 = cgroups.folder(controller).map(|folder| Self {
            folder,
            is_v1: true,
        });
        let found = v1.or_else(|| {
            Some(Self {
                folder: cgroups.folder("")?,
                is_v1: false,
            })
        });
        found.ok_or_else(|| {
            failed(format!(
                "the container has no cgroup of the controller {controller}"
            ))
        })
    }

    fn read(&self, file: &str) -> String {
        fs::read_to_string(self.folder.join(file)).unwrap_or_default()
    }

    fn read_number(&self, file: &str) -> Option<u64> {
        self.read(file).trim().parse().ok()
    }

    fn write(&self, setting: &Setting) -> Result<(), Problem> {
        let (file, value) = setting;
        fs::write(self.folder.join(file), value)
            .failed_to(format_args!("set the container's {file} to {value}"))?;
        held(&WRITTEN_FILES).insert(file);
        Ok(())
    }

    const fn memory_file(&self) -> &'static str {
        if self.is_v1 {
            MEMORY_FILE_V1
        } else {
            MEMORY_FILE_V2
        }
    }

    fn memory_limit(&self) -> u64 {
        self.read_number(self.memory_file()).unwrap_or(u64::MAX)
    }

    /// The bytes of memory that are not page cache, and the bytes of swap.
    fn memory_and_swap_use(&self) -> (u64, u64) {
        let table = self.read("memory.stat");
        let prefix = if self.is_v1 { "total_" } else { "" };
        let number_of = |name: &str| -> u64 {
            let value = |line: &str| {
                line.strip_prefix(prefix)?
                    .strip_prefix(name)?
                    .trim()
                    .parse()
                    .ok()
            };
            table.lines().find_map(value).unwrap_or(0)
        };
        let (used, swap) = match self.is_v1 {
            true => (
                self.read_number("memory.usage_in_bytes"),
                Some(number_of("swap ")),
            ),
            false => (
                self.read_number("memory.current"),
                self.read_number("memory.swap.current"),
            ),
        };
        let cache = number_of("active_file ") + number_of("inactive_file ");
        (used.unwrap_or(0).saturating_sub(cache), swap.unwrap_or(0))
    }

    /// Sets the limits for memory and swap. If they would leave less than 25% headroom over the
    /// guest's current use, they are deferred to the next boot, since the kernel would soon kill
    /// its processes.
    fn limit_memory(&self, server_dir: &ServerDir, limits: &Limits) -> Result<(), Problem> {
        let is_tight = |limit: u64, used: u64| limit < used.saturating_add(used / 4);
        let (used, swapped) = self.memory_and_swap_use();
        let current_limit = self.memory_limit();
        // Swapped pages above the new swap limit would have to fit into memory.
        let swap_in_bytes = swapped.saturating_sub(limits.swap_bytes);
        if (limits.memory_bytes < current_limit || swap_in_bytes > 0)
            && is_tight(limits.memory_bytes, used + swap_in_bytes)
        {
            tracing::warn!("vps" = %server_dir.server, "the lower limits for memory and swap apply at the next start");
            return Ok(());
        }
        let memory = (self.memory_file(), limits.memory_bytes.to_string());
        let swap = swap_setting(limits.memory_bytes, limits.swap_bytes, self.is_v1);
        if !self.folder.join(swap.0).exists() {
            tracing::info!("vps" = %server_dir.server, "this kernel does not count swap, so it is not limited");
            return self.write(&memory);
        }
        // Order the writes so that cgroup v1's memory+swap limit is never below the memory limit.
        let in_order = if current_limit < limits.memory_bytes {
            [swap, memory]
        } else {
            [memory, swap]
        };
        in_order.iter().try_for_each(|setting| self.write(setting))
    }

    fn limit_io(&self, limits: &Limits) -> Result<(), Problem> {
        let current_settings = self.read(if self.is_v1 {
            IO_FILES_V1[0]
        } else {
            IO_FILE_V2
        });
        let limited_devices = current_settings
            .lines()
            .filter_map(|line| line.split(' ').next());
        let mut settings = Vec::new();
        for device in
            limited_devices.filter(|device| !limits.devices.iter().any(|wanted| wanted == device))
        {
            settings.extend(io_settings(device, None, self.is_v1));
        }
        for device in &limits.devices {
            settings.extend(io_settings(device, limits.io_rate, self.is_v1));
        }
        if self.is_v1 && !limits.devices.is_empty() {
            // In cgroup v1 a child cgroup would escape this limit, so forbid the guest to create
            // any.
            let restricted = chown(&self.folder, Some(0), Some(0))
                .and_then(|()| fs::set_permissions(&self.folder, Permissions::from_mode(0o755)));
            restricted.failed_to("protect the container's limit for I/O")?;
        }
        settings.iter().try_for_each(|setting| self.write(setting))
    }
}
