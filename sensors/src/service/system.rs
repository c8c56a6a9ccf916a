//! All that is known of one address of a telephone system.

use std::time::Duration;

use log_format::ids::VpsId;
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::activity::{Activity, Fact, Registration};
use super::calls::Calls;
use super::phones::{LAPSED_LASTS, Phones};
use super::reader::{MAX_ASKERS, MAX_FACTS};
use super::sight::Sight;
use super::trunks::Trunks;

/// The most phones, and the most legs of calls, of one address.
const MAX_PHONES: usize = 16_384;
const MAX_LEGS: usize = 16_384;
/// How soon a request must be followed by another to show that there is no answer.
const REPEATED_WITHIN: Duration = Duration::from_secs(32);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct System {
    /// The server that has the address; `None`: it is a named system's.
    pub(super) owner: Option<VpsId>,
    pub(super) sight: Sight,
    pub(super) phones: Phones,
    pub(super) calls: Calls,
    pub(super) trunks: Trunks,
    pub(super) served: Option<(Timestamp, u16)>,
    pub(super) sent_at: Option<Timestamp>,
    /// The first request of a phone since then, and whether another has followed.
    asked: Option<(Timestamp, bool)>,
}

impl System {
    pub(super) fn new(owner: Option<VpsId>, watched_since: Option<Timestamp>) -> Self {
        Self {
            owner,
            sight: Sight::new(watched_since),
            phones: Phones::default(),
            calls: Calls::default(),
            trunks: Trunks::default(),
            served: None,
            sent_at: None,
            asked: None,
        }
    }

    /// Its phones and legs of calls.
    pub(super) fn len(&self) -> usize {
        self.phones.len() + self.calls.len()
    }

    pub(super) fn unanswered_since(&self) -> Option<Timestamp> {
        self.asked.and_then(|(since, is_repeated)| is_repeated.then_some(since))
    }

    /// Takes in an activity, and holds no more than `most` phones and legs afterwards.
    pub(super) fn hear(&mut self, activity: Activity, most: usize, now: Timestamp) {
        let Activity { has_sent, served_on, has_reported, mut askers, facts, mut has_lost, .. } = activity;
        askers.truncate(MAX_ASKERS);
        if has_sent {
            (self.sent_at, self.asked) = (Some(now), None);
        } else if self.unanswered_since().is_none() && self.phones.has_any(&askers, now) {
            let first = self.asked.filter(|(since, _)| now.since(*since) < REPEATED_WITHIN);
            self.asked = Some(first.map_or((now, false), |(since, _)| (since, true)));
        }
        self.served = served_on.map(|port| (now, port)).or(self.served);
        if has_reported {
            self.sight.reported(now);
        }
        for fact in facts.into_iter().take(MAX_FACTS) {
            let has_room = self.len() < most;
            match fact {
                Fact::Registration(registration) => has_lost |= !self.register(*registration, has_room, now),
                Fact::Call(dialog, step) => {
                    has_lost |= !self.calls.step(dialog, step, has_room && self.calls.len() < MAX_LEGS, now);
                }
                Fact::Trunk(trunk, step) => self.trunks.step(trunk, step, now),
            }
        }
        if has_lost {
            self.phones.forget_lapsed(Duration::ZERO, now);
            self.lose(now);
        }
    }

    /// Returns false if there is no room for the phone.
    fn register(&mut self, registration: Registration, has_room: bool, now: Timestamp) -> bool {
        let Registration { record, granted, contacts } = registration;
        if let Some(contacts) = contacts {
            self.phones.keep_only(record, &contacts, now);
        }
        let Some(grant) = granted else { return true };
        let is_new = !self.phones.has(record, grant.contact);
        self.sight.granted(&grant, is_new, now);
        let fits = !is_new || (has_room && self.phones.len() < MAX_PHONES);
        if fits {
            self.phones.grant(record, grant, now);
        }
        fits
    }

    /// No sensor has watched between these times, which are close.
    pub(super) fn bridge(&mut self, from: Timestamp, to: Timestamp) {
        self.phones.bridge(from, to);
        self.calls.bridge(to);
        self.trunks.bridge();
        self.asked = None;
    }

    /// So much was missed that the counts are unknown.
    pub(super) fn lose(&mut self, now: Timestamp) {
        self.sight.lose(now);
        self.calls.end_all();
        self.trunks.bridge();
        self.asked = None;
    }

    /// Forgets all phones and calls, and returns how many there were.
    pub(super) fn give_up(&mut self, now: Timestamp) -> usize {
        let held = self.len();
        self.phones = Phones::default();
        self.lose(now);
        held - self.len()
    }

    pub(super) fn restarted(&mut self, now: Timestamp) {
        self.sight.restarted();
        self.calls.end_all();
        self.trunks.restarted(now);
        self.asked = None;
    }

    pub(super) fn sweep(&mut self, now: Timestamp) {
        self.phones.forget_lapsed(LAPSED_LASTS, now);
        self.calls.sweep(now);
    }
}
