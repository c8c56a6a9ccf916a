//! An engine service with its stores. It answers as the real one does; a volume's contents are the
//! number of writes to it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use engine_protocol::{
    ArchiveRequest, Contents, EngineRequest, EngineResponse, Fence, LeaseGrant, MigrationRequest, RunConfig,
    Running,
};
use log_format::event::{
    EngineKind, HostCapabilities, Mac, Pool, Problem, ProblemCode, Stop, StoreKind, Template, Virtualization,
};
use log_format::ids::{Epoch, PointId, VpsId};

use super::Flaw;
use super::flight::Flight;

/// The pool that every host has from the start.
pub(super) const POOL: &str = "main";
/// The pool of a host that has virtual machines.
const MACHINE_POOL: &str = "disks";
pub(super) const TEMPLATE: &str = "busybox";

/// A snapshot in a pool.
pub(super) type Key = (String, VpsId, PointId);

#[derive(Debug, Clone)]
pub(super) struct Volume {
    pub(super) pool: String,
    pub(super) epoch: Epoch,
    pub(super) writes: u64,
}

#[derive(Clone, Default)]
pub(super) struct Engine {
    flaw: Option<Flaw>,
    /// The service is down until then.
    back_at: Option<Duration>,
    /// Counts the ends of the service.
    pub(super) life: u32,
    /// Requests for whose answer no process waits.
    pub(super) late: Vec<Flight>,
    pools: BTreeSet<String>,
    /// The highest epoch of each server, and whether it was wiped in it.
    fences: BTreeMap<VpsId, (Epoch, bool)>,
    /// The end of each lease, and the grace period within which the service then stops the server;
    /// `None`: the kernel unplugs it instead.
    leases: BTreeMap<VpsId, (Duration, Option<Duration>)>,
    /// The newest grant since the boot.
    sequence: u64,
    /// A grant for whose answer no process waits, with its time of arrival.
    pub(super) late_grant: Option<(Duration, EngineRequest)>,
    /// Whether the service is of a version that knows no grants.
    pub(super) is_older: bool,
    /// Whether it fails to stop servers.
    pub(super) refuses_stops: bool,
    pub(super) is_shutting_down: bool,
    pub(super) volumes: BTreeMap<VpsId, Volume>,
    pub(super) drafts: BTreeSet<VpsId>,
    pub(super) snapshots: BTreeMap<Key, u64>,
    /// Snapshots of which a part has arrived.
    pub(super) spools: BTreeSet<Key>,
    dropped: BTreeSet<Key>,
    pub(super) guests: BTreeMap<VpsId, Option<Mac>>,
    /// The settings with which each server was last started or reconfigured.
    pub(super) definitions: BTreeMap<VpsId, RunConfig>,
    /// Whether its owner writes into the volumes, so that the servers count no writes themselves.
    pub(super) is_written_to: bool,
    /// The archives that have arrived, each with its pool and its contents.
    pub(super) archives: BTreeMap<VpsId, (String, u64)>,
    pub(super) has_machines: bool,
    /// The machines that a live move of this epoch has paused for good.
    handed_over: BTreeMap<VpsId, Epoch>,
    /// The machines that a live move of this epoch has brought.
    arrived: BTreeMap<VpsId, Epoch>,
}

pub(super) fn problem(code: ProblemCode) -> Problem {
    Problem::new(code, code.name())
}

impl Engine {
    pub(super) fn new(flaw: Option<Flaw>) -> Self {
        Self { flaw, pools: [POOL.to_owned()].into(), ..Self::default() }
    }

    pub(super) fn is_up(&self) -> bool {
        self.back_at.is_none()
    }

    pub(super) fn kill(&mut self, until: Duration) {
        (self.back_at, self.life) = (self.back_at.max(Some(until)), self.life + 1);
        self.late.clear();
        self.late_grant = None;
    }

    pub(super) fn lose_power(&mut self) {
        self.kill(Duration::MAX);
        self.handed_over.clear();
        self.guests.clear();
        (self.sequence, self.is_shutting_down) = (0, false);
        self.leases.values_mut().for_each(|(end, _)| *end = Duration::ZERO);
    }

    pub(super) fn boot(&mut self) {
        self.back_at = self.back_at.filter(|until| *until != Duration::MAX);
    }

    /// Servers write. One without a lease uses all of its grace period.
    pub(super) fn pass(&mut self, now: Duration) {
        self.back_at = self.back_at.filter(|until| now < *until);
        if self.is_up() && self.flaw != Some(Flaw::NoWatchdog) {
            let is_due =
                |(end, grace): &(Duration, Option<Duration>)| grace.is_some_and(|grace| *end + grace <= now);
            self.guests.retain(|vps, _| !self.leases.get(vps).is_some_and(is_due));
        }
        for vps in self.guests.keys().filter(|_| !self.is_written_to) {
            self.volumes.entry(*vps).and_modify(|volume| volume.writes += 1);
        }
    }

    /// Whether a server runs, and the kernel passes its frames.
    pub(super) fn is_plugged_in(&self, vps: VpsId, now: Duration) -> bool {
        let is_unplugged = matches!(self.leases.get(&vps), Some((end, None)) if *end <= now);
        self.guests.contains_key(&vps) && (!is_unplugged || self.flaw == Some(Flaw::NoWatchdog))
    }

    /// Stops all servers for the machine's shutdown. Returns whether the service did so.
    pub(super) fn shut_down(&mut self) -> bool {
        self.is_shutting_down = self.is_up() && !self.is_older;
        if self.is_shutting_down {
            self.guests.clear();
        }
        self.is_shutting_down
    }

    /// Applies a request about leases. An older service gets it in the older form, as in the
    /// product.
    pub(super) fn grant(&mut self, request: EngineRequest, now: Duration) -> Result<EngineResponse, Problem> {
        if let (EngineRequest::LeaseFrom(grant), true) = (&request, self.is_older) {
            return self.finish(&grant.clone().into_older_request(now), now);
        }
        self.finish(&request, now)
    }

    fn apply_grant(&mut self, grant: &LeaseGrant) -> Result<EngineResponse, Problem> {
        if grant.sequence < self.sequence {
            return Err(problem(ProblemCode::Fenced));
        }
        self.sequence = grant.sequence;
        self.leases.retain(|vps, _| !grant.released.contains(vps));
        let end = Duration::from_millis(grant.until_millis);
        self.leases.extend(grant.renewed.iter().map(|(vps, _)| (*vps, (end, None))));
        self.leases.extend(grant.revoked.iter().map(|vps| (*vps, (Duration::ZERO, None))));
        Ok(EngineResponse::Leased { unplugs: true })
    }

    pub(super) fn running(&self) -> Option<Vec<Running>> {
        let running =
            self.guests.iter().map(|(vps, mac)| Running { vps: *vps, mac: *mac, is_impaired: false });
        let paused = self.handed_over.keys().map(|vps| Running { vps: *vps, mac: None, is_impaired: true });
        self.is_up().then(|| running.chain(paused).collect())
    }

    pub(super) fn survey(&self) -> Option<HostCapabilities> {
        let (engine, kind) = (EngineKind::Lxc, StoreKind::Btrfs);
        let pool = |name: &String| Pool { name: name.clone(), kind, location: String::new(), lack: None };
        let disks = Pool { kind: StoreKind::Qcow2, ..pool(&MACHINE_POOL.to_owned()) };
        self.is_up().then(|| HostCapabilities {
            engines: vec![(engine, None)],
            stores: vec![(kind, None)],
            virtualization: Virtualization::CpuFlagMissing,
            templates: vec![Template { name: TEMPLATE.to_owned(), engine, about: String::new(), lack: None }],
            pools: self.pools.iter().map(pool).chain(self.has_machines.then_some(disks)).collect(),
        })
    }

    pub(super) fn admit(&mut self, fence: Fence) -> Result<(), Problem> {
        self.pass_fence(fence, false)
    }

    fn pass_fence(&mut self, Fence { vps, epoch }: Fence, is_wipe: bool) -> Result<(), Problem> {
        let known = self.fences.entry(vps).or_default();
        if (epoch, is_wipe) < *known && self.flaw != Some(Flaw::NoFences) {
            return Err(problem(ProblemCode::Fenced));
        }
        *known = (epoch, is_wipe);
        Ok(())
    }

    /// The part of a request that stays when it is cut off.
    pub(super) fn begin(&mut self, order: &EngineRequest) -> Result<(), Problem> {
        match order {
            EngineRequest::MakeVolume { fence, .. } => {
                self.admit(*fence)?;
                self.drafts.extend((!self.volumes.contains_key(&fence.vps)).then_some(fence.vps));
                Ok(())
            }
            EngineRequest::ReplaceVolume { fence, pool, point } => {
                self.remove_replaced_volume(*fence, pool, *point)
            }
            EngineRequest::Wipe(fence) => {
                self.pass_fence(*fence, true)?;
                self.guests.remove(&fence.vps);
                self.handed_over.remove(&fence.vps);
                self.arrived.remove(&fence.vps);
                Ok(())
            }
            EngineRequest::Start(fence, _) | EngineRequest::Stop(fence, _) => {
                self.admit(*fence)?;
                self.handed_over.retain(|vps, epoch| *vps != fence.vps || fence.epoch <= *epoch);
                if self.handed_over.contains_key(&fence.vps) {
                    Err(problem(ProblemCode::EngineFailed))
                } else {
                    Ok(())
                }
            }
            EngineRequest::Reconfigure(fence, _)
            | EngineRequest::TestBoot(fence, _)
            | EngineRequest::Migration(MigrationRequest::Conclude(fence))
            | EngineRequest::SetMac(fence, _)
            | EngineRequest::IsUnchanged(fence, ..)
            | EngineRequest::Snapshot(fence, _) => self.admit(*fence),
            EngineRequest::Version
            | EngineRequest::Survey
            | EngineRequest::Observe
            | EngineRequest::Audio(_)
            | EngineRequest::Vitals
            | EngineRequest::Ask(_)
            | EngineRequest::Wake(..)
            | EngineRequest::HideResets(_)
            | EngineRequest::Space
            | EngineRequest::Inspect(_)
            | EngineRequest::Counters(_)
            | EngineRequest::BusiestProcesses
            | EngineRequest::Points { .. }
            | EngineRequest::Measure { .. }
            | EngineRequest::MeasureVolume(_)
            | EngineRequest::Check(_)
            | EngineRequest::Probe(..)
            | EngineRequest::MakePool { .. }
            | EngineRequest::ChangePool(..)
            | EngineRequest::Capacity(_)
            | EngineRequest::Isolate(_)
            | EngineRequest::Route(_)
            | EngineRequest::AddImage { .. }
            | EngineRequest::DropSnapshot { .. }
            | EngineRequest::LeaseFrom(_)
            | EngineRequest::ShutDown
            | EngineRequest::Archive(_)
            | EngineRequest::Repository(..)
            | EngineRequest::Migration(MigrationRequest::Check(..))
            | EngineRequest::Lease { .. } => Ok(()),
        }
    }

    /// Carries a request out. A later epoch may have come since its beginning.
    #[expect(clippy::too_many_lines, reason = "one flat match: an arm for each request")]
    pub(super) fn finish(&mut self, order: &EngineRequest, now: Duration) -> Result<EngineResponse, Problem> {
        self.begin(order)?;
        let missing = || problem(ProblemCode::Missing);
        let started =
            |vps: &VpsId, mac| Ok(EngineResponse::Started(Running { vps: *vps, mac, is_impaired: false }));
        match order {
            EngineRequest::AddImage { .. } => return Ok(EngineResponse::Bytes(1)),
            EngineRequest::ChangePool(..) => {}
            EngineRequest::Archive(ArchiveRequest::AwaitImport(fence)) => {
                let (pool, writes) = self.archives.get(&fence.vps).cloned().ok_or_else(missing)?;
                self.fill_volume(*fence, pool, writes)?;
            }
            EngineRequest::Version
            | EngineRequest::Survey
            | EngineRequest::Observe
            | EngineRequest::Audio(_)
            | EngineRequest::Vitals
            | EngineRequest::Ask(_)
            | EngineRequest::Wake(..)
            | EngineRequest::HideResets(_)
            | EngineRequest::Space
            | EngineRequest::Inspect(_)
            | EngineRequest::Counters(_)
            | EngineRequest::BusiestProcesses
            | EngineRequest::Points { .. }
            | EngineRequest::Capacity(_)
            | EngineRequest::Isolate(_)
            | EngineRequest::Route(_)
            | EngineRequest::ShutDown
            | EngineRequest::Archive(_)
            | EngineRequest::Repository(..)
            | EngineRequest::Migration(MigrationRequest::Check(..))
            | EngineRequest::Measure { .. }
            | EngineRequest::MeasureVolume(_) => return Err(problem(ProblemCode::Invalid)),
            EngineRequest::Migration(MigrationRequest::Conclude(fence)) => {
                let is_own = |epoch: &&Epoch| [**epoch, epoch.next()].contains(&fence.epoch);
                return Ok(EngineResponse::Arrived(self.arrived.get(&fence.vps).filter(is_own).map(|_| 1)));
            }
            EngineRequest::LeaseFrom(grant) => return self.apply_grant(grant),
            EngineRequest::Stop(..) if self.refuses_stops => return Err(problem(ProblemCode::EngineFailed)),
            EngineRequest::Check(needs) => {
                let key = needs.point.map(|point| (needs.definition.pool.clone(), needs.vps, point));
                key.is_none_or(|key| self.snapshots.contains_key(&key)).then_some(()).ok_or_else(missing)?;
            }
            EngineRequest::Probe(vps, _) => {
                return Ok(EngineResponse::Tried { answers_sip: self.guests.contains_key(vps) });
            }
            EngineRequest::MakePool { name, .. } => _ = self.pools.insert(name.clone()),
            EngineRequest::MakeVolume { fence, pool, contents, .. } => {
                self.make_volume(*fence, pool, contents)?;
            }
            EngineRequest::ReplaceVolume { fence, pool, point } => {
                self.make_volume(*fence, pool, &Contents::Point { of: fence.vps, point: *point })?;
            }
            EngineRequest::Start(Fence { vps, .. }, definition) => {
                if self.is_shutting_down || self.leases.get(vps).is_some_and(|(end, _)| *end <= now) {
                    return Err(problem(ProblemCode::Fenced));
                }
                self.volumes.get(vps).filter(|volume| volume.pool == definition.pool).ok_or_else(missing)?;
                let mac = definition.card.as_ref().map(|card| card.mac);
                if !self.guests.contains_key(vps) {
                    self.definitions.insert(*vps, definition.clone());
                }
                return started(vps, *self.guests.entry(*vps).or_insert(mac));
            }
            EngineRequest::Reconfigure(Fence { vps, .. }, new) => {
                // A machine keeps its cards until its next start.
                self.definitions.entry(*vps).and_modify(|own| match own.engine {
                    EngineKind::Lxc => *own = new.clone(),
                    EngineKind::Qemu => own.options.clone_from(&new.options),
                });
                return started(vps, *self.guests.get(vps).ok_or_else(missing)?);
            }
            EngineRequest::TestBoot(fence, _) => {
                self.volumes.get(&fence.vps).ok_or_else(missing)?;
                return Ok(EngineResponse::Tried { answers_sip: true });
            }
            EngineRequest::Stop(fence, grace_seconds) => {
                let stop = Stop { is_graceful: true, grace_seconds: *grace_seconds, took_millis: 1 };
                return Ok(EngineResponse::Stopped(self.guests.remove(&fence.vps).map(|_| stop)));
            }
            EngineRequest::SetMac(Fence { vps, .. }, mac) => {
                *self.guests.get_mut(vps).ok_or_else(missing)? = Some(*mac);
                return started(vps, Some(*mac));
            }
            EngineRequest::Wipe(Fence { vps, .. }) => {
                self.volumes.remove(vps);
                self.drafts.remove(vps);
                self.leases.retain(|leased, (end, _)| leased != vps || now < *end);
            }
            EngineRequest::Snapshot(Fence { vps, .. }, point) => {
                self.snapshot(*vps, *point)?;
            }
            EngineRequest::IsUnchanged(Fence { vps, .. }, point, _) => {
                let volume = self.volumes.get(vps).ok_or_else(missing)?;
                let held = self.snapshots.get(&(volume.pool.clone(), *vps, *point));
                return Ok(EngineResponse::Unchanged(held == Some(&volume.writes)));
            }
            EngineRequest::DropSnapshot { vps, pool, point } => {
                let key = (pool.clone(), *vps, *point);
                self.snapshots.remove(&key);
                self.spools.remove(&key);
                self.dropped.insert(key);
            }
            EngineRequest::Lease { millis, renewed, released } => {
                self.leases.retain(|vps, _| !released.contains(vps));
                let end = now + Duration::from_millis(*millis);
                let lease =
                    |(vps, grace): &(VpsId, u32)| (*vps, (end, Some(Duration::from_secs((*grace).into()))));
                self.leases.extend(renewed.iter().map(lease));
            }
        }
        Ok(EngineResponse::Done)
    }

    /// Pauses a machine for its target. Returns its writes.
    pub(super) fn hand_over(&mut self, fence: Fence) -> Result<u64, Problem> {
        self.admit(fence)?;
        self.guests.remove(&fence.vps).ok_or_else(|| problem(ProblemCode::Invalid))?;
        self.handed_over.insert(fence.vps, fence.epoch);
        self.volumes.get(&fence.vps).map(|volume| volume.writes).ok_or_else(|| problem(ProblemCode::Missing))
    }

    /// Runs a machine that its source has handed over. Its lease may have ended on the way.
    pub(super) fn take_in(
        &mut self,
        fence: Fence,
        definition: &RunConfig,
        writes: u64,
    ) -> Result<(), Problem> {
        self.admit(fence)?;
        self.volumes.insert(fence.vps, Volume { pool: definition.pool.clone(), epoch: fence.epoch, writes });
        self.guests.insert(fence.vps, definition.card.as_ref().map(|card| card.mac));
        self.arrived.insert(fence.vps, fence.epoch);
        self.definitions.insert(fence.vps, definition.clone());
        Ok(())
    }

    /// Makes a volume from data that has come from outside the cluster.
    pub(super) fn fill_volume(&mut self, fence: Fence, pool: String, writes: u64) -> Result<(), Problem> {
        self.admit(fence)?;
        self.volumes.entry(fence.vps).or_insert(Volume { pool, epoch: fence.epoch, writes });
        Ok(())
    }

    /// The first half of a replacement, after which the server has no volume.
    fn remove_replaced_volume(&mut self, fence: Fence, pool: &str, point: PointId) -> Result<(), Problem> {
        self.admit(fence)?;
        if self.volumes.get(&fence.vps).is_some_and(|volume| volume.epoch == fence.epoch) {
            return Ok(());
        }
        if self.guests.contains_key(&fence.vps) {
            return Err(problem(ProblemCode::Invalid));
        }
        self.snapshots
            .get(&(pool.to_owned(), fence.vps, point))
            .ok_or_else(|| problem(ProblemCode::Missing))?;
        self.volumes.remove(&fence.vps);
        Ok(())
    }

    /// Lets a dropped snapshot be received again, for a rollback.
    pub(super) fn reopen(&mut self, key: &Key) {
        self.dropped.remove(key);
    }

    fn snapshot(&mut self, vps: VpsId, point: PointId) -> Result<(), Problem> {
        let volume = self.volumes.get(&vps).ok_or_else(|| problem(ProblemCode::Missing))?;
        let (key, writes) = ((volume.pool.clone(), vps, point), volume.writes);
        if self.flaw != Some(Flaw::DroppedComesBack) {
            self.refuse_dropped(&key)?;
        }
        self.snapshots.entry(key).or_insert(writes);
        Ok(())
    }

    fn make_volume(&mut self, fence: Fence, pool: &str, contents: &Contents) -> Result<(), Problem> {
        self.drafts.remove(&fence.vps);
        if let Some(volume) = self.volumes.get(&fence.vps) {
            let is_same = (volume.pool.as_str(), volume.epoch) == (pool, fence.epoch);
            return if is_same { Ok(()) } else { Err(problem(ProblemCode::Invalid)) };
        }
        let writes = match contents {
            Contents::Template(_) | Contents::Image(_) | Contents::Added(_) => Some(0),
            Contents::Point { of, point } => self.snapshots.get(&(pool.to_owned(), *of, *point)).copied(),
        };
        let writes = writes.ok_or_else(|| problem(ProblemCode::Missing))?;

        self.volumes.insert(fence.vps, Volume { pool: pool.to_owned(), epoch: fence.epoch, writes });
        Ok(())
    }

    pub(super) fn refuse_dropped(&self, key: &Key) -> Result<(), Problem> {
        if self.dropped.contains(key) { Err(problem(ProblemCode::Invalid)) } else { Ok(()) }
    }
}
