//! The provider's limits on a customer's servers. They are attached to the customer, who therefore
//! cannot escape them by deleting a server and creating it again.

use std::collections::{BTreeMap, BTreeSet};

use log_format::event::{
    EngineKind, Event, LimitsImposed, PoolRef, Privilege, ServerChanged, ServerOption, ServerSpec,
    StoreKind,
};
use log_format::ids::ServerId;
use serde::{Deserialize, Serialize};

use super::{Customers, Fold, Rules};
use crate::access::SYSTEM;
use crate::common::Refused;
use crate::inventory::{DEFAULT_GRACE, Decided, Imposed, Limits, Server, check_option, is_looser};

/// The most servers that get new limits at once; a log entry holds 1,024 events.
const MAX_LIMITED: usize = 1_000;

/// The provider's limits for customers and their servers. Each map has at most one entry per
/// customer or server.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename = "Terms")]
pub(crate) struct CustomerLimits {
    /// The limits for all servers of a customer.
    #[serde(rename = "of_partitions")]
    pub(super) of_customers: BTreeMap<String, Limits>,
    pub(super) of_servers: BTreeMap<ServerId, Imposed>,
    /// The lowest limits that the deleted servers of a customer had from the provider.
    pub(super) of_deleted: BTreeMap<String, Limits>,
    /// The customers whose default quota of memory is a share of the cluster.
    pub(super) with_share: BTreeSet<String>,
    pub(super) suspended: BTreeSet<String>,
    /// The last measured size of the volumes that were larger than their settings say.
    pub(super) volumes: BTreeMap<ServerId, u64>,
}

impl Customers<'_> {
    /// The limits of every server that a customer makes: those set for the customer, and those that
    /// the customer's deleted servers had from the provider.
    pub fn limits_of(self, customer: &str) -> Limits {
        Limits::default()
            .combined_with(self.state.customer_limits.of_customers.get(customer))
            .combined_with(self.state.customer_limits.of_deleted.get(customer))
    }

    /// Whether a server's customer is suspended.
    pub fn is_suspended(self, server: &Server) -> bool {
        self.state
            .customer_limits
            .suspended
            .contains(&server.profile.customer)
    }

    /// The seconds that a provider's command waits for a server to shut down. A grace period above
    /// the default counts only if the provider has set it.
    pub fn provider_grace_seconds(self, server: &Server) -> u32 {
        let imposed_seconds = self
            .state
            .customer_limits
            .of_servers
            .get(&server.id)
            .map_or(0, |imposed| imposed.grace_seconds);
        let configured = server.profile.grace_seconds;
        if server.profile.customer == SYSTEM {
            configured
        } else {
            configured.min(imposed_seconds.max(DEFAULT_GRACE))
        }
    }

    /// Lowers a server's limits to the given ones, as far as its engine and pool can enforce them.
    fn tighten_limits(self, spec: &mut ServerSpec, place: &PoolRef, limits: &[ServerOption]) {
        let is_zfs = self
            .inventory()
            .pool(place)
            .is_some_and(|pool| pool.kind == StoreKind::Zfs);
        for limit in limits {
            let is_of_container =
                matches!(limit, ServerOption::Processes(_) | ServerOption::Swap(_));
            let is_enforceable = !(is_zfs && matches!(limit, ServerOption::Io(_)))
                && (spec.engine == EngineKind::Lxc || !is_of_container);
            if is_enforceable && !is_looser(spec, limit) {
                spec.set(limit.clone());
            }
        }
    }
}

impl Fold<'_> {
    pub(crate) fn apply_limits_imposed(&mut self, imposed: &LimitsImposed) {
        let LimitsImposed {
            customer,
            server,
            limits,
            grace_seconds,
        } = imposed;
        if let Some(of_deleted) = self.state.customer_limits.of_deleted.get_mut(customer) {
            for limit in limits {
                if server.is_none() || !of_deleted.allows(limit) {
                    of_deleted.lift(limit);
                }
            }
        }
        let stored = match server {
            Some(id) => {
                let imposed = self
                    .state
                    .customer_limits
                    .of_servers
                    .entry(*id)
                    .or_default();
                imposed.grace_seconds = grace_seconds.unwrap_or(imposed.grace_seconds);
                &mut imposed.limits
            }
            None => self
                .state
                .customer_limits
                .of_customers
                .entry(customer.clone())
                .or_default(),
        };
        for limit in limits {
            stored.set(limit);
        }
    }

    /// Treats a server's present limits as the provider's. This applies when they have no author in
    /// the log, or when the server gets another owner.
    pub(crate) fn treat_limits_as_imposed(&mut self, id: ServerId) {
        if let Some(ServerSpec {
            options,
            grace_seconds,
            ..
        }) = self
            .copies
            .inventory()
            .server(id)
            .map(|server| &server.profile)
        {
            self.state.customer_limits.of_servers.insert(
                id,
                Imposed {
                    limits: Limits::among(options),
                    grace_seconds: *grace_seconds,
                },
            );
        }
    }

    /// Keeps the provider's limits of a deleted server for its customer. Call this before the
    /// server is removed.
    pub(super) fn keep_limits_of_deleted(&mut self, id: ServerId) {
        let imposed = self
            .state
            .customer_limits
            .of_servers
            .remove(&id)
            .filter(|imposed| imposed.limits != Limits::default());
        if let Some((imposed, server)) = imposed.zip(self.copies.inventory().server(id)) {
            let of_deleted = self
                .state
                .customer_limits
                .of_deleted
                .entry(server.profile.customer.clone())
                .or_default();
            *of_deleted = imposed.limits.combined_with(Some(of_deleted));
        }
    }

    /// Treats the limits of all servers as the provider's, when the log begins to record authors.
    pub(crate) fn treat_all_limits_as_imposed(&mut self) {
        for id in Vec::from_iter(self.inventory().servers().map(|server| server.id)) {
            self.treat_limits_as_imposed(id);
        }
    }
}

impl Rules<'_> {
    pub(crate) fn set_limits(self, customer: String, limits: Vec<ServerOption>) -> Decided {
        self.base.rights.require(Privilege::CustomerEdit)?;
        self.require_customer(&customer, Privilege::CustomerEdit)?;
        if !self.base.is_provider() || !limits.iter().all(Limits::is_limit) {
            return Err(Refused::Forbidden(
                "only the provider sets the limits of a customer".to_owned(),
            ));
        }
        limits
            .iter()
            .try_for_each(|limit| check_option(limit, EngineKind::Lxc))?;
        let lowered = |server: &Server| {
            let before = server.profile.clone();
            let mut after = server.profile.clone();
            self.customers().tighten_limits(
                &mut after,
                &server.place,
                Limits::among(&limits).options(),
            );
            (after != before).then(|| {
                ServerChanged {
                    server: server.id,
                    after,
                    before,
                    is_live: false,
                }
                .into()
            })
        };
        let servers = self
            .inventory()
            .servers()
            .filter(|server| server.profile.customer == customer);
        let changed: Vec<Event> = servers.filter_map(lowered).collect();
        if changed.len() > MAX_LIMITED {
            return Err(Refused::Full(
                "servers that get new limits at once",
                MAX_LIMITED,
            ));
        }
        Ok([
            vec![
                LimitsImposed {
                    customer,
                    server: None,
                    limits,
                    grace_seconds: None,
                }
                .into(),
            ],
            changed,
        ]
        .concat())
    }

    /// The event that records the limits and the grace period which the provider has just set for a
    /// customer's server.
    pub(crate) fn limits_imposed_event(
        self,
        server: ServerId,
        customer: &str,
        options: &[ServerOption],
        grace_seconds: Option<u32>,
    ) -> Option<Event> {
        let limits = Vec::from_iter(
            options
                .iter()
                .filter(|option| Limits::is_limit(option))
                .cloned(),
        );
        let grace_seconds = grace_seconds.filter(|seconds| *seconds > DEFAULT_GRACE);
        let is_recorded = self.base.is_provider() && customer != SYSTEM;
        (is_recorded && (!limits.is_empty() || grace_seconds.is_some())).then(|| {
            LimitsImposed {
                customer: customer.to_owned(),
                server: Some(server),
                limits,
                grace_seconds,
            }
            .into()
        })
    }

    /// Applies the customer's limits to a new server. A limit that the provider sets for this
    /// server takes precedence. `original` is the server whose data it gets.
    pub(crate) fn add_customers_limits(
        self,
        spec: &mut ServerSpec,
        place: &PoolRef,
        original: Option<ServerId>,
    ) {
        let limits = if self.base.is_provider() {
            let mut of_customer = Limits::default().combined_with(
                self.customers()
                    .state
                    .customer_limits
                    .of_customers
                    .get(&spec.customer),
            );
            for option in spec.options.iter() {
                of_customer.lift(option);
            }
            of_customer
        } else {
            let imposed =
                original.and_then(|id| self.customers().state.customer_limits.of_servers.get(&id));
            self.customers()
                .limits_of(&spec.customer)
                .combined_with(imposed.map(|imposed| &imposed.limits))
        };
        self.customers()
            .tighten_limits(spec, place, limits.options());
    }
}
