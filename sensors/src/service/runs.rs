//! What the end of a server's run and the beginning of the next mean for its phones.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use log_format::event::PhonesBack;
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::Connection;
use super::connections::Connections;
use super::system::System;

/// Two measurements of the start of one run differ by less than this.
const SAME_RUN_TOLERANCE: Duration = Duration::from_secs(5);
/// How long after a start the connections of earlier runs are kept. A machine may boot for five
/// minutes.
const DEAD_CONNECTIONS_LAST: Duration = Duration::from_secs(600);
/// How long the phones of earlier runs are awaited. By then nearly all registrations have run out.
const RETURN_LASTS: Duration = Duration::from_secs(2 * 3_600);

/// Where a system is between two runs. `phones` is the number of phones of the earlier run.
///
/// ```text
/// Steady ──run ends──> Ended ──next run begins──> Began ──RETURN_LASTS──> Steady
///                        ^                          │
///                        └─────────run ends─────────┘
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(super) enum Run {
    /// The system has run for long, or is not a hosted server.
    #[default]
    Steady,
    Ended {
        phones: u32,
    },
    Began {
        at: Timestamp,
        phones: u32,
    },
}

impl System {
    /// Marks as awaited the phones that the system had at `at`. Phones that have registered since
    /// `next`, the beginning of the next run, count as back.
    pub(super) fn end_run(&mut self, at: Timestamp, next: Timestamp) -> u32 {
        let phones = match self.run {
            Run::Ended { phones } => phones,
            Run::Steady | Run::Began { .. } => self.phones.mark_present_as_awaited(at, next),
        };
        self.run = Run::Ended { phones };
        phones
    }

    /// Notes when the system's present run began. Returns whether that is a new run.
    pub(super) fn begin_run(&mut self, began: Timestamp) -> bool {
        if matches!(self.run, Run::Began { at, .. } if at.since(began).max(began.since(at)) < SAME_RUN_TOLERANCE)
        {
            return false;
        }
        // After a power cut, the end of the previous run was never reported.
        let phones = self.end_run(
            self.unwatched_from.map_or(began, |from| from.min(began)),
            began,
        );
        self.run = Run::Began { at: began, phones };
        self.completeness.record_run_start(began);
        true
    }

    /// The connections of earlier runs whose peers have not yet noticed that they are dead.
    pub(super) fn dead_connections(&self, address: IpAddr) -> impl Iterator<Item = Connection> {
        let began = if let Run::Began { at, .. } = self.run {
            at
        } else {
            Timestamp::ZERO
        };
        self.connections.dead_connections(address, began)
    }

    /// Adds the system's phones to a count, and the missing ones to their offices.
    pub(super) fn count_returned_phones(
        &self,
        count: &mut PhonesBack,
        offices: &mut BTreeMap<IpAddr, u32>,
        now: Timestamp,
    ) {
        let Run::Began { at, phones } = self.run else {
            return;
        };
        let mut away = 0;
        for (address, is_due) in self.phones.awaited(now.max(at.after(PhonesBack::MAX_WAIT))) {
            *(if is_due {
                offices.entry(address).or_default()
            } else {
                &mut count.unheard
            }) += 1;
            away += 1;
        }
        count.phones += phones.max(away);
        count.back += phones.saturating_sub(away);
    }

    pub(super) fn sweep_runs(&mut self, has_spare_capacity: bool, now: Timestamp) {
        let mut used_before = Timestamp::ZERO;
        if let Run::Began { at, .. } = self.run {
            used_before = if now.since(at) >= DEAD_CONNECTIONS_LAST {
                at
            } else {
                used_before
            };
            if now.since(at) >= RETURN_LASTS {
                self.run = Run::Steady;
                self.phones.clear_awaited();
            }
        }
        let capacity = Connections::capacity(self.phones.len(), has_spare_capacity);
        self.connections.sweep(used_before, now, capacity, |peer| {
            self.phones.has_port(peer)
        });
    }
}
