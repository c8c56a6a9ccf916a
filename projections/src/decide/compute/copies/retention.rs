//! Which backups of one virtual server stay.

use std::collections::BTreeSet;

use log_format::event::Retention;
use log_format::time::Timestamp;

use crate::decide::Calendar;

/// The indices of the backups to keep, given their times from newest to oldest. The newest is
/// always kept. A day, week or month that already has a kept backup is not counted again.
pub(in crate::decide::compute) fn indices_to_keep(
    times: &[Timestamp],
    retention: Retention,
    calendar: Calendar,
) -> BTreeSet<usize> {
    let mut kept: BTreeSet<usize> = (0..usize::from(retention.last).min(times.len())).collect();
    let day = |at| calendar.day_of(at);
    let counts: [(u16, &dyn Fn(Timestamp) -> u32); 3] = [
        (retention.daily, &|at| day(at).0),
        (retention.weekly, &|at| day(at).week()),
        (retention.monthly, &|at| day(at).month()),
    ];
    for (count, period) in counts {
        let mut covered: BTreeSet<u32> =
            kept.iter().filter_map(|place| times.get(*place)).map(|at| period(*at)).collect();
        let new = times.iter().enumerate().filter(|(_, at)| covered.insert(period(**at)));
        kept.extend(new.take(count.into()).map(|(place, _)| place));
    }
    kept.insert(0);
    kept
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn each_count_takes_what_the_ones_before_it_left() {
        let newest = Timestamp::parse("2026-03-18T18:00:00Z").unwrap();
        let times: Vec<_> =
            (0..200).map(|halves| newest.before(Duration::from_secs(43_200) * halves)).collect();
        let kept =
            indices_to_keep(&times, Retention { last: 3, daily: 2, weekly: 1, monthly: 2 }, Calendar::UTC);
        let days: Vec<_> = kept.iter().map(|place| Calendar::UTC.day_of(times[*place]).to_string()).collect();
        let expected = ["03-18", "03-18", "03-17", "03-16", "03-15", "03-08", "02-28", "01-31"];
        assert_eq!(days, expected.map(|day| format!("2026-{day}")));
    }
}
