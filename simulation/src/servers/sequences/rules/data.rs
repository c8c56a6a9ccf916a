//! Rule 1: the newest write exists, unless its disk is gone or a user has given it up. Data that is
//! left behind raises an alert.

use log_format::event::{RecoveryPoint, SnapshotPurpose, Step, TaskKind};
use log_format::ids::HostId;
use projections::inventory::Task;

use crate::servers::engine::{SHARED, Store};
use crate::servers::sequences::messages::{RemovalPrompt, is_announced};
use crate::servers::sequences::world::{ServerKey, Side, World};
use crate::servers::sequences::writes::Write;
use crate::servers::sequences::{Check, Exemption};

fn stored_writes_of(store: &Store) -> impl Iterator<Item = Write> {
    store.holdings().map(|(_, write)| write)
}

impl World {
    /// Makes every server on the network acknowledge one write. The volumes of a removed host no
    /// longer count, since the prompt before its removal listed them.
    pub(super) fn let_servers_write(&mut self) {
        for (side, host, id) in Vec::from_iter(self.judge.guests.keys().copied()) {
            let cluster = if side == Side::Source {
                &mut self.source
            } else {
                &mut self.site
            };
            let is_member = !cluster.state().inventory().is_removed(host);
            let Some(engine) = cluster.site.engines.get_mut(&host) else {
                continue;
            };
            let name = engine
                .definitions
                .get(&id)
                .map(|config| config.name.clone())
                .unwrap_or_default();
            // A guest off the network acknowledges nothing, and still writes to its disk.
            let is_acknowledged = is_member && engine.is_plugged_in(id, self.now);
            let next = |last| {
                if is_acknowledged {
                    self.judge.writes.add(last, (side, id), &name)
                } else {
                    last
                }
            };
            if let Some(write) = engine.write(&mut cluster.site.ceph, id, next)
                && is_acknowledged
                && side == Side::Source
            {
                self.check_acknowledged_write(host, id, write);
            }
        }
    }

    fn stores(&self) -> impl Iterator<Item = &Store> {
        self.disks()
            .map(|(.., disk)| disk)
            .chain([&self.source.site.ceph.store])
    }

    fn disks(&self) -> impl Iterator<Item = (Side, HostId, &Store)> {
        let disks_of = move |side| {
            self.cluster(side)
                .site
                .engines
                .iter()
                .map(move |(host, engine)| (side, *host, &engine.disk))
        };
        Side::BOTH
            .into_iter()
            .flat_map(disks_of)
            .filter(|(side, host, _)| self.has_disk(*side, *host))
    }

    /// What the volumes of some of the living servers hold.
    fn writes_in_use(&self, is_included: impl Fn(ServerKey) -> bool) -> Vec<Write> {
        let servers_of = |side| {
            self.state(side)
                .inventory()
                .servers()
                .map(move |server| ((side, server.id), server.place.host))
        };
        let counted = Side::BOTH
            .into_iter()
            .flat_map(servers_of)
            .filter(|(server, _)| is_included(*server));
        counted
            .filter_map(|(server, host)| self.volume_contents(server, host))
            .collect()
    }

    /// Whether a server is being deleted, or is one that the site gives up with its failback.
    fn is_being_removed(&self, key: ServerKey) -> bool {
        let (side, id) = key;
        let state = self.state(side);
        self.is_deleted((side, id))
            || state
                .sites()
                .source_server(id)
                .is_some_and(|server| server.returning.is_some())
            || state
                .inventory()
                .open_tasks()
                .any(|task| task.server() == Some(id) && task.work == TaskKind::Delete)
    }

    /// Gives up data that a confirmed prompt has named. Data that a server other than `owner` runs
    /// with must stay all the same.
    pub(in crate::servers::sequences) fn give_up(
        &mut self,
        named: &[Write],
        owner: Option<ServerKey>,
    ) -> bool {
        let still_in_use =
            self.writes_in_use(|server| Some(server) != owner && !self.is_being_removed(server));
        self.judge.writes.release(named, &still_in_use)
    }

    /// Gives up the data of any recovery point that a user has looked at, for example by a restore.
    pub(in crate::servers::sequences) fn give_up_left_behind(
        &mut self,
        side: Side,
        point: &RecoveryPoint,
    ) {
        let data = self.point_contents(side, point);
        self.give_up(data.as_slice(), None);
    }

    pub(in crate::servers::sequences) fn note_lost_disk(&mut self, side: Side, host: HostId) {
        let engine = self.cluster_mut(side).engine(host);
        let lost = Vec::from_iter(engine.into_iter().flat_map(|engine| {
            let all = Vec::from_iter(stored_writes_of(&engine.disk));
            engine.disk.volumes.clear();
            all
        }));
        if self.give_up(&lost, None) {
            self.note_exemption(Check::WriteLost, Exemption::DiskGone);
        }
    }

    /// The data that the prompt before the removal of a host names.
    pub(in crate::servers::sequences) fn writes_named_by_prompt(
        &self,
        question: &RemovalPrompt,
        host: HostId,
    ) -> Vec<Write> {
        let points = self
            .source
            .state()
            .inventory()
            .points()
            .filter(|point| point.place.host == host && question.points.contains(&point.id));
        let volumes = question
            .volumes
            .iter()
            .filter_map(|id| self.volume_contents((Side::Source, *id), host));
        points
            .filter_map(|point| self.point_contents(Side::Source, point))
            .chain(volumes)
            .collect()
    }

    /// Gives up what the prompt has named: a server's snapshots before its deletion, and all of a
    /// customer's data before the customer's removal.
    pub(in crate::servers::sequences) fn give_up_with_server(
        &mut self,
        server: ServerKey,
        includes_all_data: bool,
    ) {
        let (side, id) = server;
        let is_named = |point: &&RecoveryPoint| {
            matches!(point.purpose, SnapshotPurpose::Labelled(_))
                && !is_announced(self.state(side), point)
        };
        let points = self
            .state(side)
            .inventory()
            .points_of(id)
            .iter()
            .filter(is_named);
        let named = Vec::from_iter(points.filter_map(|point| self.point_contents(side, point)));
        self.give_up(&named, None);
        if includes_all_data {
            let branches = self
                .judge
                .writes
                .branches
                .iter()
                .filter(|branch| branch.writer == server);
            let present = self
                .server(server)
                .and_then(|known| self.volume_contents(server, known.place.host));
            let all = Vec::from_iter(branches.map(|branch| branch.newest).chain(present));
            self.give_up(&all, Some(server));
        }
    }

    /// Follows a task's effect on a server's data. A user who rolls a server back has given up what
    /// it held.
    pub(super) fn record_effect_on_data(&mut self, server: ServerKey, task: &Task) {
        if matches!(task.work, TaskKind::Rollback { .. }) && !task.is_failback() {
            let before = self
                .state(server.0)
                .inventory()
                .point(server.1, task.point(), &task.at)
                .cloned();
            before.inspect(|point| self.give_up_left_behind(server.0, point));
        }
    }

    pub(super) fn check_no_write_lost(&mut self) {
        for side in Side::BOTH {
            // A deletion gives a volume up only if its host answers.
            let wiping = self
                .state(side)
                .inventory()
                .open_tasks()
                .filter(|task| task.step() == Some(Step::Wipe));
            for (server, host) in Vec::from_iter(
                wiping.filter_map(|task| Some(((side, task.server()?), task.at.host))),
            ) {
                let data = if self.is_deleted(server) {
                    self.volume_contents(server, host)
                } else {
                    None
                };
                if side == Side::Source
                    && let Some(data) = data
                {
                    self.judge.at_deletion.insert(server.1, data);
                }
                self.give_up(data.as_slice(), Some(server));
            }
        }
        let fingerprint = self
            .stores()
            .fold(self.repository.len() as u64, |sum, store| {
                let epochs = store.volumes.values().map(|volume| volume.epoch.get());
                epochs
                    .chain(store.snapshots.values().copied())
                    .fold(sum + 1, |sum, value| sum.rotate_left(5) ^ value)
                    >> 1
            });
        if std::mem::replace(&mut self.judge.storage_fingerprint, fingerprint) == fingerprint {
            return;
        }
        let stored_writes = Vec::from_iter(
            self.stores()
                .flat_map(stored_writes_of)
                .chain(self.repository.values().copied()),
        );
        self.check_writes(Check::WriteLost, &stored_writes, &[], "is on no disk");
    }

    /// Checks that `stored_writes` has every write that must still exist. Data in `exempted` covers
    /// a write as well.
    fn check_writes(
        &mut self,
        check: Check,
        stored_writes: &[Write],
        exempted: &[(Write, Exemption)],
        problem: &str,
    ) {
        let writes = &self.judge.writes;
        let missing = writes.unreleased_branches().filter(|branch| {
            !stored_writes
                .iter()
                .any(|last| writes.includes(*last, branch.newest))
        });
        let missing = Vec::from_iter(missing.map(|branch| {
            let mut exemptions = Vec::from_iter(
                exempted
                    .iter()
                    .map(|(last, exemption)| (writes.includes(*last, branch.newest), *exemption)),
            );
            exemptions.push((
                self.is_of_removed_customer(branch.writer),
                Exemption::CustomerRemoved,
            ));
            (
                exemptions,
                format!(
                    "{}the newest write of {} {problem}",
                    branch.writer.0.prefix(),
                    branch.name
                ),
            )
        }));
        for (exemptions, detail) in missing {
            self.record_violation_unless_exempt(check, &exemptions, detail);
        }
    }

    pub(super) fn check_left_behind_data_is_announced(&mut self) {
        let mut announced_writes = self.writes_in_use(|_| true);
        let mut exempted = Vec::new();
        // An image may wait for its host or for Ceph. `check_images` finds one that waits forever.
        let state = self.source.state();
        let ceph = &self.source.site.ceph;
        for (id, write) in ceph.store.holdings() {
            if ceph
                .images
                .get(&id)
                .is_some_and(|host| !self.source.is_following_leader(*host))
            {
                exempted.push((write, Exemption::HostAway));
            } else if state
                .inventory()
                .leftovers()
                .any(|(leftover, _)| leftover.server == id && leftover.place.pool == SHARED)
            {
                exempted.push((write, Exemption::RemovalDue));
            } else if self.has_open_task((Side::Source, id)) {
                exempted.push((write, Exemption::TaskOpen));
            }
        }
        for (side, host, disk) in self.disks() {
            let state = self.state(side);
            // The alert about an absent host, or an open task, also covers that host's data.
            for (id, write) in disk.holdings() {
                if !self.cluster(side).is_following_leader(host) {
                    exempted.push((write, Exemption::HostAway));
                } else if self.has_open_task((side, id)) {
                    exempted.push((write, Exemption::TaskOpen));
                }
            }
            for point in state
                .inventory()
                .points()
                .filter(|point| point.place.host == host)
            {
                if is_announced(state, point) {
                    announced_writes.extend(self.point_contents(side, point));
                } else if let SnapshotPurpose::Labelled(label) = &point.purpose
                    && label.starts_with("before-rollback-")
                {
                    exempted.extend(
                        self.point_contents(side, point)
                            .map(|write| (write, Exemption::BeforeRollback)),
                    );
                }
            }
        }
        if !self.judge.verdict.findings.contains_key(&Check::WriteLost) {
            self.check_writes(
                Check::WriteUntold,
                &announced_writes,
                &exempted,
                "is in no server, and no alert names it",
            );
        }
    }
}
