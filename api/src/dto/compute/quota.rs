//! API responses about the quotas of a customer and the capacity of the hosts.

use api_types::compute::{
    Amounts, ClusterCapacity, CustomerLimits, CustomerQuotas, CustomerState, HostCapacity,
};
use log_format::event::{CustomerDescribed, Resource, ServerOption};
use log_format::ids::HostId;

use super::customer::customer_contents;
use super::{ComputeView, hosts_for_servers};
use crate::dto::page::NameSearch;

fn amounts(amount: impl Fn(Resource) -> Option<u64>) -> Option<Amounts> {
    Some(Amounts {
        servers: amount(Resource::Servers)?,
        memory_bytes: amount(Resource::Memory)?,
        // CPUs are counted in hundredths.
        cpus: amount(Resource::Cpus)? as f64 / 100.0,
        disk_bytes: amount(Resource::Disk)?,
        addresses: amount(Resource::Addresses)?,
        users: amount(Resource::Users)?,
        roles: amount(Resource::Roles)?,
    })
}

impl ComputeView<'_> {
    pub(crate) fn quotas(self, customer: &str) -> CustomerQuotas {
        let used = |resource| {
            Some(
                self.compute
                    .customers()
                    .amount_used(&self.views.accounts, customer, resource),
            )
        };
        let with_own_quota = Resource::ALL.into_iter().filter(|resource| {
            self.compute
                .customers()
                .configured_quota(customer, *resource)
                .is_some()
        });
        let limits = self.compute.customers().limits_of(customer);
        CustomerQuotas {
            name: customer.to_owned(),
            id: self
                .compute
                .customers()
                .usage()
                .customer_named(customer)
                .map_or(0, |customer| customer.id),
            limits: CustomerLimits {
                processes: ServerOption::processes(limits.options()).copied(),
                swap_bytes: ServerOption::swap_bytes(limits.options()).and_then(|swap| swap.0),
                io_mbps: ServerOption::io_mbps(limits.options()).copied(),
                bandwidth_mbps: ServerOption::bandwidth_mbps(limits.options()).copied(),
            },
            quota: amounts(|resource| self.compute.customers().quota(customer, resource)),
            used: amounts(used).unwrap_or_default(),
            set: with_own_quota
                .map(|resource| resource.name().to_owned())
                .collect(),
            state: self.customer_state(customer),
            suspended_since: self
                .views
                .accounts
                .suspension(customer)
                .map(|suspension| suspension.since.into()),
            display_name: self.display_name(customer),
            contact: self.description_text(customer, |described| &described.contact),
            ..CustomerQuotas::default()
        }
    }

    /// A customer's quotas, with the details that only the provider sees.
    pub(crate) fn customer(self, customer: &str) -> CustomerQuotas {
        let accounts = &self.views.accounts;
        CustomerQuotas {
            reason: accounts
                .suspension(customer)
                .map(|suspension| suspension.reason.clone()),
            contents: Some(customer_contents(
                &self
                    .compute
                    .customers()
                    .customer_contents(accounts, customer, self.now),
            )),
            ..self.quotas(customer)
        }
    }

    /// One of the texts that the provider has written about a customer.
    pub(crate) fn description_text(
        self,
        customer: &str,
        text: fn(&CustomerDescribed) -> &String,
    ) -> Option<String> {
        self.compute
            .customers()
            .description_of(customer)
            .map(text)
            .filter(|text| !text.is_empty())
            .cloned()
    }

    pub(crate) fn display_name(self, customer: &str) -> Option<String> {
        self.description_text(customer, |described| &described.display_name)
    }

    /// What a customer is sorted by: the name that lists show.
    pub(crate) fn sorting_name(self, customer: &str) -> String {
        self.display_name(customer)
            .as_deref()
            .unwrap_or(customer)
            .to_lowercase()
    }

    pub(crate) fn customer_matches(self, search: &NameSearch, customer: &str) -> bool {
        search.matches(customer)
            || self
                .compute
                .customers()
                .description_of(customer)
                .is_some_and(|described| search.matches(&described.display_name))
    }

    pub(crate) fn customer_state(self, customer: &str) -> CustomerState {
        match self.views.accounts.suspension(customer) {
            Some(suspension) if suspension.is_removed => CustomerState::Removing,
            Some(_) => CustomerState::Suspended,
            None if self.views.accounts.has_customer(customer) => CustomerState::Active,
            None => CustomerState::Removed,
        }
    }

    pub(crate) fn capacity(self) -> ClusterCapacity {
        let row = |host: HostId| {
            let capacity = self.compute.inventory().capacity_of(host);
            HostCapacity {
                host: self.host(host),
                servers: self
                    .compute
                    .inventory()
                    .servers()
                    .filter(|server| server.place.host == host)
                    .count(),
                processors: capacity.map(|capacity| capacity.processors),
                memory_bytes: capacity.map(|capacity| capacity.memory_bytes),
                booked_memory_bytes: self.compute.inventory().booked_memory(host),
                bookable_memory_bytes: self.compute.inventory().bookable_memory(host),
            }
        };
        let hosts = hosts_for_servers(self.views).map(row).collect();
        ClusterCapacity {
            memory_percent: self.compute.inventory().memory_percent(),
            hosts,
        }
    }
}
