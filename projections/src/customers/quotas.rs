//! The quotas of customers, and what each customer uses.
//!
//! Quotas are checked against the events of a decision, so that no command can get round them.

use engine_protocol::format_bytes;
use log_format::event::{
    AccountEvent, ComputeEvent, Cpus, EngineKind, Event, PoolRef, Privilege, QuotasSet,
    RecoveryPoint, Resource, ServerOption, ServerSpec, Subject, TaskKind,
};
use log_format::ids::ServerId;

use super::{Customers, Fold, Rules};
use crate::access::{Accounts, SYSTEM};
use crate::common::{RefusalText, Refused};
use crate::inventory::{Decided, Task};

/// The most concurrent restore tests that one customer may request.
const MAX_RESTORE_TESTS: usize = 2;

/// The CPUs that a server without a limit counts as in a quota.
const NOMINAL_CPUS: Cpus = Cpus(100);

/// The disk size that a server without a limit counts as in a quota.
pub(super) const NOMINAL_DISK_BYTES: u64 = 10 << 30;

/// A customer without a quota of memory may book the cluster's memory divided by this number.
const MEMORY_SHARE_DIVISOR: u64 = 4;

impl Customers<'_> {
    /// The quota that the provider has set for a customer.
    pub fn configured_quota(self, customer: &str, resource: Resource) -> Option<u64> {
        self.state.quotas.get(customer)?.get(&resource).copied()
    }

    /// A customer's quota; `None` for the customer `system`, which has none.
    pub fn quota(self, customer: &str, resource: Resource) -> Option<u64> {
        let has_share = resource == Resource::Memory
            && self.state.customer_limits.with_share.contains(customer);
        let total = if has_share {
            self.inventory()
                .engine_hosts()
                .filter_map(|host| self.inventory().bookable_memory(host))
                .reduce(u64::saturating_add)
        } else {
            None
        };
        let share = total.map_or(u64::MAX, |total| total / MEMORY_SHARE_DIVISOR);
        (customer != SYSTEM).then(|| {
            self.configured_quota(customer, resource)
                .unwrap_or(default_quota(resource).min(share))
        })
    }

    /// How much of a resource a customer uses.
    pub fn amount_used(self, accounts: &Accounts, customer: &str, resource: Resource) -> u64 {
        match resource {
            Resource::Users => {
                let names_customer = |names: &[String]| names.iter().any(|name| name == customer);
                accounts
                    .users()
                    .filter(|user| names_customer(&user.profile.customers))
                    .count() as u64
            }
            Resource::Roles => accounts
                .roles()
                .filter(|role| role.customer == customer)
                .count() as u64,
            Resource::Servers
            | Resource::Memory
            | Resource::Cpus
            | Resource::Disk
            | Resource::Addresses => self.used_by_servers(customer, resource),
        }
    }

    /// How much of a resource a customer's servers use, including their snapshots and the restore
    /// tests that the customer has requested.
    pub(super) fn used_by_servers(self, customer: &str, resource: Resource) -> u64 {
        let servers = self
            .inventory()
            .servers()
            .filter(|server| server.profile.customer == customer);
        let is_used_by_restore_tests =
            matches!(resource, Resource::Memory | Resource::Cpus | Resource::Disk);
        let restore_tests = self
            .inventory()
            .charged_restore_tests()
            .filter(|(task, _)| is_used_by_restore_tests && task.is_of_customer(customer));
        servers
            .map(|server| self.quota_usage_of_server(server.id, &server.profile, resource))
            .chain(restore_tests.map(|(_, spec)| quota_usage_of(spec, resource)))
            .fold(0, u64::saturating_add)
    }

    fn quota_usage_of_server(self, id: ServerId, spec: &ServerSpec, resource: Resource) -> u64 {
        match resource == Resource::Disk {
            true => self
                .counted_disk_bytes(id, spec)
                .saturating_add(self.snapshot_bytes_of(id)),
            false => quota_usage_of(spec, resource),
        }
    }

    /// The limits that a server lacks, although the provider has set a quota for their resource. A
    /// VM needs none, since it has one processor and a disk of a fixed size.
    fn missing_limits(self, spec: &ServerSpec) -> Vec<ServerOption> {
        let limits = [
            (Resource::Cpus, ServerOption::Cpus(NOMINAL_CPUS)),
            (Resource::Disk, ServerOption::Disk(NOMINAL_DISK_BYTES)),
        ];
        let is_missing = |(resource, limit): &(Resource, ServerOption)| {
            spec.engine == EngineKind::Lxc
                && self.configured_quota(&spec.customer, *resource).is_some()
                && spec
                    .options
                    .iter()
                    .all(|option| option.name() != limit.name())
        };
        limits
            .into_iter()
            .filter(is_missing)
            .map(|(_, limit)| limit)
            .collect()
    }

    /// Gives a new server the limits with which its customer's quotas count it.
    pub(crate) fn add_limits_for_quotas(self, spec: &mut ServerSpec) {
        for limit in self.missing_limits(spec) {
            spec.set(limit);
        }
    }

    /// Refuses the users and roles that these events would add beyond a customer's quota.
    pub(crate) fn check_account_quotas(
        self,
        accounts: &Accounts,
        events: &[Event],
    ) -> Result<(), Refused> {
        for event in events {
            let Event::Account(event) = event else {
                continue;
            };
            let (resource, before, after): (_, &[String], &[String]) =
                if let AccountEvent::UserCreated(created) = &**event {
                    (Resource::Users, &[], &created.profile.customers)
                } else if let AccountEvent::UserChanged(changed) = &**event {
                    (
                        Resource::Users,
                        &changed.before.customers,
                        &changed.after.customers,
                    )
                } else if let AccountEvent::RoleDefined(defined) = &**event {
                    let before = defined
                        .before
                        .as_ref()
                        .map(|role| std::slice::from_ref(&role.customer));
                    (
                        Resource::Roles,
                        before.unwrap_or_default(),
                        std::slice::from_ref(&defined.role.customer),
                    )
                } else {
                    continue;
                };
            let mut joined = after.iter().filter(|customer| !before.contains(customer));
            joined.try_for_each(|customer| {
                self.require_within_quota(
                    accounts,
                    customer,
                    resource,
                    self.quota(customer, resource),
                    1,
                )
            })?;
        }
        Ok(())
    }

    fn require_within_quota(
        self,
        accounts: &Accounts,
        customer: &str,
        resource: Resource,
        quota: Option<u64>,
        growth: u64,
    ) -> Result<(), Refused> {
        if growth == 0 {
            return Ok(());
        }
        let Some(quota) = quota else { return Ok(()) };
        let used = self.amount_used(accounts, customer, resource);
        if used.saturating_add(growth) <= quota {
            return Ok(());
        }
        let [quota, used, growth] =
            [quota, used, growth].map(|amount| amount_text(resource, amount));
        let name = resource.name();
        let detail = RefusalText::advised(
            format!(
                "the quota of {customer} for {name} is {quota}; it uses {used}, and this needs {growth} \
                 more."
            ),
            format!("The provider raises it with `palisade customer set {customer} --{name}`"),
        );
        Err(Refused::conflict("quota_exceeded", detail))
    }
}

impl Fold<'_> {
    pub(crate) fn apply_quotas_set(&mut self, QuotasSet { customer, quotas }: &QuotasSet) {
        let stored = self.state.quotas.entry(customer.clone()).or_default();
        for (resource, amount) in quotas {
            stored.remove(resource);
            stored.extend(amount.map(|amount| (*resource, amount)));
        }
    }
}

impl Rules<'_> {
    pub(crate) fn set_quotas(
        self,
        customer: String,
        requested: Vec<(Resource, Option<u64>)>,
    ) -> Decided {
        self.base.rights.require(Privilege::CustomerEdit)?;
        if !self.base.is_provider() {
            return Err(Refused::Forbidden(
                "only the provider sets quotas".to_owned(),
            ));
        }
        self.base.check_customer(&customer)?;
        if customer == SYSTEM {
            return Err(Refused::invalid(
                "partition",
                SYSTEM,
                "has no quotas; name a customer",
            ));
        }
        let last_of = |resource| {
            requested
                .iter()
                .rfind(|(requested_resource, _)| *requested_resource == resource)
                .copied()
        };
        let mut quotas = Vec::from_iter(Resource::ALL.into_iter().filter_map(last_of));
        quotas.retain(|(resource, amount)| {
            self.customers().configured_quota(&customer, *resource) != *amount
        });
        Ok(Vec::from_iter(
            (!quotas.is_empty()).then(|| QuotasSet { customer, quotas }.into()),
        ))
    }

    /// Refuses a new or changed server that takes its customer over a quota. A customer that is
    /// already over a quota can still reduce its usage.
    fn check_quotas(
        self,
        id: ServerId,
        before: Option<&ServerSpec>,
        after: &ServerSpec,
    ) -> Result<(), Refused> {
        let was_missing = before
            .map(|before| self.customers().missing_limits(before))
            .unwrap_or_default();
        if let Some(limit) = self
            .customers()
            .missing_limits(after)
            .iter()
            .find(|new| !was_missing.contains(new))
        {
            let advice = format!(
                "would be no limit, but {} has a quota; give an amount",
                after.customer
            );
            return Err(Refused::invalid(limit.name(), "0", advice));
        }
        Resource::ALL.into_iter().try_for_each(|resource| {
            let taken = |spec| self.customers().quota_usage_of_server(id, spec, resource);
            self.check_growth(
                &after.customer,
                resource,
                taken(after).saturating_sub(before.map_or(0, taken)),
            )
        })
    }

    /// Refuses growth beyond a quota. The default share of memory binds only the customer's own
    /// requests, so the provider can still restore the customer's servers on the one host that is
    /// left.
    pub(super) fn check_growth(
        self,
        customer: &str,
        resource: Resource,
        growth: u64,
    ) -> Result<(), Refused> {
        let quota =
            self.customers()
                .quota(customer, resource)
                .map(|quota| match self.base.is_provider() {
                    true => self
                        .customers()
                        .configured_quota(customer, resource)
                        .unwrap_or(default_quota(resource)),
                    false => quota,
                });
        self.customers()
            .require_within_quota(self.base.accounts, customer, resource, quota, growth)
    }

    /// Refuses a customer's restore test unless its copy fits the quotas and its host, as a server
    /// would.
    pub(crate) fn require_room_for_restore_test(
        self,
        point: &RecoveryPoint,
        place: &PoolRef,
    ) -> Result<(), Refused> {
        if self.base.is_provider() {
            return Ok(());
        }
        let Subject { name, customer, .. } = self.copies().subject_of(point);
        let is_own = |task: &&Task| {
            matches!(task.work, TaskKind::RestoreTest { .. }) && task.is_of_customer(&customer)
        };
        let tests = Vec::from_iter(self.inventory().open_tasks().filter(is_own));
        if tests.len() >= MAX_RESTORE_TESTS
            || tests.iter().any(|task| task.server() == Some(point.server))
        {
            let detail = RefusalText::advised(
                format!(
                    "a server has one restore test at a time, and a customer {MAX_RESTORE_TESTS}"
                ),
                format!("test {name} when `palisade tasks` shows that they have ended"),
            );
            return Err(Refused::conflict("vps_busy", detail));
        }
        for resource in [Resource::Memory, Resource::Cpus, Resource::Disk] {
            self.check_growth(
                &customer,
                resource,
                quota_usage_of(&point.profile, resource),
            )?;
        }
        let tests_on_host = self
            .inventory()
            .charged_restore_tests()
            .filter(|(task, _)| task.at.host == place.host);
        let memory = tests_on_host
            .map(|(_, spec)| spec.memory_bytes)
            .fold(point.profile.memory_bytes, u64::saturating_add);
        self.base.require_memory(place.host, memory, 0)
    }

    pub(crate) fn check_quotas_for(self, event: &Event) -> Result<(), Refused> {
        let Event::Compute(event) = event else {
            return Ok(());
        };
        if let ComputeEvent::ServerAdded(added) = &**event {
            self.check_quotas(added.server, None, &added.profile)
        } else if let ComputeEvent::ServerChanged(changed) = &**event {
            let before =
                Some(&changed.before).filter(|before| before.customer == changed.after.customer);
            self.check_quotas(changed.server, before, &changed.after)
        } else {
            Ok(())
        }
    }
}

/// The quota that applies if the provider has set none, before the default share of memory is
/// applied.
pub const fn default_quota(resource: Resource) -> u64 {
    match resource {
        Resource::Servers => 100,
        Resource::Memory => 256 << 30,
        Resource::Cpus => 256 * 100,
        Resource::Disk => 4 << 40,
        Resource::Addresses => 128,
        Resource::Users => 200,
        Resource::Roles => 50,
    }
}

/// Formats an amount of a resource, such as `1.5` or `16 GiB`.
pub fn amount_text(resource: Resource, amount: u64) -> String {
    match resource {
        Resource::Memory | Resource::Disk => format_bytes(amount),
        Resource::Cpus => (amount as f64 / 100.0).to_string(),
        Resource::Servers | Resource::Addresses | Resource::Users | Resource::Roles => {
            amount.to_string()
        }
    }
}

/// How much of a resource one server takes.
pub(super) fn quota_usage_of(spec: &ServerSpec, resource: Resource) -> u64 {
    match resource {
        Resource::Servers => 1,
        Resource::Memory => spec.memory_bytes,
        Resource::Cpus => ServerOption::cpus(&spec.options)
            .unwrap_or(&NOMINAL_CPUS)
            .0
            .into(),
        Resource::Disk => ServerOption::disk_bytes(&spec.options)
            .copied()
            .unwrap_or(NOMINAL_DISK_BYTES),
        Resource::Addresses => spec.addresses().count() as u64,
        Resource::Users | Resource::Roles => 0,
    }
}
