//! The limits of one server, as the service records them beside its definition. The record lets the
//! service apply them again without a request, for example after a reboot from inside.

use engine_protocol::RunConfig;
use log_format::event::{DEFAULT_PROCESSES, Problem, ServerOption};
use serde::{Deserialize, Serialize};

use crate::engine::ServerDir;
use crate::problem::IoContext;
use crate::records;

const FILE: &str = "limits.json";
const BYTES_IN_MEGABYTE: u64 = 1_000_000;
/// The highest limit for processes that Linux accepts.
const MAX_PROCESSES: u32 = 4 << 20;

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Limits {
    pub(crate) memory_bytes: u64,
    pub(crate) swap_bytes: u64,
    /// The maximum number of processes and threads.
    pub(crate) processes: u32,
    /// The maximum size of the server's files.
    pub(crate) disk_bytes: Option<u64>,
    /// The limit in bytes per second, which applies separately to reads and to writes.
    pub(crate) io_rate: Option<u64>,
    /// The pool's disks as `major:minor`, if a container's I/O is limited on them.
    pub(crate) devices: Vec<String>,
}

impl Limits {
    /// The limits that a definition asks for, with the defaults, and without devices.
    pub(crate) fn of(definition: &RunConfig) -> Self {
        let RunConfig {
            options,
            memory_bytes,
            ..
        } = definition;
        let megabytes = ServerOption::io_mbps(options).filter(|megabytes| **megabytes > 0);
        Self {
            memory_bytes: *memory_bytes,
            swap_bytes: ServerOption::swap_limit(options, *memory_bytes),
            processes: match ServerOption::process_limit(options) {
                0 => DEFAULT_PROCESSES,
                count => count.min(MAX_PROCESSES),
            },
            disk_bytes: ServerOption::disk_bytes(options)
                .copied()
                .filter(|bytes| *bytes > 0),
            io_rate: megabytes.map(|megabytes| u64::from(*megabytes) * BYTES_IN_MEGABYTE),
            devices: Vec::new(),
        }
    }

    /// A server's recorded limits; `None` if none are recorded.
    pub(crate) fn read(server_dir: &ServerDir) -> Option<Self> {
        records::read(&server_dir.folder.join(FILE)).ok()?
    }

    pub(crate) fn write(&self, server_dir: &ServerDir) -> Result<(), Problem> {
        records::write_if_changed(
            &server_dir.folder.join(FILE),
            &serde_json::to_vec(self).failed_to("describe the limits")?,
        )
    }
}
