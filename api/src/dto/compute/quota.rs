//! API responses about the quotas of a partition and the capacity of the hosts.

use log_format::event::Resource;
use log_format::ids::HostId;
use serde::{Deserialize, Serialize};

use super::{ComputeView, HostName, hosts_for_servers};

/// A partition with its quotas, and what it uses.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct PartitionQuotas {
    pub name: String,
    /// The most that the partition may have. Null for the partition system, which has no quotas.
    pub quota: Option<Amounts>,
    /// What the partition has. A server without a limit of its own counts as one processor and as
    /// 10 GiB of disk.
    pub used: Amounts,
    /// The quotas that the provider has set. The others have their defaults.
    pub set: Vec<String>,
    /// active, suspended or removing.
    pub state: String,
    pub suspended_since: Option<super::Time>,
    /// Why it is suspended. Only for the provider, as is the next.
    pub reason: Option<String>,
    /// What goes when it is removed with its contents.
    pub contents: Option<super::PartitionContents>,
}

/// An amount of everything that a quota limits.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Amounts {
    pub servers: u64,
    pub memory_bytes: u64,
    pub cpus: f64,
    pub disk_bytes: u64,
    pub addresses: u64,
    pub users: u64,
    pub roles: u64,
}

/// The memory of all hosts, and how far it may be overbooked.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct ClusterCapacity {
    /// The memory that a host's servers may have together, in percent of the host's own.
    pub memory_percent: u32,
    pub hosts: Vec<HostCapacity>,
}

/// What a host can give to virtual servers. Its figures are null until it has reported them.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct HostCapacity {
    pub host: HostName,
    pub servers: usize,
    pub processors: Option<u32>,
    pub memory_bytes: Option<u64>,
    /// The memory of the host's servers, running or not.
    pub booked_memory_bytes: u64,
    /// The memory that the host's servers may have together.
    pub bookable_memory_bytes: Option<u64>,
}

impl Amounts {
    fn of(amount: impl Fn(Resource) -> Option<u64>) -> Option<Self> {
        Some(Self {
            servers: amount(Resource::Servers)?,
            memory_bytes: amount(Resource::Memory)?,
            cpus: amount(Resource::Cpus)? as f64 / 100.0,
            disk_bytes: amount(Resource::Disk)?,
            addresses: amount(Resource::Addresses)?,
            users: amount(Resource::Users)?,
            roles: amount(Resource::Roles)?,
        })
    }
}

impl ComputeView<'_> {
    pub(crate) fn quotas(self, partition: &str) -> PartitionQuotas {
        let used = |resource| Some(self.compute.amount_used(&self.views.accounts, partition, resource));
        let set = Resource::ALL
            .into_iter()
            .filter(|resource| self.compute.own_quota(partition, *resource).is_some());
        PartitionQuotas {
            name: partition.to_owned(),
            quota: Amounts::of(|resource| self.compute.quota(partition, resource)),
            used: Amounts::of(used).unwrap_or_default(),
            set: set.map(|resource| resource.name().to_owned()).collect(),
            state: self.partition_state(partition).to_owned(),
            suspended_since: self
                .views
                .accounts
                .suspension(partition)
                .map(|suspension| suspension.since.into()),
            reason: None,
            contents: None,
        }
    }

    /// The same with what only the provider sees.
    pub(crate) fn customer(self, partition: &str) -> PartitionQuotas {
        let accounts = &self.views.accounts;
        PartitionQuotas {
            reason: accounts.suspension(partition).map(|suspension| suspension.reason.clone()),
            contents: Some(super::PartitionContents::new(
                &self.compute.contents(accounts, partition, self.now),
            )),
            ..self.quotas(partition)
        }
    }

    pub(crate) fn partition_state(self, partition: &str) -> &'static str {
        match self.views.accounts.suspension(partition) {
            Some(suspension) if suspension.is_removed => "removing",
            Some(_) => "suspended",
            None if self.views.accounts.has_partition(partition) => "active",
            None => "removed",
        }
    }

    pub(crate) fn capacity(self) -> ClusterCapacity {
        let row = |host: HostId| {
            let capacity = self.compute.capacity_of(host);
            HostCapacity {
                host: self.host(host),
                servers: self.compute.servers().filter(|vps| vps.place.host == host).count(),
                processors: capacity.map(|capacity| capacity.processors),
                memory_bytes: capacity.map(|capacity| capacity.memory_bytes),
                booked_memory_bytes: self.compute.booked_memory(host),
                bookable_memory_bytes: self.compute.bookable_memory(host),
            }
        };
        let hosts = hosts_for_servers(self.views).map(row).collect();
        ClusterCapacity { memory_percent: self.compute.memory_percent(), hosts }
    }
}
