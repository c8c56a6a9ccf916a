//! What hosts have reported about their memory and pools.

use std::collections::BTreeMap;
use std::time::Duration;

use log_format::event::{Capacity, CapacityMeasured, Mac, PoolJudged, PoolRef, PoolRoom};
use log_format::ids::HostId;
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

/// The shortest time between two mails about one pool.
const POOL_MAIL_INTERVAL: Duration = Duration::from_secs(6 * 3_600);

/// What the hosts have reported of their capacity, and how far it may be overbooked.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(in crate::decide::compute) struct Capacities {
    pub(in crate::decide::compute) hosts: BTreeMap<HostId, Capacity>,
    pub(in crate::decide::compute) warnings: BTreeMap<PoolRef, PoolWarning>,
    pub(in crate::decide::compute) memory_percent: Option<u32>,
}

impl Capacities {
    pub(super) fn apply_measured(
        &mut self,
        CapacityMeasured { host, capacity }: &CapacityMeasured,
    ) {
        self.warnings
            .retain(|place, _| place.host != *host || room_of(capacity, &place.pool).is_some());
        self.hosts.insert(*host, capacity.clone());
    }

    pub(super) fn apply_pool_judged(&mut self, judged: &PoolJudged, at: Timestamp) {
        let last = self
            .warnings
            .get(&judged.place)
            .map(|warning| warning.mailed_at);
        let mailed_at = if self.is_mail_due(judged, at) {
            at
        } else {
            last.unwrap_or(at)
        };
        self.warnings.insert(
            judged.place.clone(),
            PoolWarning {
                is_nearly_full: judged.is_nearly_full,
                mailed_at,
            },
        );
    }

    pub(in crate::decide::compute) fn forget_host(&mut self, host: HostId) {
        self.hosts.remove(&host);
        self.warnings.retain(|place, _| place.host != host);
    }

    fn is_mail_due(&self, judged: &PoolJudged, at: Timestamp) -> bool {
        let last = self.warnings.get(&judged.place);
        judged.is_nearly_full
            && last.is_none_or(|last| at.since(last.mailed_at) >= POOL_MAIL_INTERVAL)
    }

    /// Whether a host has this MAC address, or sees it at a gateway.
    pub(in crate::decide::compute) fn knows_mac(&self, mac: Mac) -> bool {
        mac == log_format::event::NetworkRouting::GATEWAY_MAC
            || self
                .hosts
                .values()
                .any(|capacity| capacity.taken_macs.contains(&mac))
    }
}

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(in crate::decide::compute) struct PoolWarning {
    pub(in crate::decide::compute) is_nearly_full: bool,
    /// No rule reads this field, but it is part of the state hash that hosts of two versions
    /// compare.
    mailed_at: Timestamp,
}

pub(in crate::decide::compute) fn room_of<'a>(
    capacity: &'a Capacity,
    pool: &str,
) -> Option<&'a PoolRoom> {
    capacity
        .pools
        .iter()
        .find(|pool_space| pool_space.pool == pool)
}
