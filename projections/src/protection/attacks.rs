//! The attack log of the last three months.
//!
//! ```text
//!  segments, each once and for all                        tail
//!  [65,536][65,536] … [4,096][4,096] … [256][256] …       rows one by one
//!   └ the first rows may be gone   └ sixteen of a length become one
//! ```
//! A copy shares the segments, so a query blocks no writer.

mod addresses;
pub(super) mod aside;
mod codes;
mod column;
mod distinct;
pub(super) mod filter;
mod numbers;
mod packed;
pub(super) mod query;
mod rows;
mod segment;
mod select;
mod shown;
pub(super) mod sources;
#[cfg(test)]
mod tests;
mod texts;

use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use log_format::event::{
    AttackKind, AttackObserved, Country, Evidence, Rule, Sanction, Scope, Text,
};
use log_format::ids::{HostId, LogIndex, Position};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use self::segment::{MAX_SEGMENT_ROWS, RowSum, Segment};
use crate::common::{Canonical, CanonicalHasher, TextFilter};

pub(crate) use aside::Outline;
pub(crate) use filter::AttackFilter;
pub(crate) use query::AttackOrder;

/// How long an attack is kept, by log time.
pub const ATTACKS_KEPT_FOR: Duration = Duration::from_secs(90 * 86_400);
/// The maximum number of attacks, in some 700 megabytes: more than two a second for three months.
/// The oldest are dropped first, and counted.
pub const MAX_ATTACKS: usize = 1 << 24;
/// The maximum total size of the attacks' texts, 64 bytes for each attack. Each occurrence counts,
/// although equal texts are stored once. Otherwise long first lines, or control characters that are
/// shown as six letters, could fill the memory.
const MAX_TEXT_BYTES: u64 = 1 << 30;
/// The number of attacks that are collected before they become a segment. A copy of the log copies
/// only the pointer to each.
const TAIL_ROWS: usize = 256;
/// Number of segments of equal length that are joined.
const SEGMENTS_PER_JOIN: usize = 16;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AttackRow {
    /// The attack's position in the log, which identifies it.
    pub id: Position,
    /// When the leader accepted the entry.
    pub at: Timestamp,
    /// When the host saw the attack, by its own clock.
    pub observed_at: Timestamp,
    /// The host that saw the attack.
    pub host: HostId,
    /// The attacker's address.
    pub source: IpAddr,
    /// The attacker's port.
    pub source_port: u16,
    /// The protected address.
    pub victim: IpAddr,
    /// The protected port.
    pub victim_port: u16,
    /// SIP method or protocol.
    pub attack: AttackKind,
    /// The rule that was triggered.
    pub rule: Rule,
    pub evidence: Evidence,
    /// The sanction that the sensor suggested; the denylist has the actual one.
    pub sanction: Sanction,
    /// The client's User-Agent.
    pub user_agent: Text,
    /// Whether the User-Agent is that of a known attack tool.
    pub known_user_agent: bool,
    /// How often the rule's condition was met.
    pub count: u32,
    /// The part of the source that the sensor suggested to block.
    pub scope: Scope,
    /// The attacked account; may be empty.
    pub account: Text,
    /// First line of the packet that triggered the rule, without secrets; may be empty.
    pub line: Text,
    /// The attacker's country at that time; `None` if the host's GeoIP database did not know it.
    pub country: Option<Country>,
}

/// Folds attacks; at most [`MAX_ATTACKS`], none older than [`ATTACKS_KEPT_FOR`].
#[derive(Clone)]
pub struct AttackLog {
    /// The segments, oldest first.
    segments: Vec<Arc<Segment>>,
    /// Number of dropped rows at the start of the first segment.
    gone: usize,
    /// The attacks that are newer than all segments, oldest first.
    tail: Vec<Arc<AttackRow>>,
    /// Number of all rows, without the dropped ones.
    rows: usize,
    /// Bytes of the texts of all rows.
    text_bytes: u64,
    /// The number of attacks that were evicted early since attack data was last erased.
    dropped: u64,
    limit: Limit,
}

#[derive(Debug, Clone, Copy)]
struct Limit {
    rows: usize,
    text_bytes: u64,
}

impl Default for AttackLog {
    fn default() -> Self {
        Self::with_limit(Limit {
            rows: MAX_ATTACKS,
            text_bytes: MAX_TEXT_BYTES,
        })
    }
}

impl AttackLog {
    fn with_limit(limit: Limit) -> Self {
        Self {
            segments: Vec::new(),
            gone: 0,
            tail: Vec::new(),
            rows: 0,
            text_bytes: 0,
            dropped: 0,
            limit,
        }
    }

    /// A log that keeps no attack.
    pub(crate) fn disabled() -> Self {
        Self::with_limit(Limit {
            rows: 0,
            text_bytes: 0,
        })
    }

    /// A copy with the attacks up to an entry. It shares all segments but the last.
    pub(crate) fn copy_until(&self, last: LogIndex) -> Self {
        let mut log = Self {
            dropped: self.dropped,
            ..Self::with_limit(self.limit)
        };
        for (index, segment) in self.segments.iter().enumerate() {
            let rows = self.dropped_rows_of(index)..segment.first_row_after(last);
            if rows.is_empty() {
                break;
            }
            let kept_segment = match rows == (0..segment.len()) {
                true => Arc::clone(segment),
                false => Arc::new(Segment::join(&[(segment.as_ref(), rows)])),
            };
            log.rows += kept_segment.len();
            log.text_bytes += kept_segment
                .fingerprint_and_text_bytes(0..kept_segment.len())
                .1;
            log.segments.push(kept_segment);
        }
        log.tail.extend(
            self.tail
                .iter()
                .take_while(|row| row.id.index <= last)
                .cloned(),
        );
        log.rows += log.tail.len();
        log.text_bytes += log.tail.iter().map(|row| row.text_bytes()).sum::<u64>();
        log
    }

    /// Adds an attack. Time and position must be later than those of earlier ones.
    pub(crate) fn push(&mut self, row: AttackRow) {
        if self.limit.rows == 0 {
            return;
        }
        self.forget_before(row.at);
        let text_bytes = row.text_bytes();
        while !self.is_empty() && !self.has_room(text_bytes) {
            self.pop_oldest();
            self.dropped = self.dropped.saturating_add(1);
        }
        self.rows += 1;
        self.text_bytes += text_bytes;
        self.tail.push(Arc::new(row));
        if self.tail.len() >= TAIL_ROWS {
            self.segments
                .push(Arc::new(Segment::of(self.tail.iter().map(Arc::as_ref))));
            self.tail.clear();
            self.join_equal_segments();
        }
    }

    fn has_room(&self, text_bytes: u64) -> bool {
        self.len() < self.limit.rows && self.text_bytes + text_bytes <= self.limit.text_bytes
    }

    /// Deletes all attacks up to an entry, and resets the number of dropped ones.
    pub(crate) fn erase_upto(&mut self, last: LogIndex) {
        while self.oldest().is_some_and(|(index, _)| index <= last) {
            self.pop_oldest();
        }
        self.dropped = 0;
        // The first segment still contains the dropped rows, which must be erased.
        if self.gone > 0
            && let Some(first) = self.segments.first_mut()
        {
            let kept_segment = Segment::join(&[(first.as_ref(), self.gone..first.len())]);
            *first = Arc::new(kept_segment);
            self.gone = 0;
        }
    }

    /// Drops attacks that are too old at log time `at`.
    pub(crate) fn forget_before(&mut self, at: Timestamp) {
        while self
            .oldest()
            .is_some_and(|(_, accepted)| !is_kept(accepted, at))
        {
            self.pop_oldest();
        }
    }

    pub fn len(&self) -> usize {
        self.rows
    }

    pub fn is_empty(&self) -> bool {
        self.segments.is_empty() && self.tail.is_empty()
    }

    /// One attack, if it is still kept at `now`.
    pub fn get(&self, id: Position, now: Timestamp) -> Option<AttackRow> {
        let next = self.segments.partition_point(|segment| segment.id(0) <= id);
        let candidate_segment = next
            .checked_sub(1)
            .and_then(|index| Some((index, self.segments.get(index)?)));
        let found = candidate_segment.and_then(|(index, segment)| {
            let dropped_rows = self.dropped_rows_of(index);
            let mut rows = segment
                .rows_of_entry(id.index)
                .filter(|row| dropped_rows <= *row);
            segment.row(rows.find(|row| segment.id(*row) == id)?)
        });
        let in_tail = || {
            self.tail
                .iter()
                .find(|row| row.id == id)
                .map(|row| AttackRow::clone(row))
        };
        found.or_else(in_tail).filter(|row| is_kept(row.at, now))
    }

    /// The number of attacks that were evicted early since attack data was last erased.
    pub fn dropped(&self) -> u64 {
        self.dropped
    }

    /// Approximate bytes in memory.
    pub fn bytes(&self) -> usize {
        self.segments.iter().map(|segment| segment.bytes()).sum()
    }

    /// Number of dropped rows of a segment.
    fn dropped_rows_of(&self, segment_index: usize) -> usize {
        if segment_index == 0 { self.gone } else { 0 }
    }

    /// Entry and time of the oldest attack.
    fn oldest(&self) -> Option<(LogIndex, Timestamp)> {
        match self.segments.first() {
            Some(first) => Some((
                first.id(self.gone).index,
                Timestamp::from_nanos(first.times.get(self.gone)),
            )),
            None => self.tail.first().map(|row| (row.id.index, row.at)),
        }
    }

    fn pop_oldest(&mut self) {
        self.rows = self.rows.saturating_sub(1);
        if let Some(first) = self.segments.first() {
            self.text_bytes = self
                .text_bytes
                .saturating_sub(first.text_bytes_of(self.gone));
            self.gone += 1;
            if first.len() <= self.gone {
                self.segments.remove(0);
                self.gone = 0;
            }
        } else if !self.tail.is_empty() {
            self.text_bytes = self
                .text_bytes
                .saturating_sub(self.tail.remove(0).text_bytes());
        }
    }

    fn join_equal_segments(&mut self) {
        while let Some(first) = self.segments.len().checked_sub(SEGMENTS_PER_JOIN) {
            let last_segments = self.segments.get(first..).unwrap_or_default();
            let rows = last_segments.first().map_or(0, |segment| segment.len());
            if rows * SEGMENTS_PER_JOIN > MAX_SEGMENT_ROWS
                || last_segments.iter().any(|segment| segment.len() != rows)
            {
                return;
            }
            let dropped_rows = if first == 0 {
                std::mem::take(&mut self.gone)
            } else {
                0
            };
            let skipped = std::iter::once(dropped_rows).chain(std::iter::repeat(0));
            let parts: Vec<_> = last_segments
                .iter()
                .zip(skipped)
                .map(|(part, dropped_rows)| (part.as_ref(), dropped_rows..rows))
                .collect();
            let joined = Arc::new(Segment::join(&parts));
            self.segments.truncate(first);
            self.segments.push(joined);
        }
    }

    /// A fingerprint of the rows, independent of their division into segments.
    fn fingerprint(&self) -> RowSum {
        let segments = (0..).zip(&self.segments).map(|(index, segment)| {
            segment
                .fingerprint_and_text_bytes(self.dropped_rows_of(index)..segment.len())
                .0
        });
        let sum = segments.fold(RowSum::default(), RowSum::plus);
        self.tail
            .iter()
            .fold(sum, |sum, row| sum.plus(RowSum::of(row)))
    }
}

impl fmt::Debug for AttackLog {
    /// Shows the contents, not their division into segments.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let rows = self
            .clone()
            .into_rows(AttackFilter::default(), AttackOrder::Oldest);
        f.debug_struct("AttackLog")
            .field("rows", &rows.collect::<Vec<_>>())
            .field("text_bytes", &self.text_bytes)
            .field("dropped", &self.dropped)
            .finish_non_exhaustive()
    }
}

impl AttackRow {
    /// The row for an event.
    pub fn new(
        id: Position,
        at: Timestamp,
        observed_at: Timestamp,
        host: HostId,
        observed: &AttackObserved,
    ) -> Self {
        let AttackObserved {
            source,
            source_port,
            victim,
            victim_port,
            attack,
            rule,
            evidence,
            sanction,
            user_agent,
            known_user_agent,
            count,
            scope,
            account,
            line,
            country,
        } = observed;
        Self {
            id,
            at,
            observed_at,
            host,
            source: *source,
            source_port: *source_port,
            victim: *victim,
            victim_port: *victim_port,
            attack: *attack,
            rule: *rule,
            evidence: *evidence,
            sanction: *sanction,
            user_agent: user_agent.clone(),
            known_user_agent: *known_user_agent,
            count: *count,
            scope: *scope,
            account: account.clone(),
            line: line.clone(),
            country: *country,
        }
    }

    fn text_bytes(&self) -> u64 {
        text_bytes([&self.user_agent, &self.account, &self.line].map(Text::as_bytes))
    }
}

/// The total size of User-Agent, account and first line. The first two are also stored in their
/// displayed form.
fn text_bytes([agent, account, line]: [&[u8]; 3]) -> u64 {
    let display_bytes =
        TextFilter::extra_display_bytes(agent) + TextFilter::extra_display_bytes(account);
    (agent.len() + account.len() + line.len() + display_bytes) as u64
}

fn is_kept(accepted: Timestamp, now: Timestamp) -> bool {
    now < accepted.after(ATTACKS_KEPT_FOR)
}

impl Canonical for AttackRow {
    fn put(&self, out: &mut CanonicalHasher) {
        let Self {
            id,
            at,
            observed_at,
            host,
            source,
            source_port,
            victim,
            victim_port,
            attack,
            rule,
            evidence,
            sanction,
            user_agent,
            known_user_agent,
            count,
            scope,
            account,
            line,
            country,
        } = self;
        id.put(out);
        at.put(out);
        observed_at.put(out);
        host.put(out);
        source.put(out);
        source_port.put(out);
        victim.put(out);
        victim_port.put(out);
        attack.put(out);
        rule.put(out);
        evidence.put(out);
        sanction.put(out);
        user_agent.put(out);
        known_user_agent.put(out);
        count.put(out);
        scope.put(out);
        account.put(out);
        line.put(out);
        country.put(out);
    }
}

impl Canonical for AttackLog {
    fn put(&self, out: &mut CanonicalHasher) {
        self.len().put(out);
        self.fingerprint().put(out);
        self.dropped.put(out);
    }
}
