//! Business partners: addresses where a telephone system registers, which it calls, or to which it
//! sends OPTIONS.
//!
//! A carrier delivers calls to numbers that are not in use, and another PBX asks for its phones.
//! These cost only a note. Its wrong passwords have the budget of one working account. Only
//! requests outside a dialog make a partner. A caller from outside can cause requests within its
//! call, such as a session refresh, and must not become a partner that way.
//!
//! ```text
//! system ──OPTIONS, INVITE or REGISTER──> address     asked
//! system <──response with that branch──── address     partner for 30 days, reported once a day
//! ```

use std::net::IpAddr;
use std::time::Duration;

use log_format::time::Timestamp;

use super::Subject;
use crate::keyed::Key;
use crate::table::{Fill, Table};

/// How long an address remains a partner after its last response.
const PARTNER_VALID_FOR: Duration = Duration::from_secs(30 * 86_400);
/// Minimum time between two reports of the same partner to the cluster.
const REPORT_EVERY: Duration = Duration::from_secs(86_400);
/// Time after which a partner that was not reported is offered again. The first packets do not yet
/// show that their sender is a telephone system.
const OFFER_EVERY: Duration = Duration::from_secs(300);
/// How long a response may take. A phone may ring for three minutes.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(200);
/// Maximum number of requests without a response. Forged sources fill this table and no other.
const MAX_PENDING_REQUESTS: usize = 4_096;
/// Maximum number of partners. A system has a few carriers, and also sends OPTIONS to each of its
/// phones.
const CAPACITY: usize = 16_384;
/// Maximum number of networks in which a system has a carrier.
const MAX_CARRIER_NETWORKS: usize = 4_096;
/// The number of requests remembered for each pair. A call may ring while the system sends OPTIONS.
const REQUESTS_PER_PAIR: usize = 4;

/// A telephone system and an address.
type Pair = (Subject, Subject);

#[derive(Debug, Clone, Copy, Default)]
struct Partner {
    answered_at: Timestamp,
    /// When to offer the partner for a report again.
    due_at: Timestamp,
}

/// The last requests of a system to an address.
#[derive(Debug, Clone, Copy, Default)]
struct RecentRequests {
    at: Timestamp,
    /// Hashes of the requests' branches, the newest first.
    branches: [u32; REQUESTS_PER_PAIR],
}

/// The partners of telephone systems.
pub(crate) struct Partners {
    key: Key,
    asked: Table<Pair, RecentRequests>,
    /// The networks of the carriers of each system, with the time of their last response.
    networks: Table<(Subject, u64), Timestamp>,
    partners: Table<Pair, Partner>,
}

impl Partners {
    pub(crate) fn new(key: Key) -> Self {
        Self {
            key,
            asked: Table::new(MAX_PENDING_REQUESTS, key),
            networks: Table::new(MAX_CARRIER_NETWORKS, key),
            partners: Table::new(CAPACITY, key),
        }
    }

    /// Notes a request of a system to this address, outside a dialog, by the hash of its branch.
    pub(crate) fn record_request(
        &mut self,
        system: IpAddr,
        address: IpAddr,
        branch: u32,
        now: Timestamp,
    ) {
        let Some(requests) = self
            .asked
            .entry((Subject::of_system(system, self.key), Subject::of(address)))
        else {
            return;
        };
        let [first, second, third, _] = requests.branches;
        requests.at = now;
        if first != branch {
            requests.branches = [branch, first, second, third];
        }
    }

    /// Notes a final response of the address to the system. Returns whether to report the partner.
    pub(crate) fn record_response(
        &mut self,
        system: IpAddr,
        address: IpAddr,
        branch: u32,
        is_carrier: bool,
        now: Timestamp,
    ) -> bool {
        let pair = (Subject::of_system(system, self.key), Subject::of(address));
        let is_answer = |requests: &RecentRequests| {
            now.since(requests.at) < RESPONSE_TIMEOUT && requests.branches.contains(&branch)
        };
        if !self.asked.get(&pair).is_some_and(is_answer) {
            return false;
        }
        if is_carrier {
            self.networks.insert(
                (
                    Subject::of_system(system, self.key),
                    Subject::network(address),
                ),
                now,
            );
        }
        let Some(partner) = self.partners.entry(pair) else {
            return false;
        };
        partner.answered_at = now;
        let is_due = partner.due_at <= now;
        if is_due {
            partner.due_at = now.after(OFFER_EVERY);
        }
        is_due
    }

    /// Notes that the partner was reported to the cluster.
    pub(crate) fn mark_reported(&mut self, system: IpAddr, address: IpAddr, now: Timestamp) {
        if let Some(partner) = self
            .partners
            .get_mut(&(Subject::of_system(system, self.key), Subject::of(address)))
        {
            partner.due_at = now.after(REPORT_EVERY);
        }
    }

    /// Whether the address is a partner of the system.
    pub(crate) fn is_partner(&self, system: IpAddr, address: IpAddr, now: Timestamp) -> bool {
        let partner = self
            .partners
            .get(&(Subject::of_system(system, self.key), Subject::of(address)));
        partner.is_some_and(|partner| now.since(partner.answered_at) < PARTNER_VALID_FOR)
    }

    /// Whether the system has a carrier in the network of this address. Its calls often come from
    /// other machines than the one that the system registers at or checks.
    pub(crate) fn has_carrier_in_network(
        &self,
        system: IpAddr,
        address: IpAddr,
        now: Timestamp,
    ) -> bool {
        let answered_at = self.networks.get(&(
            Subject::of_system(system, self.key),
            Subject::network(address),
        ));
        answered_at.is_some_and(|answered_at| now.since(*answered_at) < PARTNER_VALID_FOR)
    }

    pub(crate) fn fill(&self) -> Fill {
        self.partners.fill()
    }

    pub(crate) const fn lost(&self) -> u64 {
        self.partners.evicted()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(last: u8) -> IpAddr {
        IpAddr::from([192, 0, 2, last])
    }

    fn at(seconds: u64) -> Timestamp {
        Timestamp::from_seconds(1_000_000 + seconds)
    }

    #[test]
    fn an_address_becomes_a_partner_when_it_answers_a_request() {
        let mut partners = Partners::new(Key::new([1; 16]));
        assert!(
            !partners.record_response(address(1), address(2), 7, false, at(0)),
            "there was no request"
        );
        partners.record_request(address(1), address(2), 7, at(0));
        assert!(
            !partners.is_partner(address(1), address(2), at(0)),
            "there is no response yet"
        );
        assert!(
            !partners.record_response(address(1), address(2), 8, false, at(1)),
            "it answers another request"
        );
        assert!(partners.record_response(address(1), address(2), 7, false, at(100)));
        assert!(partners.is_partner(address(1), address(2), at(100)));
        assert!(
            !partners.is_partner(address(2), address(1), at(100)),
            "a request alone makes no partner"
        );
        assert!(!partners.is_partner(address(1), address(2), at(100).after(PARTNER_VALID_FOR)));
    }

    #[test]
    fn the_partner_of_one_system_is_none_of_another_in_the_same_64() {
        let mut partners = Partners::new(Key::new([1; 16]));
        let [one, other, partner]: [IpAddr; 3] =
            ["fd77::2", "fd77::3", "2001:db8::1"].map(|text| text.parse().unwrap());
        partners.record_request(one, partner, 7, at(0));
        assert!(partners.record_response(one, partner, 7, false, at(0)));
        assert!(
            partners.is_partner(one, partner, at(0)) && !partners.is_partner(other, partner, at(0))
        );
    }

    #[test]
    fn a_partner_is_reported_once_a_day() {
        let mut partners = Partners::new(Key::new([1; 16]));
        let reported = (0..48).filter(|hour| {
            let now = at(hour * 3_600);
            partners.record_request(address(1), address(2), 7, now);
            let is_due = partners.record_response(address(1), address(2), 7, false, now);
            if is_due {
                partners.mark_reported(address(1), address(2), now);
            }
            is_due
        });
        assert_eq!(reported.collect::<Vec<_>>(), [0, 24]);
    }
}
