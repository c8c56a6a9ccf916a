//! Rules 3 and 4: a copy is as old as its data, and planned work leaves no fewer copies.

use std::collections::BTreeSet;

use log_format::event::{
    Destination, HostFault, PoolRef, RecoveryPoint, SnapshotPurpose, Step, TaskKind,
};
use log_format::ids::{HostId, ServerId};
use projections::inventory::Task;
use projections::model::Compute;

use crate::servers::plain::START;
use crate::servers::sequences::messages::RemovalPrompt;
use crate::servers::sequences::servers::describe;
use crate::servers::sequences::world::{Side, World};
use crate::servers::sequences::writes::Write;
use crate::servers::sequences::{Check, Exemption};

impl World {
    fn count_hosts_with_points(&self, id: ServerId) -> usize {
        let state = self.source.state();
        let points = state
            .inventory()
            .server(id)
            .into_iter()
            .flat_map(|server| state.inventory().recoveries(server));
        BTreeSet::from_iter(points.map(|at| at.host)).len()
    }

    /// Exempts the moves of one server, or of all, from keeping their number of copies, since a
    /// user has removed copies.
    pub(in crate::servers::sequences) fn exempt_moves(
        &mut self,
        only: Option<ServerId>,
        exemption: Exemption,
    ) {
        for (id, (_, move_exemption)) in &mut self.judge.moves {
            if only.is_none()
                || only
                    == self
                        .source
                        .state()
                        .inventory()
                        .task(*id)
                        .and_then(Task::server)
            {
                move_exemption.get_or_insert(exemption);
            }
        }
    }

    /// Whether a copy is an earlier state of a server's present data.
    fn is_current(&self, id: ServerId, copy: Write) -> bool {
        let writes = &self.judge.writes;
        let newest = self.judge.newest_writes.get(&(Side::Source, id));
        // No order has replaced the data that an old disk lacks, so a failover may well use it.
        let is_ahead_of_disk = self
            .judge
            .ahead_of_disk
            .get(&id)
            .is_some_and(|last| writes.includes(*last, copy));
        (is_ahead_of_disk || newest.is_none_or(|newest| writes.includes(*newest, copy)))
            && self
                .judge
                .replaced_data
                .get(&id)
                .is_none_or(|(first, _)| writes.includes(copy, *first))
    }

    pub(super) fn check_age_at_start(&mut self, task: &Task, id: ServerId) {
        let state = self.source.state();
        if let Some((plan, _)) = task.run().and_then(|run| state.copies().run(run)) {
            self.judge.replaced_data.entry(id).and_modify(|(_, tried)| {
                tried.insert(plan.schedule.name.clone());
            });
        } else if let TaskKind::Move { .. } = task.work {
            // The recovery points of a server whose copies a user has just switched off are about
            // to be removed.
            let is_copied = state.inventory().server(id).is_some_and(|server| {
                state
                    .copies()
                    .plans()
                    .any(|plan| plan.schedule.destination.is_host() && plan.selects(server))
            });
            let is_leaving = state.inventory().is_shared(&task.at) && !task.keeps_volume();
            let exemption = is_leaving
                .then_some(Exemption::LeavesCeph)
                .or((!is_copied).then_some(Exemption::CopiesOff));
            self.judge
                .moves
                .insert(task.id, (self.count_hosts_with_points(id), exemption));
        } else if let (TaskKind::Takeover { to, point, .. }, true) =
            (&task.work, task.is_failover())
        {
            let data = state
                .inventory()
                .point(id, *point, to)
                .and_then(|point| self.point_contents(Side::Source, point));
            if data.is_some_and(|data| !self.is_current(id, data)) {
                self.record_violation(
                    Check::OutdatedFailover,
                    format!(
                        "{} fails over to data that was replaced",
                        self.name((Side::Source, id))
                    ),
                );
            }
        }
    }

    pub(super) fn check_age_at_end(&mut self, task: &Task, id: ServerId) {
        let server = (Side::Source, id);
        let name = self.name((Side::Source, id));
        if task.run().is_some()
            && let Some(since) = self.judge.taken_by_site.get(&id).copied()
        {
            let taken_at = task
                .result_of(Step::Snapshot)
                .map_or(task.started_at, |done| done.at)
                .since(START);
            match self.could_know_of_takeover(task.at.host, since, taken_at) {
                true => self.record_violation(
                    Check::OutdatedCopy,
                    format!("{name} is copied as new while the site runs it"),
                ),
                false => self.note_exemption(Check::OutdatedCopy, Exemption::SiteUnheard),
            }
        }
        let hosts_after = self.count_hosts_with_points(id);
        match self
            .judge
            .moves
            .remove(&task.id)
            .filter(|(hosts_before, _)| hosts_after < *hosts_before)
        {
            Some((_, Some(exemption))) => self.note_exemption(Check::FewerCopies, exemption),
            Some((hosts_before, None)) => self.record_violation(
                Check::FewerCopies,
                format!("{hosts_before} hosts had a recovery point of {name}, and {hosts_after} have one now"),
            ),
            None => {}
        }
        let data = self
            .server(server)
            .and_then(|record| self.volume_contents(server, record.place.host));
        if let (Some(data), true) = (data, task.has_own_epoch()) {
            self.judge.newest_writes.insert(server, data);
            if matches!(task.work, TaskKind::Rollback { .. }) {
                self.judge.replaced_data.insert(id, (data, BTreeSet::new()));
            } else if matches!(task.work, TaskKind::Takeover { .. }) && !task.keeps_volume() {
                self.judge.replaced_data.remove(&id);
            }
        }
    }

    /// Notes what the source's servers hold. A rollback counts once it has completed.
    pub(super) fn record_volume_contents(&mut self) {
        let state = self.source.state();
        let is_settled = |id| {
            !state
                .inventory()
                .open_tasks()
                .any(|task| task.server() == Some(id) && task.has_own_epoch())
        };
        for server in state
            .inventory()
            .servers()
            .filter(|server| is_settled(server.id))
        {
            let key = (Side::Source, server.id);
            self.judge.newest_writes.extend(
                self.volume_contents(key, server.place.host)
                    .map(|data| (key, data)),
            );
        }
    }

    /// Whether the pool of any other host accepts writes.
    fn has_working_pool_elsewhere(&self, place: &PoolRef) -> bool {
        let broken = HostFault::Pool(place.pool.clone());
        let mut others = self
            .source
            .members()
            .into_iter()
            .filter(|host| *host != place.host);
        others.any(|host| {
            self.source
                .machine_matches(host, |machine| !machine.faults.contains(&broken))
        })
    }

    pub(super) fn check_copies_of_new_volumes(&mut self) {
        let state = self.source.state();
        let all_answer = self
            .source
            .members()
            .into_iter()
            .all(|host| self.source.is_following_leader(host));
        let plans = state
            .copies()
            .plans()
            .filter(|plan| plan.schedule.is_enabled);
        let overdue = plans
            .flat_map(|plan| {
                self.judge
                    .replaced_data
                    .iter()
                    .map(move |entry| (plan, entry))
            })
            .filter_map(|(plan, (id, (_, tried)))| {
                let server = state
                    .inventory()
                    .server(*id)
                    .filter(|server| state.copies().schedule_copies(plan, server))?;
                let name = &plan.schedule.name;
                let newest = state
                    .inventory()
                    .replicas(server)
                    .rfind(|point| point.purpose == SnapshotPurpose::Replica(name.clone()))?;
                let exemptions = [
                    (!all_answer, Exemption::HostAway),
                    (
                        !self.has_working_pool_elsewhere(&server.place),
                        Exemption::PoolsBroken,
                    ),
                    (tried.contains(name), Exemption::CopyFailed),
                    (
                        state.inventory().open_tasks().next().is_some(),
                        Exemption::TaskOpen,
                    ),
                ];
                let detail = format!(
                    "{name} has not copied {} since its data was replaced",
                    server.profile.name
                );
                (!self.is_current(*id, self.point_contents(Side::Source, newest)?))
                    .then_some((exemptions, detail))
            });
        for (exemptions, detail) in Vec::from_iter(overdue) {
            self.record_violation_unless_exempt(Check::NotCopiedAgain, &exemptions, detail);
        }
    }

    pub(in crate::servers::sequences) fn check_backups_still_listed(&mut self, before: &Compute) {
        let is_listed = |point: &&RecoveryPoint| {
            self.source
                .state()
                .inventory()
                .points_of(point.server)
                .iter()
                .any(|recovery_point| recovery_point.id == point.id)
        };
        let mut backups = before
            .inventory()
            .points()
            .filter(|point| before.copies().repository_of(point).is_some());
        if let Some(point) = backups.find(|point| !is_listed(point)) {
            self.record_violation(
                Check::RepositoryForgotten,
                format!("{} is not listed any more", describe(point)),
            );
        }
    }

    pub(in crate::servers::sequences) fn check_removal(
        &mut self,
        host: HostId,
        before: &Compute,
        question: &RemovalPrompt,
    ) {
        self.check_backups_still_listed(before);
        let points = before
            .copies()
            .points_in_pools()
            .filter(|point| point.place.host == host);
        for point in points.filter(|point| !question.points.contains(&point.id)) {
            let state = self.source.state();
            // Such a snapshot stays in its image, and rule 1 looks for it in Ceph.
            let is_kept = before.inventory().is_shared(&point.place)
                && state
                    .inventory()
                    .points_of(point.server)
                    .iter()
                    .any(|recovery_point| {
                        recovery_point.id == point.id
                            && state.inventory().is_shared(&recovery_point.place)
                    });
            let is_base = matches!(
                point.purpose,
                SnapshotPurpose::Base(_) | SnapshotPurpose::SentToSite(_)
            );
            self.record_violation_unless_exempt(
                Check::RemovalUntold,
                &[
                    (is_base, Exemption::BaseSnapshot),
                    (is_kept, Exemption::SnapshotInImage),
                ],
                format!("the question has not named {}", describe(point)),
            );
        }
        let state = self.source.state();
        let datasets = state
            .copies()
            .datasets()
            .filter(|dataset| dataset.place.host == host)
            .map(|dataset| &dataset.name);
        let schedules = state.copies().plans().map(|plan| &plan.schedule);
        let schedules = schedules.filter(
            |schedule| matches!(schedule.destination, Destination::Host(to, _) if to == host),
        );
        let images = before.inventory().images().filter(|image| {
            !image.places.is_empty() && image.places.iter().all(|place| place.host == host)
        });
        let mut names = datasets
            .chain(schedules.map(|schedule| &schedule.name))
            .chain(images.map(|image| &image.image.name));
        let unannounced = names.find(|name| !question.names.contains(*name)).cloned();
        drop(names);
        if let Some(what) = unannounced {
            self.record_violation(
                Check::RemovalUntold,
                format!("the question has not named {what}"),
            );
        }
    }
}
