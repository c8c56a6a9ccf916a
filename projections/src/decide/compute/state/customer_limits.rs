//! The limits that the provider has imposed on customers, and the measured sizes of their volumes.

use std::collections::{BTreeMap, BTreeSet};

use log_format::event::{ServerOption, ServerSpec, Swap};
use log_format::ids::ServerId;
use serde::{Deserialize, Serialize};

/// Limits on what a server shares with its neighbours: processes, swap, disk I/O and bandwidth.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Limits(Vec<ServerOption>);

impl Limits {
    /// Whether an option is one of the four limits.
    pub const fn is_limit(option: &ServerOption) -> bool {
        matches!(
            option,
            ServerOption::Processes(_)
                | ServerOption::Swap(_)
                | ServerOption::Io(_)
                | ServerOption::Bandwidth(_)
        )
    }

    /// The limits among these options.
    pub(in crate::decide::compute) fn among(options: &[ServerOption]) -> Self {
        Self(
            options
                .iter()
                .filter(|option| amount_of(option).is_some())
                .cloned()
                .collect(),
        )
    }

    pub fn options(&self) -> &[ServerOption] {
        &self.0
    }

    /// Replaces a limit. Its default value lifts it.
    pub(in crate::decide::compute) fn set(&mut self, limit: &ServerOption) {
        self.lift(limit);
        self.0.extend(amount_of(limit).map(|_| limit.clone()));
        self.0.sort();
    }

    pub(in crate::decide::compute) fn lift(&mut self, limit: &ServerOption) {
        self.0.retain(|option| option.name() != limit.name());
    }

    /// Whether an option stays within these limits.
    pub(in crate::decide::compute) fn allows(&self, option: &ServerOption) -> bool {
        let limit = self
            .0
            .iter()
            .find(|limit| limit.name() == option.name())
            .and_then(amount_of);
        limit.is_none_or(|max| amount_of(option).is_some_and(|amount| amount <= max))
    }

    /// Combines two sets of limits, taking the lower value of each.
    #[must_use]
    pub(in crate::decide::compute) fn combined_with(mut self, others: Option<&Self>) -> Self {
        for limit in others.iter().flat_map(|others| &others.0) {
            if self.allows(limit) {
                self.set(limit);
            }
        }
        self
    }
}

fn amount_of(option: &ServerOption) -> Option<u64> {
    if let ServerOption::Swap(Swap(bytes)) = option {
        *bytes
    } else if let ServerOption::Processes(limit)
    | ServerOption::Io(limit)
    | ServerOption::Bandwidth(limit) = option
    {
        (*limit != 0).then(|| u64::from(*limit))
    } else {
        None
    }
}

/// What the provider has set for one server.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(in crate::decide::compute) struct Imposed {
    pub(in crate::decide::compute) limits: Limits,
    pub(in crate::decide::compute) grace_seconds: u32,
}

/// The provider's limits for customers and their servers. Each map has at most one entry per
/// customer or server.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename = "Terms")]
pub(in crate::decide::compute) struct CustomerLimits {
    /// The limits for all servers of a customer.
    #[serde(rename = "of_partitions")]
    pub(in crate::decide::compute) of_customers: BTreeMap<String, Limits>,
    pub(in crate::decide::compute) of_servers: BTreeMap<ServerId, Imposed>,
    /// The lowest limits that the deleted servers of a customer had from the provider.
    pub(in crate::decide::compute) of_deleted: BTreeMap<String, Limits>,
    /// The customers whose default quota of memory is a share of the cluster.
    pub(in crate::decide::compute) with_share: BTreeSet<String>,
    pub(in crate::decide::compute) suspended: BTreeSet<String>,
    /// The last measured size of the volumes that were larger than their settings say.
    pub(in crate::decide::compute) volumes: BTreeMap<ServerId, u64>,
    /// The servers' settings from a restored cluster state.
    pub(in crate::decide::compute) remembered: BTreeMap<ServerId, ServerSpec>,
}
