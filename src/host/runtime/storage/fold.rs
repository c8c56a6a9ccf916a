//! Folds log entries into the projections, outside the driver.
//!
//! ```text
//!  at a start:         log, chapters ──thread: read, decode──> blocks ─┬─> thread: read models
//!                                                                      └─> decision model
//!  beside a busy host: the same, one after the other, on one thread
//! ```

use std::sync::Arc;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread;

use anyhow::{Context, anyhow};
use log_format::disk::Disk;
use log_format::envelope::Envelope;
use log_format::event::{ChapterEvent, Event};
use log_format::history::History;
use log_format::ids::LogIndex;
use log_format::wal::EntryKind;
use node::HaltReason;
use projections::projection::{Folded, Projection, erases};
use projections::read::ReadModels;

use crate::checkpoints::Earlier;

/// Bytes of entries in one block: some hundred events, so that passing blocks on costs next to
/// nothing.
const BLOCK_BYTES: usize = 64 << 10;
/// Blocks in each projection's queue: a few megabytes, enough that the projections do not wait for
/// each other.
const BLOCKS: usize = 16;

/// Decoded entries in log order, without those that have no events.
type Block = Vec<(LogIndex, Envelope)>;

/// What the folded entries contained.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Seen {
    /// Whether attack data was erased.
    pub(crate) erases: bool,
    /// Bytes of the entries behind the last chapter cut, or of all.
    pub(crate) open_bytes: u64,
}

/// Folds up to this entry, and reports its progress. It uses several cores, since a starting host
/// does nothing else.
pub(crate) fn at_start<D: Disk>(
    history: &History<D>,
    folded: &mut Folded,
    upto: LogIndex,
    earlier: &Earlier,
    mut report: impl FnMut(LogIndex),
) -> anyhow::Result<Seen> {
    let from = folded.applied();
    if upto <= from {
        return Ok(Seen::default());
    }
    let Folded { model, views } = folded;
    let (to_model, for_model) = sync_channel::<Arc<Block>>(BLOCKS);
    let (to_views, for_views) = sync_channel::<Arc<Block>>(BLOCKS);
    thread::scope(|scope| {
        let reading = move || read(history, from, upto, |block| hand_on(block, [&to_model, &to_views]));
        let reading = thread::Builder::new().name("fold-read".to_owned()).spawn_scoped(scope, reading)?;
        let viewing = move || for_views.iter().for_each(|block| fold_views(views, &block, earlier));
        let viewing = thread::Builder::new().name("fold-views".to_owned()).spawn_scoped(scope, viewing)?;
        for block in &for_model {
            fold_block(model, &block);
            block.last().into_iter().for_each(|(index, _)| report(*index));
        }
        viewing.join().map_err(|_| anyhow!("the thread that folds the read models panicked"))?;
        reading.join().map_err(|_| anyhow!("the thread that reads the log panicked"))?
    })
}

/// Folds up to this entry on the calling thread, and reports its progress.
pub(crate) fn beside<D: Disk>(
    history: &History<D>,
    folded: &mut Folded,
    upto: LogIndex,
    earlier: &Earlier,
    report: impl Fn(LogIndex),
) -> anyhow::Result<Seen> {
    read(history, folded.applied(), upto, |block| {
        fold_block(&mut folded.model, &block);
        fold_views(&mut folded.views, &block, earlier);
        report(folded.applied());
    })
}

/// The same with the read models alone.
pub(crate) fn views<D: Disk>(
    history: &History<D>,
    views: &mut ReadModels,
    upto: LogIndex,
    report: impl Fn(LogIndex),
) -> anyhow::Result<()> {
    read(history, views.applied(), upto, |block| {
        fold_block(views, &block);
        report(views.applied());
    })
    .map(|_seen| ())
}

fn hand_on(block: Block, projections: [&SyncSender<Arc<Block>>; 2]) {
    let block = Arc::new(block);
    for projection in projections {
        let _ = projection.send(Arc::clone(&block)); // A receiver that is gone has panicked; joining its thread reports that.
    }
}

/// Checkpoints may end at different entries, so each projection skips those that it has.
fn fold_block<P: Projection>(projection: &mut P, block: &Block) {
    for (index, envelope) in block {
        if projection.applied() < *index {
            projection.apply(*index, envelope);
        }
    }
}

/// The same for the read models, which leave earlier checkpoints on their way.
fn fold_views(views: &mut ReadModels, block: &Block, earlier: &Earlier) {
    for (index, envelope) in block {
        if views.applied() < *index {
            earlier.pass(views, *index);
            views.apply(*index, envelope);
        }
    }
}

/// Reads and decodes the entries behind `from`, up to `upto`.
fn read<D: Disk>(
    history: &History<D>,
    from: LogIndex,
    upto: LogIndex,
    mut give: impl FnMut(Block),
) -> anyhow::Result<Seen> {
    let (mut seen, mut block, mut bytes) = (Seen::default(), Block::new(), 0);
    for entry in history.iter(from.next(), upto.next()) {
        let entry = entry.context("read committed entries")?;
        let index = entry.index;
        if entry.kind == EntryKind::Normal && !entry.data.is_empty() {
            let decoded = Envelope::decode(&entry.data);
            let envelope = decoded.map_err(|source| HaltReason::Undecodable { index, source })?;
            seen.note(&envelope);
            block.push((index, envelope));
        }
        seen.open_bytes = seen.open_bytes.saturating_add(entry.data.len() as u64);
        bytes += entry.data.len();
        if BLOCK_BYTES <= bytes {
            give(std::mem::take(&mut block));
            bytes = 0;
        }
    }
    give(block);
    Ok(seen)
}

impl Seen {
    fn note(&mut self, envelope: &Envelope) {
        self.erases |= erases(envelope);
        let is_cut = |event: &Event| matches!(event, Event::Chapter(ChapterEvent::Cut(_)));
        if envelope.events.iter().any(|recorded| is_cut(&recorded.event)) {
            self.open_bytes = 0;
        }
    }
}

#[cfg(test)]
mod tests;
