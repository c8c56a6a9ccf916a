//! The state with which a host starts, from the first of these that reaches the committed entry:
//!
//! 1. its checkpoint, or its newest sound saved state;
//! 2. the saved state of another voter;
//! 3. the same as the first, with all chapters made whole;
//! 4. for the only voter, a state of the past, which lacks the attack log.
//!
//! A forced recovery makes its host the only voter, and so takes the fourth too.

use anyhow::Context;
use log_format::disk::Disk;
use log_format::history::History;
use log_format::ids::{ChapterNumber, LogIndex};
use log_format::state::{Header, Name};
use projections::model::ReadModels;

use super::{expired_at, load_newer_than, load_newest, write};
use crate::HaltReason;
use crate::seal::fetch;
use crate::seal::repair::{RepairSources, repair};

/// The source of the state from which the fold continues.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Origin {
    /// A checkpoint. It is not verified, so no saved state may be derived from it.
    Checkpoint,
    /// A saved state, or the beginning of the log.
    Log,
}

/// Returns the state at `commit`, and what `fold` has returned on the way there.
pub fn restore<D: Disk, T>(
    history: &History<D>,
    commit: LogIndex,
    checkpoint: ReadModels,
    repair_sources: &mut dyn RepairSources,
    mut fold: impl FnMut(&mut ReadModels, Origin) -> anyhow::Result<T>,
) -> anyhow::Result<(ReadModels, T)> {
    let mut fold_from =
        |mut folded: ReadModels, origin| fold(&mut folded, origin).map(|summary| (folded, summary));
    let newest_local =
        || load_newer_than(history, &ReadModels::default(), commit, &[]).unwrap_or_default();
    let first_attempt = match load_newer_than(history, &checkpoint, commit, &[]) {
        Some(saved) => fold_from(saved, Origin::Log),
        None if checkpoint.applied() == LogIndex::default() => fold_from(checkpoint, Origin::Log),
        None => fold_from(checkpoint, Origin::Checkpoint),
    };
    let Err(error) = first_attempt else {
        return first_attempt;
    };
    if matches!(error.downcast_ref(), Some(HaltReason::Undecodable { .. })) {
        return Err(error);
    }
    tracing::warn!(
        error = format!("{error:#}"),
        "asking the other hosts for a saved state"
    );
    fetch::fetch_state_from_a_voter(history, repair_sources, commit);
    if let Ok(restored) = fold_from(newest_local(), Origin::Log) {
        return Ok(restored);
    }
    repair(
        history.disk_and_data_dir(),
        history.wal(),
        ChapterNumber::default(),
        repair_sources,
    )?;
    let after_repair = fold_from(newest_local(), Origin::Log);
    if after_repair.as_ref().err().and_then(expired_at).is_none() {
        return after_repair;
    }
    let is_alone = fetch::voters(history).len() <= 1;
    let past = if is_alone {
        newest_past_state(history, commit)
    } else {
        None
    };
    let Some((header, past)) = past else {
        return after_repair.context(
            "no saved state behind that entry is sound, here or on a host that answers: start again when the \
             others can be reached, or keep a copy of the directory, remove this host from the cluster and let \
             it join as a new host. If no host can start, `palisade recover --force-new-cluster` lets one go on \
             from an older state",
        );
    };
    promote_past_state(history, &header, &past)?;
    fold_from(past, Origin::Log)
}

/// The last resort of a host whose newer states are lost, and that has no other voter to ask.
pub fn newest_past_state<D: Disk>(
    history: &History<D>,
    upto: LogIndex,
) -> Option<(Header, ReadModels)> {
    load_newest(history, &[], |header| {
        header.name.is_past && header.last <= upto
    })
}

/// Saves a state of the past (one without the attack log) as a whole state, so that every later
/// fold can begin there.
pub fn promote_past_state<D: Disk>(
    history: &History<D>,
    header: &Header,
    past: &ReadModels,
) -> anyhow::Result<()> {
    tracing::error!(state = %header.name, "the newest saved states are lost; the attacks before this one are gone");
    write(
        history,
        past,
        Name {
            is_past: false,
            ..header.name
        },
        header.last,
    )
    .map(drop)
}
