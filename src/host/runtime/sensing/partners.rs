//! Business partners of the protected telephone systems, such as carriers, as the log knows them. A
//! partner that one host has seen is therefore known on every host, also after a restart.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use node::Now;
use projections::read::ReadModels;

use crate::runtime::firewall::commands::FirewallHandle;
use crate::runtime::recent_registrations::RecentRegistrations;

/// How often the log's standings are read again.
pub(crate) const LOOK_EVERY: Duration = Duration::from_secs(5);
/// How often the firewall is reminded of all partners: it forgets them after a day.
const REMIND_EVERY: Duration = Duration::from_secs(3_600);

pub(crate) struct Partners {
    registered: RecentRegistrations,
    /// Each system with each of its partners.
    known: BTreeSet<(IpAddr, IpAddr)>,
    removed: Vec<IpAddr>,
    next_look: Duration,
    next_reminder: Duration,
}

impl Partners {
    pub(crate) fn new(registered: RecentRegistrations) -> Self {
        let (next_look, next_reminder) = (Duration::ZERO, Duration::ZERO);
        Self { registered, known: BTreeSet::new(), removed: Vec::new(), next_look, next_reminder }
    }

    /// Reads the log's standings if that is due, and exempts new partners from country blocks.
    /// After a start, so are the phones that have worked before it.
    pub(crate) fn look(&mut self, views: &ReadModels, orders: &FirewallHandle, now: Now) {
        self.removed = views.standing.removals(now.wall).map(|removal| removal.source).collect();
        if now.monotonic < self.next_look {
            return;
        }
        let is_start = std::mem::replace(&mut self.next_look, now.monotonic + LOOK_EVERY).is_zero();
        let partners = views.standing.pairs(now.wall).filter(|pair| pair.is_partner);
        let known: BTreeSet<(IpAddr, IpAddr)> = partners.map(|pair| (pair.system, pair.source)).collect();
        if self.next_reminder <= now.monotonic || !known.is_subset(&self.known) {
            let welcome = views.standing.pairs(now.wall).filter(|pair| pair.is_partner || is_start);
            let mut all: Vec<IpAddr> = welcome.map(|pair| pair.source).collect();
            all.dedup();
            if !all.is_empty() {
                self.registered.note(&all, now.wall);
                orders.welcome(all);
            }
            self.next_reminder = now.monotonic + REMIND_EVERY;
        }
        self.known = known;
    }

    /// Each system with each of its partners, and the addresses that are removed from the partners.
    pub(crate) fn known(&self) -> (Vec<(IpAddr, IpAddr)>, Vec<IpAddr>) {
        (self.known.iter().copied().collect(), self.removed.clone())
    }
}
