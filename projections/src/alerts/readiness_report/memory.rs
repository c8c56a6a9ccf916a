//! Whether the servers that fail over would fit into the memory that their new hosts have free.
//! The failover itself counts memory limits, which may be overbooked: the log has no measurements.

use std::collections::BTreeMap;

use log_format::ids::{HostId, ServerId};
use serde::{Deserialize, Serialize};

use super::HostForecast;
use crate::failover::Survival;

/// The memory that a host has last measured.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostMemory {
    /// The host's total memory.
    pub total_bytes: u64,
    /// The memory that is not available to new programs.
    pub used_bytes: u64,
    /// The bytes that each of the host's running servers uses, including its file cache.
    pub servers: Vec<(ServerId, u64)>,
}

/// The memory of each host that has answered.
pub type MemoryInUse = BTreeMap<HostId, HostMemory>;

/// The servers that would start on a host whose memory has run out, in the order of the failover.
/// Servers and hosts without measurements are not judged.
pub(super) fn short_of_memory(forecast: &HostForecast<'_>, memory: &MemoryInUse) -> Vec<ServerId> {
    let Some(failed_host) = memory.get(&forecast.host) else {
        return Vec::new();
    };
    let bytes_by_server = BTreeMap::from_iter(failed_host.servers.iter().copied());
    let mut arrived_bytes = BTreeMap::<HostId, u64>::new();
    let mut without_memory = Vec::new();
    for (server, outcome) in &forecast.outcomes {
        let Survival::FailsOver(recovery) = outcome else {
            continue;
        };
        let Some(target) = memory.get(&recovery.host) else {
            continue;
        };
        let Some(bytes) = bytes_by_server.get(&server.id) else {
            continue;
        };
        let sum = arrived_bytes.entry(recovery.host).or_default();
        *sum = sum.saturating_add(*bytes);
        // Caches can be dropped, and only the host's `used_bytes` leaves them out.
        let needed = failed_host.used_bytes.min(*sum);
        if target.total_bytes.saturating_sub(target.used_bytes) < needed {
            without_memory.push(server.id);
        }
    }
    without_memory
}
