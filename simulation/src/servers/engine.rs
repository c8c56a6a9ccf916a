//! An engine service with its stores. It answers as the real one does; a volume's contents are the
//! number of writes to it.

mod alone;
mod ceph;
mod images;
mod store;
mod volumes;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use engine_protocol::fencing::agent::Agent;
use engine_protocol::fencing::{FencedServer, LeaseGate};
use engine_protocol::{
    ArchiveRequest, Contents, EngineRequest, EngineResponse, EpochToken, LeaseGrant,
    MigrationRequest, RunConfig, Running, SharedRequest, Startable,
};
use log_format::event::{
    EngineKind, HostCapabilities, Mac, Pool, Problem, ProblemCode, Stop, StoreKind, Template,
    Virtualization,
};
use log_format::ids::{Epoch, HostId, ServerId};

pub(super) use self::alone::HOST_WAIT;
use self::ceph::Client;
pub(super) use self::ceph::{Ceph, SHARED};
pub(super) use self::store::{SnapshotKey, Store};
use super::EngineDefect;
use super::flight::Flight;

/// The pool that every host has from the start.
pub(super) const POOL: &str = "main";
/// The pool of a host that has virtual machines.
const MACHINE_POOL: &str = "disks";
pub(super) const TEMPLATE: &str = "busybox";

#[derive(Clone, Default)]
pub(super) struct Engine {
    host: HostId,
    defect: Option<EngineDefect>,
    /// The time until which the service is down.
    down_until: Option<Duration>,
    /// The number of times that the service has ended.
    pub(super) process_id: u32,
    /// Requests whose answer no process awaits any more.
    pub(super) abandoned_requests: Vec<Flight>,
    pools: BTreeSet<String>,
    /// The highest epoch of each server, and whether it was wiped in it.
    epochs: BTreeMap<ServerId, (Epoch, bool)>,
    /// The end of each lease, and the grace period within which the service then stops the server;
    /// `None`: the kernel unplugs it instead.
    leases: BTreeMap<ServerId, (Duration, Option<Duration>)>,
    /// What the kernel knows of the servers that their gateway fences.
    pub(super) gates: BTreeMap<ServerId, (FencedServer, LeaseGate)>,
    pub(super) agent: Agent,
    /// The servers that may start without the cluster, and those that a user has started from a
    /// recovery point.
    pub(super) startable: Vec<Startable>,
    pub(super) borrowed: Vec<Startable>,
    /// Whether the machine has booted without contact to its host process, and since when it waits.
    pub(super) awaits_host: Option<Option<Duration>>,
    /// The sequence number of the newest lease grant since the boot.
    sequence: u64,
    /// A lease grant whose answer no process awaits any more, with its time of arrival.
    pub(super) late_grant: Option<(Duration, EngineRequest)>,
    /// Whether the kernel cannot unplug servers, so that the service has to stop them.
    pub(super) lacks_classifier: bool,
    /// Whether the service fails to stop servers.
    pub(super) refuses_stops: bool,
    /// Whether the service reports a start as failed, although the server runs.
    pub(super) misreports_starts: bool,
    pub(super) is_shutting_down: bool,
    pub(super) disk: Store,
    records: BTreeMap<ServerId, volumes::Record>,
    pub(super) images: BTreeMap<ServerId, images::Image>,
    /// The pool from which each guest runs, and what the guest believes its volume to hold.
    caches: BTreeMap<ServerId, (String, u64)>,
    pub(super) guests: BTreeMap<ServerId, Option<Mac>>,
    /// The settings with which each server was last started or reconfigured.
    pub(super) definitions: BTreeMap<ServerId, RunConfig>,
    /// Whether the simulation's owner writes into the volumes, so that the servers count no writes.
    pub(super) has_external_writer: bool,
    /// The archives that have arrived, each with its pool and its contents.
    pub(super) archives: BTreeMap<ServerId, (String, u64)>,
    pub(super) has_machines: bool,
    /// Whether the host is freshly installed, and has yet to adopt the pools on its disk.
    pub(super) is_unmounted: bool,
    /// The VMs that a live move has paused permanently, each with the epoch of that move.
    handed_over: BTreeMap<ServerId, Epoch>,
    /// The VMs that a live move has brought here, each with the epoch of that move.
    arrived: BTreeMap<ServerId, Epoch>,
}

pub(super) fn problem(code: ProblemCode) -> Problem {
    Problem::new(code, code.name())
}

impl Engine {
    pub(super) fn new(host: HostId, defect: Option<EngineDefect>) -> Self {
        Self {
            host,
            defect,
            pools: [POOL.to_owned()].into(),
            ..Self::default()
        }
    }

    pub(super) fn is_up(&self) -> bool {
        self.down_until.is_none()
    }

    pub(super) fn has_power(&self) -> bool {
        self.down_until != Some(Duration::MAX)
    }

    pub(super) fn kill(&mut self, until: Duration) {
        self.down_until = self.down_until.max(Some(until));
        self.process_id += 1;
        self.abandoned_requests.clear();
        self.late_grant = None;
    }

    pub(super) fn lose_power(&mut self) {
        self.kill(Duration::MAX);
        self.handed_over.clear();
        for image in self.images.values_mut() {
            image.mounted_in = None;
        }
        self.guests.clear();
        self.sequence = 0;
        self.is_shutting_down = false;
        self.gates = BTreeMap::new();
        self.agent = Agent::default();
        self.awaits_host = Some(None);
        for (end, _) in self.leases.values_mut() {
            *end = Duration::ZERO;
        }
    }

    pub(super) fn boot(&mut self) {
        self.down_until = self.down_until.filter(|until| *until != Duration::MAX);
    }

    /// Advances time, during which servers write. A server without a lease uses all of its grace
    /// period.
    pub(super) fn advance_time(&mut self, ceph: &mut Ceph, now: Duration) {
        self.down_until = self.down_until.filter(|until| now < *until);
        if self.is_up() && self.defect != Some(EngineDefect::NoWatchdog) {
            let is_due = |(end, grace): &(Duration, Option<Duration>)| {
                grace.is_some_and(|grace| *end + grace <= now)
            };
            self.guests
                .retain(|server, _| !self.leases.get(server).is_some_and(is_due));
        }
        if !self.has_external_writer {
            for server in Vec::from_iter(self.guests.keys().copied()) {
                self.write(ceph, server, |writes| writes + 1);
            }
        }
        if self.is_up() {
            self.drop_fenced_mounts(ceph);
            self.start_without_host(ceph, now);
        }
    }

    /// Whether a server runs, and the kernel passes its frames.
    pub(super) fn is_plugged_in(&self, server: ServerId, now: Duration) -> bool {
        let is_unplugged = match self.gates.get(&server) {
            Some((_, gate)) => !gate.is_open(now),
            None => matches!(self.leases.get(&server), Some((end, None)) if *end <= now),
        };
        self.guests.contains_key(&server)
            && (!is_unplugged || self.defect == Some(EngineDefect::NoWatchdog))
    }

    /// Stops all servers for the machine's shutdown. Returns whether the service did so.
    pub(super) fn shut_down(&mut self) -> bool {
        self.is_shutting_down = self.is_up();
        if self.is_shutting_down {
            self.guests.clear();
        }
        self.is_shutting_down
    }

    fn apply_lease_grant(
        &mut self,
        grant: &LeaseGrant,
        now: Duration,
    ) -> Result<EngineResponse, Problem> {
        if grant.sequence < self.sequence {
            return Err(problem(ProblemCode::Fenced));
        }
        self.sequence = grant.sequence;
        self.leases
            .retain(|server, _| !grant.released.contains(server));
        let end = Duration::from_millis(grant.until_millis);
        if self.lacks_classifier {
            for (server, grace_seconds) in &grant.renewed {
                self.leases.insert(
                    *server,
                    (end, Some(Duration::from_secs((*grace_seconds).into()))),
                );
            }
            for server in &grant.revoked {
                let (end, _) = self
                    .leases
                    .entry(*server)
                    .or_insert((now, Some(Duration::ZERO)));
                *end = now.min(*end);
            }
            return Ok(EngineResponse::Leased { unplugs: false });
        }
        self.leases.extend(
            grant
                .renewed
                .iter()
                .map(|(server, _)| (*server, (end, None))),
        );
        self.leases.extend(
            grant
                .revoked
                .iter()
                .map(|server| (*server, (Duration::ZERO, None))),
        );
        let mentioned_servers = grant
            .renewed
            .iter()
            .map(|(server, _)| server)
            .chain(&grant.released)
            .chain(&grant.revoked);
        let old_gates = BTreeMap::from_iter(
            mentioned_servers.filter_map(|server| self.gates.remove_entry(server)),
        );
        for fenced_server in grant
            .fenced
            .iter()
            .filter(|server| !grant.revoked.contains(&server.server))
        {
            let mut gate = old_gates
                .get(&fenced_server.server)
                .map(|entry| entry.1)
                .unwrap_or_default();
            gate.epoch = gate.epoch.max(fenced_server.epoch);
            gate.renewed_at = gate.renewed_at.max(fenced_server.confirmed_at);
            self.gates
                .insert(fenced_server.server, (fenced_server.clone(), gate));
        }
        Ok(EngineResponse::Leased { unplugs: true })
    }

    pub(super) fn running(&self) -> Option<Vec<Running>> {
        let running = self.guests.iter().map(|(server, mac)| Running {
            server: *server,
            mac: *mac,
            is_impaired: false,
        });
        let paused = self.handed_over.keys().map(|server| Running {
            server: *server,
            mac: None,
            is_impaired: true,
        });
        self.is_up().then(|| running.chain(paused).collect())
    }

    pub(super) fn capabilities(&self) -> Option<HostCapabilities> {
        let engine = EngineKind::Lxc;
        let kind = StoreKind::Btrfs;
        let pool = |name: &String| Pool {
            name: name.clone(),
            kind: if name == SHARED { StoreKind::Rbd } else { kind },
            location: String::new(),
            missing_prerequisite: None,
        };
        let disks = Pool {
            kind: StoreKind::Qcow2,
            ..pool(&MACHINE_POOL.to_owned())
        };
        self.is_up().then(|| HostCapabilities {
            engines: vec![(engine, None)],
            stores: vec![(kind, None)],
            virtualization: Virtualization::CpuFlagMissing,
            templates: vec![Template {
                name: TEMPLATE.to_owned(),
                engine,
                about: String::new(),
                missing_prerequisite: None,
            }],
            pools: if self.is_unmounted {
                Vec::new()
            } else {
                self.pools
                    .iter()
                    .map(pool)
                    .chain(self.has_machines.then_some(disks))
                    .collect()
            },
        })
    }

    /// Refuses an epoch that is older than the server's highest one, and records a newer one.
    pub(super) fn admit_epoch(&mut self, epoch_token: EpochToken) -> Result<(), Problem> {
        self.check_epoch_token(epoch_token, false)
    }

    /// Checks a stream's epoch. Snapshots outlive their volume, so the epoch of a wipe is accepted.
    pub(super) fn admit_stream(&mut self, epoch_token: EpochToken) -> Result<(), Problem> {
        if self.epochs.get(&epoch_token.server) == Some(&(epoch_token.epoch, true)) {
            Ok(())
        } else {
            self.admit_epoch(epoch_token)
        }
    }

    fn check_epoch_token(
        &mut self,
        EpochToken { server, epoch }: EpochToken,
        is_wipe: bool,
    ) -> Result<(), Problem> {
        let highest = self.epochs.entry(server).or_default();
        if (epoch, is_wipe) < *highest && self.defect != Some(EngineDefect::NoEpochCheck) {
            return Err(problem(ProblemCode::Fenced));
        }
        *highest = (epoch, is_wipe);
        Ok(())
    }

    /// Does the part of a request whose effect stays if the request is cut off.
    pub(super) fn begin_request(
        &mut self,
        ceph: &mut Ceph,
        order: &EngineRequest,
    ) -> Result<(), Problem> {
        match order {
            EngineRequest::MakeVolume {
                epoch_token,
                pool,
                setup,
                ..
            } => self
                .draft_volume(ceph, *epoch_token, pool, setup.is_second_volume)
                .map(drop),
            EngineRequest::ReplaceVolume {
                epoch_token,
                pool,
                point,
            } => self.remove_replaced_volume(ceph, *epoch_token, pool, *point),
            EngineRequest::Wipe(epoch_token)
                if self
                    .borrowed
                    .iter()
                    .any(|startable| startable.epoch_token.server == epoch_token.server) =>
            {
                Err(problem(ProblemCode::Invalid))
            }
            EngineRequest::Wipe(epoch_token)
            | EngineRequest::Shared(SharedRequest::Detach(epoch_token, _)) => {
                self.check_epoch_token(*epoch_token, true)?;
                self.guests.remove(&epoch_token.server);
                self.handed_over.remove(&epoch_token.server);
                self.arrived.remove(&epoch_token.server);
                Ok(())
            }
            EngineRequest::Start(epoch_token, _) | EngineRequest::Stop(epoch_token, _) => {
                self.admit_epoch(*epoch_token)?;
                self.handed_over.retain(|server, epoch| {
                    *server != epoch_token.server || epoch_token.epoch <= *epoch
                });
                if self.handed_over.contains_key(&epoch_token.server) {
                    Err(problem(ProblemCode::EngineFailed))
                } else {
                    Ok(())
                }
            }
            EngineRequest::Shared(SharedRequest::Attach(wanted)) => {
                self.admit_epoch(wanted.epoch_token)
            }
            EngineRequest::Reconfigure(epoch_token, _)
            | EngineRequest::Shared(SharedRequest::Fence(epoch_token, _))
            | EngineRequest::TestBoot(epoch_token, _)
            | EngineRequest::Migration(MigrationRequest::Conclude(epoch_token))
            | EngineRequest::SetMac(epoch_token, _)
            | EngineRequest::IsUnchanged(epoch_token, ..)
            | EngineRequest::Snapshot(epoch_token, _) => self.admit_epoch(*epoch_token),
            EngineRequest::Version
            | EngineRequest::Capabilities
            | EngineRequest::Observe
            | EngineRequest::Audio(_)
            | EngineRequest::Liveness
            | EngineRequest::CheckHealth(_)
            | EngineRequest::Wake(..)
            | EngineRequest::TollFraud(..)
            | EngineRequest::HideResets(_)
            | EngineRequest::Probe(_)
            | EngineRequest::Space
            | EngineRequest::Inspect(_)
            | EngineRequest::Counters(_)
            | EngineRequest::BusiestProcesses
            | EngineRequest::Points { .. }
            | EngineRequest::Measure { .. }
            | EngineRequest::MeasureVolume(_)
            | EngineRequest::CheckRequirements(_)
            | EngineRequest::MakePool { .. }
            | EngineRequest::ChangePool(..)
            | EngineRequest::Capacity(_)
            | EngineRequest::Isolate(_)
            | EngineRequest::Visits(_)
            | EngineRequest::TestCall(..)
            | EngineRequest::Guard(_)
            | EngineRequest::ServicesInUse(_)
            | EngineRequest::Route(_)
            | EngineRequest::Watch(_)
            | EngineRequest::Alone(_)
            | EngineRequest::AddImage { .. }
            | EngineRequest::DropSnapshot { .. }
            | EngineRequest::DropVolume(..)
            | EngineRequest::Shared(
                SharedRequest::MakePool(..) | SharedRequest::Examine(_) | SharedRequest::Inherit(_),
            )
            | EngineRequest::LeaseFrom(_)
            | EngineRequest::ShutDown
            | EngineRequest::Archive(_)
            | EngineRequest::Repository(..)
            | EngineRequest::Migration(MigrationRequest::Check(..)) => Ok(()),
        }
    }

    /// Carries a request out. A later epoch may have come since its beginning.
    pub(super) fn finish_request(
        &mut self,
        ceph: &mut Ceph,
        order: &EngineRequest,
        now: Duration,
    ) -> Result<EngineResponse, Problem> {
        self.begin_request(ceph, order)?;
        let missing = || problem(ProblemCode::Missing);
        let started = |server: &ServerId, mac| {
            Ok(EngineResponse::Started(Running {
                server: *server,
                mac,
                is_impaired: false,
            }))
        };
        match order {
            EngineRequest::AddImage { .. } => return Ok(EngineResponse::Bytes(1)),
            EngineRequest::ChangePool(..) => {}
            EngineRequest::Archive(ArchiveRequest::AwaitImport(epoch_token)) => {
                let (pool, writes) = self
                    .archives
                    .get(&epoch_token.server)
                    .cloned()
                    .ok_or_else(missing)?;
                self.fill_volume(ceph, *epoch_token, &pool, writes)?;
            }
            EngineRequest::Version
            | EngineRequest::Capabilities
            | EngineRequest::Observe
            | EngineRequest::Audio(_)
            | EngineRequest::Liveness
            | EngineRequest::CheckHealth(_)
            | EngineRequest::Wake(..)
            | EngineRequest::TollFraud(..)
            | EngineRequest::HideResets(_)
            | EngineRequest::Probe(_)
            | EngineRequest::Space
            | EngineRequest::Inspect(_)
            | EngineRequest::Counters(_)
            | EngineRequest::BusiestProcesses
            | EngineRequest::Points { .. }
            | EngineRequest::Capacity(_)
            | EngineRequest::Isolate(_)
            | EngineRequest::Visits(_)
            | EngineRequest::TestCall(..)
            | EngineRequest::Guard(_)
            | EngineRequest::ServicesInUse(_)
            | EngineRequest::Route(_)
            | EngineRequest::Watch(_)
            | EngineRequest::Alone(_)
            | EngineRequest::ShutDown
            | EngineRequest::Archive(_)
            | EngineRequest::Repository(..)
            | EngineRequest::Migration(MigrationRequest::Check(..))
            | EngineRequest::Measure { .. }
            | EngineRequest::MeasureVolume(_) => return Err(problem(ProblemCode::Invalid)),
            EngineRequest::Migration(MigrationRequest::Conclude(epoch_token)) => {
                let is_of_this_move =
                    |epoch: &&Epoch| [**epoch, epoch.next()].contains(&epoch_token.epoch);
                return Ok(EngineResponse::Arrived(
                    self.arrived
                        .get(&epoch_token.server)
                        .filter(is_of_this_move)
                        .map(|_| 1),
                ));
            }
            EngineRequest::LeaseFrom(grant) => return self.apply_lease_grant(grant, now),
            EngineRequest::Stop(..) if self.refuses_stops => {
                return Err(problem(ProblemCode::EngineFailed));
            }
            EngineRequest::CheckRequirements(needs) => {
                let pool = &needs.definition.pool;
                if let Some(point) = needs.point {
                    self.open_store(ceph, pool, needs.server)?.snapshot(
                        pool,
                        needs.server,
                        point,
                    )?;
                } else if pool == SHARED {
                    ceph.check_reachable(self.host)?;
                }
                self.check_vacant(ceph, needs.server, pool)?;
            }
            EngineRequest::Shared(request) => {
                let answer = self.finish_shared(ceph, request)?;
                if let SharedRequest::Detach(epoch_token, _) = request {
                    self.forget_ended_lease(epoch_token.server, now);
                }
                return Ok(answer);
            }
            EngineRequest::DropVolume(epoch_token, pool) => {
                self.drop_volume(ceph, *epoch_token, pool)?
            }
            EngineRequest::MakePool { name, .. } => _ = self.pools.insert(name.clone()),
            EngineRequest::MakeVolume {
                epoch_token,
                pool,
                contents,
                ..
            } => {
                self.make_volume(ceph, *epoch_token, pool, contents)?;
            }
            EngineRequest::ReplaceVolume {
                epoch_token,
                pool,
                point,
            } => {
                self.make_volume(
                    ceph,
                    *epoch_token,
                    pool,
                    &Contents::Point {
                        of: epoch_token.server,
                        point: *point,
                    },
                )?;
            }
            EngineRequest::Start(epoch_token @ EpochToken { server, .. }, definition) => {
                if self.is_shutting_down
                    || self.leases.get(server).is_some_and(|(end, _)| *end <= now)
                {
                    return Err(problem(ProblemCode::Fenced));
                }
                let pool = &definition.pool;
                if pool == SHARED {
                    self.attach(ceph, *epoch_token, false)?;
                }
                let volume = self
                    .open_store(ceph, pool, *server)?
                    .volume(*server, pool)
                    .ok_or_else(missing)?;
                let mac = definition.nic.as_ref().map(|nic| nic.mac);
                if !self.guests.contains_key(server) {
                    self.definitions.insert(*server, definition.clone());
                    self.record_use(*epoch_token, pool);
                    self.caches.insert(*server, (pool.clone(), volume.writes));
                }
                let mac = *self.guests.entry(*server).or_insert(mac);
                if self.misreports_starts {
                    return Err(problem(ProblemCode::EngineFailed));
                }
                return started(server, mac);
            }
            EngineRequest::Reconfigure(EpochToken { server, .. }, new) => {
                // A machine keeps its NICs until its next start.
                self.definitions
                    .entry(*server)
                    .and_modify(|config| match config.engine {
                        EngineKind::Lxc => *config = new.clone(),
                        EngineKind::Qemu => config.options.clone_from(&new.options),
                    });
                return started(server, *self.guests.get(server).ok_or_else(missing)?);
            }
            EngineRequest::TestBoot(epoch_token, _) => {
                self.find_volume(ceph, epoch_token.server)?
                    .ok_or_else(missing)?;
                return Ok(EngineResponse::TestBooted { answers_sip: true });
            }
            EngineRequest::Stop(epoch_token, grace_seconds) => {
                self.record_found_volume(*epoch_token);
                let stop = Stop {
                    is_graceful: true,
                    grace_seconds: *grace_seconds,
                    took_millis: 1,
                };
                return Ok(EngineResponse::Stopped(
                    self.guests.remove(&epoch_token.server).map(|_| stop),
                ));
            }
            EngineRequest::SetMac(EpochToken { server, .. }, mac) => {
                *self.guests.get_mut(server).ok_or_else(missing)? = Some(*mac);
                return started(server, Some(*mac));
            }
            EngineRequest::Wipe(EpochToken { server, .. }) => {
                self.wipe(ceph, *server)?;
                self.forget_ended_lease(*server, now);
            }
            EngineRequest::Snapshot(EpochToken { server, .. }, point) => {
                self.snapshot(ceph, *server, *point)?;
            }
            EngineRequest::IsUnchanged(EpochToken { server, .. }, point, _) => {
                let (pool, writes) = self.find_volume(ceph, *server)?.ok_or_else(missing)?;
                let snapshot_writes = self
                    .peek_store(ceph, &pool)
                    .snapshot(&pool, *server, *point);
                return Ok(EngineResponse::Unchanged(snapshot_writes == Ok(writes)));
            }
            EngineRequest::DropSnapshot {
                server,
                pool,
                point,
            } => self.drop_snapshot(ceph, (pool.clone(), *server, *point))?,
        }
        Ok(EngineResponse::Done)
    }

    fn forget_ended_lease(&mut self, server: ServerId, now: Duration) {
        self.leases
            .retain(|leased, (end, _)| *leased != server || now < *end);
        self.gates
            .retain(|fenced, _| self.leases.contains_key(fenced));
    }

    /// Pauses a machine for its target. Returns its writes.
    pub(super) fn hand_over(
        &mut self,
        ceph: &mut Ceph,
        epoch_token: EpochToken,
    ) -> Result<u64, Problem> {
        self.admit_epoch(epoch_token)?;
        let (_, writes) = self
            .find_volume(ceph, epoch_token.server)?
            .ok_or_else(|| problem(ProblemCode::Missing))?;
        self.guests
            .remove(&epoch_token.server)
            .ok_or_else(|| problem(ProblemCode::Invalid))?;
        self.handed_over
            .insert(epoch_token.server, epoch_token.epoch);
        Ok(writes)
    }

    /// Runs a machine that its source has handed over. Its lease may have ended on the way.
    pub(super) fn receive_live_move(
        &mut self,
        ceph: &mut Ceph,
        epoch_token: EpochToken,
        definition: &RunConfig,
        writes: u64,
    ) -> Result<(), Problem> {
        self.admit_epoch(epoch_token)?;
        if definition.pool == SHARED {
            ceph.check_not_fenced(self.host, epoch_token)?;
            ceph.clients
                .insert((epoch_token.server, self.host, Client::Arrival));
        } else {
            self.fill_volume(ceph, epoch_token, &definition.pool, writes)?;
        }
        self.caches
            .insert(epoch_token.server, (definition.pool.clone(), writes));
        self.guests.insert(
            epoch_token.server,
            definition.nic.as_ref().map(|nic| nic.mac),
        );
        self.arrived.insert(epoch_token.server, epoch_token.epoch);
        self.definitions
            .insert(epoch_token.server, definition.clone());
        Ok(())
    }
}
