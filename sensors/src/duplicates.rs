//! Counts once what several sensors of a host have seen: a message on a NIC and on its bridge,
//! before and after its address is translated, and again in a telephone system's report.

use std::collections::BTreeMap;
use std::hash::BuildHasher;
use std::net::IpAddr;
use std::time::Duration;

use log_format::event::{AuthFailureDelta, AuthFailuresCounted, Rule, Scope};
use log_format::time::Timestamp;

use crate::detect::Strength;
use crate::detect::deltas::Rejection;
use crate::keyed::{AlreadyHashed, Key};
use crate::observation::Finding;
use crate::table::Table;

/// The maximum time between two sensors' reports of the same thing.
const DUPLICATE_WINDOW: Duration = Duration::from_secs(10);
/// The maximum number of remembered reports: two seconds' worth, if a sensor's queue of failed
/// authentications is full.
const CAPACITY: usize = 32_768;

/// What the sensors of one host have reported lately. Sensors are identified by a number.
pub struct Duplicates {
    key: Key,
    /// For each report's hash, the first sensor that reported it, and when.
    reported: Table<u64, (usize, Timestamp), AlreadyHashed>,
}

impl Duplicates {
    /// `secret` keys the hashes.
    pub fn new(secret: [u8; 16]) -> Self {
        Self {
            key: Key::new(secret),
            reported: Table::new(CAPACITY, AlreadyHashed),
        }
    }

    /// Whether no other sensor has just reported this finding.
    pub fn record_finding(&mut self, sensor: usize, finding: &Finding, now: Timestamp) -> bool {
        let hash = match finding {
            Finding::Attack(verdict) => {
                let observed = &verdict.observed;
                // A drop at one system needs the address that the packets have at each device.
                let is_at_system =
                    matches!(observed.scope, Scope::PortAtSystem(_) | Scope::AroundPhones);
                let system = is_at_system.then_some(observed.victim);
                self.key.hash_one((
                    observed.source,
                    system,
                    observed.rule,
                    observed.scope,
                    observed.evidence,
                    observed.sanction,
                ))
            }
            Finding::Note(note) => {
                let observed = &note.observed;
                self.key.hash_one((
                    observed.source,
                    observed.victim,
                    observed.kind,
                    observed.rule,
                    observed.account.as_bytes(),
                ))
            }
        };
        self.record_first_report(sensor, hash, now)
    }

    /// Sums the rejections that no other sensor has reported, ordered by source. If there are more
    /// sources than one event holds, the proven ones come first. Two weak failures count as one.
    pub fn sum_new_rejections(
        &mut self,
        sensor: usize,
        rejections: &[Rejection],
        now: Timestamp,
    ) -> Vec<AuthFailureDelta> {
        let mut sums: BTreeMap<IpAddr, (u32, u32)> = BTreeMap::new();
        for Rejection {
            source,
            message,
            strength,
        } in rejections
        {
            if self.record_first_report(sensor, self.key.hash_one((source, message)), now) {
                let (proven, halves) = sums.entry(*source).or_default();
                match strength {
                    Strength::Proven => *proven += 1,
                    Strength::Unproven => *halves += 2,
                    Strength::Weak => *halves += 1,
                }
            }
        }
        let rule = Rule::BadRegistrations;
        let mut deltas: Vec<AuthFailureDelta> = sums
            .into_iter()
            .map(|(source, (proven, halves))| AuthFailureDelta {
                source,
                rule,
                proven,
                unproven: halves / 2,
            })
            .filter(|delta| delta.proven + delta.unproven > 0)
            .collect();
        if deltas.len() > AuthFailuresCounted::MAX_DELTAS {
            deltas.sort_by_key(|delta| std::cmp::Reverse((delta.proven, delta.unproven)));
            deltas.truncate(AuthFailuresCounted::MAX_DELTAS);
            deltas.sort();
        }
        deltas
    }

    /// Records a report, unless another sensor has just made the same one. Returns whether it was
    /// recorded.
    fn record_first_report(&mut self, sensor: usize, hash: u64, now: Timestamp) -> bool {
        let known = self.reported.get(&hash);
        if known.is_some_and(|(first, at)| *first != sensor && now.since(*at) < DUPLICATE_WINDOW) {
            return false;
        }
        self.reported.insert(hash, (sensor, now));
        true
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::*;

    fn rejection(source: u32, message: u32, strength: Strength) -> Rejection {
        Rejection {
            source: Ipv4Addr::from_bits(source).into(),
            message,
            strength,
        }
    }

    #[test]
    fn a_message_counts_once_whichever_sensors_saw_it() {
        use Strength::{Proven, Unproven, Weak};
        let mut duplicates = Duplicates::new([1; 16]);
        let mut sum = |sensor, messages: &[(u32, Strength)], second| {
            let seen: Vec<_> = messages
                .iter()
                .map(|(message, kind)| rejection(1, *message, *kind))
                .collect();
            let sums =
                duplicates.sum_new_rejections(sensor, &seen, Timestamp::from_seconds(second));
            sums.first().map(|delta| (delta.proven, delta.unproven))
        };
        assert_eq!(
            sum(
                0,
                &[
                    (1, Proven),
                    (1, Proven),
                    (2, Unproven),
                    (3, Weak),
                    (4, Weak)
                ],
                10
            ),
            Some((2, 2))
        );
        assert_eq!(
            sum(1, &[(1, Proven), (2, Proven), (5, Proven)], 11),
            Some((1, 0))
        );
        assert_eq!(sum(0, &[(5, Proven)], 12), None);
        assert_eq!(
            sum(0, &[(5, Proven)], 30),
            Some((1, 0)),
            "this is a later message"
        );
    }

    #[test]
    fn proven_sources_come_first_when_there_are_too_many() {
        let strength = |number| {
            if number % 5 == 4 {
                Strength::Proven
            } else {
                Strength::Unproven
            }
        };
        let seen: Vec<Rejection> = (0..2_000)
            .map(|number| rejection(number, 1, strength(number)))
            .collect();
        let sums =
            Duplicates::new([1; 16]).sum_new_rejections(0, &seen, Timestamp::from_seconds(10));
        assert_eq!(sums.len(), AuthFailuresCounted::MAX_DELTAS);
        assert_eq!(sums.iter().filter(|delta| delta.proven == 1).count(), 400);
        assert!(sums.is_sorted());
    }
}
