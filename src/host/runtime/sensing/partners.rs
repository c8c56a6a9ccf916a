//! Business partners of the protected telephone systems, such as carriers, as the log knows them. A
//! partner that one host has seen is therefore known on every host, also after a restart.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use log_format::time::Timestamp;
use node::Now;
use projections::model::ReadModels;

use crate::runtime::firewall::commands::FirewallHandle;
use crate::runtime::recent_registrations::RecentRegistrations;

/// How often the log's known sources are read again.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_secs(5);
/// How often all partners are sent to the firewall again, which forgets them after a day.
const REMIND_INTERVAL: Duration = Duration::from_secs(3_600);

pub(crate) struct Partners {
    registered: RecentRegistrations,
    /// Pairs of a telephone system and one of its partners.
    known: BTreeSet<(IpAddr, IpAddr)>,
    removed: Vec<IpAddr>,
    /// The time of the newest report that was passed to the firewall.
    exempted_upto: Timestamp,
    next_poll: Duration,
    next_reminder: Duration,
}

impl Partners {
    pub(crate) fn new(registered: RecentRegistrations) -> Self {
        let next_poll = Duration::ZERO;
        let next_reminder = Duration::ZERO;
        Self {
            registered,
            known: BTreeSet::new(),
            removed: Vec::new(),
            exempted_upto: Timestamp::ZERO,
            next_poll,
            next_reminder,
        }
    }

    /// Reads the log's known sources if that is due, and exempts them from feeds and country
    /// blocks. That includes the phones of other hosts' servers, since those servers may move here
    /// at any time.
    pub(crate) fn poll(&mut self, views: &ReadModels, firewall_handle: &FirewallHandle, now: Now) {
        self.removed = views
            .known_sources
            .removals(now.wall)
            .map(|removal| removal.source)
            .collect();
        if now.monotonic < self.next_poll {
            return;
        }
        self.next_poll = now.monotonic + POLL_INTERVAL;
        let is_reminder = self.next_reminder <= now.monotonic;
        if is_reminder {
            self.next_reminder = now.monotonic + REMIND_INTERVAL;
        }
        let exempted_upto = self.exempted_upto;
        let mut known = BTreeSet::new();
        let mut exempt = Vec::new();
        for pair in views.known_sources.pairs(now.wall) {
            if pair.is_partner {
                known.insert((pair.system, pair.source));
            }
            if exempted_upto < pair.seen_at || (pair.is_partner && is_reminder) {
                exempt.push(pair.source);
            }
            self.exempted_upto = self.exempted_upto.max(pair.seen_at);
        }
        exempt.dedup();
        if !exempt.is_empty() {
            self.registered.record(&exempt, now.wall);
            firewall_handle.exempt_registered(exempt);
        }
        self.known = known;
    }

    /// Returns the pairs of a telephone system and a partner, and the addresses that were removed
    /// from the partners.
    pub(crate) fn known(&self) -> (Vec<(IpAddr, IpAddr)>, Vec<IpAddr>) {
        (self.known.iter().copied().collect(), self.removed.clone())
    }
}
