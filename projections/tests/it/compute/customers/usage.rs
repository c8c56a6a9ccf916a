//! Usage: from the readings of a host to a closed month.

use std::time::Duration;

use engine_protocol::Counters;
use projections::customers::meter::{Clocks, Meter, Reading};

use crate::compute::*;

const HOUR: Duration = Duration::from_secs(3_600);

/// The reading of a server that has run for `seconds`, with half a processor and 1 MiB.
fn reading(seconds: u64) -> [Reading; 1] {
    let counters = Counters {
        cpu_micros: Some(seconds * 500_000),
        memory_bytes: Some(1 << 20),
        disk_bytes: Some(2 << 20),
        volume_bytes: None,
        received_bytes: Some(seconds * 100),
        sent_bytes: Some(seconds),
    };
    let subject = Subject {
        id: ServerId::new([1; 16]),
        name: "pbx".to_owned(),
        customer: "acme".to_owned(),
    };
    let phones = u32::try_from(seconds % 7).ok();
    [Reading {
        subject,
        counters,
        memory_limit_bytes: 4 << 20,
        backup_bytes: 0,
        phones,
        calls: None,
    }]
}

/// A reading at this time and this uptime of one boot.
fn advance(meter: &mut Meter, run_seconds: u64, wall: Timestamp, uptime: u64) {
    let clocks = Clocks {
        wall,
        boot: "one",
        uptime: Duration::from_secs(uptime),
    };
    meter.advance(&reading(run_seconds), clocks, Calendar::UTC, Day(0));
}

fn usage_by_day(meter: &Meter) -> Vec<(u32, Usage)> {
    let book = UsageBook::default();
    let days = meter.open.unrecorded(ONE, &book);
    days.flat_map(|(day, rows)| rows.iter().map(move |row| (day.0, row.usage)))
        .collect()
}

#[test]
fn a_gap_between_readings_loses_nothing_and_is_shared_among_its_days() {
    let mut meter = Meter::default();
    let midnight = Timestamp::from_seconds(86_400 * 101);
    advance(&mut meter, 1_000, midnight.before(HOUR), 0);
    advance(
        &mut meter,
        1_000 + 4 * 3_600,
        midnight.after(3 * HOUR),
        4 * 3_600,
    );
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
    assert_eq!(
        usage_by_day(&meter),
        [(100, of_hours(1)), (101, of_hours(3))]
    );
}

#[test]
fn a_restart_of_the_server_counts_from_zero_and_a_clock_that_goes_back_loses_no_time() {
    let mut meter = Meter::default();
    let start = 86_400 * 100;
    for (run_seconds, at, uptime) in [(1_000, 60, 0), (1_005, 65, 5), (1_010, 10, 10), (2, 15, 15)]
    {
        advance(
            &mut meter,
            run_seconds,
            Timestamp::from_seconds(start + at),
            uptime,
        );
    }
    let [(_, usage)] = usage_by_day(&meter)[..] else {
        panic!("{meter:?}")
    };
    assert_eq!(
        (usage.running_millis, usage.cpu_micros, usage.most_phones),
        (12_500, 6_000_000, Some(6))
    );
}

#[test]
fn a_clock_that_jumps_ahead_bills_no_hour_and_ends_no_day_until_it_has_stayed_there() {
    let mut meter = Meter::default();
    let noon = Timestamp::from_seconds(86_400 * 100).after(12 * HOUR);
    let ahead = noon.after(40 * 24 * HOUR);
    let hours = |days: Vec<(u32, Usage)>| {
        Vec::from_iter(
            days.iter()
                .map(|(day, usage)| (*day, usage.running_millis / 3_600_000)),
        )
    };
    advance(&mut meter, 0, noon, 0);
    advance(&mut meter, 3_600, ahead.after(HOUR), 3_600);
    assert_eq!(
        (hours(usage_by_day(&meter)), meter.trusted_time()),
        (vec![(100, 0), (140, 1)], noon.after(HOUR))
    );

    let mut corrected = meter.clone();
    advance(&mut corrected, 7_200, noon.after(2 * HOUR), 7_200);
    assert_eq!(
        (hours(usage_by_day(&corrected)), corrected.trusted_time()),
        (vec![(100, 2)], noon.after(2 * HOUR))
    );

    advance(&mut meter, 25 * 3_600, ahead.after(25 * HOUR), 25 * 3_600);
    assert_eq!(meter.trusted_time(), ahead.after(25 * HOUR));
}

#[test]
fn of_a_reboot_only_the_uptime_is_billed() {
    let mut meter = Meter::default();
    let noon = Timestamp::from_seconds(86_400 * 100).after(12 * HOUR);
    advance(&mut meter, 100, noon, 100);
    let clocks = Clocks {
        wall: noon.after(40 * 24 * HOUR),
        boot: "two",
        uptime: HOUR,
    };
    meter.advance(&reading(5), clocks, Calendar::UTC, Day(0));
    let [(100, _), (140, usage)] = usage_by_day(&meter)[..] else {
        panic!("{meter:?}")
    };
    assert_eq!(usage.disk_kib_seconds, 3_600 * 2_048);
}

#[test]
fn days_and_months_begin_in_the_time_zone_of_the_provider() {
    let mut cluster = Cluster::new();
    cluster.refuse(
        ComputeCommand::SetBillingZone("Berlin".to_owned()),
        "invalid_value",
        "Europe/Berlin",
    );
    cluster.grant(ComputeCommand::SetBillingZone("asia/tokyo".to_owned()));
    let book = cluster.state().customers().usage();
    let next = Month::at(cluster.world.now).next();
    let midnight = next.start().before(9 * HOUR);
    assert_eq!(
        [
            book.month_at(midnight.before(HOUR)).next(),
            book.month_at(midnight)
        ],
        [next; 2]
    );

    let mut meter = Meter::default();
    for (wall, uptime) in [
        (midnight.before(HOUR), Duration::ZERO),
        (midnight.after(HOUR), 2 * HOUR),
    ] {
        meter.advance(
            &reading(uptime.as_secs()),
            Clocks {
                wall,
                boot: "one",
                uptime,
            },
            book.calendar(),
            Day(0),
        );
    }
    let months = Vec::from_iter(
        usage_by_day(&meter)
            .iter()
            .map(|(day, usage)| (Day(*day).month(), usage.running_millis)),
    );
    assert_eq!(months, [(next.0 - 1, 3_600_000), (next.0, 3_600_000)]);
}

#[test]
fn a_day_is_recorded_once_and_a_closed_month_never_changes() {
    let mut cluster = Cluster::new();
    let month = Month::at(cluster.world.now);
    let subject = cluster.server("pbx").subject();
    let last_day = Calendar::UTC.day_of(month.next().start().before(HOUR)).0;
    let report = |host| {
        let usage = Usage {
            cpu_micros: 7,
            ..Usage::default()
        };
        let servers = vec![ServerUsage {
            subject: subject.clone(),
            until: month.next().start(),
            usage,
        }];
        Report::Usage(UsageReport {
            host,
            day: last_day,
            skipped: 0,
            is_last: true,
            servers,
        })
    };
    let cpu = |cluster: &Cluster, month| -> u64 {
        cluster
            .state()
            .customers()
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
    assert_eq!(
        cluster.report(ONE, report(TWO)),
        [],
        "that host answers itself"
    );
    cluster.silence_host(TWO);
    assert_eq!(cluster.report(ONE, report(TWO)).len(), 1);
    assert_eq!(
        cluster
            .state()
            .customers()
            .usage()
            .first_open_month(cluster.world.now),
        month
    );

    cluster.world.now = month.next().start().after(2 * HOUR);
    assert_eq!(cluster.report(THREE, report(THREE)).len(), 1);
    assert_eq!([cpu(&cluster, month), cpu(&cluster, month.next())], [14, 7]);
}
