//! Schedules restore tests: each server's newest backup in each dataset is restored and booted
//! periodically.

use std::time::Duration;

use log_format::event::{Event, RecoveryPoint, SnapshotPurpose, TaskKind, TaskOutcome};
use log_format::ids::HostId;
use log_format::time::Timestamp;

use crate::decide::compute::rules::Rules;
use crate::decide::compute::servers::placement::Requirements;
use crate::decide::compute::state::copies::TestTimes;
use crate::decide::compute::state::task::Task;
use crate::decide::compute::state::{Compute, Server};

pub(super) const DAY: Duration = Duration::from_secs(86_400);
/// The delay before a first restore test, so that it does not disturb a setup or a recovery.
const FIRST_DELAY: Duration = Duration::from_secs(3_600);
/// After a restore test, its host pauses for this multiple of the test's duration. So the tests
/// take at most a quarter of the host's time.
const REST_FACTOR: u32 = 3;
/// A restore test is late once it has been due for a quarter of its cycle, and at least this long.
const MIN_GRACE: Duration = Duration::from_secs(2 * 86_400);

impl TestTimes {
    fn due_at(&self, cycle: Duration) -> Timestamp {
        self.passed_at
            .map_or(self.since.after(cycle.min(FIRST_DELAY)), |at| {
                at.after(cycle)
            })
    }

    /// When the next attempt is due. A failed attempt is repeated after a day.
    pub(super) fn next_attempt(&self, cycle: Duration) -> Timestamp {
        let has_failed = self.passed_at < self.tried_at;
        let failed_at = if has_failed { self.tried_at } else { None };
        failed_at.map_or_else(|| self.due_at(cycle), |at| at.after(cycle.min(DAY)))
    }
}

impl Compute {
    /// The time between two restore tests of a server's backups; `None`: backups are not tested.
    pub fn restore_test_cycle(&self) -> Option<Duration> {
        Some(Duration::from_secs(
            u64::from(self.defaults()?.restore_test_minutes?) * 60,
        ))
    }

    pub(super) fn is_overdue(&self, times: &TestTimes, cycle: Duration, now: Timestamp) -> bool {
        MIN_GRACE.max(cycle / 4)
            < now.since(times.due_at(cycle).max(self.restore_test_cycle_set_at))
    }

    /// Whether the restore test of a server's backups, or the check of their repository, is
    /// overdue.
    pub fn has_late_restore_test(&self, server: &Server, now: Timestamp) -> bool {
        self.restore_test_cycle().is_some_and(|cycle| {
            server.backup_tests.iter().any(|(dataset, times)| {
                self.is_overdue(times, cycle, now) || self.has_late_check(dataset, now)
            })
        })
    }

    /// Whether the last restore test of a server's backups has failed, or their repository is
    /// damaged.
    pub fn has_failed_restore_test(&self, server: &Server) -> bool {
        server.backup_tests.keys().any(|dataset| {
            self.backups_in(server, dataset)
                .find_map(|backup| self.has_passed_restore_test(backup))
                == Some(false)
                || self
                    .repository(dataset)
                    .is_some_and(|state| state.checks.damage().is_some())
        })
    }

    /// A server's backups in a dataset, the newest first.
    fn backups_in<'a>(
        &'a self,
        server: &Server,
        dataset: &'a str,
    ) -> impl Iterator<Item = &'a RecoveryPoint> + use<'a> {
        let points = self.points_of(server.id).iter().rev();
        points.filter(
            move |point| matches!(&point.purpose, SnapshotPurpose::Backup(name) if name == dataset),
        )
    }

    fn has_time_for_restore_test(&self, host: HostId, now: Timestamp) -> bool {
        self.rests_until
            .get(&host)
            .is_none_or(|until| *until <= now)
            && !self.is_away(host)
            && self.open_tasks().all(|task| {
                task.at.host != host || !matches!(task.work, TaskKind::RestoreTest { .. })
            })
    }

    /// The backups that are due for a restore test, each with the time since which it has waited.
    pub(super) fn backups_to_test(&self, now: Timestamp) -> Vec<(Timestamp, &RecoveryPoint)> {
        let Some(cycle) = self.restore_test_cycle() else {
            return Vec::new();
        };
        let idle_datasets = self.datasets().filter(|dataset| {
            self.has_time_for_restore_test(dataset.place.host, now)
                && !self.is_repository_busy(&dataset.name)
        });
        let due = idle_datasets.flat_map(|dataset| {
            self.servers().filter_map(move |server| {
                let at = Some(server.backup_tests.get(&dataset.name)?.next_attempt(cycle))
                    .filter(|at| *at <= now)?;
                Some((at, self.backups_in(server, &dataset.name).next()?))
            })
        });
        due.collect()
    }

    /// Records the end of a backup's restore test, whether it was scheduled or requested by a user.
    pub(in crate::decide::compute) fn record_test_boot_end(&mut self, task: &Task, at: Timestamp) {
        let Some(RecoveryPoint {
            server,
            purpose: SnapshotPurpose::Backup(dataset),
            ..
        }) = self.point_booted_by(task).cloned()
        else {
            return;
        };
        self.rests_until.insert(
            task.at.host,
            at.after(DAY.min(at.since(task.started_at) * REST_FACTOR)),
        );
        if let Some(times) = self
            .servers
            .get_mut(&server)
            .and_then(|server| server.backup_tests.get_mut(&dataset))
        {
            let has_passed = matches!(task.end, Some((_, TaskOutcome::Completed)));
            times.tried_at = Some(at);
            times.passed_at = has_passed.then_some(at).or(times.passed_at);
        }
    }
}

impl Server {
    /// When one of the server's backups was last restored and booted.
    pub fn backup_tested_at(&self) -> Option<Timestamp> {
        self.backup_tests
            .values()
            .filter_map(|times| times.passed_at)
            .max()
    }
}

impl Rules<'_> {
    /// Starts the restore test that has waited longest. If its host has no capacity for it, the
    /// other waiting tests are tried in rotation.
    pub(in crate::decide::compute) fn start_backup_test(&self) -> Option<Vec<Event>> {
        let now = self.now.clock;
        let due = self.compute.backups_to_test(self.now.clock);
        let rotation_index =
            (now.since(Timestamp::ZERO).as_secs() as usize).checked_rem(due.len())?;
        due.iter()
            .min_by_key(|(at, _)| at)
            .into_iter()
            .chain(due.get(rotation_index))
            .find_map(|(_, backup)| {
                let place = self
                    .place_for_copy_of(
                        backup,
                        Requirements {
                            nics: &[],
                            ..Requirements::of(&backup.profile)
                        },
                    )
                    .ok()?;
                self.require_memory(place.host, backup.profile.memory_bytes, 0)
                    .ok()?;
                let is_free = self.compute.has_time_for_restore_test(place.host, now)
                    && !self.compute.is_nearly_full(&place);
                is_free.then(|| self.start_test_boot(backup).ok())?
            })
    }
}
