//! Cuts off the damaged end of a lone host's log, and records that in the log.
//!
//! ```text
//!  mark ──> checkpoints removed ──> cut ──> TailLossAccepted appended ──> mark removed
//! ```
//!
//! A host does not start while the mark exists. To finish an interrupted recovery, run it again.

#![expect(
    clippy::disallowed_methods,
    reason = "offline work on a host's own files"
)]

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::Context;
use log_format::disk::{Disk, StdDisk};
use log_format::event::{Event, MembershipEvent, TailLossAccepted};
use log_format::ids::{HostId, LogIndex, Term};
use log_format::repair::{self, RepairError, TailLoss};
use log_format::verify::LogView;
use log_format::wal::{ConfState, LogPosition, Wal, WalIdentity};

use super::{RecoverError, Refusal, replayed};
use crate::checkpoints;

/// A file that exists in the data directory from before the cut until the log has recorded the
/// loss.
const RECOVERY_MARKER: &str = "recovering";
/// Suffix of the files with the parts that were cut off.
const CUT_SUFFIX: &str = ".cut";

/// The result of a cut.
#[derive(Debug)]
pub struct AcceptedTailLoss {
    /// The owner of the log.
    pub identity: WalIdentity,
    /// What was lost; `None` if an earlier attempt had already cut off the damaged end.
    pub loss: Option<TailLoss>,
    /// The last entry that was kept.
    pub kept: LogIndex,
    /// The entry that records the loss.
    pub written: LogIndex,
}

/// Whether other hosts may have the damaged entries.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Others {
    /// Other hosts may have the entries, so nothing is cut off.
    Count,
    /// The operator has declared the other hosts lost for good.
    GivenUp,
}

/// Whether an interrupted recovery must be finished before the host may start.
pub fn has_unfinished_recovery(data: &Path) -> bool {
    data.join(RECOVERY_MARKER).exists()
}

/// Cuts off a stopped host's log from the first damaged entry on. Refuses if the log is sound, or
/// if other hosts may have the damaged entries.
pub fn accept_tail_loss(data: &Path, others: Others) -> Result<AcceptedTailLoss, RecoverError> {
    let view = LogView::open(&StdDisk, data)?;
    let identity = view.identity();
    let members = view.conf_state().clone();
    drop(view);
    if others == Others::Count && members != ConfState::new([identity.host], []) {
        let members = members.voters.len() + members.learners.len();
        return Err(Refusal::NotAlone { members }.into());
    }
    refuse_running(data)?;
    if !has_unfinished_recovery(data)
        && repair::next_repair(&StdDisk, data, &identity).is_ok_and(|order| order.is_none())
    {
        return Err(Refusal::NotDamaged.into());
    }
    write_recovery_marker(data)?;
    checkpoints::remove(data).context("remove the checkpoints, which may hold what is cut off")?;
    let loss = match repair::accept_tail_loss(&StdDisk, data, &identity) {
        Ok(loss) => Some(loss),
        Err(RepairError::Sound) => None,
        Err(error) => return Err(error.into()),
    };
    let bytes = match &loss {
        Some(loss) => loss.bytes,
        None => previously_cut_bytes(data)?,
    };
    let (mut wal, recovered) = Wal::open(Arc::new(StdDisk), data, replayed::wal_setup(identity))?;
    let kept = recovered.last.index;
    let host = identity.host;
    for header in node::state::headers((&StdDisk, data))
        .into_iter()
        .filter(|header| kept < header.last)
    {
        log_format::state::remove(&StdDisk, data, header.name)?;
    }
    let event = TailLossAccepted {
        host,
        last: kept,
        bytes,
        by: replayed::operator(),
    };
    let written = append_recovery(
        &mut wal,
        data,
        host,
        recovered.hard_state.term.max(recovered.last.term),
        event,
    )?;
    drop(wal);
    fs::remove_file(data.join(RECOVERY_MARKER)).context("remove the mark of the recovery")?;
    StdDisk.sync_dir(data)?;
    Ok(AcceptedTailLoss {
        identity,
        loss,
        kept,
        written,
    })
}

fn append_recovery(
    wal: &mut Wal<StdDisk>,
    data: &Path,
    host: HostId,
    term: Term,
    event: TailLossAccepted,
) -> anyhow::Result<LogIndex> {
    let after = replayed::last_accepted(data, &wal.reader())?;
    // A log without a committed entry has no term yet.
    let term = term.max(Term::new(1));
    let position = LogPosition {
        term,
        index: event.last.next(),
    };
    let events = vec![Event::Membership(MembershipEvent::TailLossAccepted(event))];
    let entry = replayed::new_entry(position, host, after, events)?;
    replayed::append_committed(wal, host, term, &[entry], None)
}

/// Fails if a running host has locked the log. This is tested before anything is changed, and each
/// later step locks the log again.
fn refuse_running(data: &Path) -> Result<(), RecoverError> {
    let path = data.join("LOCK");
    match StdDisk.lock(&path) {
        Ok(_lock) => Ok(()),
        Err(error) if error.is_locked() => Err(Refusal::Running(path).into()),
        Err(error) => Err(error.into()),
    }
}

fn write_recovery_marker(data: &Path) -> anyhow::Result<()> {
    let path = data.join(RECOVERY_MARKER);
    fs::write(&path, b"").with_context(|| format!("write {}", path.display()))?;
    Ok(StdDisk.sync_dir(data)?)
}

/// Size of the parts that an earlier attempt cut off.
fn previously_cut_bytes(data: &Path) -> anyhow::Result<u64> {
    let directory: PathBuf = data.join("wal");
    let mut bytes = 0;
    for name in StdDisk
        .list(&directory)?
        .iter()
        .filter(|name| name.ends_with(CUT_SUFFIX))
    {
        bytes += fs::metadata(directory.join(name))?.len();
    }
    Ok(bytes)
}
