//! Finds the busiest processes of the whole machine, on request only. If a scan misses its
//! deadline, it continues in the background and the previous list is returned.

use std::cmp::Reverse;
use std::fs;
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::{Duration, Instant};

use engine_protocol::BusiestProcesses;
use log_format::event::Problem;
use log_format::ids::ServerId;

use super::{Service, spawn_background};
use crate::engine::ServerDir;
use crate::process::{Process, Stat, TICK_MILLIS, millis, wait_for};
use crate::records::held;

const TOP_PROCESSES: usize = 5;
/// The maximum number of processes that one scan reads.
const MAX_PROCESSES: usize = 131_072;
/// The time over which the use of the processor is measured.
const CPU_SAMPLE_TIME: Duration = Duration::from_millis(500);
const SCAN_TIMEOUT: Duration = Duration::from_millis(1_500);
/// A list younger than this is reused, so that many callers cost no more than one.
const MAX_LIST_AGE: Duration = Duration::from_secs(2);
/// The prefix of a container's topmost cgroup. The container's name follows it.
const CONTAINER_CGROUP: &str = "/lxc.payload.";

#[derive(Default)]
pub(super) struct Busiest(Mutex<Scan>);

#[derive(Default)]
struct Scan {
    processes: Vec<(engine_protocol::Process, Option<ServerId>)>,
    finished: Option<Instant>,
    is_running: bool,
}

impl Scan {
    fn is_fresh(&self) -> bool {
        self.finished.is_some_and(|at| at.elapsed() < MAX_LIST_AGE)
    }
}

impl Service {
    pub(super) fn busiest_processes(self: &Arc<Self>) -> Result<BusiestProcesses, Problem> {
        let mut last_scan = held(&self.busiest.0);
        if !last_scan.is_fresh() && !last_scan.is_running {
            spawn_background(self, |service| {
                let processes = scan(&service.server_dirs.all());
                *held(&service.busiest.0) = Scan {
                    processes,
                    finished: Some(Instant::now()),
                    is_running: false,
                };
            })?;
            last_scan.is_running = true;
        }
        drop(last_scan);
        let is_in_time = wait_for(SCAN_TIMEOUT, || !held(&self.busiest.0).is_running);
        let last_scan = held(&self.busiest.0);
        let stale_millis = if is_in_time {
            None
        } else {
            last_scan.finished.map(|at| millis(at.elapsed()))
        };
        Ok(BusiestProcesses {
            processes: last_scan.processes.clone(),
            stale_millis,
        })
    }
}

fn scan(server_dirs: &[ServerDir]) -> Vec<(engine_protocol::Process, Option<ServerId>)> {
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    let ids = entries.filter_map(|entry| entry.file_name().to_str()?.parse::<u32>().ok());
    let before = Vec::from_iter(
        ids.take(MAX_PROCESSES)
            .filter_map(|id| Some((id, Stat::of(id)?, Instant::now()))),
    );
    thread::sleep(CPU_SAMPLE_TIME);
    let mut samples = Vec::from_iter(before.into_iter().filter_map(|(id, earlier, since)| {
        let later = Stat::of(id).filter(|later| later.started_ticks == earlier.started_ticks)?;
        let busy_millis = later.cpu_ticks.saturating_sub(earlier.cpu_ticks) * TICK_MILLIS;
        Some((
            u32::try_from(busy_millis * 1_000 / millis(since.elapsed()).max(1)).ok()?,
            id,
            later,
        ))
    }));
    // Break ties, as among idle processes, by the total CPU time.
    samples.sort_by_key(|(cpu_permille, _, stat)| Reverse((*cpu_permille, stat.cpu_ticks)));
    let describe = |(cpu_permille, id, stat): (u32, u32, Stat)| {
        let process = Process::open(id)?;
        let memory_bytes = process.resident_bytes().unwrap_or(0);
        let summary = engine_protocol::Process {
            id,
            name: stat.name,
            cpu_permille,
            memory_bytes,
        };
        Some((summary, server_of(&process, server_dirs)))
    };
    samples
        .into_iter()
        .filter_map(describe)
        .take(TOP_PROCESSES)
        .collect()
}

/// Finds the server to which a process belongs. A container's process is identified by its cgroup,
/// since it can fake its command line. QEMU and LXC's monitor have the server's name in theirs.
fn server_of(process: &Process, server_dirs: &[ServerDir]) -> Option<ServerId> {
    let cgroups = process.read("cgroup")?;
    let found = match cgroups.split_once(&format!("{CONTAINER_CGROUP}palisade-")) {
        Some((_, rest)) => {
            let name = format!("palisade-{rest}");
            server_dirs
                .iter()
                .find(|server_dir| name.starts_with(&server_dir.name))
        }
        None => {
            let command_line = process.read("cmdline")?;
            server_dirs
                .iter()
                .find(|server_dir| command_line.contains(&server_dir.name))
        }
    };
    found.map(|server_dir| server_dir.server)
}
