//! The limits that the provider has imposed on a customer's servers.

use log_format::event::{ServerOption, Swap};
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
    pub(crate) fn among(options: &[ServerOption]) -> Self {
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
    pub(crate) fn set(&mut self, limit: &ServerOption) {
        self.lift(limit);
        self.0.extend(amount_of(limit).map(|_| limit.clone()));
        self.0.sort();
    }

    pub(crate) fn lift(&mut self, limit: &ServerOption) {
        self.0.retain(|option| option.name() != limit.name());
    }

    /// Whether an option stays within these limits.
    pub(crate) fn allows(&self, option: &ServerOption) -> bool {
        let limit = self
            .0
            .iter()
            .find(|limit| limit.name() == option.name())
            .and_then(amount_of);
        limit.is_none_or(|max| amount_of(option).is_some_and(|amount| amount <= max))
    }

    /// Combines two sets of limits, taking the lower value of each.
    #[must_use]
    pub(crate) fn combined_with(mut self, others: Option<&Self>) -> Self {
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
pub(crate) struct Imposed {
    pub(crate) limits: Limits,
    pub(crate) grace_seconds: u32,
}
