//! The handlers of the engine service's requests.

use std::fs;
use std::sync::Arc;
use std::time::Duration;

use engine_protocol::{
    EngineRequest, EngineResponse, EpochToken, Priority, RunConfig, Running, VERSION,
};
use log_format::event::{EngineKind, HostCapabilities, Mac, Problem, ProblemCode, Stop};
use log_format::ids::{RecoveryPointId, ServerId};
use log_format::time::Timestamp;

use super::images::Draft;
use super::locks::{LockKind, ServerLock};
use super::test_boot::{end_test_boot, is_test_boot};
use super::{
    ENGINES, Service, checks, clean_up, engine, find_guest, folder, health, hooks, limits,
    migration, runs,
};
use crate::context::CallContext;
use crate::engine::{Guest, ServerDir, VolumeSource};
use crate::images::catalogue;
use crate::network::filter::PortFiles;
use crate::network::guard::services_in_use;
use crate::network::{bridges, neighbours, resets};
use crate::problem::{IoContext, failed, invalid, missing, quoted};
use crate::process::{since_boot, wait_for};
use crate::qemu::virtualization;
use crate::stores::Pools;
use crate::{background, lxc, records};

impl Service {
    pub(super) fn execute_request(
        self: &Arc<Self>,
        mut request: EngineRequest,
        context: &CallContext,
    ) -> Result<EngineResponse, Problem> {
        checks::check_request(&request)?;
        if let EngineRequest::Wipe(epoch_token) = request {
            self.alone.check_wipe_allowed(epoch_token.server)?;
        } else if request == EngineRequest::Capabilities {
            self.alone.record_host_up();
        }
        self.rewrite_pool_name(&mut request);
        self.dispatch(request, context)
    }

    fn dispatch(
        self: &Arc<Self>,
        request: EngineRequest,
        context: &CallContext,
    ) -> Result<EngineResponse, Problem> {
        let done = |()| EngineResponse::Done;
        let capabilities = |()| EngineResponse::Capabilities(self.capabilities());
        let started = EngineResponse::Started;
        let called = EngineResponse::Called;
        let make_pool = |name: &str, kind, site: &_| self.pools.make(name, kind, site, context);
        match request {
            EngineRequest::Version => Ok(EngineResponse::Version(VERSION)),
            EngineRequest::Capabilities => Ok(capabilities(())),
            EngineRequest::Watch(orders) => {
                self.pass_fence_orders(orders).map(EngineResponse::Findings)
            }
            EngineRequest::Alone(request) => self.execute_alone_request(request),
            EngineRequest::Observe => Ok(EngineResponse::Running(self.running_states())),
            EngineRequest::Liveness => Ok(EngineResponse::Liveness(self.liveness())),
            EngineRequest::Audio(servers) => {
                Ok(EngineResponse::Audio(self.read_audio_counters(&servers)))
            }
            EngineRequest::CheckHealth(health_checks) => Ok(EngineResponse::HealthCheckResults(
                self.check_health(health_checks),
            )),
            EngineRequest::Wake(server, definition, connections) => self
                .reset_dead_connections(server, &definition, &connections)
                .map(done),
            EngineRequest::TollFraud(server, definition, orders) => {
                self.end_toll_calls(server, &definition, &orders).map(done)
            }
            EngineRequest::TestCall(server, nic, order) => {
                self.test_call(server, &nic, order).map(called)
            }
            EngineRequest::HideResets(wanted) => resets::hide(&wanted).map(done),
            EngineRequest::Probe(probe) => {
                neighbours::find_address_holders(&probe).map(EngineResponse::Neighbours)
            }
            EngineRequest::Space => Ok(EngineResponse::Space(self.pools.space())),
            EngineRequest::Capacity(gateways) => {
                self.capacity(&gateways).map(EngineResponse::Capacity)
            }
            EngineRequest::ChangePool(name, change) => {
                self.change_pool(&name, change, context).map(capabilities)
            }
            EngineRequest::Inspect(server) => {
                self.resource_usage(server).map(EngineResponse::Usage)
            }
            EngineRequest::Counters(servers) => {
                Ok(EngineResponse::Counters(self.counters(servers)))
            }
            EngineRequest::BusiestProcesses => self
                .busiest_processes()
                .map(EngineResponse::BusiestProcesses),
            EngineRequest::Points { server, pool } => self
                .recovery_point_ids(server, &pool)
                .map(EngineResponse::Points),
            EngineRequest::Measure {
                server,
                pool,
                point,
            } => self.measure_point(server, &pool, point, context),
            EngineRequest::MeasureVolume(server) => self.bytes_for_quota(server, context),
            EngineRequest::CheckRequirements(needs) => {
                self.check_requirements(&needs, context).map(done)
            }
            EngineRequest::MakePool { name, kind, site } => {
                make_pool(&name, kind, &site).map(capabilities)
            }
            EngineRequest::MakeVolume {
                epoch_token,
                pool,
                ref contents,
                password,
                ref setup,
            } => {
                let cache = &self.server_dirs.directory.join(folder::CACHE);
                let password = password.as_ref();
                let source = VolumeSource {
                    contents,
                    password,
                    setup,
                    reader: self.user,
                    cache,
                };
                let draft = || self.make_draft(epoch_token.server, &pool, &source, context);
                self.make_volume(epoch_token, &pool, &draft, &source, context)?;
                self.describe_new_volume(epoch_token.server, contents, context)
            }
            EngineRequest::ReplaceVolume {
                epoch_token,
                pool,
                point,
            } => self
                .replace_volume(epoch_token, &pool, point, context)
                .map(done),
            EngineRequest::AddImage {
                image,
                pool,
                source,
            } => self.add_image(image, &pool, &source, context),
            EngineRequest::Start(epoch_token, definition) => {
                self.start(epoch_token, &definition, context).map(started)
            }
            EngineRequest::Reconfigure(epoch_token, new) => {
                self.reconfigure(epoch_token, &new, context).map(started)
            }
            EngineRequest::TestBoot(epoch_token, definition) => {
                self.run_test_boot(epoch_token, definition, context)
            }
            EngineRequest::Stop(epoch_token, seconds) => {
                self.stop(epoch_token, Duration::from_secs(seconds.into()))
            }
            EngineRequest::SetMac(epoch_token, mac) => {
                self.set_mac(epoch_token, mac, context).map(started)
            }
            EngineRequest::Isolate(rules) => self
                .filters
                .apply_isolation(&rules)
                .map(EngineResponse::Filtered),
            EngineRequest::Visits(server) => {
                self.filters.visits(server).map(EngineResponse::Visits)
            }
            EngineRequest::Guard(guard) => self.guard.apply(guard).map(EngineResponse::Filtered),
            EngineRequest::ServicesInUse(guard) => {
                Ok(EngineResponse::ServicesInUse(services_in_use(&guard)))
            }
            EngineRequest::Route(wanted) => Ok(EngineResponse::Routed(
                self.router.set_routing(wanted)?.into(),
            )),
            EngineRequest::Wipe(epoch_token) => self.wipe(epoch_token, context).map(done),
            EngineRequest::Snapshot(epoch_token, point) => {
                self.snapshot(epoch_token, point, context).map(done)
            }
            EngineRequest::IsUnchanged(epoch_token, point, round) => {
                self.is_unchanged(epoch_token, point, round)
            }
            EngineRequest::DropSnapshot {
                server,
                pool,
                point,
            } => self.drop_point(server, &pool, point).map(done),
            EngineRequest::LeaseFrom(grant) => self.apply_lease_grant(&grant),
            EngineRequest::ShutDown => self.shut_down(),
            EngineRequest::Archive(request) => self.execute_archive_request(request, context),
            EngineRequest::Repository(access, request) => {
                self.execute_repository_request(&access, request, context)
            }
            EngineRequest::Migration(request) => self.execute_migration_request(request, context),
            EngineRequest::Shared(request) => self.execute_shared_request(request, context),
            EngineRequest::DropVolume(epoch_token, pool) => {
                self.drop_volume(epoch_token, &pool, context).map(done)
            }
        }
    }

    fn measure_point(
        &self,
        server: ServerId,
        pool: &str,
        point: RecoveryPointId,
        context: &CallContext,
    ) -> Result<EngineResponse, Problem> {
        let measure = || self.full_stream_bytes(server, pool, point, context);
        background::run(Priority::Background, measure).map(EngineResponse::Bytes)
    }

    fn bytes_for_quota(
        &self,
        server: ServerId,
        context: &CallContext,
    ) -> Result<EngineResponse, Problem> {
        self.measure_volume(server, context)
            .map(|size| EngineResponse::Bytes(size.for_quota))
    }

    pub(super) fn capabilities(&self) -> HostCapabilities {
        HostCapabilities {
            engines: ENGINES
                .iter()
                .map(|(kind, engine)| (*kind, engine.missing_prerequisite()))
                .collect(),
            stores: Pools::store_kinds(),
            virtualization: virtualization::for_capabilities(),
            templates: catalogue::templates(
                engine(EngineKind::Lxc).missing_prerequisite().as_ref(),
            ),
            pools: self.pools.describe_all(),
        }
    }

    /// Takes a server's lock for a request. The epoch is checked again after the wait, since a
    /// later one may have arrived meanwhile.
    pub(super) fn lock(
        &self,
        epoch_token: EpochToken,
        kind: LockKind,
        context: &CallContext,
    ) -> Result<ServerLock<'_>, Problem> {
        self.epochs.admit(epoch_token)?;
        let lock = self.locks.take(epoch_token.server, kind, context)?;
        self.epochs.admit(epoch_token).map(|_| lock)
    }

    /// Creates a server's volume from the result of `draft`, unless it was created in this epoch.
    pub(super) fn make_volume(
        &self,
        epoch_token: EpochToken,
        pool: &str,
        draft: &dyn Fn() -> Result<Draft, Problem>,
        source: &VolumeSource<'_>,
        context: &CallContext,
    ) -> Result<(), Problem> {
        let server = epoch_token.server;
        // An unknown pool is refused before the epoch is recorded.
        let store = self.pools.get(pool)?;
        let is_second_volume = source.setup.is_second_volume;
        let _lock = self.lock(epoch_token, LockKind::Volume, context)?;
        let existing = self.find_pool_and_volume(server)?;
        let folder_in_other_pool = if is_second_volume {
            None
        } else {
            existing.as_ref().map(|(_, (_, folder))| folder.clone())
        };
        if let Some(folder) = store.volume(server)?.or(folder_in_other_pool) {
            if self.epochs.admit(epoch_token)?.volume == Some((pool.to_owned(), epoch_token.epoch))
            {
                return Ok(());
            }
            return Err(invalid(format!(
                "{server} has a volume here already, of an earlier epoch or in another pool; \
                 remove {} if it is not needed",
                folder.display()
            )));
        }
        self.epochs
            .record_volumes(epoch_token, Some(pool), existing.map(|(pool, _)| pool))?;
        self.retry_after_eviction(pool, context, || {
            self.fill_and_finish_volume(epoch_token, pool, draft(), source, context)
        })
    }

    /// Makes a server's volume. After a failure no draft is left.
    fn fill_and_finish_volume(
        &self,
        epoch_token: EpochToken,
        pool: &str,
        draft: Result<Draft, Problem>,
        source: &VolumeSource<'_>,
        context: &CallContext,
    ) -> Result<(), Problem> {
        let server = epoch_token.server;
        let store = self.pools.get(pool)?;
        // If the draft failed because a finished volume exists, that volume must not be wiped
        // below.
        let may_wipe = draft.is_ok() || store.volume(server) == Ok(None);
        let result = draft.and_then(|draft| {
            engine(store.kind().engine()).fill(&draft.folder, source, context)?;
            context.check_cancelled()?;
            self.epochs.admit(epoch_token)?;
            if draft.is_from_image {
                store.finish_from_image(server)
            } else {
                store.finish(server)
            }
        });
        if result.is_err()
            && may_wipe
            && let Err(problem) = store.wipe(server)
        {
            tracing::warn!("vps" = %server, "cannot remove a draft: {problem}");
        }
        result.map(drop)
    }

    fn start(
        &self,
        epoch_token: EpochToken,
        definition: &RunConfig,
        context: &CallContext,
    ) -> Result<Running, Problem> {
        let _lock = self.lock(epoch_token, LockKind::Power, context)?;
        self.shutdown
            .check_not_begun()
            .and(self.leases.check_not_expired(epoch_token.server))?;
        let server_dir = self.server_dirs.of(epoch_token.server);
        migration::undo_handover(&server_dir, epoch_token)?;
        if is_test_boot(&server_dir) {
            end_test_boot(&server_dir)?;
        }
        self.attach_for_start(epoch_token, definition)?;
        let guest = match find_guest(&server_dir) {
            Some(guest) => {
                limits::warn_on_failure(&server_dir, self.change_limits(&server_dir, definition));
                self.repair(&server_dir, guest.as_ref(), definition)
                    .map(|()| guest)?
            }
            None => self.boot(epoch_token, definition)?,
        };
        self.refresh_port_deadlines(epoch_token.server);
        Ok(self.announce_and_get_state(&server_dir, guest.as_ref(), definition))
    }

    /// Gives a server's new ports the deadline from memory, which may be later than the one on
    /// disk.
    pub(super) fn refresh_port_deadlines(&self, server: ServerId) {
        if self.leases.has_deadline(server)
            && let Err(problem) = self.deadlines.sync_kernel()
        {
            tracing::warn!("vps" = %server, "cannot update the deadlines of the ports: {problem}");
        }
    }

    /// Applies changed settings to a running server. It never starts a server, since the host has
    /// not renewed the lease for a start.
    fn reconfigure(
        &self,
        epoch_token: EpochToken,
        definition: &RunConfig,
        context: &CallContext,
    ) -> Result<Running, Problem> {
        let _lock = self.lock(epoch_token, LockKind::Power, context)?;
        let server_dir = self.server_dirs.of(epoch_token.server);
        let guest = match find_guest(&server_dir) {
            Some(guest) if !is_test_boot(&server_dir) => guest,
            _ => return Err(missing(format!("{} does not run here", epoch_token.server))),
        };
        migration::undo_handover(&server_dir, epoch_token)?;
        let limits_result = self.change_limits(&server_dir, definition);
        self.repair(&server_dir, guest.as_ref(), definition)
            .and(limits_result)?;
        self.refresh_port_deadlines(epoch_token.server);
        Ok(self.announce_and_get_state(&server_dir, guest.as_ref(), definition))
    }

    pub(super) fn boot(
        &self,
        epoch_token: EpochToken,
        definition: &RunConfig,
    ) -> Result<Box<dyn Guest>, Problem> {
        let server_dir = self.server_dirs.of(epoch_token.server);
        let store = self.store_for(definition)?;
        // Record how the last run has ended, before the start removes its log.
        self.runs.record(&server_dir);
        // Check the bridges first: a host retries while one is missing, and a store call is costly.
        bridges::check_all(definition)?;
        let pool = quoted(&definition.pool);
        let no_volume = || {
            missing(format!(
                "{} has no volume in the pool {pool}",
                server_dir.server
            ))
        };
        let volume = store.volume(server_dir.server)?.ok_or_else(no_volume)?;
        // Record the volume again in case root has deleted the epoch's file: a wipe removes only a
        // recorded volume.
        self.epochs.record_use(epoch_token, &definition.pool)?;
        self.boot_with(epoch_token, definition, || {
            engine(definition.engine).start(&server_dir, definition, &volume)
        })
    }

    /// Prepares the host for a server, and calls `start`.
    pub(super) fn boot_with(
        &self,
        epoch_token: EpochToken,
        definition: &RunConfig,
        start: impl FnOnce() -> Result<Box<dyn Guest>, Problem>,
    ) -> Result<Box<dyn Guest>, Problem> {
        let server_dir = self.server_dirs.of(epoch_token.server);
        bridges::ensure_bridges(definition.addresses())?;
        // The router reports a failure to the host.
        let _ = self.router.reapply();
        self.nat.apply(definition)?;
        fs::create_dir_all(&server_dir.folder).failed_to("make the server's folder")?;
        self.shutdown.check_not_begun()?;
        self.deadlines.update_hook_file(&server_dir)?;
        self.floods.watch(&server_dir);
        self.record_limits(&server_dir, definition)?;
        health::record_bridges(&server_dir, None)?;
        let _starting_guard = self.filters.prepare(&server_dir, definition)?;
        let began = since_boot();
        records::remove(&server_dir.folder.join(lxc::log::FILE))
            .failed_to("remove the log of the last run")?;
        let started = start();
        if !is_test_boot(&server_dir) {
            self.runs.record_start(&server_dir, began);
        }
        let guest =
            started.map_err(|problem| PortFiles(&server_dir.folder).with_script_error(problem))?;
        limits::warn_on_failure(&server_dir, limits::apply(&server_dir));
        self.server_dirs.update_dhcp(&server_dir);
        if let Err(problem) = health::record_bridges(&server_dir, Some(definition)) {
            tracing::warn!("vps" = %epoch_token.server, "cannot watch a server's port: {problem}");
        }
        Ok(guest)
    }

    /// Stops a server. This cannot be cancelled, so that the kill always follows the stop signal.
    fn stop(&self, epoch_token: EpochToken, grace: Duration) -> Result<EngineResponse, Problem> {
        let server_dir = self.server_dirs.of(epoch_token.server);
        self.epochs.admit(epoch_token)?;
        // An earlier stop with a longer grace period may have signalled the server, and hold the
        // lock.
        let hastened_stop = match find_guest(&server_dir) {
            Some(guest) if self.runs.is_stopping(epoch_token.server) => {
                Some(guest.kill_after(grace, &|| wait_for(grace, || guest.has_ended()))?)
            }
            _ => None,
        };
        let _lock = self.lock(epoch_token, LockKind::Power, &CallContext::default())?;
        migration::undo_handover(&server_dir, epoch_token)?;
        if find_guest(&server_dir).is_none() {
            self.record_found_volume(epoch_token)?;
        }
        self.stop_locked(&server_dir, grace)
            .map(|stop| EngineResponse::Stopped(stop.or(hastened_stop)))
    }

    /// Stops a server whose power lock the caller holds; `None` if it was not running.
    pub(super) fn stop_locked(
        &self,
        server_dir: &ServerDir,
        grace: Duration,
    ) -> Result<Option<Stop>, Problem> {
        self.runs.expect_end(server_dir.server);
        runs::remove_record(server_dir);
        let stop = find_guest(server_dir)
            .map(|guest| self.stop_despite_full_ceph(server_dir, grace, || guest.stop(grace)));
        let stop = stop.transpose()?;
        self.runs.forget(server_dir);
        clean_up(server_dir);
        self.server_dirs.update_dhcp(server_dir);
        self.flush_image(server_dir.server);
        Ok(stop)
    }

    fn set_mac(
        &self,
        epoch_token: EpochToken,
        mac: Mac,
        context: &CallContext,
    ) -> Result<Running, Problem> {
        let _lock = self.lock(epoch_token, LockKind::Power, context)?;
        let server_dir = self.server_dirs.of(epoch_token.server);
        let guest = find_guest(&server_dir)
            .ok_or_else(|| missing(format!("{} does not run here", epoch_token.server)))?;
        self.filters.set_mac(&server_dir, guest.as_ref(), mac)?;
        self.announcer.enqueue(epoch_token.server);
        Ok(health::running_state(&server_dir, guest.as_ref()))
    }

    /// Whether a volume is unchanged since a snapshot. A server with a snapshot hook may have data
    /// in memory that only the hook writes to disk.
    fn is_unchanged(
        &self,
        epoch_token: EpochToken,
        point: RecoveryPointId,
        round: Timestamp,
    ) -> Result<EngineResponse, Problem> {
        self.epochs.admit(epoch_token)?;
        let found = self.find_volume(epoch_token.server)?;
        let (store, _) =
            found.ok_or_else(|| missing(format!("{} has no volume here", epoch_token.server)))?;
        let has_hook =
            hooks::container_with_hook(&self.server_dirs.of(epoch_token.server)).is_some();
        Ok(EngineResponse::Unchanged(
            !has_hook && store.is_unchanged(epoch_token.server, point, round)?,
        ))
    }

    /// Takes a snapshot of a server's volume. After a takeover, the host wipes a volume if this
    /// fails with `Missing`. So that code is returned only if a readable pool lacks the volume,
    /// never for a pool that is not mounted.
    fn snapshot(
        &self,
        epoch_token: EpochToken,
        point: RecoveryPointId,
        context: &CallContext,
    ) -> Result<(), Problem> {
        let _lock = self.lock(epoch_token, LockKind::Volume, context)?;
        let demote_missing = |problem: Problem| {
            if problem.code == ProblemCode::Missing {
                failed(problem)
            } else {
                problem
            }
        };
        if let Some((pool, _)) = self.epochs.admit(epoch_token)?.volume {
            self.free_bytes(&pool).map_err(demote_missing)?;
        }
        let found = self
            .find_volume(epoch_token.server)
            .map_err(demote_missing)?;
        let (store, _) =
            found.ok_or_else(|| missing(format!("{} has no volume here", epoch_token.server)))?;
        let server_dir = self.server_dirs.of(epoch_token.server);
        self.finish_interrupted_work(&server_dir);
        let take =
            || engine(store.kind().engine()).snapshot(&server_dir, store.as_ref(), point, context);
        self.with_snapshot_hook(&server_dir, context, take)
            .map_err(demote_missing)
    }

    fn announce_and_get_state(
        &self,
        server_dir: &ServerDir,
        guest: &dyn Guest,
        definition: &RunConfig,
    ) -> Running {
        if definition.nic.is_some() {
            self.announcer.begin(server_dir.server, guest);
        }
        health::running_state(server_dir, guest)
    }
}
