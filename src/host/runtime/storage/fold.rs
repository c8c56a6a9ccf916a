//! Folds log entries into the projections, outside the driver.
//!
//! ```text
//!  at a start:         log, chapters ──thread: read, decode──> blocks ─┬─> thread: views
//!                                                                      └─> model
//!  beside a busy host: the same, one after the other, on one thread
//! ```

use std::sync::Arc;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread;

use anyhow::{Context, anyhow};
use log_format::disk::Disk;
use log_format::envelope::Envelope;
use log_format::event::{ChapterCut, ChapterEvent, Event};
use log_format::history::History;
use log_format::ids::{ChapterNumber, LogIndex};
use node::state::foldable;
use projections::model::ReadModels;

/// The size of one block of entries. It has some hundred events, so that passing blocks between
/// threads costs next to nothing.
const BLOCK_BYTES: usize = 64 << 10;
/// How many blocks each projection's queue can have. That is a few megabytes, enough that the
/// projections do not wait for each other.
const MAX_QUEUED_BLOCKS: usize = 16;

/// Decoded entries in log order, without those that have no events.
type Block = Vec<(LogIndex, Envelope)>;

/// What the folded entries contained.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub(crate) struct FoldSummary {
    /// Bytes of the entries after the last chapter cut, or of all entries if there was no cut.
    pub(crate) open_bytes: u64,
    /// The chapter at whose end the fold has stopped early, and its last entry.
    pub(crate) stopped_at: Option<(ChapterNumber, LogIndex)>,
}

/// Folds up to this entry, and reports its progress. It uses several cores, since a starting host
/// does nothing else. It stops at the end of a chapter if `may_stop` says so there.
pub(crate) fn fold_in_parallel<D: Disk>(
    history: &History<D>,
    folded: &mut ReadModels,
    upto: LogIndex,
    may_stop: &(dyn Fn() -> bool + Sync),
    mut report: impl FnMut(LogIndex),
) -> anyhow::Result<FoldSummary> {
    let from = folded.applied();
    if upto <= from {
        return Ok(FoldSummary::default());
    }
    let (mut model, mut views) = folded.split();
    let (to_model, for_model) = sync_channel::<Arc<Block>>(MAX_QUEUED_BLOCKS);
    let (to_views, for_views) = sync_channel::<Arc<Block>>(MAX_QUEUED_BLOCKS);
    thread::scope(|scope| {
        let reading = move || {
            read_blocks(history, from, upto, may_stop, |block| {
                forward(block, [&to_model, &to_views])
            })
        };
        let reading = thread::Builder::new()
            .name("fold-read".to_owned())
            .spawn_scoped(scope, reading)?;
        let fold_views = move || {
            for block in &for_views {
                for (index, envelope) in block.iter() {
                    views.evolve(*index, envelope);
                }
            }
        };
        let fold_views = thread::Builder::new()
            .name("fold-views".to_owned())
            .spawn_scoped(scope, fold_views)?;
        for block in &for_model {
            for (index, envelope) in block.iter() {
                model.evolve(*index, envelope);
            }
            if let Some((index, _)) = block.last() {
                report(*index);
            }
        }
        fold_views
            .join()
            .map_err(|_| anyhow!("the thread that folds the read models panicked"))?;
        reading
            .join()
            .map_err(|_| anyhow!("the thread that reads the log panicked"))?
    })
}

/// Folds up to this entry on the calling thread, and reports its progress.
pub(crate) fn fold_on_this_thread<D: Disk>(
    history: &History<D>,
    folded: &mut ReadModels,
    upto: LogIndex,
    report: impl Fn(LogIndex),
) -> anyhow::Result<FoldSummary> {
    read_blocks(history, folded.applied(), upto, &|| false, |block| {
        for (index, envelope) in &block {
            folded.evolve(*index, envelope);
        }
        report(folded.applied());
    })
}

fn forward(block: Block, projections: [&SyncSender<Arc<Block>>; 2]) {
    let block = Arc::new(block);
    for projection in projections {
        let _ = projection.send(Arc::clone(&block)); // A receiver that is gone has panicked; joining its thread reports that.
    }
}

/// Reads and decodes the entries after `from`, up to `upto`.
fn read_blocks<D: Disk>(
    history: &History<D>,
    from: LogIndex,
    upto: LogIndex,
    may_stop: &dyn Fn() -> bool,
    mut emit_block: impl FnMut(Block),
) -> anyhow::Result<FoldSummary> {
    let mut summary = FoldSummary::default();
    let mut block = Block::new();
    let mut bytes = 0;
    let mut last_index = from;
    for entry in history.iter(from.next(), upto.next()) {
        let entry = entry.context("read committed entries")?;
        if let Some(envelope) = foldable(&entry)? {
            if let Some(cut) = cut_in(&envelope) {
                summary.open_bytes = 0;
                // There may be other entries between a chapter's last entry and the entry that cuts
                // the chapter.
                if from < last_index && last_index <= cut.last && may_stop() {
                    summary.stopped_at = Some((cut.chapter, cut.last));
                    break;
                }
            }
            block.push((entry.index, envelope));
            last_index = entry.index;
        }
        summary.open_bytes = summary.open_bytes.saturating_add(entry.data.len() as u64);
        bytes += entry.data.len();
        if bytes >= BLOCK_BYTES {
            emit_block(std::mem::take(&mut block));
            bytes = 0;
        }
    }
    emit_block(block);
    Ok(summary)
}

fn cut_in(envelope: &Envelope) -> Option<&ChapterCut> {
    envelope.events.iter().find_map(|recorded| {
        if let Event::Chapter(ChapterEvent::Cut(cut)) = &recorded.event {
            Some(cut)
        } else {
            None
        }
    })
}

#[cfg(test)]
mod tests;
