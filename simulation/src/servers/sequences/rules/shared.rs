//! Rule 1 in a shared pool: the running server has the newest write, no write of a fenced host
//! arrives, and Ceph holds what the log names. A fault of Ceph moves no server.

use std::collections::BTreeSet;

use log_format::event::{Alert, HostFault, LeftoverKind, PoolRef, TaskKind, TaskOutcome};
use log_format::ids::{HostId, ServerId};
use projections::alerts::shared_findings;
use projections::cluster::cluster_view::ClusterView;
use projections::common::AlertKind;
use projections::inventory::Task;

use crate::servers::engine::SHARED;
use crate::servers::sequences::servers::describe;
use crate::servers::sequences::world::{AFTERMATH, Side, World};
use crate::servers::sequences::writes::Write;
use crate::servers::sequences::{Check, Exemption};

impl World {
    pub(super) fn waits_for_ceph(&self, side: Side, place: &PoolRef) -> bool {
        place.pool == SHARED && self.cluster(side).site.ceph.stalled.contains(&place.host)
    }

    /// Judges a write that a guest of the source has acknowledged.
    pub(super) fn check_acknowledged_write(&mut self, host: HostId, id: ServerId, write: Write) {
        let Some(server) = self
            .server((Side::Source, id))
            .filter(|server| server.place.host == host)
        else {
            return;
        };
        let previous_write = match server.place.pool == SHARED {
            true => self.judge.newest_writes_in_ceph.insert(id, write),
            false => self.judge.newest_writes_in_ceph.remove(&id),
        };
        if previous_write
            .is_some_and(|previous_write| !self.judge.writes.includes(write, previous_write))
        {
            self.record_violation(
                Check::WriteMissed,
                format!(
                    "{} runs on h{host} without its newest write",
                    self.name((Side::Source, id))
                ),
            );
        }
    }

    /// Records that a user who names a recovery point wants its data. A failed rollback may have
    /// restored that data too.
    pub(super) fn note_chosen_point(&mut self, task: &Task, id: ServerId, outcome: &TaskOutcome) {
        let is_taken_over =
            task.changes_host() && task.source_point().is_some() && !task.is_failover();
        if matches!(task.work, TaskKind::Rollback { .. })
            || (is_taken_over && *outcome == TaskOutcome::Completed)
        {
            let was_in_ceph = self.judge.newest_writes_in_ceph.remove(&id).is_some();
            if was_in_ceph && *outcome != TaskOutcome::Completed {
                self.note_exemption(Check::WriteMissed, Exemption::RollbackFailed);
            }
        }
    }

    pub(super) fn watch_ceph(&mut self) {
        if let Some((id, host)) = self.source.site.ceph.foreign_write.take() {
            self.record_violation(
                Check::ForeignWrite,
                format!(
                    "h{host} writes into {}, which another host has changed",
                    self.name((Side::Source, id))
                ),
            );
        }
        for (host, machine) in &self.source.machines {
            if machine.in_majority_since.is_none()
                || machine
                    .faults
                    .iter()
                    .any(|fault| !matches!(fault, HostFault::Pool(_)))
            {
                self.judge.troubled_at.insert(*host, self.now);
            }
        }
    }

    pub(super) fn check_cause_of_failover(&mut self, task: &Task, id: ServerId) {
        let is_healthy = self
            .judge
            .troubled_at
            .get(&task.at.host)
            .is_none_or(|at| *at + AFTERMATH < self.now);
        if task.is_failover() && task.at.pool == SHARED && is_healthy {
            self.record_violation(
                Check::MovedByCeph,
                format!(
                    "{} fails over from h{}, which works",
                    self.name((Side::Source, id)),
                    task.at.host
                ),
            );
        }
    }

    pub(super) fn check_images(&mut self) {
        let state = self.source.state();
        let ceph = &self.source.site.ceph;
        let exemptions = [
            (!self.source.has_leader(), Exemption::NoLeader),
            (!ceph.stalled.is_empty(), Exemption::CephStalled),
            (
                state.inventory().open_tasks().next().is_some(),
                Exemption::TaskOpen,
            ),
        ];
        let lost = state.copies().points_in_pools().find(|point| {
            point.place.pool == SHARED && self.point_contents(Side::Source, point).is_none()
        });
        let lost = lost.map(|point| format!("Ceph lacks {}", describe(point)));
        let unnamed = Vec::from_iter(
            ceph.images
                .keys()
                .filter_map(|id| Some((*id, self.unnamed_in_image(*id)?))),
        );
        // No fault and no task exempts a snapshot that the log names and Ceph lacks.
        if let Some(detail) = lost {
            self.record_violation(Check::StrayData, detail);
        }
        if let Some(detail) = self.stray_on_hosts().or_else(|| self.unhandled_orphan()) {
            self.record_violation_unless_exempt(Check::StrayData, &exemptions, detail);
        }
        for (id, what) in unnamed {
            let is_due = self
                .source
                .state()
                .inventory()
                .leftovers()
                .any(|(leftover, _)| {
                    leftover.server == id
                        && leftover.place.pool == SHARED
                        && !matches!(leftover.remains, LeftoverKind::Attachment(_))
                });
            self.record_violation_unless_exempt(
                Check::StrayData,
                &[[(is_due, Exemption::RemovalDue)].as_slice(), &exemptions].concat(),
                format!("Ceph keeps {what} of {}", self.name((Side::Source, id))),
            );
        }
    }

    /// The servers that have left the shared pool, and whose images the log still names on a
    /// removed host.
    pub(in crate::servers::sequences) fn images_of_removed_hosts(&self) -> BTreeSet<ServerId> {
        let state = self.source.state();
        let points = state
            .copies()
            .points_in_pools()
            .map(|point| (point.server, &point.place));
        let named = points.chain(
            state
                .inventory()
                .leftovers()
                .map(|(leftover, _)| (leftover.server, &leftover.place)),
        );
        let gone =
            named.filter(|(_, place)| place.pool == SHARED && !self.source.is_member(place.host));
        gone.map(|(id, _)| id)
            .filter(|id| {
                state
                    .inventory()
                    .server(*id)
                    .is_none_or(|server| server.place.pool != SHARED)
            })
            .collect()
    }

    pub(in crate::servers::sequences) fn alert_about_orphans(&self) -> Option<Alert> {
        let views = &self.source.views;
        let found = shared_findings(
            views,
            &ClusterView::from_log(&views.hosts, views.applied()),
            self.source.clock(),
        )
        .found;
        found
            .into_iter()
            .find(|alert| AlertKind::of(alert) == Some(AlertKind::CephOrphans))
    }

    /// An orphaned image may wait only while no member has the pool, and only with an alert.
    fn unhandled_orphan(&self) -> Option<String> {
        let name = self.name((Side::Source, self.images_of_removed_hosts().pop_first()?));
        let has_pool = |host: &HostId| {
            self.source.state().inventory().is_shared(&PoolRef {
                host: *host,
                pool: SHARED.to_owned(),
            })
        };
        match self.source.members().into_iter().find(has_pool) {
            Some(host) => Some(format!(
                "h{host} has the pool, and does not inherit the image of {name}"
            )),
            None => self
                .alert_about_orphans()
                .is_none()
                .then(|| format!("no alert tells of the image of {name}")),
        }
    }

    fn unnamed_in_image(&self, id: ServerId) -> Option<&'static str> {
        let state = self.source.state();
        let store = &self.source.site.ceph.store;
        let points = || {
            state
                .inventory()
                .points_of(id)
                .iter()
                .filter(|point| point.place.pool == SHARED)
        };
        let is_used = state
            .inventory()
            .server(id)
            .is_some_and(|server| server.place.pool == SHARED);
        let found = [
            ("the volume", !is_used && store.volume(id, SHARED).is_some()),
            (
                "a snapshot",
                store
                    .snapshots
                    .keys()
                    .any(|key| key.1 == id && points().all(|point| point.id != key.2)),
            ),
            ("the image", !is_used && points().next().is_none()),
        ];
        found
            .into_iter()
            .find_map(|(what, is_present)| is_present.then_some(what))
    }

    /// What a host of the shared pool should have removed, or should have attached.
    fn stray_on_hosts(&self) -> Option<String> {
        let state = self.source.state();
        let engines = self.source.site.engines.iter();
        let shared = |host: &HostId| PoolRef {
            host: *host,
            pool: SHARED.to_owned(),
        };
        let mut sharing = engines.filter(|(host, _)| {
            self.source.is_following_leader(**host) && state.inventory().is_shared(&shared(host))
        });
        sharing.find_map(|(host, engine)| {
            let name = |id| self.name((Side::Source, id));
            if let Some((first_leftover, _)) = state
                .inventory()
                .leftovers()
                .find(|(leftover, _)| leftover.place.host == *host)
            {
                return Some(format!(
                    "h{host} keeps {:?} of {} in {}",
                    first_leftover.remains,
                    name(first_leftover.server),
                    first_leftover.place.pool
                ));
            }
            if let Some(server) = state.inventory().servers().find(|server| {
                server.place == shared(host) && !engine.images.contains_key(&server.id)
            }) {
                return Some(format!("h{host} lacks the image of {}", name(server.id)));
            }
            let is_stray = |(id, pool): &&(ServerId, String)| {
                state
                    .inventory()
                    .server(*id)
                    .is_none_or(|server| server.place.host != *host || server.place.pool != *pool)
            };
            let (id, pool) = engine.disk.volumes.keys().find(is_stray)?;
            Some(format!("h{host} keeps a volume of {} in {pool}", name(*id)))
        })
    }
}
