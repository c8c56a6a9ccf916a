//! Adds up the daily usage of one host's servers, from readings of the kernel's counters.
//!
//! The counters only grow while a server runs. So a gap in the readings loses nothing of a server
//! that keeps running: the next reading covers the gap, and is split among the days in it.
//!
//! The wall clock only determines the day to which usage belongs. The elapsed time comes from the
//! kernel's boot clock, which cannot be set.

use std::collections::BTreeMap;
use std::time::Duration;

use engine_protocol::Counters;
use log_format::event::{ServerUsage, Subject, Usage, UsageRecorded};
use log_format::ids::{HostId, ServerId};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::usage::UsageBook;
use crate::cluster::CLOCK_TOLERANCE;
use crate::common::{Calendar, Day};
use crate::inventory::UsageReport;

/// The usual time between two readings. About this much of a server's usage is lost when its host
/// dies.
pub const READ_EVERY: Duration = Duration::from_secs(5);
/// The maximum number of days that are not in the log yet. The usage of older days is added to the
/// oldest day that is kept.
const MAX_DAYS: u32 = 40;
/// A wall clock that has jumped ahead is trusted once as much time has passed as it jumped, and
/// after this time at the latest.
const MAX_CLOCK_DISTRUST: Duration = Duration::from_secs(86_400);

/// The clocks of a host at one reading.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Clocks<'a> {
    pub wall: Timestamp,
    /// The kernel's id of this boot.
    pub boot: &'a str,
    /// The time since the boot.
    pub uptime: Duration,
}

/// What a host knows of one server at one moment.
#[derive(Debug, Clone)]
pub struct Reading {
    pub subject: Subject,
    /// The kernel's counters; all unknown for a server of which the host has only backups.
    pub counters: Counters,
    /// The memory that the server is given.
    pub memory_limit_bytes: u64,
    /// The data in the server's backups and labelled snapshots on this host.
    pub backup_bytes: u64,
    /// The number of registered phones.
    pub phones: Option<u32>,
    /// The number of calls in progress.
    pub calls: Option<u32>,
}

/// The usage of one host on the days that are not in the log.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OpenDays {
    /// The time of the last reading; zero before the first.
    pub until: Timestamp,
    /// The usage by day. Each day's rows are sorted by server id and customer.
    days: BTreeMap<u32, Vec<ServerUsage>>,
}

impl OpenDays {
    /// Drops the days that are already in the log.
    pub fn forget_recorded(&mut self, host: HostId, book: &UsageBook) {
        self.days = self.days.split_off(&book.next_day(host).0);
    }

    /// Whether all days are in the log.
    pub fn is_empty(&self) -> bool {
        self.days.is_empty()
    }

    /// The days, each with the servers whose usage is not in the log yet.
    pub fn unrecorded<'a>(
        &'a self,
        host: HostId,
        book: &'a UsageBook,
    ) -> impl Iterator<Item = (Day, &'a [ServerUsage])> {
        self.days
            .range(book.next_day(host).0..)
            .map(move |(day, rows)| {
                (
                    Day(*day),
                    rows.get(book.servers_recorded(host, Day(*day)) as usize..)
                        .unwrap_or_default(),
                )
            })
    }

    /// The next report about a day before this one.
    pub fn next_report(&self, host: HostId, book: &UsageBook, before: Day) -> Option<UsageReport> {
        let (day, rows) = self
            .unrecorded(host, book)
            .next()
            .filter(|(day, _)| *day < before)?;
        Some(UsageReport {
            host,
            day: day.0,
            skipped: book.servers_recorded(host, day),
            is_last: rows.len() <= UsageRecorded::MAX_SERVERS,
            servers: rows
                .iter()
                .take(UsageRecorded::MAX_SERVERS)
                .cloned()
                .collect(),
        })
    }

    /// Moves usage from later days back to today. A clock that was ahead has put it there.
    fn move_future_days_to(&mut self, today: u32, now: Timestamp) {
        for row in self
            .days
            .split_off(&today.saturating_add(1))
            .into_values()
            .flatten()
        {
            self.add(today, ServerUsage { until: now, ..row });
        }
    }

    fn add(&mut self, day: u32, row: ServerUsage) {
        let rows = self.days.entry(day).or_default();
        let key = |row: &ServerUsage| (row.subject.id, row.subject.customer.clone());
        match rows.binary_search_by_key(&key(&row), key) {
            Ok(index) => {
                if let Some(existing) = rows.get_mut(index) {
                    *existing = ServerUsage {
                        usage: existing.usage.combined_with(row.usage),
                        ..row.clone()
                    };
                }
            }
            Err(index) => rows.insert(index, row),
        }
    }
}

/// This host's usage that is not in the log yet, and the counters of the last reading.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Meter {
    /// The usage that has been added up so far.
    pub open: OpenDays,
    last: Vec<(ServerId, Counters)>,
    /// The boot and the uptime of the last reading.
    #[serde(default)]
    read_at: Option<(String, Duration)>,
    /// How far the wall clock has jumped ahead, and for how much longer that jump is distrusted.
    #[serde(default)]
    doubt: (Duration, Duration),
}

impl Meter {
    /// The time of the last reading, minus any clock jump that is still distrusted. Only a day that
    /// is over by this time may go into the log, where it stays for ever.
    pub fn trusted_time(&self) -> Timestamp {
        self.open.until.before(self.doubt.0)
    }

    /// The time that has passed since the last reading. After a reboot, only the uptime is certain.
    fn advance_clocks(&mut self, clocks: Clocks<'_>) -> Duration {
        let last = self
            .read_at
            .replace((clocks.boot.to_owned(), clocks.uptime));
        let elapsed = match last {
            _ if self.open.until == Timestamp::ZERO => return Duration::ZERO,
            Some((boot, uptime)) if boot == clocks.boot => clocks.uptime.saturating_sub(uptime),
            Some(_) | None => clocks.wall.since(self.open.until).min(clocks.uptime),
        };
        let lead = clocks.wall.since(self.trusted_time().after(elapsed));
        let (known_lead, doubt_left) = self.doubt;
        let has_jumped = known_lead + CLOCK_TOLERANCE < lead;
        let doubt_left = if has_jumped {
            lead.min(MAX_CLOCK_DISTRUST)
        } else {
            doubt_left.saturating_sub(elapsed)
        };
        self.doubt = if lead > CLOCK_TOLERANCE && !doubt_left.is_zero() {
            (lead, doubt_left)
        } else {
            Default::default()
        };
        elapsed
    }

    /// Adds the usage since the last call. The first call only stores the counters, whose history
    /// is unknown. Usage from before `first_open` counts for that day, since earlier days are
    /// already in the log.
    pub fn advance(
        &mut self,
        readings: &[Reading],
        clocks: Clocks<'_>,
        calendar: Calendar,
        first_open: Day,
    ) {
        let last = BTreeMap::from_iter(std::mem::take(&mut self.last));
        let is_first = self.open.until == Timestamp::ZERO;
        let now = clocks.wall;
        let from = now.before(self.advance_clocks(clocks));
        self.open
            .move_future_days_to(calendar.day_of(now).max(first_open).0, now);
        let shares = day_shares(from, now, calendar, first_open);
        for (day, _) in &shares {
            self.open.days.entry(*day).or_default();
        }
        for reading in readings {
            let before = if is_first {
                Some(&reading.counters)
            } else {
                last.get(&reading.subject.id)
            };
            let (usage, counters) = used_since(
                before.copied().unwrap_or_default(),
                reading,
                now.since(from),
            );
            self.last.push((reading.subject.id, counters));
            if usage == Usage::default() {
                continue;
            }
            for (day, share) in &shares {
                let row = ServerUsage {
                    subject: reading.subject.clone(),
                    until: now,
                    usage: share.of(usage),
                };
                self.open.add(*day, row);
            }
        }
        self.open.until = now;
    }
}

/// What a server has used between two readings, and the counters for the next one.
fn used_since(before: Counters, reading: &Reading, elapsed: Duration) -> (Usage, Counters) {
    let now = reading.counters;
    let is_same_run = before
        .cpu_micros
        .zip(now.cpu_micros)
        .is_some_and(|(before, now)| before <= now);
    let start = if is_same_run {
        before
    } else {
        Counters::default()
    };
    // A sum over NICs shrinks when one is removed, which is not traffic.
    let growth = |counter: fn(&Counters) -> Option<u64>| {
        counter(&now)
            .unwrap_or(0)
            .saturating_sub(counter(&start).unwrap_or(0))
    };
    let running = match now.cpu_micros {
        Some(_) if is_same_run => elapsed,
        Some(_) => elapsed.min(READ_EVERY) / 2,
        None => Duration::ZERO,
    };
    let counters = Counters {
        disk_bytes: now.disk_bytes.or(before.disk_bytes),
        received_bytes: now.received_bytes.or(start.received_bytes),
        sent_bytes: now.sent_bytes.or(start.sent_bytes),
        ..now
    };
    let kib_seconds = |bytes: u64, time: Duration| {
        saturate_to_u64(u128::from(bytes) * time.as_millis() / 1_024_000)
    };
    let usage = Usage {
        running_millis: saturate_to_u64(running.as_millis()),
        cpu_micros: growth(|counters| counters.cpu_micros),
        memory_kib_seconds: kib_seconds(now.memory_bytes.unwrap_or(0), running),
        memory_limit_kib_seconds: kib_seconds(reading.memory_limit_bytes, running),
        disk_kib_seconds: kib_seconds(counters.disk_bytes.unwrap_or(0), elapsed),
        backup_kib_seconds: kib_seconds(reading.backup_bytes, elapsed),
        received_bytes: growth(|counters| counters.received_bytes),
        sent_bytes: growth(|counters| counters.sent_bytes),
        most_phones: reading.phones,
        most_calls: reading.calls,
    };
    (usage, counters)
}

/// The part of a period that falls on one day, as offsets in nanoseconds from the period's start.
#[derive(Debug, Clone, Copy)]
struct Share {
    from: u128,
    until: u128,
    whole: u128,
}

impl Share {
    /// This share of the usage. The shares of one period add up to the whole amount.
    fn of(self, usage: Usage) -> Usage {
        let upto =
            |amount: u64, nanos: u128| saturate_to_u64(u128::from(amount) * nanos / self.whole);
        let part = |amount: u64| upto(amount, self.until) - upto(amount, self.from);
        Usage {
            running_millis: part(usage.running_millis),
            cpu_micros: part(usage.cpu_micros),
            memory_kib_seconds: part(usage.memory_kib_seconds),
            memory_limit_kib_seconds: part(usage.memory_limit_kib_seconds),
            disk_kib_seconds: part(usage.disk_kib_seconds),
            backup_kib_seconds: part(usage.backup_kib_seconds),
            received_bytes: part(usage.received_bytes),
            sent_bytes: part(usage.sent_bytes),
            ..usage
        }
    }
}

/// The days between two moments, each with its share of that time.
fn day_shares(
    from: Timestamp,
    now: Timestamp,
    calendar: Calendar,
    first_open: Day,
) -> Vec<(u32, Share)> {
    let day_of = |at: Timestamp| calendar.day_of(at).0;
    let today = day_of(now).max(first_open.0);
    let total_nanos = now.since(from).as_nanos().max(1);
    let first = day_of(from)
        .max(first_open.0)
        .max(today.saturating_sub(MAX_DAYS));
    let nanos_until = |day: u32| {
        calendar
            .start_of(Day(day))
            .since(from)
            .as_nanos()
            .min(total_nanos)
    };
    let share = |day: u32| Share {
        from: if day == first { 0 } else { nanos_until(day) },
        until: if day == today {
            total_nanos
        } else {
            nanos_until(day + 1)
        },
        whole: total_nanos,
    };
    (first..=today).map(|day| (day, share(day))).collect()
}

fn saturate_to_u64(amount: u128) -> u64 {
    u64::try_from(amount).unwrap_or(u64::MAX)
}
