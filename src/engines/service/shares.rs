//! Keeps the quota of each container's volume at its share of the pool. The kernel enforces the
//! quotas, so they stay in force while the service is down.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::{Duration, Instant};

use engine_protocol::LimitUsage;
use log_format::event::{Problem, StoreKind};
use log_format::ids::ServerId;

use super::Service;
use crate::context::CallContext;
use crate::limits::Limits;
use crate::records::held;
use crate::stores::shares::{self, Claim, Quota};
use crate::stores::{VolumeStore, split_image_pool};

/// How soon a pool is measured again after a quota has changed, since a server is writing.
const BUSY_INTERVAL: Duration = Duration::from_millis(200);
/// How often a quiet pool of btrfs is measured, which reads a few files.
const QUIET_BTRFS_INTERVAL: Duration = Duration::from_secs(1);
/// How often a quiet pool of ZFS is measured. ZFS commits its writes at this rate.
const QUIET_ZFS_INTERVAL: Duration = Duration::from_secs(5);

/// For each pool that is open: the lock that is held while its quotas are changed.
#[derive(Default)]
pub(super) struct Shares(Mutex<BTreeMap<String, Arc<Mutex<Round>>>>);

/// The result of the last round in which a pool's free space was divided among its servers.
#[derive(Default)]
struct Round {
    next: Option<Instant>,
    /// Whether the round failed, so that a lasting failure is logged only once.
    has_failed: bool,
    /// The last result of [`shares::promised_bytes`].
    promised_bytes: u64,
}

impl Shares {
    fn of(&self, pool: &str) -> Arc<Mutex<Round>> {
        Arc::clone(held(&self.0).entry(pool.to_owned()).or_default())
    }
}

impl Service {
    /// Watches the local pools, or the images of shared ones, which may wait for Ceph.
    pub(super) fn watch_pools(&self, watches_images: bool) {
        loop {
            let pools = if watches_images {
                self.pools.open_image_pool_names()
            } else {
                self.pools.open_names()
            };
            held(&self.shares.0).retain(|pool, _| {
                split_image_pool(pool).is_some() != watches_images || pools.contains(pool)
            });
            for pool in pools {
                let next = held(&self.shares.of(&pool)).next;
                if next.is_none_or(|next| next <= Instant::now()) {
                    self.update_quotas(&pool);
                }
            }
            thread::sleep(BUSY_INTERVAL);
        }
    }

    /// Brings the quotas of a pool up to date. A failure is logged, and tried again later.
    pub(super) fn update_quotas(&self, pool: &str) {
        let Ok(store) = self.pools.get(pool) else {
            return;
        };
        let round = self.shares.of(pool);
        let mut round = held(&round);
        let changed = self.set_quotas(pool, store.as_ref(), &mut round.promised_bytes);
        if let (Err(problem), false) = (&changed, round.has_failed) {
            tracing::warn!(%pool, "the limits of the servers' disks are not up to date: {problem}");
        }
        let pause = match (&changed, store.kind()) {
            (Ok(true), _) => Duration::ZERO,
            (_, StoreKind::Zfs) => QUIET_ZFS_INTERVAL,
            (_, StoreKind::Btrfs | StoreKind::Qcow2 | StoreKind::Rbd) => QUIET_BTRFS_INTERVAL,
        };
        round.next = Some(Instant::now() + pause);
        round.has_failed = changed.is_err();
    }

    /// Sets the quotas of the servers that were started here, and returns whether any has changed.
    fn set_quotas(
        &self,
        pool: &str,
        store: &dyn VolumeStore,
        promised_bytes: &mut u64,
    ) -> Result<bool, Problem> {
        let server_dirs = split_image_pool(pool).map_or_else(
            || self.server_dirs.all(),
            |(_, server)| vec![self.server_dirs.of(server)],
        );
        let servers = Vec::from_iter(
            server_dirs
                .iter()
                .filter(|server_dir| server_dir.folder.exists())
                .map(|server_dir| server_dir.server),
        );
        let quotas = if servers.is_empty() {
            Vec::new()
        } else {
            store.quotas(&servers)?
        };
        if quotas.is_empty() {
            *promised_bytes = 0;
            return Ok(false);
        }
        let claim = |quota: Quota| Claim {
            quota,
            disk_bytes: self.disk_limit(quota.server),
        };
        let claims = Vec::from_iter(quotas.into_iter().map(claim));
        for Claim { quota, disk_bytes } in &claims {
            let limit = disk_bytes.iter().chain(&quota.limit_bytes).min();
            self.readings.set_disk_usage(
                quota.server,
                limit.map(|limit| LimitUsage {
                    used: quota.used_bytes,
                    limit: *limit,
                }),
            );
        }
        let capacity = store.capacity()?;
        *promised_bytes = shares::promised_bytes(capacity, &claims);
        let changes = shares::quota_changes(capacity, &claims);
        // One volume's failure must not leave the others without their quotas.
        let results: Vec<_> = changes
            .iter()
            .map(|(server, bytes)| store.set_quota(*server, *bytes))
            .collect();
        results
            .into_iter()
            .collect::<Result<(), _>>()
            .map(|()| !changes.is_empty())
    }

    /// The free bytes of a local pool that are promised to its servers, and that a spare copy must
    /// not use.
    pub(super) fn promised_bytes(&self, pool: &str) -> u64 {
        let Ok(store) = self.pools.get(pool) else {
            return 0;
        };
        if store.kind() != StoreKind::Qcow2 {
            return held(&self.shares.of(pool)).promised_bytes;
        }
        // A virtual machine needs no quota, since its disk has a fixed size.
        let claim = |server| {
            let size = store.size(server, &CallContext::default()).ok()?;
            let used_bytes = size.referenced_bytes?;
            let quota = Quota {
                server,
                used_bytes,
                unwritten_bytes: 0,
                limit_bytes: None,
                is_uneven: false,
            };
            Some(Claim {
                quota,
                disk_bytes: Some(size.provisioned_bytes),
            })
        };
        let claims = Vec::from_iter(
            self.server_dirs
                .all()
                .into_iter()
                .filter_map(|server_dir| claim(server_dir.server)),
        );
        store
            .capacity()
            .map_or(0, |capacity| shares::promised_bytes(capacity, &claims))
    }

    /// The limit that a server's definition gives its disk.
    pub(super) fn disk_limit(&self, server: ServerId) -> Option<u64> {
        Limits::read(&self.server_dirs.of(server))?.disk_bytes
    }

    /// How many more bytes a server's quota lets it write; `None` if no quota is known.
    pub(super) fn headroom(&self, server: ServerId, pool: &str) -> Option<u64> {
        self.pools
            .get(pool)
            .and_then(|store| store.quotas(&[server]))
            .ok()?
            .pop()?
            .headroom()
    }
}
