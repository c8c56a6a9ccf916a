//! The phones that are known to come and go, such as laptops. This outlasts their registrations.

use std::collections::BTreeMap;
use std::time::Duration;

use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::ids::Id;

/// The maximum number of entries of one system. Further ones are not remembered.
const MAX_INTERMITTENT: usize = 4_096;
/// How long a phone is remembered after its last absence: longer than a holiday.
const REMEMBERED_FOR: Duration = Duration::from_secs(30 * 24 * 3_600);

/// The last absence of each intermittent phone, by address of record and user agent. Also holds the
/// addresses of record whose phones have left.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(super) struct IntermittentPhones(BTreeMap<Id, Timestamp>);

impl IntermittentPhones {
    pub(super) fn record_absence(&mut self, device: Id, now: Timestamp) {
        if self.0.len() < MAX_INTERMITTENT || self.contains(device) {
            self.0.insert(device, now);
        }
    }

    pub(super) fn contains(&self, device: Id) -> bool {
        self.0.contains_key(&device)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn remove_expired(&mut self, now: Timestamp) {
        self.0.retain(|_, at| now.since(*at) < REMEMBERED_FOR);
    }

    pub(super) fn merge(&mut self, former: Self) {
        for (device, at) in former.0 {
            self.record_absence(device, at);
        }
    }
}
