//! All that is known of one address of a telephone system.

use std::time::Duration;

use log_format::ids::ServerId;
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::activity::{Activity, Fact, Grant, Registration};
use super::calls::Calls;
use super::carriers::Carriers;
use super::completeness::Completeness;
use super::connections::Connections;
use super::ids::{self, Id};
use super::incoming::Incoming;
use super::judge::Counted;
use super::offices::Offices;
use super::phones::{LAPSED_LASTS, Phones};
use super::reader::{MAX_REPORTED, MAX_SEGMENTS};
use super::refusals::Refusals;
use super::registrations::Registrations;
use super::responses::Responses;
use super::runs::Run;
use super::trunks::Trunks;

/// The maximum numbers of phones and of call legs at one address.
const MAX_PHONES: usize = 16_384;
const MAX_LEGS: usize = 16_384;
/// How long after a move the system's requests may stay unanswered through no fault of a peer.
const SETTLES_WITHIN: Duration = Duration::from_secs(30);
/// When the former host's state arrives, a run that began on this host is younger than this.
const BEFORE_ARRIVAL: Duration = Duration::from_secs(600);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct System {
    /// The server that has the address; `None` for a telephone system that is configured by its
    /// address.
    pub(super) owner: Option<ServerId>,
    #[serde(rename = "sight")]
    pub(super) completeness: Completeness,
    pub(super) phones: Phones,
    pub(super) calls: Calls,
    pub(super) connections: Connections,
    pub(super) run: Run,
    /// The start of the last gap in which no sensor watched.
    pub(super) unwatched_from: Option<Timestamp>,
    pub(super) trunks: Trunks,
    pub(super) served: Option<(Timestamp, u16)>,
    pub(super) responses: Responses,
    pub(super) registrations: Registrations,
    pub(super) phones_calls: Refusals,
    pub(super) carriers_calls: Refusals,
    pub(super) carriers: Carriers,
    pub(super) offices: Offices,
    /// The system has sent nothing since it stopped or restarted.
    pub(super) is_stopped: bool,
    /// The time from which unanswered requests count against the system's peers.
    pub(super) settled_at: Timestamp,
    /// When the system's phones were last examined.
    pub(super) judged_at: Timestamp,
    #[serde(skip)]
    pub(super) counted: Counted,
    #[serde(skip)]
    pub(super) incoming: Incoming,
    /// The number of calls that were cut off when the system last stopped.
    #[serde(skip)]
    pub(super) calls_cut: Option<u32>,
}

impl System {
    pub(super) fn new(owner: Option<ServerId>, watched_since: Option<Timestamp>) -> Self {
        Self {
            owner,
            completeness: Completeness::new(watched_since),
            phones: Phones::default(),
            calls: Calls::default(),
            connections: Connections::default(),
            run: Run::default(),
            unwatched_from: None,
            calls_cut: None,
            trunks: Trunks::default(),
            served: None,
            responses: Responses::default(),
            registrations: Registrations::default(),
            phones_calls: Refusals::default(),
            carriers_calls: Refusals::default(),
            carriers: Carriers::default(),
            offices: Offices::default(),
            is_stopped: false,
            settled_at: Timestamp::ZERO,
            judged_at: Timestamp::ZERO,
            counted: Counted::default(),
            incoming: Incoming::default(),
        }
    }

    /// The number of the system's phones and call legs.
    pub(super) fn len(&self) -> usize {
        self.phones.len() + self.calls.len()
    }

    /// Applies an activity, and holds no more than `max_entries` phones and legs afterwards.
    /// `has_spare_capacity`: the host has capacity for more connections.
    pub(super) fn ingest(
        &mut self,
        activity: Activity,
        max_entries: usize,
        has_spare_capacity: bool,
        now: Timestamp,
    ) {
        let Activity {
            served_on,
            has_reported,
            peers,
            facts,
            connections,
            mut has_lost,
            ..
        } = activity;
        self.is_stopped &= !activity.has_sent;
        if activity.has_tls_client {
            self.completeness.record_tls_client(now);
        }
        self.served = served_on.map(|port| (now, port)).or(self.served);
        if has_reported {
            self.completeness.record_hep_report(now);
        }
        for fact in facts.into_iter().take(MAX_REPORTED) {
            let has_room = self.len() < max_entries;
            match fact {
                Fact::Registration(registration) => {
                    has_lost |= !self.apply_registration(*registration, has_room, now)
                }
                Fact::Call(dialog, step) => {
                    has_lost |= !self.calls.apply_step(
                        dialog,
                        step,
                        has_room && self.calls.len() < MAX_LEGS,
                        now,
                    );
                }
                Fact::Trunk(trunk, step) => self.trunks.step(trunk, step, now),
                Fact::Indicator(indicator) => self.ingest_indicator(indicator, now),
            }
        }
        self.ingest_peers(&peers, now);
        let max_connections = self.owner.map_or(0, |_| {
            Connections::capacity(self.phones.len(), has_spare_capacity)
        });
        for (ends, sent) in connections.into_iter().take(MAX_SEGMENTS) {
            self.connections.ingest(ends, sent, max_connections, now);
        }
        if has_lost {
            self.phones.forget_lapsed(Duration::ZERO, |_| false, now);
            self.handle_long_gap(now, now);
        } else if activity.has_lost_indicators {
            self.forget_open_requests();
        }
    }

    /// Applies a registration. Returns false if the phone is lost because `has_room` is false.
    fn apply_registration(
        &mut self,
        registration: Registration,
        has_room: bool,
        now: Timestamp,
    ) -> bool {
        let Registration {
            record,
            granted,
            contacts,
        } = registration;
        let fits = granted.is_none_or(|grant| self.apply_grant(record, grant, has_room, now));
        if let Some(contacts) = contacts {
            self.phones.retain_contacts(record, &contacts, now);
        }
        fits
    }

    fn apply_grant(&mut self, record: Id, grant: Grant, has_room: bool, now: Timestamp) -> bool {
        let address = grant.address.ip();
        let is_new = !self.phones.has(record, grant.contact);
        let former = self
            .phones
            .former_address(record, &grant)
            .map(|former| former.ip());
        let is_missed = self.offices.is_missing(former.unwrap_or(address));
        self.completeness.record_grant(&grant, is_new, now);
        self.registrations.record_success((record, address));
        self.offices.mark_back(address);
        if former != Some(address) {
            self.record_device_moved(ids::device(record, &grant.user_agent), now);
            if let Some(former) = former {
                self.responses.forget_address(former);
            }
        }
        if is_new {
            self.carriers.forget_phone(grant.address);
        }
        let fits = !is_new || (has_room && self.phones.len() < MAX_PHONES);
        if fits {
            self.phones.grant(record, grant, is_missed, now);
        }
        fits
    }

    /// Stops missing the offices that this device has left.
    fn record_device_moved(&mut self, device: Id, now: Timestamp) {
        for former in self.offices.take_former_offices(device) {
            self.phones.ignore_absences_at(former, now);
        }
    }

    /// Forgets open requests, whose responses may have been missed. Existing failures stay.
    fn forget_open_requests(&mut self) {
        self.incoming = Incoming::default();
        self.responses.bridge_gap();
        self.carriers.bridge_gap();
        for presence in self.phones.presences() {
            presence.bridge_gap();
        }
    }

    /// Handles a short gap between these times, in which no sensor watched.
    pub(super) fn handle_short_gap(&mut self, from: Timestamp, to: Timestamp) {
        self.phones.assume_refreshed_in_gap(from, to);
        self.phones.exempt(from, to);
        self.calls.handle_capture_gap(to);
        self.trunks.bridge_gap(to);
        self.forget_open_requests();
    }

    /// Handles a gap between these times that is so long that the counts are unknown.
    pub(super) fn handle_long_gap(&mut self, from: Timestamp, to: Timestamp) {
        self.completeness.restart_observation(to);
        self.phones.exempt(from, to);
        self.calls.end_all();
        self.trunks.bridge_gap(to);
        self.forget_open_requests();
    }

    /// Forgets all phones and calls, and returns how many there were. Failures stay.
    pub(super) fn forget_phones_and_calls(&mut self, now: Timestamp) -> usize {
        let entries_before = self.len();
        self.phones.forget_all();
        self.handle_long_gap(now, now);
        entries_before - self.len()
    }

    /// Notes that the system's run had ended by this time.
    pub(super) fn record_run_ended(&mut self, now: Timestamp) {
        // The end of a run may be reported twice.
        if !self.is_stopped {
            let mut tally = super::calls::Tally::default();
            self.calls.add_to(&mut tally, now);
            self.calls_cut = self.completeness.knows_calls(now).then(|| tally.calls());
        }
        self.end_run(now, now);
        self.completeness.record_restart();
        self.calls.end_all();
        for presence in self.phones.presences() {
            presence.record_system_restart();
        }
        self.trunks.restarted(now);
        self.forget_open_requests();
        self.is_stopped = true;
    }

    /// Merges the state from the server's former host, adding at most `free_slots` phones and call
    /// legs.
    pub(super) fn merge(&mut self, former: Self, free_slots: usize, now: Timestamp) {
        let before = self.len();
        let is_same_run = !matches!(former.run, Run::Ended { .. });
        self.run = former.run;
        self.calls_cut = former.calls_cut;
        self.calls.merge(
            former.calls,
            free_slots.min(MAX_LEGS.saturating_sub(self.calls.len())),
        );
        let free_slots = free_slots - (self.len() - before);
        let present = Vec::from_iter(self.phones.present(now));
        self.responses
            .merge(former.responses, |address| self.phones.has_address(address));
        self.registrations.merge(former.registrations);
        self.phones_calls.merge(former.phones_calls);
        self.carriers_calls.merge(former.carriers_calls);
        self.carriers.merge(former.carriers);
        self.trunks.merge(former.trunks);
        self.offices.merge(former.offices);
        if !self.phones.merge(
            former.phones,
            MAX_PHONES.min(self.phones.len() + free_slots),
        ) {
            self.completeness.restart_observation(now);
        }
        self.merge_connections(former.connections, is_same_run, now);
        for (address, device) in present {
            self.offices.mark_back(address);
            self.record_device_moved(device, now);
        }
        // The system may not run yet.
        self.is_stopped |= self.served.is_none();
        self.served = self.served.or(former.served);
        self.settled_at = now.after(SETTLES_WITHIN);
        self.forget_open_requests();
    }

    /// Takes over a former host's connections. Those of an earlier run count as dead.
    pub(super) fn merge_connections(
        &mut self,
        former: Connections,
        is_same_run: bool,
        now: Timestamp,
    ) {
        let used_until = if is_same_run {
            now
        } else {
            now.before(BEFORE_ARRIVAL)
        };
        self.connections.merge(
            former,
            Connections::capacity(self.phones.len(), true),
            used_until,
        );
    }

    pub(super) fn sweep(&mut self, has_spare_capacity: bool, now: Timestamp) {
        self.sweep_runs(has_spare_capacity, now);
        self.phones.forget_lapsed(
            LAPSED_LASTS,
            |address| self.offices.is_missing(address),
            now,
        );
        self.calls.remove_expired(now);
    }

    /// Whether the system has phones, calls or trunks, or has had phones.
    pub(super) fn is_in_use(&self) -> bool {
        self.len() != 0 || !self.trunks.is_empty() || self.registrations != Registrations::default()
    }
}
