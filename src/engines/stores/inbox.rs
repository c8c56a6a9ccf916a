//! The state of a pool's incoming snapshots: the bytes that have arrived, and which snapshots were
//! dropped and must be refused. A *spool* is the file that holds the received part of a stream.

use std::collections::VecDeque;
use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use log_format::event::{Problem, ProblemCode};
use log_format::ids::{RecoveryPointId, ServerId};

use super::Content;
use super::PointKey;
use super::locks::{Guard, Locks};
use crate::context::CallContext;
use crate::files;
use crate::records::held;

/// How many dropped snapshots a pool remembers, in order to refuse a late transfer of one. That is
/// ample, since a transfer is at most minutes late.
const MAX_DROPPED_SNAPSHOTS: usize = 4_096;
/// How many snapshots a pool remembers whose incremental stream it has refused.
const MAX_REFUSED_SNAPSHOTS: usize = 256;
/// How long the bytes of an interrupted transfer are kept for the next attempt.
const SPOOL_LIFETIME: Duration = Duration::from_secs(7 * 86_400);

/// The name of a snapshot's file or folder.
pub(super) fn name_of(key: PointKey) -> String {
    let (server, point) = key;
    format!("{server}-{point}")
}

/// Parses the name of a snapshot's file or folder; the reverse of [`name_of`].
pub(super) fn key_of(name: &str) -> Option<PointKey> {
    let (server, point) = name.split_once('-')?;
    ServerId::parse(server).zip(RecoveryPointId::parse(point))
}

/// A pool's state of incoming snapshots: partly received streams, locks, and refused snapshots.
pub struct Inbox {
    spools: PathBuf,
    /// The file with the hashes of the last dropped snapshots. It is outside the pool, which may be
    /// full.
    dropped: Mutex<PathBuf>,
    refused: Mutex<VecDeque<PointKey>>,
    locks: Locks<PointKey>,
}

impl Inbox {
    pub(super) fn open(home: &Path, records: &Path) -> Result<Self, Problem> {
        let spools = home.join("spools");
        files::make_folder(&spools)?;
        Ok(Self {
            spools,
            dropped: Mutex::new(records.join("dropped")),
            refused: Mutex::default(),
            locks: Locks::new(),
        })
    }

    /// Takes the lock for receiving a snapshot. An earlier attempt, whose sender has given up, is
    /// cancelled. A dropped snapshot is refused, unless it returns for a rollback. It then stays on
    /// the list of dropped ones, so that a late ordinary transfer is still refused.
    pub(crate) fn lock_for_receiving(
        &self,
        server: ServerId,
        point: RecoveryPointId,
        is_for_rollback: bool,
        context: &CallContext,
    ) -> Result<Guard<'_, PointKey>, Problem> {
        let guard = self
            .locks
            .cancel_holder_and_acquire((server, point), context)?;
        if is_for_rollback {
            Ok(guard)
        } else {
            self.refuse_dropped(server, point).map(|()| guard)
        }
    }

    /// Takes the lock for making a snapshot. A dropped one is refused, so that a late request
    /// cannot bring it back.
    pub(super) fn lock_for_snapshot(
        &self,
        server: ServerId,
        point: RecoveryPointId,
        context: &CallContext,
    ) -> Result<Guard<'_, PointKey>, Problem> {
        let guard = self.locks.acquire((server, point), context)?;
        self.refuse_dropped(server, point).map(|()| guard)
    }

    fn refuse_dropped(&self, server: ServerId, point: RecoveryPointId) -> Result<(), Problem> {
        let dropped =
            files::read_or_empty(&self.dropped.lock().unwrap_or_else(PoisonError::into_inner))?;
        if dropped.as_chunks().0.contains(&key_hash((server, point))) {
            let detail = format!(
                "recovery point {point} was removed from this pool, and is not taken again"
            );
            return Err(Problem::new(ProblemCode::Invalid, detail));
        }
        Ok(())
    }

    /// Notes that the store has refused an incremental stream of a snapshot.
    pub(crate) fn record_refusal(&self, server: ServerId, point: RecoveryPointId) {
        let mut refused = held(&self.refused);
        refused.push_front((server, point));
        refused.truncate(MAX_REFUSED_SNAPSHOTS);
    }

    /// Whether an incremental stream of this snapshot was refused, so that a full one is needed.
    pub(crate) fn needs_full_stream(&self, server: ServerId, point: RecoveryPointId) -> bool {
        held(&self.refused).contains(&(server, point))
    }

    /// The file with the bytes that have arrived of a snapshot.
    pub(crate) fn spool_path(&self, server: ServerId, point: RecoveryPointId) -> PathBuf {
        self.spools.join(name_of((server, point)))
    }

    /// Refuses a snapshot from now on, ends its transfer and removes its spool.
    pub(super) fn mark_dropped(
        &self,
        server: ServerId,
        point: RecoveryPointId,
    ) -> Result<(), Problem> {
        self.record_dropped(key_hash((server, point)))?;
        let _guard = self
            .locks
            .cancel_holder_and_acquire((server, point), &CallContext::default())?;
        files::remove(&self.spool_path(server, point))
    }

    pub(super) const fn locks(&self) -> &Locks<PointKey> {
        &self.locks
    }

    /// Removes the spools that no attempt has touched for [`SPOOL_LIFETIME`].
    pub(super) fn sweep(&self) -> Result<(), Problem> {
        for name in files::list_names(&self.spools)? {
            let Some(_guard) = key_of(&name).and_then(|key| self.locks.try_acquire(key)) else {
                continue;
            };
            let path = self.spools.join(name);
            let modified_at = fs::metadata(&path)
                .and_then(|metadata| metadata.modified())
                .ok();
            if modified_at
                .and_then(|time| time.elapsed().ok())
                .is_some_and(|age| age > SPOOL_LIFETIME)
            {
                files::remove(&path)?;
            }
        }
        Ok(())
    }

    /// A file in the folder of the spools that is not a spool.
    pub(super) fn foreign_content(&self) -> Result<Option<Content>, Problem> {
        Content::foreign_content_in(&self.spools, |name| key_of(name).is_some())
    }

    /// Removes all spools, and their folder.
    pub(super) fn clear(&self) -> Result<(), Problem> {
        let mut spools = files::list_names(&self.spools)?
            .into_iter()
            .filter(|name| key_of(name).is_some());
        spools.try_for_each(|name| files::remove(&self.spools.join(name)))?;
        files::remove_empty(&self.spools)
    }

    fn record_dropped(&self, hash: [u8; 16]) -> Result<(), Problem> {
        let path = self.dropped.lock().unwrap_or_else(PoisonError::into_inner);
        let contents = files::read_or_empty(&path)?;
        let (hashes, partial_hash) = contents.as_chunks();
        if hashes.contains(&hash) {
            return Ok(());
        }
        // Append to the file where possible, since every replication drops a snapshot.
        let written =
            if partial_hash.is_empty() && (1..2 * MAX_DROPPED_SNAPSHOTS).contains(&hashes.len()) {
                let appended = File::options()
                    .append(true)
                    .open(&*path)
                    .and_then(|mut file| file.write_all(&hash).and_then(|()| file.sync_data()));
                appended.map_err(files::failed("note a dropped snapshot"))
            } else {
                let kept = hashes
                    .split_at(hashes.len().saturating_sub(MAX_DROPPED_SNAPSHOTS))
                    .1;
                files::replace(&path, &[kept.as_flattened(), &hash].concat())
            };
        match written {
            // A full disk must not prevent the drop, since dropping snapshots is what frees space.
            Err(problem) if problem.code == ProblemCode::NoSpace => Ok(()),
            result => result,
        }
    }
}

fn key_hash(key: PointKey) -> [u8; 16] {
    let mut hash = [0; 16];
    blake3::Hasher::new()
        .update(name_of(key).as_bytes())
        .finalize_xof()
        .fill(&mut hash);
    hash
}
