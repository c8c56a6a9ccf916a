//! Charges that wait for what the source does next: phones that start together for their first
//! success, and monitoring for its second round.

use std::collections::VecDeque;
use std::net::IpAddr;
use std::time::Duration;

use log_format::time::Timestamp;

use super::charge::Charge;
use super::{Engine, Seen};
use crate::detect::probes::{COMES_BACK, Monitoring};
use crate::detect::sources::GRACE;
use crate::observation::Finding;
use crate::table::Fill;
use crate::transaction::Path;

/// Charges that wait for each of the two. Further ones take effect at once.
const MAX_WAITING: usize = 256;

/// The waiting charges, each kind soonest first.
#[derive(Default)]
pub(super) struct Waiting {
    for_success: VecDeque<Waiter>,
    for_return: VecDeque<Waiter>,
}

struct Waiter {
    due: Timestamp,
    place: (Path, u16),
    charge: Charge,
    seen: Seen,
    /// The accounts that worked from the source then.
    accounts: u8,
}

impl Waiting {
    #[inline]
    pub(super) fn has_due(&self, now: Timestamp) -> bool {
        [&self.for_success, &self.for_return]
            .into_iter()
            .any(|all| all.front().is_some_and(|first| first.due <= now))
    }

    /// Drops the charges of an unblocked source.
    pub(super) fn forget(&mut self, source: IpAddr) {
        self.for_success.retain(|waiter| waiter.place.0.source != source);
        self.for_return.retain(|waiter| waiter.place.0.source != source);
    }

    pub(super) fn fill(&self) -> Fill {
        Fill { held: self.for_success.len() + self.for_return.len(), capacity: 2 * MAX_WAITING }
    }
}

impl Engine {
    /// Charges the source unless another account works from there within the grace time.
    pub(super) fn await_success(
        &mut self,
        place: (Path, u16),
        (charge, accounts): (Charge, u8),
        seen: Seen,
        findings: &mut Vec<Finding>,
    ) {
        let waiting = &mut self.waiting.for_success;
        if MAX_WAITING <= waiting.len() {
            self.charge(place, charge, seen, findings);
        } else if !waiting.iter().any(|waiter| waiter.place.0 == place.0) {
            waiting.push_back(Waiter { due: seen.now.after(GRACE), place, charge, seen, accounts });
        }
    }

    /// Ends the wait of a source that went on. Returns `seen` with the frame that reached the
    /// limit.
    pub(super) fn stop_waiting(&mut self, path: Path, seen: Seen) -> Seen {
        let waiting = &mut self.waiting.for_success;
        let waiter =
            waiting.iter().position(|waiter| waiter.place.0 == path).and_then(|at| waiting.remove(at));
        waiter.map_or(seen, |waiter| Seen { packet: waiter.seen.packet, ..seen })
    }

    /// Whether a source that is charged with a sweep is monitoring, or may yet show that it is.
    pub(super) fn may_be_monitoring(&mut self, place: (Path, u16), charge: &Charge, seen: Seen) -> bool {
        let source =
            self.sources.get(place.0.source).filter(|_| self.setting.policy.limits.spares_monitoring);
        let Some(source) = source else { return false };
        match source.monitoring() {
            Monitoring::Yes => true,
            Monitoring::Perhaps if source.is_awaited => true,
            Monitoring::Perhaps if self.waiting.for_return.len() < MAX_WAITING => {
                source.is_awaited = true;
                let due = seen.now.after(Duration::from_secs(COMES_BACK.into()));
                self.waiting.for_return.push_back(Waiter {
                    due,
                    place,
                    charge: charge.clone(),
                    seen,
                    accounts: 0,
                });
                true
            }
            Monitoring::Perhaps | Monitoring::No => false,
        }
    }

    /// Judges the charges that have waited until `due`.
    #[cold]
    pub(super) fn run_waiting(&mut self, due: Timestamp, now: Timestamp, findings: &mut Vec<Finding>) {
        while let Some(waiter) = self.waiting.for_success.pop_front_if(|waiter| waiter.due <= due) {
            let Waiter { place: (path, port), charge, seen, accounts, due: _ } = waiter;
            if self.protected.neighbours(path, port, now).accounts <= accounts {
                self.charge(
                    (path, port),
                    charge,
                    Seen { now, at: seen.at.after(now.since(seen.now)), ..seen },
                    findings,
                );
            }
        }
        while let Some(waiter) = self.waiting.for_return.pop_front_if(|waiter| waiter.due <= due) {
            let Waiter { place, charge, seen, .. } = waiter;
            let source = self.sources.get(place.0.source);
            let is_scan = source.is_some_and(|source| {
                source.is_awaited = false;
                source.monitoring() == Monitoring::Perhaps
            });
            if is_scan {
                self.convict(
                    place,
                    charge,
                    Seen { now, at: seen.at.after(now.since(seen.now)), ..seen },
                    findings,
                );
            }
        }
    }
}
