//! The limits of a server, the quotas of a customer, and the capacity of a host.

use std::fmt::{self, Display, Formatter};

use serde::{Deserialize, Serialize};

use super::named::named;
use super::{Fields, ListFields, Mac, PoolRef, ServerOption};
use crate::ids::HostId;

/// The default limit on a container's processes and threads. Asterisk needs two threads for a call.
pub const DEFAULT_PROCESSES: u32 = 4_096;

/// The bytes of swap that a server may use; `None`: half as much as its memory.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub struct Swap(pub Option<u64>);

impl Display for Swap {
    fn fmt(&self, out: &mut Formatter<'_>) -> fmt::Result {
        match self.0 {
            Some(bytes) => bytes.fmt(out),
            None => out.write_str("default"),
        }
    }
}

impl ServerOption {
    /// The limit on the processes and threads of a container with these options.
    pub fn process_limit(options: &[Self]) -> u32 {
        Self::processes(options)
            .copied()
            .unwrap_or(DEFAULT_PROCESSES)
    }

    /// The bytes of swap that a server with these options and this memory may use.
    pub fn swap_limit(options: &[Self], memory_bytes: u64) -> u64 {
        Self::swap_bytes(options)
            .and_then(|swap| swap.0)
            .unwrap_or(memory_bytes / 2)
    }
}

named! {
    /// What a quota limits.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    pub enum Resource {
        /// The number of servers.
        Servers = "servers",
        /// The memory of all servers, in bytes.
        Memory = "memory",
        /// The processors of all servers, in hundredths.
        Cpus = "cpus",
        /// The disks of all servers, in bytes.
        Disk = "disk",
        /// The number of IP addresses of all servers.
        Addresses = "addresses",
        /// The number of users.
        Users = "users",
        /// The number of custom roles.
        Roles = "roles",
    }
}

/// Quotas of a customer changed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct QuotasSet {
    #[serde(rename = "partition")]
    #[field(name = "partition")]
    pub customer: String,
    /// The quotas that changed, each with its new amount; `None`: the default.
    #[field(with = list_quotas)]
    pub quotas: Vec<(Resource, Option<u64>)>,
}

fn list_quotas(quotas: &[(Resource, Option<u64>)], out: &mut Fields) {
    let pair = |(resource, amount): &(Resource, Option<u64>)| match amount {
        Some(amount) => format!("{}/{amount}", resource.name()),
        None => format!("{}/default", resource.name()),
    };
    out.list("quotas", quotas.iter().map(pair));
}

/// The size and the free space of a pool.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PoolRoom {
    /// The pool's name.
    pub pool: String,
    /// The pool's size, in bytes.
    pub total_bytes: u64,
    /// The pool's free space, in bytes.
    pub free_bytes: u64,
}

/// A host's resources for servers, and the MAC addresses that servers must not use.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Capacity {
    /// The host's memory, in bytes.
    pub memory_bytes: u64,
    /// The number of the host's processors.
    pub processors: u32,
    /// The pools that can be used.
    pub pools: Vec<PoolRoom>,
    /// The MAC addresses of the host's own interfaces and of the networks' gateways, sorted.
    pub taken_macs: Vec<Mac>,
}

impl Capacity {
    /// The most MAC addresses in one report.
    pub const MAX_MACS: usize = 256;
}

/// A host's capacity differs markedly from its last report.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct CapacityMeasured {
    pub host: HostId,
    /// The host's capacity now.
    #[field(with = list_capacity)]
    pub capacity: Capacity,
}

fn list_capacity(capacity: &Capacity, out: &mut Fields) {
    let Capacity {
        memory_bytes,
        processors,
        pools,
        taken_macs,
    } = capacity;
    out.word("memory_bytes", memory_bytes);
    out.word("processors", processors);
    out.strings(
        "pools",
        &Vec::from_iter(pools.iter().map(|pool| pool.pool.clone())),
    );
    out.list("free_bytes", pools.iter().map(|pool| pool.free_bytes));
    out.list("macs", taken_macs.iter());
}

/// A pool has become nearly full, or has enough space again.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct PoolJudged {
    pub place: PoolRef,
    /// Whether the pool is nearly full.
    #[field(name = "nearly_full")]
    pub is_nearly_full: bool,
    /// The pool's size, in bytes.
    pub total_bytes: u64,
    /// The pool's free space, in bytes.
    pub free_bytes: u64,
}

/// The limit on overbooking a host's memory has changed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct OverbookingSet {
    /// The memory of all servers of a host, in percent of the host's own.
    pub memory_percent: u32,
}
