//! Keeps the highest epoch of each server on disk, and refuses requests of a lower one.
//!
//! A server's epoch rises whenever it changes hosts. Without this check, a late request, or one
//! from a host that restarted with an old state, could start a server that now runs elsewhere, or
//! wipe one that has come back.

use std::path::PathBuf;

use engine_protocol::EpochToken;
use log_format::event::{Problem, ProblemCode};
use log_format::ids::{Epoch, ServerId};
use serde::{Deserialize, Serialize};

use super::locks::{LockKind, ServerLocks};
use crate::context::CallContext;
use crate::records;

pub(super) struct Epochs {
    folder: PathBuf,
    /// One lock for each server, so that a write to a busy disk delays no other server.
    locks: ServerLocks,
}

/// The epoch record of one server. It is kept after a wipe, so that a late request cannot bring the
/// server back.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Record {
    epoch: Epoch,
    is_wiped: bool,
    /// The pool and the epoch in which the server's latest volume was created.
    pub(super) volume: Option<(String, Epoch)>,
    /// During a move within this host: the pool of the server's other volume.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    second: Option<String>,
    /// The epoch of the last move within this host whose other volume has been removed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    dropped: Option<Epoch>,
}

impl Epochs {
    pub(super) fn new(folder: PathBuf) -> Self {
        Self {
            folder,
            locks: ServerLocks::default(),
        }
    }

    /// Refuses a request of an earlier epoch, or of the epoch in which the server was wiped. A
    /// later epoch is on disk before this returns, so that a crash cannot let an old request in.
    pub(super) fn admit(&self, epoch_token: EpochToken) -> Result<Record, Problem> {
        self.check_epoch_and_edit(epoch_token, |record| record.refuse_if_wiped(epoch_token))
    }

    /// Checks the epoch of a transfer. A wiped server is accepted, since snapshots outlive their
    /// volume.
    pub(super) fn admit_stream(&self, epoch_token: EpochToken) -> Result<(), Problem> {
        self.check_epoch_and_edit(epoch_token, |_| Ok(())).map(drop)
    }

    /// Checks the epoch of a wipe, and marks the server as wiped, so that a late request of the
    /// same epoch cannot create or start it again.
    pub(super) fn admit_wipe(&self, epoch_token: EpochToken) -> Result<Record, Problem> {
        self.check_epoch_and_edit(epoch_token, |record| {
            record.is_wiped = true;
            Ok(())
        })
    }

    /// The latest epoch of a server that this service has seen.
    pub(super) fn epoch(&self, server: ServerId) -> Result<Epoch, Problem> {
        Ok(records::read::<Record>(&self.path(server))?
            .unwrap_or_default()
            .epoch)
    }

    pub(super) fn is_wiped(&self, server: ServerId) -> bool {
        self.read_record(server).is_wiped
    }

    /// The pool in which this service has made or started a server's volume.
    pub(super) fn pool_of(&self, server: ServerId) -> Option<String> {
        Some(self.read_record(server).volume?.0)
    }

    pub(super) fn read_record(&self, server: ServerId) -> Record {
        records::read(&self.path(server))
            .ok()
            .flatten()
            .unwrap_or_default()
    }

    /// Records a server's new volume, or that it has none left.
    pub(super) fn record_volume(
        &self,
        epoch_token: EpochToken,
        pool: Option<&str>,
    ) -> Result<(), Problem> {
        let second = pool.and(self.read_record(epoch_token.server).second);
        self.record_volumes(epoch_token, pool, second)
    }

    pub(super) fn record_volumes(
        &self,
        epoch_token: EpochToken,
        pool: Option<&str>,
        second: Option<String>,
    ) -> Result<(), Problem> {
        let edit = |record: &mut Record| {
            record.volume = pool.map(|pool| (pool.to_owned(), epoch_token.epoch));
            record.second = second;
            Ok(())
        };
        self.check_epoch_and_edit(epoch_token, edit).map(drop)
    }

    /// Records that a server uses its volume in this pool, if it had no volume on record or this
    /// was its second volume.
    pub(super) fn record_use(&self, epoch_token: EpochToken, pool: &str) -> Result<(), Problem> {
        let edit = |record: &mut Record| {
            if record.volume.is_none() || record.second.as_deref() == Some(pool) {
                record.second = record
                    .volume
                    .replace((pool.to_owned(), epoch_token.epoch))
                    .map(|(pool, _)| pool);
            }
            record.refuse_if_wiped(epoch_token)
        };
        self.check_epoch_and_edit(epoch_token, edit).map(drop)
    }

    /// Records a volume of an unknown epoch, which no task may mistake for one that it has made.
    pub(super) fn record_found(
        &self,
        epoch_token: EpochToken,
        pool: String,
    ) -> Result<(), Problem> {
        let edit = |record: &mut Record| {
            record.volume.get_or_insert((pool, Epoch::default()));
            Ok(())
        };
        self.check_epoch_and_edit(epoch_token, edit).map(drop)
    }

    /// Checks the epoch before a move within this host drops its second volume, and refuses late
    /// requests. Returns `None` if that volume is already gone.
    pub(super) fn admit_drop(&self, epoch_token: EpochToken) -> Result<Option<Record>, Problem> {
        let record = self.check_epoch_and_edit(self.token_after_task(epoch_token)?, |_| Ok(()))?;
        Ok((record.dropped < Some(epoch_token.epoch)).then_some(record))
    }

    pub(super) fn record_drop(&self, epoch_token: EpochToken, pool: &str) -> Result<(), Problem> {
        let edit = |record: &mut Record| {
            let kept_pool = record.second.take().filter(|second| second != pool);
            record.volume = kept_pool
                .map(|kept_pool| (kept_pool, epoch_token.epoch))
                .or(record.volume.take());
            record.dropped = Some(epoch_token.epoch);
            Ok(())
        };
        self.check_epoch_and_edit(self.token_after_task(epoch_token)?, edit)
            .map(drop)
    }

    /// The epoch token of a server once the task with this token has ended.
    fn token_after_task(&self, epoch_token: EpochToken) -> Result<EpochToken, Problem> {
        Ok(EpochToken {
            epoch: self
                .epoch(epoch_token.server)?
                .max(epoch_token.epoch.next()),
            ..epoch_token
        })
    }

    fn check_epoch_and_edit(
        &self,
        epoch_token: EpochToken,
        edit: impl FnOnce(&mut Record) -> Result<(), Problem>,
    ) -> Result<Record, Problem> {
        let _guard = self.locks.take(
            epoch_token.server,
            LockKind::Volume,
            &CallContext::default(),
        )?;
        let path = self.path(epoch_token.server);
        let before: Record = records::read(&path)?.unwrap_or_default();
        if epoch_token.epoch < before.epoch {
            let server = epoch_token.server;
            let request_epoch = epoch_token.epoch;
            let recorded_epoch = before.epoch;
            let detail = format!(
                "this host is no longer owner of {server} (epoch {request_epoch} < {recorded_epoch})"
            );
            return Err(Problem::new(ProblemCode::Fenced, detail));
        }
        let is_wiped = before.is_wiped && epoch_token.epoch == before.epoch;
        let mut after = Record {
            epoch: epoch_token.epoch,
            is_wiped,
            ..before.clone()
        };
        edit(&mut after)?;
        if after != before {
            records::write(&path, &after)?;
        }
        Ok(after)
    }

    fn path(&self, server: ServerId) -> PathBuf {
        self.folder.join(format!("{server}.json"))
    }
}

impl Record {
    /// The pools of the server's volumes.
    pub(super) fn pools(&self) -> Vec<String> {
        self.volume
            .iter()
            .map(|(pool, _)| pool)
            .chain(&self.second)
            .cloned()
            .collect()
    }

    fn refuse_if_wiped(&self, epoch_token: EpochToken) -> Result<(), Problem> {
        if self.is_wiped {
            let detail = format!(
                "{} was removed from this host in epoch {}",
                epoch_token.server, epoch_token.epoch
            );
            return Err(Problem::new(ProblemCode::Fenced, detail));
        }
        Ok(())
    }
}
