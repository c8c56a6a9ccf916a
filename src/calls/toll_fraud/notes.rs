//! Reports a fraud and its progress to the log.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use log_format::event::{AttackKind, NoteKind, NoteObserved, Rule, Text, Toll};
use log_format::time::Timestamp;

use super::baseline::{DAY, Excess, HOUR};
use super::{Origin, TollCall, TollFraudDetector, TollPolicy};

/// The first and the longest pause between two notes about one fraud.
const NOTE_PAUSES: [Duration; 2] = [Duration::from_secs(4), Duration::from_secs(600)];
const IN_PROGRESS_TEXT: &str = "some are in progress";

/// A fraud that has been reported to the log.
pub(super) struct ReportedFraud {
    excess: Excess,
    /// From when the fraud's calls count.
    since: Timestamp,
    pub(super) at: Timestamp,
    pause: Duration,
    /// The number of calls in the last note, and its text about those in progress.
    last_note: (usize, &'static str),
}

impl TollFraudDetector {
    /// The note that first reports a fraud, or updates its state.
    pub(super) fn note_if_due(
        &mut self,
        policy: &TollPolicy,
        now: Timestamp,
    ) -> Option<NoteObserved> {
        let is_stuck = self
            .calls
            .values()
            .any(|call| self.should_end(call, policy) && call.cannot_be_ended());
        if self.reported.is_none() {
            let excess = self.excess.or(is_stuck.then_some(Excess::InAll))?;
            let since = now.before(if excess == Excess::InAll { HOUR } else { DAY });
            self.reported = Some(ReportedFraud {
                excess,
                since,
                at: Timestamp::ZERO,
                pause: Duration::ZERO,
                last_note: (0, ""),
            });
        }
        let reported = self.reported.as_ref()?;
        let is_part_of_fraud = |call: &&TollCall| {
            let is_recent = reported.since <= call.charge.began || call.charge.ended.is_none();
            let is_new = self.baseline.is_new_destination(call.charge.toll);
            self.should_end(call, policy)
                || (is_recent && (reported.excess == Excess::InAll || is_new))
        };
        let calls = Vec::from_iter(self.calls.values().filter(is_part_of_fraud));
        let is_any_open = calls.iter().any(|call| call.charge.ended.is_none());
        let state = if is_stuck {
            "some are in progress, and could not be ended"
        } else if calls.iter().any(|call| self.should_end(call, policy)) {
            "those in progress are being ended"
        } else if is_any_open {
            IN_PROGRESS_TEXT
        } else if calls.iter().any(|call| call.ending.is_none()) {
            "the carrier makes them after a redirect or a transfer, so they cannot be seen or ended here"
        } else {
            "none is in progress"
        };
        let has_changed = reported.last_note.1 != state || reported.last_note.0 < calls.len();
        let is_reminder_due =
            self.excess.is_some() && is_any_open && NOTE_PAUSES[1] <= now.since(reported.at);
        let is_due = reported.pause <= now.since(reported.at) && (has_changed || is_reminder_due);
        // The effect of a new stop is reported quickly again.
        let is_stop_new = policy.closed_destinations().has_any()
            && reported.last_note.1 == IN_PROGRESS_TEXT
            && state != IN_PROGRESS_TEXT;
        if !is_due && !is_stop_new {
            return None;
        }
        let pause = if is_stop_new {
            NOTE_PAUSES[0]
        } else {
            (2 * reported.pause).clamp(NOTE_PAUSES[0], NOTE_PAUSES[1])
        };
        let note = build_note(&calls, state, now);
        self.reported = Some(ReportedFraud {
            at: now,
            pause,
            last_note: (calls.len(), state),
            ..*reported
        });
        note
    }
}

/// The distinct values, most frequent first.
fn by_frequency<T: Ord>(values: impl Iterator<Item = T>) -> Vec<T> {
    let mut counts = BTreeMap::<T, usize>::new();
    for value in values {
        *counts.entry(value).or_default() += 1;
    }
    let mut counts = Vec::from_iter(counts);
    counts.sort_by_key(|(_, count)| Reverse(*count));
    counts.into_iter().map(|(value, _)| value).collect()
}

/// The note about these calls. It has no dialled number, since it is stored in the log.
fn build_note(calls: &[&TollCall], state: &str, now: Timestamp) -> Option<NoteObserved> {
    let destinations = by_frequency(calls.iter().map(|call| call.charge.toll));
    let names = Toll::describe(&destinations);
    let minutes = calls
        .iter()
        .map(|call| call.charge.talk_seconds(DAY, now))
        .sum::<u64>()
        .div_ceil(60);
    let plural = |count: u64| if count == 1 { "" } else { "s" };
    let count = calls.len() as u64;
    let system = calls.first()?.hop.system;
    let line = format!(
        "{count} call{} with {minutes} minute{} to {names}; {state}",
        plural(count),
        plural(minutes)
    );
    let commonest = *by_frequency(
        calls
            .iter()
            .map(|call| (&call.origin.account, call.origin.address.ip())),
    )
    .first()?;
    let Origin {
        address,
        account,
        user_agent,
    } = &calls
        .iter()
        .rfind(|call| (&call.origin.account, call.origin.address.ip()) == commonest)?
        .origin;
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
