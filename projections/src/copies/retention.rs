//! Retention: which of a server's backups are kept.

use std::collections::BTreeSet;
use std::time::Duration;

use log_format::event::{
    Dataset, DatasetDefined, Event, Feature, Leftover, RecoveryPoint, Retention,
};
use log_format::ids::ServerId;
use log_format::time::Timestamp;

use super::{Copies, Rules};
use crate::common::Calendar;
use crate::inventory::snapshot_leftover;

pub(super) const DAY: Duration = Duration::from_secs(86_400);

/// For how long all backups stay under [`Retention::RECENT`].
const RECENT_TIME: Duration = DAY.saturating_mul(2);

/// The most backups of deleted servers that expire in one log entry.
const MAX_EXPIRED_PER_ENTRY: usize = 256;

/// How many of the newest backups a dataset kept by default up to version 0.3.0.
const FORMER_DEFAULT_KEEP_LAST: u8 = 7;

impl<'a> Copies<'a> {
    /// A dataset that still has the default retention of earlier versions. Repositories that
    /// another machine prunes are skipped: under a longer retention, that machine's removals would
    /// count as losses.
    pub(crate) fn dataset_awaiting_retention(self) -> Option<&'a Dataset> {
        let former = Retention {
            last: FORMER_DEFAULT_KEEP_LAST.into(),
            daily: 0,
            weekly: 0,
            monthly: 0,
        };
        self.datasets().find(|dataset| {
            dataset.retention == former
                && self.inventory().has(Feature::RetentionByTime)
                && !self.state.meant_retentions.contains(&dataset.name)
                && self
                    .repository(&dataset.name)
                    .is_none_or(|state| !state.keeps_all())
        })
    }

    /// The expired backups of deleted servers. None expires while its server can be undeleted.
    pub(crate) fn expired_backups(self, now: Timestamp) -> impl Iterator<Item = &'a RecoveryPoint> {
        let deleted = self
            .state
            .deleted
            .iter()
            .filter_map(|(id, deleted_server)| Some((*id, deleted_server.deleted_at?)));
        deleted
            .filter(move |(id, _)| self.kept_server(*id).is_none())
            .flat_map(move |(id, at)| {
                self.datasets()
                    .flat_map(move |dataset| self.expired_backups_in(dataset, id, now.since(at)))
            })
    }

    /// Whether the cluster's time zone is still unset, and setting one would remove no backup. Two
    /// backups of different days can fall on one day in another zone, so that one is removed unless
    /// a retention count keeps both.
    pub fn can_set_time_zone_safely(self) -> bool {
        let is_safe = |point: &RecoveryPoint| {
            self.dataset_of(point).is_none_or(|dataset| {
                self.points_in_same_series(point).count()
                    <= usize::from(dataset.retention.newest_kept().max(1))
            })
        };
        !self.has_time_zone() && self.inventory().points().all(is_safe)
    }

    /// The backups that a dataset keeps now, but would remove under the settings of `new_dataset`.
    pub fn backups_lost_with(
        self,
        new_dataset: &Dataset,
        now: Timestamp,
    ) -> Vec<&'a RecoveryPoint> {
        let Some(current) = self.dataset(&new_dataset.name) else {
            return Vec::new();
        };
        let mut lost = Vec::new();
        for server in BTreeSet::from_iter(self.inventory().points().map(|point| point.server)) {
            let lost_anyway = self.backups_not_kept(current, server, now);
            let not_kept = self.backups_not_kept(new_dataset, server, now).into_iter();
            lost.extend(
                not_kept.filter(|point| lost_anyway.iter().all(|other| other.id != point.id)),
            );
        }
        lost
    }

    fn backups_not_kept(
        self,
        dataset: &Dataset,
        server: ServerId,
        now: Timestamp,
    ) -> Vec<&'a RecoveryPoint> {
        if let Some(deleted_at) = self
            .state
            .deleted
            .get(&server)
            .and_then(|deleted| deleted.deleted_at)
        {
            return self.expired_backups_in(dataset, server, now.since(deleted_at));
        }
        let is_removable = |point: &&RecoveryPoint| {
            self.dataset_of(point)
                .is_some_and(|holder| holder.name == dataset.name)
                && !self.is_pruned_elsewhere(point)
        };
        let backups = Vec::from_iter(
            self.inventory()
                .points_of(server)
                .iter()
                .rev()
                .filter(is_removable),
        );
        let kept_indices = self.indices_kept_by(dataset, &backups, |point| {
            self.has_passed_restore_test(point)
        });
        without_indices(backups, &kept_indices)
    }

    /// The indices of those of a server's backups (newest first) that a dataset keeps.
    pub(super) fn indices_kept_by(
        self,
        dataset: &Dataset,
        backups: &[&RecoveryPoint],
        has_passed: impl Fn(&RecoveryPoint) -> Option<bool>,
    ) -> BTreeSet<usize> {
        let times = Vec::from_iter(backups.iter().map(|point| point.taken_at));
        let mut kept_indices = indices_to_keep(&times, dataset.retention, self.calendar());
        kept_indices.extend(best_tested_index(backups, has_passed));
        kept_indices
    }

    fn expired_backups_in(
        self,
        dataset: &Dataset,
        server: ServerId,
        elapsed: Duration,
    ) -> Vec<&'a RecoveryPoint> {
        let may_expire = |point: &&RecoveryPoint| {
            self.dataset_of(point)
                .is_some_and(|holder| holder.name == dataset.name)
                && !self.is_pruned_elsewhere(point)
                && self.facts(point).is_some_and(|facts| !facts.is_found)
        };
        let backups = Vec::from_iter(
            self.inventory()
                .points_of(server)
                .iter()
                .rev()
                .filter(may_expire),
        );
        let times = Vec::from_iter(backups.iter().map(|point| point.taken_at));
        let mut kept_indices =
            indices_to_keep_of_deleted(&times, dataset.retention, self.calendar(), elapsed);
        if !kept_indices.is_empty() {
            kept_indices.extend(best_tested_index(&backups, |point| {
                self.has_passed_restore_test(point)
            }));
        }
        without_indices(backups, &kept_indices)
    }
}

impl Rules<'_> {
    /// Switches an older dataset to retention by time. Its former count applies in addition, so
    /// that no backup is removed earlier than before.
    pub(crate) fn upgrade_dataset_retention(self) -> Option<Vec<Event>> {
        let retention = Retention {
            last: Retention::encode_recent_and_newest(FORMER_DEFAULT_KEEP_LAST),
            ..Retention::BY_TIME
        };
        let dataset = Dataset {
            retention,
            ..self.copies().dataset_awaiting_retention()?.clone()
        };
        Some(vec![DatasetDefined { dataset }.into()])
    }

    pub(crate) fn remove_expired_backups(self) -> Option<Vec<Event>> {
        let unused = self
            .copies()
            .expired_backups(self.base.now.clock)
            .filter(|point| !self.base.is_used_by_open_task(point));
        let events = self.base.mark_for_removal(
            None,
            unused
                .take(MAX_EXPIRED_PER_ENTRY)
                .map(snapshot_leftover)
                .collect(),
        );
        (!events.is_empty()).then_some(events)
    }

    /// The `backups` (newest first) that the dataset's retention rule does not keep. The newest one
    /// that passed its check is always kept, or else the newest unchecked one.
    pub(crate) fn surplus_backups(
        self,
        dataset: &Dataset,
        backups: &[&RecoveryPoint],
        has_passed: impl Fn(&RecoveryPoint) -> Option<bool>,
    ) -> Vec<Leftover> {
        if backups
            .first()
            .is_some_and(|backup| self.copies().is_pruned_elsewhere(backup))
        {
            return Vec::new();
        }
        self.base.points_not_kept(
            backups,
            &self.copies().indices_kept_by(dataset, backups, has_passed),
        )
    }
}

/// The indices of the backups to keep, given their times from newest to oldest. The newest is
/// always kept. A day, week or month that already has a kept backup is not counted again.
fn indices_to_keep(
    times: &[Timestamp],
    retention: Retention,
    calendar: Calendar,
) -> BTreeSet<usize> {
    let mut kept_indices: BTreeSet<usize> =
        (0..usize::from(retention.newest_kept()).min(times.len())).collect();
    if retention.keeps_recent()
        && let Some(newest) = times.first()
    {
        let recent = times
            .iter()
            .enumerate()
            .filter(|(_, at)| newest.since(**at) < RECENT_TIME);
        kept_indices.extend(recent.map(|(index, _)| index));
    }
    let day = |at| calendar.day_of(at);
    let counts: [(u16, &dyn Fn(Timestamp) -> u32); 3] = [
        (retention.daily, &|at| day(at).0),
        (retention.weekly, &|at| day(at).week()),
        (retention.monthly, &|at| day(at).month()),
    ];
    for (count, period) in counts {
        let mut covered: BTreeSet<u32> = kept_indices
            .iter()
            .filter_map(|index| times.get(*index))
            .map(|at| period(*at))
            .collect();
        let first_of_each_period = times
            .iter()
            .enumerate()
            .filter(|(_, at)| covered.insert(period(**at)));
        kept_indices.extend(
            first_of_each_period
                .take(count.into())
                .map(|(index, _)| index),
        );
    }
    kept_indices.insert(0);
    kept_indices
}

/// The indices of the backups to keep for a server that was deleted `elapsed` ago. No new backups
/// replace the old ones, so each retention count is treated as a span of time. The newest backup's
/// age counts from the deletion, since it may have been old by then. The count of newest backups
/// corresponds to no span of time, so those are kept.
fn indices_to_keep_of_deleted(
    times: &[Timestamp],
    retention: Retention,
    calendar: Calendar,
    elapsed: Duration,
) -> BTreeSet<usize> {
    let Some(newest) = times.first() else {
        return BTreeSet::new();
    };
    let mut horizon = if retention.keeps_recent() {
        RECENT_TIME
    } else {
        Duration::ZERO
    };
    let younger_than = |limit: Duration| {
        times
            .iter()
            .enumerate()
            .filter(move |(_, at)| newest.since(**at).saturating_add(elapsed) < limit)
    };
    let mut kept_indices: BTreeSet<usize> =
        (0..usize::from(retention.newest_kept()).min(times.len())).collect();
    kept_indices.extend(younger_than(horizon).map(|(index, _)| index));
    let day = |at| calendar.day_of(at);
    let spans: [(u32, &dyn Fn(Timestamp) -> u32); 3] = [
        (u32::from(retention.daily), &|at| day(at).0),
        (u32::from(retention.weekly) * 7, &|at| day(at).week()),
        (u32::from(retention.monthly) * 31, &|at| day(at).month()),
    ];
    for (days, period) in spans {
        horizon = horizon.saturating_add(DAY.saturating_mul(days));
        let mut covered = BTreeSet::new();
        let first_of_each_period =
            younger_than(horizon).filter(|(_, at)| days > 0 && covered.insert(period(**at)));
        kept_indices.extend(first_of_each_period.map(|(index, _)| index));
    }
    if horizon.is_zero() {
        kept_indices.insert(0);
    }
    kept_indices
}

/// The index of the newest backup that passed its check, or else of the newest unchecked one.
fn best_tested_index(
    backups: &[&RecoveryPoint],
    has_passed: impl Fn(&RecoveryPoint) -> Option<bool>,
) -> Option<usize> {
    let newest_with = |test_result| {
        backups
            .iter()
            .position(|point| has_passed(point) == test_result)
    };
    newest_with(Some(true)).or_else(|| newest_with(None))
}

fn without_indices<'a>(
    backups: Vec<&'a RecoveryPoint>,
    kept_indices: &BTreeSet<usize>,
) -> Vec<&'a RecoveryPoint> {
    let others = backups
        .into_iter()
        .enumerate()
        .filter(|(index, _)| !kept_indices.contains(index));
    others.map(|(_, point)| point).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const BY_TIME: Retention = Retention::BY_TIME;

    fn select_by_indices(times: &[Timestamp], kept: &BTreeSet<usize>) -> Vec<Timestamp> {
        kept.iter().map(|index| times[*index]).collect()
    }

    /// The backups that remain after a year of nightly backups.
    fn after_a_year() -> Vec<Timestamp> {
        let first = Timestamp::parse("2026-01-01T02:30:00Z").unwrap();
        (0..365).fold(Vec::new(), |mut times, day| {
            times.insert(0, first.after(DAY * day));
            select_by_indices(&times, &indices_to_keep(&times, BY_TIME, Calendar::UTC))
        })
    }

    #[test]
    fn backups_by_hand_displace_no_nightly_one() {
        let nightly = after_a_year();
        assert_eq!(nightly.len(), 2 + 14 + 8 + 6);
        let by_hand = (1..=100)
            .rev()
            .map(|minutes| nightly[0].after(Duration::from_secs(60) * minutes));
        let times = Vec::from_iter(by_hand.chain(nightly.iter().copied()));
        assert_eq!(
            indices_to_keep(&times, BY_TIME, Calendar::UTC).len(),
            times.len()
        );
    }

    #[test]
    fn a_count_beside_the_two_days_keeps_old_backups_of_one_day() {
        let newest = Timestamp::parse("2026-03-18T02:30:00Z").unwrap();
        let by_hand =
            (0..6).map(|minutes| newest.before(DAY * 5 + Duration::from_secs(60) * minutes));
        let times = Vec::from_iter([newest].into_iter().chain(by_hand));
        let recent_and_count = Retention {
            last: Retention::encode_recent_and_newest(FORMER_DEFAULT_KEEP_LAST),
            ..BY_TIME
        };
        assert_eq!(
            indices_to_keep(&times, recent_and_count, Calendar::UTC).len(),
            7
        );
        assert_eq!(indices_to_keep(&times, BY_TIME, Calendar::UTC).len(), 2);
    }

    #[test]
    fn the_backups_of_a_deleted_server_thin_out_and_the_newest_goes_last() {
        let mut times = after_a_year();
        let newest = times[0];
        let mut counts = Vec::new();
        for day in 0..=258 {
            assert_eq!(times[0], newest);
            times = select_by_indices(
                &times,
                &indices_to_keep_of_deleted(&times, BY_TIME, Calendar::UTC, DAY * day),
            );
            counts.push(times.len());
        }
        assert!(
            counts[0] >= 28 && counts[100] <= 6 && counts[258] == 0,
            "{counts:?}"
        );
    }

    #[test]
    fn a_number_of_newest_backups_outlasts_a_deletion() {
        let times = after_a_year();
        for (last, count) in [(3, 3), (0, 1)] {
            let retention = Retention {
                last,
                daily: 0,
                weekly: 0,
                monthly: 0,
            };
            assert_eq!(
                indices_to_keep_of_deleted(&times, retention, Calendar::UTC, DAY * 999).len(),
                count
            );
        }
    }

    #[test]
    fn each_count_takes_what_the_ones_before_it_left() {
        let newest = Timestamp::parse("2026-03-18T18:00:00Z").unwrap();
        let times: Vec<_> = (0..200)
            .map(|halves| newest.before(Duration::from_secs(43_200) * halves))
            .collect();
        let kept = indices_to_keep(
            &times,
            Retention {
                last: 3,
                daily: 2,
                weekly: 1,
                monthly: 2,
            },
            Calendar::UTC,
        );
        let days: Vec<_> = kept
            .iter()
            .map(|index| Calendar::UTC.day_of(times[*index]).to_string())
            .collect();
        let expected = [
            "03-18", "03-18", "03-17", "03-16", "03-15", "03-08", "02-28", "01-31",
        ];
        assert_eq!(days, expected.map(|day| format!("2026-{day}")));
    }
}
