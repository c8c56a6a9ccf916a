//! Removes the locks that killed restic processes have left.
//!
//! restic tests a recent lock of its own host by sending SIGHUP to the lock's PID, which may belong
//! to another program by then. So `unlock` runs in a PID namespace, where every such lock looks
//! stale. It runs under this service's host name only while none of the service's restic processes
//! is running.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError, RwLock, RwLockReadGuard};
use std::time::{Duration, Instant};

use data_encoding::HEXLOWER;
use log_format::event::Problem;

use super::Repository;
use super::call::Call;
use super::failure::{Cause, Failure, TIMEOUT};
use crate::process::wait_for;
use crate::{files, records};

/// The pause before a repository that another restic has locked is tried again.
const RETRY_DELAY: Duration = Duration::from_secs(2);
/// The file with the host name that this service gives restic. The name is random, so no other host
/// shares it.
const NAME_FILE: &str = "host-name.json";
/// A host name that no lock has, so that only its age makes a lock stale.
const OTHER_NAME: &str = "palisade-unlock";

/// The repositories that are in use by requests, each with its lock for writers.
static OPEN_REPOSITORIES: Mutex<BTreeMap<String, Arc<RwLock<()>>>> = Mutex::new(BTreeMap::new());

/// This service's state for the locks of one repository.
pub(super) struct Locks {
    pub(super) host_name: String,
    /// Each call of restic that may take a repository lock holds this lock for reading.
    writers: Arc<RwLock<()>>,
}

impl Locks {
    pub(super) fn of(location: &str, home: &Path) -> Result<Self, Problem> {
        let mut open = records::held(&OPEN_REPOSITORIES);
        let file = home.join(NAME_FILE);
        open.retain(|_, writers| Arc::strong_count(writers) > 1);
        let host_name = match records::read(&file) {
            Ok(Some(name)) => name,
            Ok(None) | Err(_) => {
                let random: [u8; 16] = files::random_bytes()?;
                let name = format!("palisade-{:.12}", HEXLOWER.encode(&random));
                records::write(&file, &name).map(|()| name)?
            }
        };
        Ok(Self {
            host_name,
            writers: Arc::clone(open.entry(location.to_owned()).or_default()),
        })
    }

    pub(super) fn register_writer(&self) -> RwLockReadGuard<'_, ()> {
        self.writers.read().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Repository<'_> {
    pub(super) fn unlock(&self) -> Result<(), Failure> {
        let exclusive_guard = self.locks.writers.try_write();
        let unlocks_as = Some(if exclusive_guard.is_ok() {
            self.locks.host_name.as_str()
        } else {
            OTHER_NAME
        });
        self.run(
            &Call {
                unlocks_as,
                ..Call::writing(&["unlock", "--cleanup-cache"])
            },
            &mut |_| {},
        )
    }

    /// Runs restic, removing stale locks that block it and waiting for live ones.
    pub(super) fn run_when_unlocked(
        &self,
        call: &Call<'_>,
        read: &mut dyn FnMut(&[u8]),
    ) -> Result<(), Failure> {
        let began = Instant::now();
        loop {
            match self.run(call, read) {
                Err(Failure {
                    cause: Cause::Locked,
                    ..
                }) if began.elapsed() < TIMEOUT => {
                    self.unlock()?;
                    wait_for(RETRY_DELAY, || self.context.check_cancelled().is_err());
                }
                // This restic was killed during its retries, and its leftover lock would block the
                // other hosts.
                Err(failure)
                    if matches!(
                        failure.cause,
                        Cause::Refused | Cause::Damaged | Cause::BadParent
                    ) =>
                {
                    // A failure here is ignored: the first one says more.
                    let _ = self.unlock();
                    return Err(failure);
                }
                result => return result,
            }
        }
    }
}
