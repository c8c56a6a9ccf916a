//! The circumstances of each attack: the versions of its host, and whether countries were blocked.
//! Both change seldom, so only their changes are stored, rather than a copy with each attack.

use std::collections::{BTreeMap, VecDeque};

use log_format::event::{HostVersionsReported, Text};
use log_format::ids::{HostId, LogIndex};
use serde::{Deserialize, Serialize};

/// The maximum number of changes that are kept of one value. Far fewer occur in three months.
const MAX_CHANGES: usize = 64;

/// The changes of the hosts' versions and of geo protection.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename = "Circumstances")]
pub struct AttackContext {
    /// For each host, its version of Palisade and its kernel.
    versions: BTreeMap<HostId, Changes<(Text, Text)>>,
    geo_protection: Changes<bool>,
}

/// The history of a value, the oldest first. Each value applies from its entry of the log on.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
struct Changes<T>(VecDeque<(LogIndex, T)>);

impl<T: PartialEq> Changes<T> {
    fn set(&mut self, index: LogIndex, value: T) {
        if self.0.back().is_some_and(|(_, last)| *last == value) {
            return;
        }
        if self.0.len() >= MAX_CHANGES {
            self.0.pop_front();
        }
        self.0.push_back((index, value));
    }

    fn at(&self, index: LogIndex) -> Option<&T> {
        self.0
            .iter()
            .rfind(|(since, _)| *since <= index)
            .map(|(_, value)| value)
    }
}

impl Default for AttackContext {
    fn default() -> Self {
        Self {
            geo_protection: Changes([(LogIndex::default(), false)].into()),
            ..Self::unknown()
        }
    }
}

impl AttackContext {
    /// An empty context, for a reader who may not see this data.
    pub fn unknown() -> Self {
        Self {
            versions: BTreeMap::new(),
            geo_protection: Changes::default(),
        }
    }

    /// A host's version of Palisade and its kernel at an entry, if it had reported them.
    pub fn versions(&self, host: HostId, index: LogIndex) -> Option<&(Text, Text)> {
        self.versions.get(&host)?.at(index)
    }

    /// Whether geo protection was on at an entry; `None` if that is no longer known.
    pub fn geo_protection(&self, index: LogIndex) -> Option<bool> {
        self.geo_protection.at(index).copied()
    }

    pub(crate) fn set_versions(&mut self, index: LogIndex, reported: &HostVersionsReported) {
        let HostVersionsReported {
            host,
            version,
            kernel,
        } = reported.clone();
        self.versions
            .entry(host)
            .or_default()
            .set(index, (version, kernel));
    }

    pub(crate) fn set_geo_protection(&mut self, index: LogIndex, is_on: bool) {
        self.geo_protection.set(index, is_on);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_entry_has_the_value_of_its_time_until_that_is_forgotten() {
        let mut context = AttackContext::default();
        let at = |context: &AttackContext, index| context.geo_protection(LogIndex::new(index));
        context.set_geo_protection(LogIndex::new(10), true);
        context.set_geo_protection(LogIndex::new(11), true);
        assert_eq!(
            [9, 10, 12].map(|index| at(&context, index)),
            [Some(false), Some(true), Some(true)]
        );
        for number in 0..63 {
            context.set_geo_protection(LogIndex::new(20 + number), number % 2 == 1);
        }
        assert_eq!(
            [9, 10, 20].map(|index| at(&context, index)),
            [None, Some(true), Some(false)]
        );
    }
}
