//! Suppresses repeated reports, so that an attack is not reported for every packet.
//!
//! The first offence is reported at once. The same rule reports the same source again when the
//! evidence gets better, when half of the block is over and the source still sends, and when the
//! block has ended. Unproven reports have a rate limit over all sources. Otherwise a flood from
//! forged addresses would fill the log.

use std::net::IpAddr;
use std::time::Duration;

use log_format::event::{Evidence, Rule, Scope};
use log_format::time::Timestamp;

use super::Subject;
use super::meter::{Meter, Rate};
use crate::keyed::Key;
use crate::table::{Fill, Table};

/// Maximum number of unblocked sources: as many as administrators unblock in a day.
const MAX_RELEASED: usize = 4_096;
/// Maximum number of reports held. Forged sources can evict each other, which costs a repeated
/// report.
const CAPACITY: usize = 65_536;
/// Rate limit for unproven verdicts over all sources, enough for every scanner on a busy day.
const UNPROVEN_VERDICTS_RATE: Rate = Rate {
    every: Duration::from_millis(20),
    burst: 300,
};
/// Rate limit for all verdicts, which bounds their share of the cluster's log.
const ALL_VERDICTS_RATE: Rate = Rate {
    every: Duration::from_millis(2),
    burst: 2_000,
};
/// Rate limit for notes over all sources.
const NOTES_RATE: Rate = Rate {
    every: Duration::from_millis(100),
    burst: 100,
};
/// Minimum time between two equal notes about a source.
const NOTE_REPEAT_INTERVAL: Duration = Duration::from_secs(3_600);
/// Soft blocks get longer once a source has had unproven offences in this many windows.
const WINDOWS_BEFORE_ESCALATION: u32 = 3;
const WINDOW: Duration = Duration::from_secs(600);
/// Maximum length of a soft block, in seconds.
const LONGEST_SOFT_BLOCK: u64 = 3_600;

/// The last report of a rule about a source.
#[derive(Debug, Clone, Copy)]
struct Reported {
    evidence: Evidence,
    at: Timestamp,
    until: Timestamp,
    /// Number of windows in which the source was seen, and the last window.
    windows: u32,
    window: u64,
}

/// The topic of a report. Notes of different kinds do not suppress each other.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Topic {
    Verdict(Rule),
    Note(u8),
}

/// The scope of a verdict. Only verdicts of the same scope suppress each other.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum VerdictScope {
    /// The whole source.
    Whole,
    /// One port of the source.
    Port(u16),
    /// A network around the source, of this length.
    Network(u8),
    /// One port of the source at one system. Port 0 means all ports without a working phone.
    At(IpAddr, u16),
    /// An allowlisted source, which is not sanctioned. Once it leaves the allowlist, the next
    /// verdict is reported.
    Exempted,
}

impl VerdictScope {
    /// The scope under which a verdict about an attack on this system is remembered.
    pub(crate) const fn of(scope: Scope, system: IpAddr, is_exempted: bool) -> Self {
        match scope {
            _ if is_exempted => Self::Exempted,
            Scope::AddressPort(port) => Self::Port(port),
            Scope::Address | Scope::Prefix(Subject::PREFIX_LENGTH) => Self::Whole,
            Scope::Prefix(length) => Self::Network(length),
            Scope::PortAtSystem(port) => Self::At(system, port),
            Scope::AroundPhones => Self::At(system, 0),
        }
    }

    /// The scope as one number: the port or prefix length in bits 0-15, a tag in bits 16-17, and
    /// the system's hash in the high half.
    fn table_key(self) -> u64 {
        match self {
            Self::Whole => 0,
            Self::Port(port) => u64::from(port),
            Self::Exempted => 1 << 16,
            Self::Network(length) => 1 << 16 | u64::from(length),
            Self::At(system, port) => {
                let system =
                    Subject::of(system).number() ^ Subject::interface_id(system).unwrap_or(0);
                (system ^ system >> 32) << 32 | 1 << 17 | u64::from(port)
            }
        }
    }
}

pub(crate) struct Reports {
    table: Table<(Subject, u64, Topic), Reported>,
    /// When sources were unblocked. Older reports do not count.
    released: Table<Subject, Timestamp>,
    unproven: Meter,
    all: Meter,
    notes: Meter,
    suppressed: u64,
}

impl Reports {
    pub(crate) fn new(key: Key) -> Self {
        Self {
            table: Table::new(CAPACITY, key),
            released: Table::new(MAX_RELEASED, key),
            unproven: Meter::default(),
            all: Meter::default(),
            notes: Meter::default(),
            suppressed: 0,
        }
    }

    /// Forgets the reports about an unblocked source.
    pub(crate) fn forget_unblocked(&mut self, subject: Subject, now: Timestamp) {
        self.released.insert(subject, now);
    }

    /// Withdraws the verdict that was just recorded, so that it does not suppress later ones.
    pub(crate) fn withdraw_verdict(&mut self, subject: Subject, now: Timestamp) {
        self.forget_unblocked(subject, now);
        self.unproven.refund(UNPROVEN_VERDICTS_RATE);
        self.all.refund(ALL_VERDICTS_RATE);
    }

    /// Whether a verdict about a source would be new.
    pub(crate) fn should_report(
        &self,
        subject: Subject,
        scope: VerdictScope,
        rule: Rule,
        evidence: Evidence,
        now: Timestamp,
    ) -> bool {
        let last_report = self.last_verdict(subject, scope, rule);
        last_report.is_none_or(|last_report| last_report.should_report(evidence, now))
    }

    /// Notes a verdict. Returns its duration in seconds, or `None` if it is not to be reported.
    pub(crate) fn record_verdict(
        &mut self,
        subject: Subject,
        scope: VerdictScope,
        rule: Rule,
        evidence: Evidence,
        seconds: u64,
        now: Timestamp,
    ) -> Option<u64> {
        let topic = (subject, scope.table_key(), Topic::Verdict(rule));
        let last_report = self.last_verdict(subject, scope, rule).copied();
        if last_report.is_some_and(|last_report| !last_report.should_report(evidence, now)) {
            return None;
        }
        let is_unproven = evidence == Evidence::Unproven;
        if (is_unproven && !self.unproven.try_consume(UNPROVEN_VERDICTS_RATE, now))
            || !self.all.try_consume(ALL_VERDICTS_RATE, now)
        {
            self.suppressed += 1;
            return None;
        }
        let window = now.nanos() / u64::try_from(WINDOW.as_nanos()).unwrap_or(u64::MAX);
        let windows = last_report.map_or(1, |last_report| {
            last_report.windows + u32::from(last_report.window != window)
        });
        let seconds = if is_unproven {
            escalated_seconds(seconds, windows)
        } else {
            seconds
        };
        let until = now.after(Duration::from_secs(seconds));
        self.table.insert(
            topic,
            Reported {
                evidence,
                at: now,
                until,
                windows,
                window,
            },
        );
        Some(seconds)
    }

    /// The last verdict, unless the source was unblocked since.
    fn last_verdict(&self, subject: Subject, scope: VerdictScope, rule: Rule) -> Option<&Reported> {
        let last_report = self
            .table
            .get(&(subject, scope.table_key(), Topic::Verdict(rule)))?;
        let released = self.released.get(&subject);
        released
            .is_none_or(|released| *released < last_report.at)
            .then_some(last_report)
    }

    /// Records a note. Returns whether to report it.
    pub(crate) fn record_note(
        &mut self,
        subject: Subject,
        about: u64,
        kind: u8,
        now: Timestamp,
    ) -> bool {
        let topic = (subject, about, Topic::Note(kind));
        if self
            .table
            .get(&topic)
            .is_some_and(|known| now < known.until)
        {
            return false;
        }
        if !self.notes.try_consume(NOTES_RATE, now) {
            self.suppressed += 1;
            return false;
        }
        let until = now.after(NOTE_REPEAT_INTERVAL);
        self.table.insert(
            topic,
            Reported {
                evidence: Evidence::Unproven,
                at: now,
                until,
                windows: 0,
                window: 0,
            },
        );
        true
    }

    pub(crate) fn fill(&self) -> Fill {
        self.table.fill()
    }

    /// The number of reports that a rate limit has dropped.
    pub(crate) const fn suppressed(&self) -> u64 {
        self.suppressed
    }
}

impl Reported {
    fn should_report(&self, evidence: Evidence, now: Timestamp) -> bool {
        let duration = self.until.since(self.at);
        self.evidence < evidence || self.until <= now || duration / 2 <= now.since(self.at)
    }
}

/// Doubles a soft block for each further window with offences.
fn escalated_seconds(seconds: u64, windows: u32) -> u64 {
    let doublings = (windows + 1)
        .saturating_sub(WINDOWS_BEFORE_ESCALATION)
        .min(8);
    let grown = seconds << doublings;
    if windows < WINDOWS_BEFORE_ESCALATION {
        seconds
    } else {
        grown.min(LONGEST_SOFT_BLOCK.max(seconds))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn subject(number: u32) -> Subject {
        Subject::of(std::net::Ipv4Addr::from_bits(number).into())
    }

    fn at(seconds: u64) -> Timestamp {
        Timestamp::from_seconds(600_000 + seconds)
    }

    #[test]
    fn a_verdict_repeats_after_half_its_time_or_with_better_evidence() {
        let mut reports = Reports::new(Key::new([1; 16]));
        let mut report = |evidence, second| {
            reports
                .record_verdict(
                    subject(1),
                    VerdictScope::Whole,
                    Rule::Sweep,
                    evidence,
                    300,
                    at(second),
                )
                .is_some()
        };
        let reported: Vec<bool> = [0, 1, 149, 150, 151]
            .map(|second| report(Evidence::Unproven, second))
            .to_vec();
        assert_eq!(reported, [true, false, false, true, false]);
        assert!(report(Evidence::Proven, 152));
        assert!(!report(Evidence::Unproven, 153));
    }

    #[test]
    fn an_unblocked_source_is_reported_like_a_new_one() {
        let mut reports = Reports::new(Key::new([1; 16]));
        let report = |reports: &mut Reports, second| {
            reports
                .record_verdict(
                    subject(1),
                    VerdictScope::Whole,
                    Rule::BadRegistrations,
                    Evidence::Proven,
                    3_600,
                    at(second),
                )
                .is_some()
        };
        assert!(report(&mut reports, 0) && !report(&mut reports, 10));
        reports.forget_unblocked(subject(1), at(20));
        assert!(report(&mut reports, 21) && !report(&mut reports, 22));
    }

    #[test]
    fn returning_sources_are_soft_blocked_for_longer() {
        let mut reports = Reports::new(Key::new([1; 16]));
        let seconds: Vec<Option<u64>> = (0..7)
            .map(|round| {
                reports.record_verdict(
                    subject(1),
                    VerdictScope::Whole,
                    Rule::Sweep,
                    Evidence::Unproven,
                    300,
                    at(round * 4_000),
                )
            })
            .collect();
        assert_eq!(
            seconds,
            [300, 300, 600, 1_200, 2_400, 3_600, 3_600].map(Some)
        );
    }

    #[test]
    fn a_forged_flood_is_reported_in_part_and_leaves_room_for_proven_sources() {
        let mut reports = Reports::new(Key::new([1; 16]));
        let mut reported = (0, 0);
        for number in 0..10_000 {
            reported.0 += u32::from(
                reports
                    .record_verdict(
                        subject(number),
                        VerdictScope::Whole,
                        Rule::Sweep,
                        Evidence::Unproven,
                        300,
                        at(0),
                    )
                    .is_some(),
            );
        }
        for number in 0..300 {
            let subject = subject(100_000 + number);
            reported.1 += u32::from(
                reports
                    .record_verdict(
                        subject,
                        VerdictScope::Whole,
                        Rule::Sweep,
                        Evidence::Proven,
                        3_600,
                        at(0),
                    )
                    .is_some(),
            );
        }
        assert_eq!(reported, (300, 300));
        assert_eq!(reports.suppressed(), 9_700);
    }

    #[test]
    fn a_note_repeats_after_an_hour_and_does_not_hide_others() {
        let mut reports = Reports::new(Key::new([1; 16]));
        assert!(reports.record_note(subject(1), 7, 1, at(0)));
        assert!(!reports.record_note(subject(1), 7, 1, at(3_599)));
        assert!(reports.record_note(subject(1), 8, 1, at(1)));
        assert!(reports.record_note(subject(1), 7, 2, at(1)));
        assert!(reports.record_note(subject(1), 7, 1, at(3_600)));
    }
}
