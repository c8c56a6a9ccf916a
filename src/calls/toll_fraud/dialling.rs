//! Learns from a system's answered calls how it writes numbers, and counts those that cannot be
//! read.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::IpAddr;
use std::time::Duration;

use log_format::event::{Country, Dialling, TrunkPrefixes};
use log_format::time::Timestamp;
use numbering::{Classification, Plan, TrunkFormat, WrittenForm};

use super::TollPolicy;
use super::baseline::{DAY, HOUR};

/// A prefix is learned once this many different numbers were answered behind it.
const NUMBERS_OF_A_PREFIX: usize = 3;
/// The maximum number of unconfirmed prefixes, and of remembered carriers.
const MAX_GUESSES: usize = 64;
const MAX_CARRIERS: usize = 64;
/// The maximum number of unreadable numbers that are counted.
const MAX_UNREADABLE: usize = 1_024;
/// This many unreadable numbers within an hour are a burst.
const BURST_SIZE: usize = 10;

/// The inputs from which the dial plan is built.
#[derive(Default, PartialEq)]
struct PlanInputs {
    home: Option<Country>,
    always: Vec<Country>,
    set_prefixes: Vec<String>,
}

#[derive(Default)]
pub(super) struct NumberReader {
    pub(super) known: Dialling,
    /// The dial plan's version, which increases with each new plan.
    pub(super) version: u32,
    /// `None` while the plan is outdated.
    plan: Option<Plan>,
    plan_inputs: PlanInputs,
    /// The numbers behind each prefix that is only a guess yet.
    prefix_guesses: BTreeMap<String, BTreeSet<String>>,
    /// The carriers that have answered a domestic call, and so take numbers as the plan reads them.
    confirmed_carriers: BTreeSet<IpAddr>,
    /// The unreadable numbers of the last day, the oldest first.
    unreadable: VecDeque<(Timestamp, String)>,
}

impl NumberReader {
    /// Adopts the settings from the log, and rebuilds the dial plan if they have changed.
    pub(super) fn apply_policy(&mut self, policy: &TollPolicy, now: Timestamp) {
        if self.known.at < policy.dialling.at {
            self.known.clone_from(&policy.dialling);
            self.plan = None;
        }
        let home = policy.home.or(self.known.home).or(policy.cluster_home);
        let inputs = &self.plan_inputs;
        let is_same = inputs.home == home
            && inputs.always == policy.extra_home_countries
            && inputs.set_prefixes == policy.prefixes;
        if is_same && self.plan.is_some() {
            return;
        }
        if inputs.home != home {
            self.prefix_guesses.clear();
            self.confirmed_carriers.clear();
        }
        self.plan_inputs = PlanInputs {
            home,
            always: policy.extra_home_countries.clone(),
            set_prefixes: policy.prefixes.clone(),
        };
        let plan = Plan::new(home, &policy.extra_home_countries, self.trunk_format());
        let count = self.unreadable.len();
        self.unreadable
            .retain(|(_, number)| plan.classify(number) == Classification::Unreadable);
        if self.unreadable.len() < count && self.known.unreadable != 0 {
            self.count_unreadable(now);
        }
        self.plan = Some(plan);
        self.version += 1;
    }

    fn trunk_format(&self) -> TrunkFormat {
        let is_confirmed = self.is_confirmed();
        let learned = self
            .known
            .prefixes
            .iter()
            .filter(|prefix| is_confirmed && !prefix.is_empty());
        let prefixes = learned
            .chain(&self.plan_inputs.set_prefixes)
            .cloned()
            .collect();
        TrunkFormat {
            prefixes,
            is_e164: is_confirmed && self.known.is_e164,
            is_confirmed,
        }
    }

    pub(super) const fn has_home(&self) -> bool {
        self.plan_inputs.home.is_some()
    }

    pub(super) fn is_confirmed(&self) -> bool {
        self.has_home() && self.known.confirmed_in == self.plan_inputs.home
    }

    pub(super) fn has_confirmed(&self, carrier: IpAddr) -> bool {
        self.confirmed_carriers.contains(&carrier)
    }

    /// Reads a dialled number. `own_number` is the one that the system shows in this call.
    pub(super) fn read(&self, dialled: &str, own_number: &str, carrier: IpAddr) -> Classification {
        let reading = self
            .plan
            .as_ref()
            .map_or(Classification::Unreadable, |plan| plan.classify(dialled));
        let Classification::Costly(costly) = &reading else {
            return reading;
        };
        let may_be_home =
            |country| !self.has_home() && numbering::may_be_at_home(own_number, country);
        // Another carrier may want another prefix.
        let may_have_prefix = costly.is_doubtful && !self.has_confirmed(carrier);
        if may_have_prefix || costly.toll.country.is_some_and(may_be_home) {
            Classification::Unreadable
        } else {
            reading
        }
    }

    /// Learns the home country from the system's own number. The first number decides permanently,
    /// so that an attacker cannot change it.
    pub(super) fn learn_home(
        &mut self,
        own_numbers: [&str; 2],
        dialled: &str,
        policy: &TollPolicy,
        now: Timestamp,
    ) {
        if self.known.home.is_some() || self.is_confirmed() {
            return;
        }
        if let Some(home) = own_numbers
            .into_iter()
            .find_map(|number| numbering::home_of(number, dialled))
        {
            self.known.home = Some(home);
            self.stamp_change(now);
            self.apply_policy(policy, now);
        }
    }

    /// Learns from a call that this carrier has answered.
    pub(super) fn learn_format(
        &mut self,
        dialled: &str,
        carrier: IpAddr,
        policy: &TollPolicy,
        now: Timestamp,
    ) {
        let Some(written) = self
            .plan
            .as_ref()
            .and_then(|plan| plan.classify_with_form(dialled).1)
        else {
            return;
        };
        let is_known =
            written.prefix.is_empty() || self.trunk_format().prefixes.contains(&written.prefix);
        if !is_known && !self.count_prefix_guess(&written.prefix, dialled) {
            return;
        }
        if self.confirmed_carriers.len() < MAX_CARRIERS {
            self.confirmed_carriers.insert(carrier);
        }
        let known_before = self.known.clone();
        self.confirm_format(written, now);
        if self.known != known_before {
            self.stamp_change(now);
            self.plan = None;
            self.apply_policy(policy, now);
        }
    }

    /// Counts a number behind a guessed prefix. Returns whether enough numbers now confirm the
    /// prefix.
    fn count_prefix_guess(&mut self, prefix: &str, dialled: &str) -> bool {
        if self.prefix_guesses.len() >= MAX_GUESSES {
            self.prefix_guesses.clear();
        }
        let numbers = self.prefix_guesses.entry(prefix.to_owned()).or_default();
        numbers.insert(dialled.to_owned());
        numbers.len() >= NUMBERS_OF_A_PREFIX && self.prefix_guesses.remove(prefix).is_some()
    }

    fn confirm_format(&mut self, WrittenForm { prefix, is_e164 }: WrittenForm, now: Timestamp) {
        if !self.is_confirmed() {
            self.known.confirmed_in = self.plan_inputs.home;
            self.known.prefixes.clear();
            self.known.is_e164 = false;
        }
        self.known.is_e164 |= is_e164;
        let is_full = self.known.prefixes.len() >= TrunkPrefixes::MAX;
        // Each change is an entry of the log, so once the list is full, only one new prefix an hour
        // is accepted.
        if self.known.prefixes.contains(&prefix) || (is_full && now.since(self.known.at) < HOUR) {
            return;
        }
        if prefix.is_empty() {
            // A thief who called before the office may have passed an exit code off as a prefix.
            self.known
                .prefixes
                .retain(|earlier| !earlier.starts_with(['0', '+']));
        }
        if self.known.prefixes.len() >= TrunkPrefixes::MAX {
            self.known.prefixes.remove(0);
        }
        self.known.prefixes.push(prefix);
    }

    /// Counts an unreadable number. The log is updated whenever their count has doubled, and when
    /// they become a burst.
    pub(super) fn add_unreadable(&mut self, dialled: &str, now: Timestamp) {
        if self.unreadable.len() >= MAX_UNREADABLE {
            self.unreadable.pop_front();
        }
        self.unreadable.push_back((now, dialled.to_owned()));
        let has_doubled = 2 * self.known.unreadable as usize <= self.unreadable.len();
        if has_doubled || (!self.known.is_burst && self.has_burst()) {
            // A host that has just started has not seen the burst that the log knows.
            let was_burst = self.known.is_burst;
            self.count_unreadable(now);
            self.known.is_burst |= was_burst;
        }
    }

    /// Counts again after a day, so that a burst ends.
    pub(super) fn forget_old(&mut self, now: Timestamp) {
        while self
            .unreadable
            .front()
            .is_some_and(|(at, _)| now.since(*at) >= DAY)
        {
            self.unreadable.pop_front();
        }
        if self.known.unreadable != 0 && now.since(self.known.at) >= DAY {
            self.count_unreadable(now);
        }
    }

    fn count_unreadable(&mut self, now: Timestamp) {
        self.known.unreadable = u32::try_from(self.unreadable.len()).unwrap_or(u32::MAX);
        self.known.is_burst = self.has_burst();
        self.stamp_change(now);
    }

    fn has_burst(&self) -> bool {
        let mut spans = self
            .unreadable
            .iter()
            .zip(self.unreadable.iter().skip(BURST_SIZE - 1));
        spans.any(|((first, _), (last, _))| last.since(*first) < HOUR)
    }

    /// Timestamps a change so that it is later than the log's state. The log accepts only later
    /// changes, and that state may have been timestamped by another host's clock.
    fn stamp_change(&mut self, now: Timestamp) {
        self.known.at = now.max(self.known.at.after(Duration::from_nanos(1)));
    }
}
