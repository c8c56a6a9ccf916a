//! Leases: how long a server may run without a renewal from the cluster. They keep a host that is
//! cut off from running a server that another host has taken over.
//!
//! The list of leased servers changes seldom and is synced to disk, so that no crash lets one run
//! without a lease. The expiry times change every few seconds and are not synced: they are times of
//! the boot clock, and after a reboot every lease counts as expired.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::time::Duration;

use log_format::event::{Problem, ProblemCode};
use log_format::ids::VpsId;
use serde::{Deserialize, Serialize};

use crate::problem::{IoContext, invalid};
use crate::process::since_boot;
use crate::records::{self, held};

/// The most leases that the service keeps: many times the servers of a full host.
const MAX_LEASES: usize = 8_192;
const GRACE_PERIODS_FILE: &str = "leased.json";
const EXPIRY_TIMES_FILE: &str = "lease-ends.json";

pub(super) struct Leases {
    directory: PathBuf,
    boot: String,
    /// The leases in force. The lock is never held during a write, since a busy disk would then
    /// keep the watchdog from stopping a server in time.
    current: Mutex<BTreeMap<VpsId, Lease>>,
    /// The grace periods as they are on disk, so that their file is synced only when they change.
    saved: Mutex<Vec<(VpsId, Duration)>>,
}

#[derive(Clone, Copy)]
struct Lease {
    end: Duration,
    grace: Duration,
}

#[derive(Serialize, Deserialize)]
struct ExpiryTimes {
    boot: String,
    ends: Vec<(VpsId, Duration)>,
}

impl Leases {
    pub(super) fn open(directory: &Path) -> Result<Self, Problem> {
        let boot = fs::read_to_string("/proc/sys/kernel/random/boot_id").doing("read the boot's id")?;
        let saved: Vec<(VpsId, Duration)> =
            records::read(&directory.join(GRACE_PERIODS_FILE))?.unwrap_or_default();
        let ends = records::read::<ExpiryTimes>(&directory.join(EXPIRY_TIMES_FILE))
            .ok()
            .flatten()
            .filter(|ends| ends.boot == boot);
        let ends: BTreeMap<_, _> = ends.into_iter().flat_map(|ends| ends.ends).collect();
        let lease = |&(vps, grace)| (vps, Lease { end: ends.get(&vps).copied().unwrap_or_default(), grace });
        let current = Mutex::new(saved.iter().map(lease).collect());
        Ok(Self { directory: directory.to_owned(), boot, current, saved: Mutex::new(saved) })
    }

    pub(super) fn renew(
        &self,
        length: Duration,
        renewed: &[(VpsId, u32)],
        released: &[VpsId],
    ) -> Result<(), Problem> {
        let end = since_boot() + length;
        let mut current = held(&self.current);
        released.iter().for_each(|vps| _ = current.remove(vps));
        if current.len() + renewed.iter().filter(|(vps, _)| !current.contains_key(vps)).count() > MAX_LEASES {
            return Err(invalid(format!("a host keeps at most {MAX_LEASES} leases")));
        }
        let lease =
            |&(vps, seconds): &(VpsId, u32)| (vps, Lease { end, grace: Duration::from_secs(seconds.into()) });
        current.extend(renewed.iter().map(lease));
        drop(current);
        self.save()
    }

    /// Forgets the lease of a wiped server if it has expired. A valid one is kept: it may be for
    /// the server's next epoch here, which would otherwise run without a lease.
    pub(super) fn forget_if_expired(&self, vps: VpsId) -> Result<(), Problem> {
        held(&self.current).retain(|leased, lease| *leased != vps || lease.end > since_boot());
        self.save()
    }

    fn save(&self) -> Result<(), Problem> {
        let mut saved = held(&self.saved);
        let current = held(&self.current).clone();
        let ends = current.iter().map(|(vps, lease)| (*vps, lease.end)).collect();
        records::replace_without_sync(
            &self.directory.join(EXPIRY_TIMES_FILE),
            &ExpiryTimes { boot: self.boot.clone(), ends },
        )?;
        let graces: Vec<_> = current.iter().map(|(vps, lease)| (*vps, lease.grace)).collect();
        if graces != *saved {
            records::write(&self.directory.join(GRACE_PERIODS_FILE), &graces)?;
            *saved = graces;
        }
        Ok(())
    }

    pub(super) fn allow_start(&self, vps: VpsId) -> Result<(), Problem> {
        if held(&self.current).get(&vps).is_some_and(|lease| lease.end <= since_boot()) {
            let detail = format!("the lease of {vps} has run out; another host may run it now");
            return Err(Problem::new(ProblemCode::Fenced, detail));
        }
        Ok(())
    }

    /// The expired leases, each with what is left of its grace period. That period counts from the
    /// expiry, so that a late stop does not overlap the start on another host.
    pub(super) fn expired(&self) -> Vec<(VpsId, Duration)> {
        let now = since_boot();
        let current = held(&self.current);
        let expired = current.iter().filter(|(_, lease)| lease.end <= now);
        expired.map(|(vps, lease)| (*vps, (lease.end + lease.grace).saturating_sub(now))).collect()
    }

    pub(super) fn grace(&self, vps: VpsId) -> Option<Duration> {
        held(&self.current).get(&vps).map(|lease| lease.grace)
    }

    pub(super) fn all(&self) -> Vec<VpsId> {
        held(&self.current).keys().copied().collect()
    }
}
