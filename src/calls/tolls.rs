//! Toll fraud, judged where the money leaves: at the legs from a system to its carriers.

mod ending;
mod habits;
#[cfg(test)]
mod tests;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use engine_protocol::{HookedCall, TollOrders};
use log_format::event::{AttackKind, CallHabits, Country, NoteKind, NoteObserved, Rule, Text};
use log_format::time::Timestamp;
use numbering::{MIN_DIGITS, Plan, Reading};

use self::ending::Ending;
use self::habits::{Charge, DAY, Excess, HOUR, Habits};
use crate::Ledger;
use crate::leg::Leg;

/// The most calls that are remembered. Beyond that, the oldest one that has ended goes.
const MAX_CALLS: usize = 4_096;
/// The most numbers that are read in one step. The others wait for the next.
const MAX_READINGS: usize = 200;
/// A call whose end neither side has confirmed is taken to last so long.
const LONGEST_CALL: Duration = Duration::from_secs(4 * 3_600);
/// The first and the longest pause between two notes about one fraud.
const NOTE_PAUSES: [Duration; 2] = [Duration::from_secs(4), Duration::from_secs(600)];
/// How often the filter hears of the other calls in progress.
const SPARED_EVERY: Duration = Duration::from_secs(20);
/// The destinations that a note names.
const NAMED: usize = 4;

/// What the log says about a system's calls.
#[derive(Debug, Clone, Default)]
pub struct TollTerms {
    /// Whether fraud is looked for at all.
    pub is_judged: bool,
    /// Whether it may call only at home.
    pub is_restricted: bool,
    /// The home that was set.
    pub home: Option<Country>,
    /// The countries that count as that.
    pub always: Vec<Country>,
    /// Its habits.
    pub habits: CallHabits,
    /// When a person last dismissed its alert. Earlier calls do not count.
    pub dismissed_at: Timestamp,
}

/// What is to be done after a step.
#[derive(Debug, Default)]
pub struct TollNews {
    /// Whether its calls are too many right now.
    pub is_fraud: bool,
    /// For the log, and so for the alert and the mail.
    pub note: Option<NoteObserved>,
    /// Its habits, while the log has older ones.
    pub habits: Option<CallHabits>,
    /// For the engine service.
    pub orders: TollOrders,
}

/// Which plan has read a leg's number, and the call that it is if that is a toll.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Mark(u32, Option<u64>);

/// Who has begun a call.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Origin {
    /// The system's own if no caller has begun the call.
    address: std::net::SocketAddr,
    /// Empty unless it is a phone.
    account: String,
    user_agent: String,
}

struct TollCall {
    charge: Charge,
    origin: Origin,
    ending: Ending,
}

/// A fraud that the log was told of.
struct Told {
    excess: Excess,
    /// From when its calls count.
    since: Timestamp,
    at: Timestamp,
    pause: Duration,
    /// The calls, and what was said of those in progress.
    said: (usize, &'static str),
}

/// The foreign and premium calls of one telephone system.
#[derive(Default)]
pub struct Tolls {
    /// With its number, and the home and the countries that it was made of.
    plan: Option<(u32, Plan, Option<Country>, Vec<Country>)>,
    habits: Habits,
    calls: BTreeMap<u64, TollCall>,
    last_number: u64,
    was_restricted: bool,
    told: Option<Told>,
    spared: (BTreeSet<String>, Timestamp),
}

impl Tolls {
    /// Follows the open calls of the system.
    pub fn step(&mut self, ledger: &mut Ledger, terms: &TollTerms, now: Timestamp) -> TollNews {
        let mut news = TollNews::default();
        if self.habits.known.at < terms.habits.at {
            self.habits.known.clone_from(&terms.habits);
        }
        // A person who lifts the restriction, or dismisses the alert, has seen these calls.
        news.orders.is_lifted =
            std::mem::replace(&mut self.was_restricted, terms.is_restricted) && !terms.is_restricted;
        let seen_until = if news.orders.is_lifted { now } else { terms.dismissed_at };
        self.told.take_if(|told| told.at <= seen_until || DAY <= now.since(told.at));
        self.calls.retain(|_, TollCall { charge, .. }| {
            let is_seen = charge.began <= seen_until && !(terms.is_restricted && charge.ended.is_none());
            !is_seen && charge.ended.is_none_or(|end| charge.answered.is_some() && now.since(end) < DAY)
        });
        if terms.is_judged || terms.is_restricted {
            self.follow(ledger, terms, &mut news.orders, now);
        }
        if terms.is_restricted {
            let open = self.calls.values_mut().filter(|call| call.charge.ended.is_none());
            open.for_each(|call| call.ending.go_on(&mut news.orders, now));
            self.spare(ledger, &mut news.orders, now);
        }
        let charges = Vec::from_iter(self.calls.values().map(|call| call.charge));
        let excess = self.habits.weigh(&charges, now).filter(|_| terms.is_judged);
        news.is_fraud = excess.is_some();
        news.note = self.tell(excess, terms.is_restricted, now);
        if self.told.is_some() {
            self.habits.distrust();
        }
        self.habits.learn(now);
        news.habits = (terms.habits.at < self.habits.known.at).then(|| self.habits.known.clone());
        news
    }

    fn follow(&mut self, ledger: &mut Ledger, terms: &TollTerms, orders: &mut TollOrders, now: Timestamp) {
        let (mut readings, mut open) = (0, BTreeSet::new());
        for legs in ledger.legs_of_calls() {
            let Some((first, others)) = legs.split_first_mut() else { continue };
            let is_forwarded = first.is_inbound && !first.is_phone;
            let origin = others.iter().chain([&*first]).any(is_to_carrier).then(|| origin_of(first));
            for leg in others.iter_mut().chain([first]).filter(|leg| is_to_carrier(leg)) {
                if leg.toll.0 == 0 && !is_forwarded && readings < MAX_READINGS {
                    self.learn_home(leg, now);
                }
                let (version, plan) = self.plan(terms);
                if leg.toll.0 != version && readings < MAX_READINGS {
                    let (reading, known) = (plan.read(leg.dialled()), leg.toll.1);
                    readings += 1;
                    self.calls.retain(|number, _| reading.is_some() || known != Some(*number));
                    let add = |reading| known.or_else(|| self.add(leg, reading, origin.clone()?));
                    leg.toll = Mark(version, reading.and_then(add));
                }
                if let Some(call) = leg.toll.1.and_then(|number| self.calls.get_mut(&number)) {
                    // The caller's leg may have come after this one.
                    origin.iter().for_each(|own| call.origin.clone_from(own));
                    call.follow(leg, orders);
                    open.extend(leg.toll.1);
                }
            }
        }
        for (_, call) in self.calls.iter_mut().filter(|(number, _)| !open.contains(number)) {
            let is_over =
                call.ending.tries == 0 || call.charge.answered.is_none_or(|at| LONGEST_CALL <= now.since(at));
            call.charge.ended = call.charge.ended.or(is_over.then_some(now));
        }
    }

    /// The first own number decides for good, so that a thief cannot move the home.
    fn learn_home(&mut self, leg: &Leg, now: Timestamp) {
        let known = &mut self.habits.known;
        let own_numbers = [leg.dialog.asserted.as_str(), leg.caller()];
        if known.home.is_none()
            && let Some(home) = own_numbers.into_iter().find_map(numbering::home_of)
        {
            (known.home, known.at) = (Some(home), now);
            known.since = if known.since == Timestamp::ZERO { now } else { known.since };
        }
    }

    fn plan(&mut self, terms: &TollTerms) -> (u32, &Plan) {
        let home = terms.home.or(self.habits.known.home);
        let outdated = self.plan.take_if(|(.., own, always)| *own != home || *always != terms.always);
        let version = outdated.map_or(1, |(version, ..)| version + 1);
        let new = || (version, Plan::new(home, &terms.always), home, terms.always.clone());
        let (version, plan, ..) = self.plan.get_or_insert_with(new);
        (*version, plan)
    }

    fn add(&mut self, leg: &Leg, Reading { toll, rest }: Reading, origin: Origin) -> Option<u64> {
        if MAX_CALLS <= self.calls.len() {
            let oldest = *self.calls.iter().find(|(_, call)| call.charge.ended.is_some())?.0;
            self.calls.remove(&oldest);
        }
        let hooked = HookedCall { call_id: leg.call_id.clone(), number: leg.dialled().to_owned(), rest };
        let ending =
            Ending { hop: leg.hop, hooked, dialog: leg.dialog.clone(), tries: 0, due: Timestamp::ZERO };
        let charge = Charge { toll, began: leg.hop.at, answered: None, ended: None };
        self.last_number += 1;
        self.calls.insert(self.last_number, TollCall { charge, origin, ending });
        Some(self.last_number)
    }

    /// An INVITE within another call goes to the peer's Contact, which may look like a foreign number.
    fn spare(&mut self, ledger: &mut Ledger, orders: &mut TollOrders, now: Timestamp) {
        let legs = ledger.legs_of_calls().flat_map(|legs| legs.iter());
        let others =
            legs.filter(|leg| leg.ended.is_none() && leg.toll.1.is_none()).map(|leg| &leg.dialog.contact);
        let is_number = |uri: &&String| {
            MIN_DIGITS <= uri.bytes().take_while(|own| *own != b'@').filter(u8::is_ascii_digit).count()
        };
        let uris = BTreeSet::from_iter(others.filter(is_number).take(TollOrders::MAX).cloned());
        if !uris.is_subset(&self.spared.0) || SPARED_EVERY <= now.since(self.spared.1) {
            orders.spared = uris.iter().cloned().collect();
            self.spared = (uris, now);
        }
    }

    /// The note that begins a fraud, or says what has become of it.
    fn tell(&mut self, excess: Option<Excess>, is_restricted: bool, now: Timestamp) -> Option<NoteObserved> {
        let open = || self.calls.values().filter(|call| call.charge.ended.is_none());
        let is_stuck = is_restricted && open().any(|call| call.ending.has_failed());
        let state = match (open().next(), is_restricted) {
            (None, _) => "none is in progress",
            (Some(_), false) => "some are in progress",
            (Some(_), true) if is_stuck => "some are in progress, and could not be ended",
            (Some(_), true) => "those in progress are being ended",
        };
        if self.told.is_none() {
            let excess = excess.or(is_stuck.then_some(Excess::InAll))?;
            let since = now.before(if excess == Excess::InAll { HOUR } else { DAY });
            self.told =
                Some(Told { excess, since, at: Timestamp::ZERO, pause: Duration::ZERO, said: (0, "") });
        }
        let told = self.told.as_mut()?;
        let counts = |call: &&TollCall| {
            call.charge.ended.is_none()
                || (told.since <= call.charge.began
                    && (told.excess == Excess::InAll || self.habits.is_new(call.charge.toll)))
        };
        let calls = Vec::from_iter(self.calls.values().filter(counts));
        let is_news = told.said.1 != state || told.said.0 < calls.len();
        let is_due = told.pause <= now.since(told.at)
            && (is_news
                || (excess.is_some() && open().next().is_some() && NOTE_PAUSES[1] <= now.since(told.at)));
        // What a restriction achieves is told quickly again.
        let is_restriction_new = is_restricted && told.said.1 == "some are in progress";
        if !is_due && !is_restriction_new {
            return None;
        }
        told.pause = if is_restriction_new {
            NOTE_PAUSES[0]
        } else {
            (2 * told.pause).clamp(NOTE_PAUSES[0], NOTE_PAUSES[1])
        };
        (told.at, told.said) = (now, (calls.len(), state));
        note(&calls, state, now)
    }
}

impl TollCall {
    fn follow(&mut self, leg: &Leg, orders: &mut TollOrders) {
        if self.ending.dialog != leg.dialog {
            (self.ending.dialog, self.ending.due) = (leg.dialog.clone(), Timestamp::ZERO);
        }
        // A request of the host's own ends a leg too, so only the carrier's word counts after one.
        let ended = leg.ended.filter(|_| !leg.is_challenged() && (self.ending.tries == 0 || leg.is_released));
        if ended.is_some() && self.charge.ended.is_none() {
            self.ending.finish(orders);
        }
        (self.charge.answered, self.charge.ended) = (leg.answered, ended.map(|(at, _)| at));
    }
}

fn is_to_carrier(leg: &Leg) -> bool {
    !leg.is_inbound && !leg.is_phone && MIN_DIGITS <= leg.dialled().len()
}

fn origin_of(first: &Leg) -> Origin {
    let own = |text: &str| if first.is_inbound && first.is_phone { text.to_owned() } else { String::new() };
    let address = if first.is_inbound { first.hop.peer } else { first.hop.system };
    Origin { address, account: own(&first.account), user_agent: own(&first.user_agent) }
}

/// The commonest ones first.
fn ranked<T: Ord>(all: impl Iterator<Item = T>) -> Vec<T> {
    let mut counts = BTreeMap::<T, usize>::new();
    all.for_each(|one| *counts.entry(one).or_default() += 1);
    let mut counts = Vec::from_iter(counts);
    counts.sort_by_key(|(_, count)| Reverse(*count));
    counts.into_iter().map(|(one, _)| one).collect()
}

/// It has no dialled number, since it enters the log.
fn note(calls: &[&TollCall], state: &str, now: Timestamp) -> Option<NoteObserved> {
    let tolls = ranked(calls.iter().map(|call| call.charge.toll));
    let mut names = Vec::from_iter(tolls.iter().take(NAMED).map(ToString::to_string)).join(", ");
    if NAMED < tolls.len() {
        names += &format!(" and {} more", tolls.len() - NAMED);
    }
    let minutes = calls.iter().map(|call| call.charge.seconds(DAY, now)).sum::<u64>().div_ceil(60);
    let plural = |count: u64| if count == 1 { "" } else { "s" };
    let (count, system) = (calls.len() as u64, calls.first()?.ending.hop.system);
    let line =
        format!("{count} call{} with {minutes} minute{} to {names}; {state}", plural(count), plural(minutes));
    let commonest =
        *ranked(calls.iter().map(|call| (&call.origin.account, call.origin.address.ip()))).first()?;
    let Origin { address, account, user_agent } =
        &calls.iter().rfind(|call| (&call.origin.account, call.origin.address.ip()) == commonest)?.origin;
    Some(NoteObserved {
        kind: NoteKind::RuleObserved,
        source: address.ip(),
        source_port: address.port(),
        victim: system.ip(),
        victim_port: system.port(),
        attack: AttackKind::Invite,
        rule: Some(Rule::AccountFraud),
        account: Text::new(account.as_bytes()),
        user_agent: Text::new(user_agent.as_bytes()),
        count: u32::try_from(count).unwrap_or(u32::MAX),
        line: Text::new(line.as_bytes()),
    })
}
