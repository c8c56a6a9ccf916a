//! API responses about the quotas of a partition and the capacity of the hosts.

use api_types::compute::{
    Amounts, ClusterCapacity, HostCapacity, PartitionLimits, PartitionQuotas, PartitionState,
};
use log_format::event::{PartitionDescribed, Resource, ServerOption};
use log_format::ids::HostId;

use super::customer::partition_contents;
use super::{ComputeView, hosts_for_servers};
use crate::dto::page::NameSearch;

fn amounts(amount: impl Fn(Resource) -> Option<u64>) -> Option<Amounts> {
    Some(Amounts {
        servers: amount(Resource::Servers)?,
        memory_bytes: amount(Resource::Memory)?,
        cpus: amount(Resource::Cpus)? as f64 / 100.0,
        disk_bytes: amount(Resource::Disk)?,
        addresses: amount(Resource::Addresses)?,
        users: amount(Resource::Users)?,
        roles: amount(Resource::Roles)?,
    })
}

impl ComputeView<'_> {
    pub(crate) fn quotas(self, partition: &str) -> PartitionQuotas {
        let used = |resource| Some(self.compute.amount_used(&self.views.accounts, partition, resource));
        let set = Resource::ALL
            .into_iter()
            .filter(|resource| self.compute.own_quota(partition, *resource).is_some());
        let limits = self.compute.limits_of(partition);
        PartitionQuotas {
            name: partition.to_owned(),
            id: self.compute.usage().customer_named(partition).map_or(0, |customer| customer.id),
            limits: PartitionLimits {
                processes: ServerOption::processes(limits.options()).copied(),
                swap_bytes: ServerOption::swap_bytes(limits.options()).and_then(|swap| swap.0),
                io_mbps: ServerOption::io_mbps(limits.options()).copied(),
                bandwidth_mbps: ServerOption::bandwidth_mbps(limits.options()).copied(),
            },
            quota: amounts(|resource| self.compute.quota(partition, resource)),
            used: amounts(used).unwrap_or_default(),
            set: set.map(|resource| resource.name().to_owned()).collect(),
            state: self.partition_state(partition),
            suspended_since: self
                .views
                .accounts
                .suspension(partition)
                .map(|suspension| suspension.since.into()),
            display_name: self.display_name(partition),
            contact: self.text_about(partition, |own| &own.contact),
            ..PartitionQuotas::default()
        }
    }

    /// The same with what only the provider sees.
    pub(crate) fn customer(self, partition: &str) -> PartitionQuotas {
        let accounts = &self.views.accounts;
        PartitionQuotas {
            reason: accounts.suspension(partition).map(|suspension| suspension.reason.clone()),
            contents: Some(partition_contents(&self.compute.contents(accounts, partition, self.now))),
            ..self.quotas(partition)
        }
    }

    /// One of the texts that the provider has written about a customer.
    pub(crate) fn text_about(
        self,
        partition: &str,
        text: fn(&PartitionDescribed) -> &String,
    ) -> Option<String> {
        self.compute.description_of(partition).map(text).filter(|text| !text.is_empty()).cloned()
    }

    pub(crate) fn display_name(self, partition: &str) -> Option<String> {
        self.text_about(partition, |own| &own.display_name)
    }

    /// What a customer is sorted by: the name that lists show.
    pub(crate) fn sorting_name(self, partition: &str) -> String {
        self.display_name(partition).as_deref().unwrap_or(partition).to_lowercase()
    }

    pub(crate) fn finds_customer(self, search: &NameSearch, partition: &str) -> bool {
        search.finds(partition)
            || self.compute.description_of(partition).is_some_and(|own| search.finds(&own.display_name))
    }

    pub(crate) fn partition_state(self, partition: &str) -> PartitionState {
        match self.views.accounts.suspension(partition) {
            Some(suspension) if suspension.is_removed => PartitionState::Removing,
            Some(_) => PartitionState::Suspended,
            None if self.views.accounts.has_partition(partition) => PartitionState::Active,
            None => PartitionState::Removed,
        }
    }

    pub(crate) fn capacity(self) -> ClusterCapacity {
        let row = |host: HostId| {
            let capacity = self.compute.capacity_of(host);
            HostCapacity {
                host: self.host(host),
                servers: self.compute.servers().filter(|server| server.place.host == host).count(),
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
