//! Usage: from the readings of a host to a closed month.

use std::time::Duration;

use engine_protocol::Counters;
use projections::plan::meter::{Meter, Reading};

use super::*;

const HOUR: Duration = Duration::from_secs(3_600);

/// A server that has run for so many seconds, with half a processor and 1 MiB.
fn reading(seconds: u64) -> [Reading; 1] {
    let counters = Counters {
        cpu_micros: Some(seconds * 500_000),
        memory_bytes: Some(1 << 20),
        disk_bytes: Some(2 << 20),
        received_bytes: Some(seconds * 100),
        sent_bytes: Some(seconds),
    };
    let subject = Subject { id: VpsId::new([1; 16]), name: "pbx".to_owned(), partition: "acme".to_owned() };
    let phones = u32::try_from(seconds % 7).ok();
    [Reading { subject, counters, memory_limit_bytes: 4 << 20, backup_bytes: 0, phones, calls: None }]
}

fn days(meter: &Meter) -> Vec<(u32, Usage)> {
    let book = UsageBook::default();
    let days = meter.open.unrecorded(ONE, &book);
    days.flat_map(|(day, rows)| rows.iter().map(move |row| (day.0, row.usage))).collect()
}

#[test]
fn a_gap_between_readings_loses_nothing_and_is_shared_among_its_days() {
    let (mut meter, midnight) = (Meter::default(), Timestamp::from_seconds(86_400 * 101));
    meter.advance(&reading(1_000), midnight.before(HOUR), Day(0));
    meter.advance(&reading(1_000 + 4 * 3_600), midnight.after(3 * HOUR), Day(0));
    let of_hours = |hours: u64| Usage {
        running_millis: hours * 3_600_000,
        cpu_micros: hours * 1_800_000_000,
        memory_kib_seconds: hours * 3_600 * 1_024,
        memory_limit_kib_seconds: hours * 3_600 * 4_096,
        disk_kib_seconds: hours * 3_600 * 2_048,
        received_bytes: hours * 360_000,
        sent_bytes: hours * 3_600,
        most_phones: Some(if hours == 1 { 6 } else { 0 }),
        ..Usage::default()
    };
    assert_eq!(days(&meter), [(100, of_hours(1)), (101, of_hours(3))]);
}

#[test]
fn a_restart_of_the_server_counts_from_zero_and_a_clock_that_goes_back_bills_no_time() {
    let (mut meter, start) = (Meter::default(), 86_400 * 100);
    for (ran, at) in [(1_000, 60), (1_005, 65), (1_010, 10), (2, 15)] {
        meter.advance(&reading(ran), Timestamp::from_seconds(start + at), Day(0));
    }
    let [(_, usage)] = days(&meter)[..] else { panic!("{meter:?}") };
    assert_eq!((usage.running_millis, usage.cpu_micros, usage.most_phones), (7_500, 6_000_000, Some(6)));
}

#[test]
fn a_day_is_recorded_once_and_a_closed_month_never_changes() {
    let mut cluster = Cluster::new();
    let (month, subject) = (Month::at(cluster.world.now), cluster.vps("pbx").subject());
    let last_day = Calendar::UTC.day_of(month.next().start().before(HOUR)).0;
    let report = |host| {
        let usage = Usage { cpu_micros: 7, ..Usage::default() };
        let servers = vec![ServerUsage { subject: subject.clone(), until: month.next().start(), usage }];
        Report::Usage(UsageReport { host, day: last_day, skipped: 0, is_last: true, servers })
    };
    let cpu = |cluster: &Cluster, month| -> u64 {
        cluster
            .state()
            .usage()
            .month_with(month, std::iter::empty())
            .iter()
            .map(|row| row.usage.cpu_micros)
            .sum()
    };
    assert_eq!(cluster.report(ONE, report(ONE)), [], "the day is not over");

    cluster.world.now = month.next().start().after(HOUR);
    assert_eq!(cluster.report(ONE, report(ONE)).len(), 1);
    assert_eq!(cluster.report(ONE, report(ONE)), []);
    assert_eq!(cluster.report(ONE, report(TWO)), [], "that host answers itself");
    cluster.lose(TWO);
    assert_eq!(cluster.report(ONE, report(TWO)).len(), 1);
    assert_eq!(cluster.state().usage().first_open(cluster.world.now), month);

    cluster.world.now = month.next().start().after(2 * HOUR);
    assert_eq!(cluster.report(THREE, report(THREE)).len(), 1);
    assert_eq!([cpu(&cluster, month), cpu(&cluster, month.next())], [14, 7]);
}
