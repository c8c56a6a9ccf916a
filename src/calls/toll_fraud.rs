//! Detects toll fraud where the money leaves: at the legs from a system to its carriers. The main
//! type is [`TollFraudDetector`].
//!
//! A *toll* is a destination that costs money: a foreign country or a premium range. The *home* is
//! the system's own country, and the *baseline* its usual costly calls. A *burst* is more such
//! calls than the baseline allows, and a *stop* closes the burst's destinations. The *plan* decides
//! how dialled numbers are read.

mod baseline;
mod burst;
mod dialling;
mod diversions;
mod ending;
#[cfg(test)]
mod month;
mod notes;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use engine_protocol::{HookedCall, TollOrders};
use log_format::event::{CallBaseline, Country, Dialling, NoteObserved, TollStop};
use log_format::time::Timestamp;
use numbering::{Classification, ClosedDestinations, Costly, MIN_DIGITS};
use sensors::signalling::Hop;

use self::baseline::{BaselineLearner, Charge, DAY, Excess, HOUR, MINUTE};
use self::dialling::NumberReader;
pub(crate) use self::diversions::Diversions;
use self::ending::Ending;
use self::notes::ReportedFraud;
use crate::Ledger;
use crate::leg::Leg;

/// The maximum number of calls that are remembered. Beyond that, the oldest ended call is dropped.
const MAX_CALLS: usize = 4_096;
/// The maximum number of numbers that are read in one step. The others wait for the next.
const MAX_NUMBERS_PER_STEP: usize = 200;
/// A call whose end neither side has confirmed is taken to last this long.
const LONGEST_CALL: Duration = Duration::from_secs(4 * 3_600);
/// How often the engine service's filter is sent the other calls in progress.
const SPARED_EVERY: Duration = Duration::from_secs(20);

/// A system's toll fraud settings, from the cluster's log.
#[derive(Debug, Clone, Default)]
pub struct TollPolicy {
    /// Whether fraud detection is on.
    pub is_judged: bool,
    /// Whether a burst of calls may close their destinations.
    pub may_stop: bool,
    /// Whether the system may call only its home countries.
    pub is_restricted: bool,
    /// The destinations that a burst has closed.
    pub stop: Option<TollStop>,
    /// The home country that is configured for the system or for its customer.
    pub home: Option<Country>,
    /// The home country if none is configured or learned.
    pub cluster_home: Option<Country>,
    /// Further countries that count as the system's home.
    pub extra_home_countries: Vec<Country>,
    /// The prefixes that were set for the system's trunks.
    pub prefixes: Vec<String>,
    /// How the system writes numbers.
    pub dialling: Dialling,
    pub baseline: CallBaseline,
    /// When a person last dismissed the system's alert or allowed its calls. Earlier calls do not
    /// count.
    pub dismissed_at: Timestamp,
}

impl TollPolicy {
    const fn closed_destinations(&self) -> ClosedDestinations<'_> {
        ClosedDestinations {
            is_home_only: self.is_restricted,
            stop: self.stop.as_ref(),
        }
    }
}

/// The actions that the host must take after a step.
#[derive(Debug, Default)]
pub struct TollActions {
    /// Whether the calls exceed the limits right now, and there is no doubt about how their numbers
    /// are read.
    pub is_fraud: bool,
    /// A note for the log, which raises the alert and the mail.
    pub note: Option<NoteObserved>,
    /// The new baseline, if the log has an older one.
    pub baseline: Option<CallBaseline>,
    /// The system's number format, if the log has an older one.
    pub dialling: Option<Dialling>,
    /// The destinations that should be closed, if they differ from those in the log.
    pub stop: Option<TollStop>,
    /// The requests for the engine service.
    pub orders: TollOrders,
}

/// The detector's state for one leg's dialled number.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct TollMark {
    /// The version of the dial plan with which the number was read.
    version: u32,
    /// The number of the leg's entry in `calls`, if the call is costly.
    call: Option<u64>,
    /// Whether the leg's answer has been learned from.
    is_learned: bool,
}

/// The originator of a call.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Origin {
    /// The caller's address, or the system's own if no caller has begun the call.
    address: std::net::SocketAddr,
    /// The caller's account; empty unless the caller is a phone.
    account: String,
    user_agent: String,
}

impl Origin {
    fn checksum(&self) -> u32 {
        crc32fast::hash(format!("{} {}", self.address.ip(), self.account).as_bytes())
    }
}

struct TollCall {
    hop: Hop,
    dialled: String,
    costly: Costly,
    charge: Charge,
    origin: Origin,
    /// The state for ending the call; `None` if the carrier makes it, after a redirect or a
    /// transfer.
    ending: Option<Ending>,
}

/// The foreign and premium calls of one telephone system.
#[derive(Default)]
pub struct TollFraudDetector {
    reader: NumberReader,
    /// The version of the dial plan with which `calls` were read.
    version: u32,
    baseline: BaselineLearner,
    calls: BTreeMap<u64, TollCall>,
    /// The calls that have not ended.
    open: BTreeSet<u64>,
    last_number: u64,
    /// Whether `calls` have changed since they were last compared with the baseline.
    has_changed: bool,
    excess: Option<Excess>,
    /// When old ended calls were last removed.
    pruned_at: Timestamp,
    /// The policy at the last step: `is_restricted`, `stop` and `dismissed_at`.
    was_restricted: bool,
    last_stop: Option<TollStop>,
    dismissed_at: Timestamp,
    /// The stop that was last proposed, so that a repeated proposal is identical and adds nothing
    /// to the log.
    proposed: Option<TollStop>,
    reported: Option<ReportedFraud>,
    spared: (BTreeSet<String>, Timestamp),
}

impl TollFraudDetector {
    /// Follows the open calls of the system.
    pub fn step(
        &mut self,
        ledger: &mut Ledger,
        policy: &TollPolicy,
        now: Timestamp,
    ) -> TollActions {
        let mut actions = TollActions::default();
        if self.baseline.known.at < policy.baseline.at {
            self.baseline.known.clone_from(&policy.baseline);
        }
        self.reader.apply_policy(policy, now);
        actions.orders.is_lifted = self.forget_reviewed_calls(policy, now);
        let diversions = ledger.diversions.drain();
        if policy.is_judged || policy.closed_destinations().has_any() {
            self.track_legs(ledger, policy, &mut actions.orders, now);
            for (hop, number) in diversions {
                self.add_diversion(hop, number, now);
            }
            self.reclassify_calls();
        }
        if policy.closed_destinations().has_any() {
            self.end_closed_calls(policy, &mut actions.orders, now);
            self.exempt_other_calls(ledger, &mut actions.orders, now);
        }
        // The load can only fall while no call is open, which saves most systems most of the work.
        if std::mem::take(&mut self.has_changed) || !self.open.is_empty() || self.excess.is_some() {
            self.check_limits(policy, &mut actions, now);
        }
        if self.reported.is_some() || self.excess.is_some() || !self.open.is_empty() {
            actions.note = self.note_if_due(policy, now);
        }
        if self.reported.is_some() {
            self.baseline.forget_suspect_calls(now);
        }
        self.baseline.learn(now);
        actions.stop = actions.stop.or_else(|| self.narrower_stop(policy, now));
        actions.baseline =
            (policy.baseline.at < self.baseline.known.at).then(|| self.baseline.known.clone());
        actions.dialling =
            (policy.dialling.at < self.reader.known.at).then(|| self.reader.known.clone());
        actions
    }

    /// Forgets the calls that an administrator has seen when lifting a stop or dismissing the
    /// alert. Returns whether any destination is open again.
    fn forget_reviewed_calls(&mut self, policy: &TollPolicy, now: Timestamp) -> bool {
        let is_wide =
            |stop: &Option<TollStop>| stop.as_ref().is_some_and(|stop| stop.spared.is_some());
        let is_lifted = (self.was_restricted && !policy.is_restricted)
            || (self.last_stop.is_some() && policy.stop.is_none());
        let is_narrowed =
            is_wide(&self.last_stop) && !is_wide(&policy.stop) && !policy.is_restricted;
        let is_dismissed = self.dismissed_at != policy.dismissed_at;
        self.was_restricted = policy.is_restricted;
        self.last_stop.clone_from(&policy.stop);
        self.dismissed_at = policy.dismissed_at;
        if is_lifted || is_dismissed || now.since(self.pruned_at) >= MINUTE {
            let seen_until = if is_lifted { now } else { policy.dismissed_at };
            self.reported
                .take_if(|reported| reported.at <= seen_until || now.since(reported.at) >= DAY);
            self.calls
                .retain(|_, TollCall { charge, .. }| match charge.ended {
                    None => {
                        seen_until < charge.began
                            || policy.closed_destinations().is_closed(charge.toll)
                    }
                    Some(ended) => seen_until < charge.began && now.since(ended) < DAY,
                });
            self.open.retain(|number| self.calls.contains_key(number));
            self.reader.forget_old(now);
            self.pruned_at = now;
        }
        is_lifted || is_narrowed
    }

    fn track_legs(
        &mut self,
        ledger: &mut Ledger,
        policy: &TollPolicy,
        orders: &mut TollOrders,
        now: Timestamp,
    ) {
        let mut readings = 0;
        let mut calls_with_leg = BTreeSet::new();
        for legs in ledger.legs_of_calls() {
            let Some((first, others)) = legs.split_first_mut() else {
                continue;
            };
            let is_forwarded = first.is_inbound && !first.is_phone;
            let is_of_interest = |leg: &Leg| {
                is_to_carrier(leg) && (leg.toll.call.is_some() || self.needs_classifying(leg))
            };
            if !others.iter().chain([&*first]).any(is_of_interest) {
                continue;
            }
            let origin = origin_of(first);
            for leg in others
                .iter_mut()
                .chain([first])
                .filter(|leg| is_to_carrier(leg))
            {
                if self.needs_classifying(leg) && readings < MAX_NUMBERS_PER_STEP {
                    readings += 1;
                    self.learn_from(leg, is_forwarded, policy, now);
                    self.classify_leg(leg, &origin);
                }
                let Some(number) = leg.toll.call.filter(|number| self.open.contains(number)) else {
                    continue;
                };
                if let Some(call) = self.calls.get_mut(&number) {
                    // The caller's leg may have come after this one.
                    if call.origin != origin {
                        call.origin.clone_from(&origin);
                        call.charge.caller = origin.checksum();
                    }
                    call.update_from_leg(leg, orders);
                    calls_with_leg.insert(number);
                }
            }
        }
        self.close_ended(&calls_with_leg, now);
    }

    const fn needs_classifying(&self, leg: &Leg) -> bool {
        leg.toll.version != self.reader.version || (leg.answered.is_some() && !leg.toll.is_learned)
    }

    fn learn_from(
        &mut self,
        leg: &mut Leg,
        is_forwarded: bool,
        policy: &TollPolicy,
        now: Timestamp,
    ) {
        if leg.answered.is_none() || std::mem::replace(&mut leg.toll.is_learned, true) {
            return;
        }
        if !is_forwarded {
            self.reader.learn_home(
                [&leg.dialog.asserted, leg.caller()],
                leg.dialled(),
                policy,
                now,
            );
        }
        self.reader
            .learn_format(leg.dialled(), leg.hop.peer.ip(), policy, now);
        if policy.is_judged
            && self
                .reader
                .read(leg.dialled(), own_number(leg), leg.hop.peer.ip())
                == Classification::Unreadable
        {
            self.reader.add_unreadable(leg.dialled(), now);
        }
    }

    fn classify_leg(&mut self, leg: &mut Leg, origin: &Origin) {
        leg.toll.version = self.reader.version;
        let Classification::Costly(costly) =
            self.reader
                .read(leg.dialled(), own_number(leg), leg.hop.peer.ip())
        else {
            if let Some(number) = leg.toll.call.take() {
                self.remove(number);
            }
            return;
        };
        if leg.toll.call.is_none() {
            let hooked = HookedCall {
                call_id: leg.call_id.clone(),
                number: leg.dialled().to_owned(),
                rest: costly.rest,
            };
            let ending = Ending {
                hop: leg.hop,
                hooked,
                dialog: leg.dialog.clone(),
                tries: 0,
                due: Timestamp::ZERO,
            };
            let call = TollCall::new(leg.hop, leg.dialled().to_owned(), costly, origin.clone());
            leg.toll.call = self.add(TollCall {
                ending: Some(ending),
                ..call
            });
        }
    }

    /// Adds a diverted call. It counts as a call without minutes, since its end is never seen.
    fn add_diversion(&mut self, hop: Hop, number: String, now: Timestamp) {
        match self.reader.read(&number, "", hop.peer.ip()) {
            Classification::AtHome => {}
            Classification::Unreadable => self.reader.add_unreadable(&number, now),
            Classification::Costly(costly) => {
                let origin = Origin {
                    address: hop.peer,
                    account: String::new(),
                    user_agent: String::new(),
                };
                let call = TollCall::new(hop, number, costly, origin);
                let charge = Charge {
                    answered: Some(hop.at),
                    ended: Some(hop.at),
                    ..call.charge
                };
                self.add(TollCall { charge, ..call });
            }
        }
    }

    fn add(&mut self, call: TollCall) -> Option<u64> {
        if self.calls.len() >= MAX_CALLS {
            let oldest = *self
                .calls
                .keys()
                .find(|number| !self.open.contains(number))?;
            self.remove(oldest);
        }
        self.last_number += 1;
        if call.charge.ended.is_none() {
            self.open.insert(self.last_number);
        }
        self.calls.insert(self.last_number, call);
        self.has_changed = true;
        Some(self.last_number)
    }

    fn remove(&mut self, number: u64) {
        self.calls.remove(&number);
        self.open.remove(&number);
    }

    /// Closes the calls whose leg is gone. An unanswered call has cost nothing, and is forgotten.
    fn close_ended(&mut self, calls_with_leg: &BTreeSet<u64>, now: Timestamp) {
        for number in Vec::from_iter(self.open.iter().copied()) {
            let Some(TollCall { charge, ending, .. }) = self.calls.get_mut(&number) else {
                continue;
            };
            let is_being_ended = ending.as_ref().is_some_and(|ending| ending.tries != 0);
            let may_go_on = is_being_ended
                && charge
                    .answered
                    .is_some_and(|at| now.since(at) < LONGEST_CALL);
            if !calls_with_leg.contains(&number) && !may_go_on {
                charge.ended = Some(now);
            }
            if charge.ended.is_some() {
                self.has_changed = true;
                if charge.answered.is_some() {
                    _ = self.open.remove(&number)
                } else {
                    self.remove(number)
                }
            }
        }
    }

    /// Reads the numbers of all calls again, since a new home or prefix may show that they were
    /// domestic.
    fn reclassify_calls(&mut self) {
        if std::mem::replace(&mut self.version, self.reader.version) == self.version {
            return;
        }
        self.calls.retain(|_, call| {
            let Classification::Costly(costly) =
                self.reader.read(&call.dialled, "", call.hop.peer.ip())
            else {
                return false;
            };
            call.charge.toll = costly.toll;
            call.costly = costly;
            true
        });
        self.open.retain(|number| self.calls.contains_key(number));
    }

    /// Whether a call is to be ended. A number that ends in an emergency number qualifies only as a
    /// whole foreign number, and only at a carrier that is known to take numbers as they are read.
    fn should_end(&self, call: &TollCall, policy: &TollPolicy) -> bool {
        let is_no_emergency =
            !call.costly.may_be_emergency || self.reader.has_confirmed(call.hop.peer.ip());
        call.charge.ended.is_none()
            && policy.closed_destinations().is_closed(call.charge.toll)
            && is_no_emergency
    }

    fn end_closed_calls(&mut self, policy: &TollPolicy, orders: &mut TollOrders, now: Timestamp) {
        let is_due = |number: &u64| {
            self.calls
                .get(number)
                .is_some_and(|call| self.should_end(call, policy))
        };
        for number in Vec::from_iter(self.open.iter().copied().filter(is_due)) {
            if let Some(ending) = self
                .calls
                .get_mut(&number)
                .and_then(|call| call.ending.as_mut())
            {
                ending.try_if_due(orders, now);
            }
        }
    }

    /// Exempts the calls in progress from the filter, except those that are being ended. An INVITE
    /// within a call goes to the peer's Contact, which may look like a foreign number.
    fn exempt_other_calls(&mut self, ledger: &mut Ledger, orders: &mut TollOrders, now: Timestamp) {
        let is_being_ended = |leg: &Leg| {
            let call = leg.toll.call.and_then(|number| self.calls.get(&number));
            call.and_then(|call| call.ending.as_ref())
                .is_some_and(|ending| ending.tries != 0)
        };
        let legs = ledger.legs_of_calls().flat_map(|legs| legs.iter());
        let others = legs
            .filter(|leg| leg.ended.is_none() && !is_being_ended(leg))
            .map(|leg| &leg.dialog.contact);
        let is_number = |uri: &&String| {
            uri.bytes()
                .take_while(|byte| *byte != b'@')
                .filter(u8::is_ascii_digit)
                .count()
                >= MIN_DIGITS
        };
        let uris = BTreeSet::from_iter(others.filter(is_number).take(TollOrders::MAX).cloned());
        if !uris.is_subset(&self.spared.0) || now.since(self.spared.1) >= SPARED_EVERY {
            orders.spared = uris.iter().cloned().collect();
            self.spared = (uris, now);
        }
    }

    fn check_limits(&mut self, policy: &TollPolicy, actions: &mut TollActions, now: Timestamp) {
        let charges = Vec::from_iter(self.calls.values().map(|call| call.charge));
        let excess = self.baseline.check_and_record(&charges, now);
        self.excess = if policy.is_judged { excess } else { None };
        if self.excess.is_none() && policy.stop.is_none() {
            return;
        }
        let calls = Vec::from_iter(self.calls.values());
        let is_confirmed = self.reader.is_confirmed();
        actions.is_fraud =
            self.excess.is_some() && (is_confirmed || self.is_confirmed_from_abroad(&calls, now));
        if !policy.may_stop || !(is_confirmed || policy.is_restricted) {
            return;
        }
        let Some(wanted) = burst::wider_stop(&calls, &self.baseline, policy, now) else {
            self.proposed = None;
            return;
        };
        let wanted = TollStop {
            is_e164: is_confirmed && self.reader.known.is_e164,
            ..wanted
        };
        let is_same_stop = |proposal: &&TollStop| {
            TollStop {
                since: wanted.since,
                ..(*proposal).clone()
            } == wanted
        };
        let is_later =
            |proposal: &&TollStop| wanted.since.max(policy.dismissed_at) < proposal.since;
        let since = self
            .proposed
            .as_ref()
            .filter(is_same_stop)
            .filter(is_later)
            .map_or(now, |proposal| proposal.since);
        self.proposed = Some(TollStop { since, ..wanted });
        actions.stop.clone_from(&self.proposed);
    }

    /// Whether the carrier has answered foreign numbers that no prefix would turn into domestic
    /// ones. That is enough for `enforce`, which a person has chosen for a familiar system.
    fn is_confirmed_from_abroad(&self, calls: &[&TollCall], now: Timestamp) -> bool {
        let is_recent = |call: &&&TollCall| {
            call.charge
                .ended
                .is_none_or(|ended| now.since(ended) < HOUR)
        };
        let answered = || {
            calls
                .iter()
                .filter(is_recent)
                .filter(|call| call.charge.answered.is_some())
        };
        let certain = answered().filter(|call| call.costly.is_certain).count();
        self.reader.has_home() && answered().count() < 2 * certain
    }

    /// Once the alert is over, only the destinations of the burst stay closed.
    fn narrower_stop(&self, policy: &TollPolicy, now: Timestamp) -> Option<TollStop> {
        let stop = policy.stop.as_ref().filter(|stop| stop.spared.is_some())?;
        let has_expired = self.reported.is_none() && now.since(stop.since) >= DAY;
        (has_expired || stop.since < policy.dismissed_at).then(|| TollStop {
            spared: None,
            ..stop.clone()
        })
    }
}

impl TollCall {
    fn new(hop: Hop, dialled: String, costly: Costly, origin: Origin) -> Self {
        let charge = Charge {
            toll: costly.toll,
            caller: origin.checksum(),
            began: hop.at,
            answered: None,
            ended: None,
        };
        Self {
            hop,
            dialled,
            costly,
            charge,
            origin,
            ending: None,
        }
    }

    fn update_from_leg(&mut self, leg: &Leg, orders: &mut TollOrders) {
        let Some(ending) = &mut self.ending else {
            return;
        };
        if ending.dialog != leg.dialog {
            ending.dialog = leg.dialog.clone();
            ending.due = Timestamp::ZERO;
        }
        // The host's own request ends a leg too, so after one only the carrier's confirmation
        // counts.
        let is_end_certain = !leg.is_challenged() && (ending.tries == 0 || leg.is_released);
        let ended = if is_end_certain { leg.ended } else { None };
        if ended.is_some() {
            ending.end_at_server(orders);
        }
        self.charge.answered = leg.answered;
        self.charge.ended = ended.map(|(at, _)| at);
    }

    fn cannot_be_ended(&self) -> bool {
        self.ending.as_ref().is_some_and(Ending::has_failed)
    }
}

fn is_to_carrier(leg: &Leg) -> bool {
    !leg.is_inbound && !leg.is_phone && leg.dialled().len() >= MIN_DIGITS
}

/// The caller ID that the system presents in a call.
fn own_number(leg: &Leg) -> &str {
    if leg.dialog.asserted.is_empty() {
        leg.caller()
    } else {
        &leg.dialog.asserted
    }
}

fn origin_of(first: &Leg) -> Origin {
    let of_phone = |text: &str| {
        if first.is_inbound && first.is_phone {
            text.to_owned()
        } else {
            String::new()
        }
    };
    let address = if first.is_inbound {
        first.hop.peer
    } else {
        first.hop.system
    };
    Origin {
        address,
        account: of_phone(&first.account),
        user_agent: of_phone(&first.user_agent),
    }
}
