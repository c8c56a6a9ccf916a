//! Schedules restore tests: each server's newest backup in each dataset is restored and booted
//! periodically.

use std::time::Duration;

use log_format::event::{RecoveryPoint, SnapshotPurpose, TaskKind, TaskOutcome};
use log_format::ids::HostId;
use log_format::time::Timestamp;

use super::{Copies, Fold};
use crate::inventory::{DAY, Server, Task, TestTimes};

/// After a restore test, its host pauses for this multiple of the test's duration. So the tests
/// take at most a quarter of the host's time.
const REST_FACTOR: u32 = 3;

/// A restore test is late once it has been due for a quarter of its cycle, and at least this long.
const MIN_GRACE: Duration = Duration::from_secs(2 * 86_400);

impl<'a> Copies<'a> {
    /// The time between two restore tests of a server's backups; `None`: backups are not tested.
    pub fn restore_test_cycle(self) -> Option<Duration> {
        Some(Duration::from_secs(
            u64::from(self.defaults()?.restore_test_minutes?) * 60,
        ))
    }

    pub(crate) fn is_overdue(self, times: &TestTimes, cycle: Duration, now: Timestamp) -> bool {
        MIN_GRACE.max(cycle / 4)
            < now.since(
                times
                    .due_at(cycle)
                    .max(self.state.restore_test_cycle_set_at),
            )
    }

    /// Whether the restore test of a server's backups, or the check of their repository, is
    /// overdue.
    pub fn has_late_restore_test(self, server: &Server, now: Timestamp) -> bool {
        self.restore_test_cycle().is_some_and(|cycle| {
            server.backup_tests.iter().any(|(dataset, times)| {
                self.is_overdue(times, cycle, now) || self.has_late_check(dataset, now)
            })
        })
    }

    /// Whether the last restore test of a server's backups has failed, or their repository is
    /// damaged.
    pub fn has_failed_restore_test(self, server: &Server) -> bool {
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
    fn backups_in(
        self,
        server: &Server,
        dataset: &'a str,
    ) -> impl Iterator<Item = &'a RecoveryPoint> + use<'a> {
        let points = self.inventory().points_of(server.id).iter().rev();
        points.filter(
            move |point| matches!(&point.purpose, SnapshotPurpose::Backup(name) if name == dataset),
        )
    }

    pub(crate) fn has_time_for_restore_test(self, host: HostId, now: Timestamp) -> bool {
        self.state
            .rests_until
            .get(&host)
            .is_none_or(|until| *until <= now)
            && !self.inventory().is_away(host)
            && self.inventory().open_tasks().all(|task| {
                task.at.host != host || !matches!(task.work, TaskKind::RestoreTest { .. })
            })
    }

    /// The backups that are due for a restore test, each with the time since which it has waited.
    pub(crate) fn backups_to_test(self, now: Timestamp) -> Vec<(Timestamp, &'a RecoveryPoint)> {
        let Some(cycle) = self.restore_test_cycle() else {
            return Vec::new();
        };
        let idle_datasets = self.datasets().filter(|dataset| {
            self.has_time_for_restore_test(dataset.place.host, now)
                && !self.is_repository_busy(&dataset.name)
        });
        let due = idle_datasets.flat_map(|dataset| {
            self.inventory().servers().filter_map(move |server| {
                let at = Some(server.backup_tests.get(&dataset.name)?.next_attempt(cycle))
                    .filter(|at| *at <= now)?;
                Some((at, self.backups_in(server, &dataset.name).next()?))
            })
        });
        due.collect()
    }
}

impl Fold<'_> {
    /// Records the end of a backup's restore test, whether it was scheduled or requested by a user.
    pub(crate) fn record_test_boot_end(&mut self, task: &Task, at: Timestamp) {
        let Some(RecoveryPoint {
            server,
            purpose: SnapshotPurpose::Backup(dataset),
            ..
        }) = self.inventory().point_booted_by(task).cloned()
        else {
            return;
        };
        self.state.rests_until.insert(
            task.at.host,
            at.after(DAY.min(at.since(task.started_at) * REST_FACTOR)),
        );
        if let Some(times) = self
            .inventory_mut()
            .server_mut(server)
            .and_then(|server| server.backup_tests.get_mut(&dataset))
        {
            let has_passed = matches!(task.end, Some((_, TaskOutcome::Completed)));
            times.tried_at = Some(at);
            times.passed_at = has_passed.then_some(at).or(times.passed_at);
        }
    }
}
