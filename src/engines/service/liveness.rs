//! The request `Liveness`, and the threads that keep its answer up to date.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::{Duration, Instant};

use engine_protocol::{Liveness, PauseReason, PoolFault, PoolFlaw, PoolLiveness, SnapshotTrouble};
use log_format::event::{ProblemCode, StoreKind};
use log_format::ids::ServerId;

use super::locks::LockKind;
use super::runs::LiveRun;
use super::{Service, find_guest, spawn_background};
use crate::lxc;
use crate::process::wait_for;
use crate::records::held;

/// How often containers are checked for a freeze, paused machines for free space, and pools for
/// faults.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// How often a pool of ZFS or Ceph is checked, since that starts a program.
const SLOW_CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// How often the disks of a pool are checked.
const DISK_CHECK_INTERVAL: Duration = Duration::from_secs(30);
/// How soon a server is checked again while it changes, or while a request holds its lock.
const RETRY_INTERVAL: Duration = Duration::from_millis(50);
/// How often the service searches for running servers that are missing from its table of runs.
const SEARCH_INTERVAL: Duration = Duration::from_secs(30);

/// The last check of each pool.
#[derive(Default)]
pub(super) struct PoolChecks(Mutex<BTreeMap<String, PoolCheck>>);

#[derive(Default)]
struct PoolCheck {
    fault: Option<PoolFault>,
    next_check_at: Option<Instant>,
    flaws: Option<Vec<PoolFlaw>>,
    next_disk_check_at: Option<Instant>,
    is_running: bool,
}

impl Service {
    pub(super) fn liveness(&self) -> Liveness {
        let mut servers = self.runs.liveness();
        let pools = self.pools.kinds();
        let runs = self.runs.live_runs();
        for liveness in &mut servers {
            liveness.gauges = runs
                .get(&liveness.server)
                .map(|run| self.gauges_of(liveness.server, run))
                .unwrap_or_default();
            liveness.memory_kills = liveness.run_millis.and_then(|run| {
                self.runs
                    .memory_kills(&self.server_dirs.of(liveness.server), run)
            });
            liveness.pause = liveness.pause.or((liveness.gauges.snapshot
                == Some(SnapshotTrouble::StillFrozen))
            .then_some(PauseReason::Other));
        }
        let checks = held(&self.pool_checks.0);
        let liveness = |(pool, _)| {
            let check = checks.get(&pool);
            PoolLiveness::new(
                pool,
                check.and_then(|pool_check| pool_check.fault),
                check.and_then(|check| check.flaws.clone()),
            )
        };
        Liveness {
            servers,
            pools: pools.into_iter().map(liveness).collect(),
        }
    }

    /// Finds the running servers and existing faults, so that the first answer includes them.
    pub(super) fn initialize_liveness(self: &Arc<Self>) {
        self.check_pools();
        self.record_unwatched_runs();
        wait_for(CHECK_INTERVAL, || {
            held(&self.pool_checks.0)
                .values()
                .all(|check| !check.is_running)
        });
    }

    pub(super) fn watch_runs(self: &Arc<Self>) {
        let mut next_check = Instant::now();
        let mut next_search = Instant::now() + SEARCH_INTERVAL;
        loop {
            for server in self.runs.servers_to_record() {
                self.record_run(server);
            }
            let now = Instant::now();
            if next_check <= now {
                let runs = self.runs.live_runs();
                for (server, run) in runs.iter() {
                    self.check_freeze(*server, run);
                }
                self.private_links.keep_only(&runs);
                self.check_traffic.keep_only(&runs);
                next_check = now + CHECK_INTERVAL;
            }
            if next_search <= now {
                self.record_unwatched_runs();
                next_search = now + SEARCH_INTERVAL;
            }
            let is_quiet = self.runs.servers_to_record().is_empty();
            self.runs.wait_for_ends(if is_quiet {
                next_check - now
            } else {
                RETRY_INTERVAL
            });
        }
    }

    fn record_run(&self, server: ServerId) {
        if let Some(_lock) = self.locks.try_take(server, LockKind::Power) {
            self.runs.record(&self.server_dirs.of(server));
        }
    }

    fn record_unwatched_runs(&self) {
        let live = self.runs.live_runs();
        let unwatched = self
            .server_dirs
            .all()
            .into_iter()
            .filter(|server_dir| !live.contains_key(&server_dir.server));
        for server_dir in unwatched {
            self.record_run(server_dir.server);
        }
    }

    fn check_freeze(&self, server: ServerId, run: &LiveRun) {
        let pause = || lxc::is_frozen(&run.freezer_files).then_some(PauseReason::Other);
        if run.freezer_files.is_empty() || pause() == run.pause {
            return;
        }
        // A snapshot holds this lock while it keeps the container frozen.
        let lock = self.locks.try_take(server, LockKind::Volume);
        self.runs
            .set_pause(server, run.id, lock.as_ref().and_then(|_| pause()));
    }

    pub(super) fn watch_pool_faults(self: &Arc<Self>) {
        loop {
            thread::sleep(CHECK_INTERVAL);
            self.check_pools();
        }
    }

    /// Starts the checks that are due. Each has a thread, since a pool's disk may hang.
    fn check_pools(self: &Arc<Self>) {
        let pools = self.pools.kinds();
        let now = Instant::now();
        let mut checks = held(&self.pool_checks.0);
        checks.retain(|name, _| pools.iter().any(|(pool, _)| pool == name));
        for (pool, kind) in pools {
            let check = checks.entry(pool.clone()).or_default();
            if !check.is_running && check.next_check_at.is_none_or(|next| next <= now) {
                check.next_check_at = matches!(kind, StoreKind::Zfs | StoreKind::Rbd)
                    .then(|| now + SLOW_CHECK_INTERVAL);
                let with_disks = check.next_disk_check_at.is_none_or(|next| next <= now);
                if with_disks {
                    check.next_disk_check_at = Some(now + DISK_CHECK_INTERVAL);
                }
                check.is_running =
                    spawn_background(self, move |service| service.check_pool(&pool, with_disks))
                        .is_ok();
            }
        }
    }

    /// Schedules an immediate check of a pool's disks, after work on them.
    pub(super) fn check_disks_soon(&self, pool: &str) {
        if let Some(check) = held(&self.pool_checks.0).get_mut(pool) {
            check.next_check_at = None;
            check.next_disk_check_at = None;
        }
    }

    fn check_pool(&self, pool: &str, with_disks: bool) {
        let fault = self.pools.fault(pool);
        if fault == Ok(None) {
            self.resume_machines(pool);
        }
        if with_disks && fault == Ok(Some(PoolFault::Gone)) {
            self.pools.mount_degraded(pool);
        }
        let disks = (with_disks && fault == Ok(None)).then(|| self.pools.examine(pool).unzip());
        let maintenance_work = disks
            .as_ref()
            .and_then(|(_, maintenance_work)| maintenance_work.flatten());
        if let Some(check) = held(&self.pool_checks.0).get_mut(pool) {
            check.flaws = disks.map_or(check.flaws.take(), |(flaws, _)| flaws);
            // If the check itself has failed, keep the previous result.
            check.fault = fault.unwrap_or(check.fault);
            check.is_running = false;
        }
        if let Some(maintenance_work) = maintenance_work
            && self.shutdown.check_not_begun().is_ok()
            && self.pools.do_maintenance(pool, maintenance_work)
        {
            self.check_disks_soon(pool);
        }
    }

    /// Resumes the machines that were paused because this pool was full, if it has free space
    /// again.
    fn resume_machines(&self, pool: &str) {
        let paused = self
            .runs
            .live_runs()
            .into_iter()
            .filter(|(_, run)| run.pause == Some(PauseReason::PoolFull));
        for (server, _) in
            paused.filter(|(server, _)| self.epochs.pool_of(*server).as_deref() == Some(pool))
        {
            let Some(_lock) = self.locks.try_take(server, LockKind::Power) else {
                continue;
            };
            let Some(guest) = find_guest(&self.server_dirs.of(server)) else {
                continue;
            };
            match self
                .require_lease(server)
                .and_then(|()| self.resume(guest.as_ref(), pool))
            {
                Ok(()) => {
                    tracing::info!("vps" = %server, "continued a machine whose pool has room again")
                }
                Err(problem) if problem.code == ProblemCode::NoSpace => {}
                Err(problem) => {
                    tracing::warn!("vps" = %server, "cannot continue a paused machine: {problem}")
                }
            }
        }
    }
}
