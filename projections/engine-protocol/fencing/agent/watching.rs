//! The standby's side: whether a server of another host answers, and when claims have fenced it.

use std::collections::BTreeMap;
use std::time::Duration;

use log_format::ids::{Epoch, HostId, VpsId};

use super::{Act, Frame, Gateway, Notice};
use crate::fencing::{Duty, Sighting, Watched};

/// The time between two claims. One frame of a call renews a lease, so claims must be dense.
pub const CLAIM_INTERVAL: Duration = Duration::from_millis(10);
/// A source that hears the gateway often enough to keep its lease for so long hears a claim, too.
pub const CLAIMS_LAST: Duration = Duration::from_secs(7);
/// No shorter silence leads to a failover: 10 s without any link, and the time to be heard again.
pub const SILENCE_LASTS: Duration = Duration::from_millis(10_300);
/// After so long without an answer, a server is silent.
const SILENT_AFTER: Duration = Duration::from_secs(2);
/// A longer pause between two claims begins their count again.
const LONGEST_PAUSE: Duration = Duration::from_millis(600);
/// How often a server's host is asked. Claims come as seldom once they have fenced the server.
const ASK_INTERVAL: Duration = Duration::from_millis(200);
/// How often the server itself is asked while its host's agent does not answer.
const ARP_INTERVAL: Duration = Duration::from_millis(500);
/// How often it is asked once it has been silent for long, and what is long.
const SELDOM: (Duration, Duration) = (Duration::from_secs(5), Duration::from_secs(30));

#[derive(Debug, Clone)]
struct Server {
    order: Watched,
    /// Since when it has been asked in vain, while the gateway answered.
    unanswered_since: Duration,
    answered_at: Option<Duration>,
    next_arp: Duration,
    /// Since when it is claimed without a pause, and when it last was.
    claims: Option<(Duration, Duration)>,
}

impl Server {
    fn is_silent(&self, now: Duration) -> bool {
        self.unanswered_since + SILENT_AFTER <= now
    }

    fn is_fenced(&self) -> bool {
        #[cfg(bug = "claims_not_awaited")]
        if log_format::planted::is_on("claims_not_awaited") {
            return true;
        }
        self.claims.is_some_and(|(since, last)| {
            since + CLAIMS_LAST <= last
                && (self.order.duty != Duty::ClaimIfSilent || self.unanswered_since + SILENCE_LASTS <= last)
        })
    }

    /// The claim that it needs now.
    fn claim(&mut self, is_reached: bool, now: Duration) -> Option<Notice> {
        let notice = match self.order.duty {
            Duty::Ask => None,
            Duty::ClaimIfSilent => self.is_silent(now).then_some(Notice::Claim),
            Duty::Claim => Some(Notice::Claim),
            Duty::Replace => Some(Notice::Replaced),
        };
        let unbroken = self.claims.filter(|(_, last)| now <= *last + LONGEST_PAUSE);
        self.claims = (is_reached && notice.is_some()).then(|| (unbroken.map_or(now, |own| own.0), now));
        notice
    }

    fn is_arp_due(&mut self, now: Duration) -> bool {
        let lasted = now.saturating_sub(self.unanswered_since);
        let is_due = self.order.duty != Duty::Replace && ARP_INTERVAL <= lasted && self.next_arp <= now;
        if is_due {
            self.next_arp = now + if lasted < SELDOM.1 { ARP_INTERVAL } else { SELDOM.0 };
        }
        is_due
    }
}

/// It has one entry for each order.
#[derive(Debug, Clone, Default)]
pub(super) struct Watching {
    servers: BTreeMap<(VpsId, HostId), Server>,
    last_tick: Duration,
    next_ask: Duration,
    next_claim: Duration,
}

impl Watching {
    pub(super) fn order(&mut self, watched: &[Watched], now: Duration) {
        let mut before = std::mem::take(&mut self.servers);
        for order in watched {
            let key = (order.vps, order.holder);
            let known = before.remove(&key).filter(|known| known.order.network == order.network);
            let server = match known {
                // The claims of an earlier takeover say nothing about this one.
                Some(known) => Server {
                    claims: known.claims.filter(|_| known.order.epoch == order.epoch),
                    order: order.clone(),
                    ..known
                },
                None => Server {
                    order: order.clone(),
                    unanswered_since: now,
                    answered_at: None,
                    next_arp: now,
                    claims: None,
                },
            };
            self.servers.insert(key, server);
        }
    }

    /// Whether something on a network depends on every answer of its gateway.
    pub(super) fn is_urgent(&self, network: &str, now: Duration) -> bool {
        self.servers.values().any(|server| {
            let is_fresh = now < server.unanswered_since + SELDOM.1;
            server.order.network == network && server.order.duty != Duty::Replace && is_fresh
        })
    }

    /// Returns whether dense claims are under way.
    pub(super) fn tick(
        &mut self,
        gateway_of: impl Fn(&str) -> Gateway,
        now: Duration,
        acts: &mut Vec<Act>,
    ) -> bool {
        let was_paused = std::mem::replace(&mut self.last_tick, now) + LONGEST_PAUSE < now;
        let (asks, claims) = (self.next_ask <= now, self.next_claim <= now);
        self.next_ask = if asks { now + ASK_INTERVAL } else { self.next_ask };
        self.next_claim = if claims { now + CLAIM_INTERVAL } else { self.next_claim };
        let mut notices: BTreeMap<(String, Notice, HostId), Vec<(VpsId, Epoch)>> = BTreeMap::new();
        let mut is_dense = false;
        for server in self.servers.values_mut() {
            let is_reached = gateway_of(&server.order.network).is_reached(now);
            if !is_reached || was_paused {
                server.unanswered_since = now;
            }
            let Watched { vps, holder, epoch, network, address, mac, duty } = server.order.clone();
            if is_reached && server.is_arp_due(now) {
                acts.push(Act::Send(network.clone(), Frame::WhoHas(address, Some(mac))));
            }
            let claim = server.claim(is_reached, now);
            let is_counting = server.claims.is_some() && !server.is_fenced();
            is_dense |= is_counting;
            let notice = match claim {
                Some(notice) if asks || (claims && is_counting) => (notice, epoch.next()),
                None if asks && duty != Duty::Replace => (Notice::Ask, epoch),
                Some(_) | None => continue,
            };
            notices.entry((network, notice.0, holder)).or_default().push((vps, notice.1));
        }
        let frame =
            |((network, notice, host), servers)| Act::Send(network, Frame::Notice(notice, host, servers));
        acts.extend(notices.into_iter().map(frame));
        is_dense
    }

    /// The servers with such an order have answered.
    pub(super) fn answered(&mut self, is_meant: impl Fn(&Watched) -> bool, now: Duration) {
        for server in self.servers.values_mut().filter(|server| is_meant(&server.order)) {
            (server.unanswered_since, server.answered_at, server.next_arp) = (now, Some(now), now);
            server.claims.take_if(|_| server.order.duty == Duty::ClaimIfSilent);
        }
    }

    pub(super) fn sightings(&self, now: Duration) -> Vec<Sighting> {
        let is_ticking = now <= self.last_tick + LONGEST_PAUSE;
        let sighting = |server: &Server| {
            let has_answered = server.answered_at.is_some_and(|at| now < at + SILENT_AFTER);
            let is_silent = is_ticking && server.is_silent(now);
            Sighting {
                vps: server.order.vps,
                epoch: server.order.epoch,
                answers: (has_answered || is_silent).then_some(has_answered),
                is_fenced: is_ticking && server.is_fenced(),
            }
        };
        self.servers.values().filter(|server| server.order.duty != Duty::Replace).map(sighting).collect()
    }
}
