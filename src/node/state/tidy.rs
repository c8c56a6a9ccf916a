//! Removes erased data from older saved states, and thins them out.

use log_format::disk::{Access, Disk, DiskFile};
use log_format::event::Feature;
use log_format::history::History;
use log_format::ids::{ChapterNumber, LogIndex};
use log_format::state::{self, Header, Name, Reader, SavedError};
use projections::common::Forgotten;

use super::{load, write_as};

/// The states of the past are thinned out once they exceed this number or the byte limit.
const MAX_FILES: usize = 512;
const MAX_BYTES: u64 = 1 << 30;

/// Which older states are written again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rewrite {
    /// Only the whole states that now become states of the past.
    Whole,
    /// Also the states of the past that still hold data to erase.
    All,
}

/// Tidies the states before that of the chapter `newest`. The last whole one of them stays as it
/// is, in case the newest is damaged.
pub fn tidy<D: Disk>(
    history: &History<D>,
    newest: ChapterNumber,
    forgotten: &Forgotten,
    rewrite: Rewrite,
) -> anyhow::Result<()> {
    let (disk, data) = history.disk_and_data_dir();
    let older = Vec::from_iter(
        state::list(disk, data)?
            .into_iter()
            .filter(|name| name.chapter < newest),
    );
    let spare = older.iter().rfind(|name| !name.is_past).copied();
    for name in older {
        let needs_rewrite = |header: &Header| {
            name.is_past && rewrite == Rewrite::All && header.erased < forgotten.upto()
        };
        let tidied = Header::read(disk, data, name)
            .map_err(anyhow::Error::new)
            .and_then(|header| {
                // A fold from that state could not get past the expired events.
                let may_lack =
                    forgotten.covers_old_events || Feature::Expiry.is_enabled_at(header.level);
                if may_lack && header.last < forgotten.upto() {
                    Ok(state::remove(disk, data, name)?)
                } else if needs_rewrite(&header) || !(name.is_past || Some(name) == spare) {
                    convert_to_past_state(history, name, forgotten)
                } else {
                    Ok(())
                }
            });
        match tidied {
            Err(error) if matches!(error.downcast_ref(), Some(SavedError::Damaged(..))) => {
                tracing::warn!(%error, "removing a damaged state");
                state::remove(disk, data, name)?;
            }
            tidied => tidied?,
        }
    }
    let mut past = Vec::new();
    for header in super::headers(history.disk_and_data_dir())
        .into_iter()
        .filter(|header| header.name.is_past)
    {
        past.push((
            header.last,
            disk.open(&header.name.path(data), Access::Read)?.length()?,
            header.name,
        ));
    }
    Ok(surplus_files(past)
        .into_iter()
        .try_for_each(|name| state::remove(disk, data, name))?)
}

fn convert_to_past_state<D: Disk>(
    history: &History<D>,
    name: Name,
    forgotten: &Forgotten,
) -> anyhow::Result<()> {
    let (disk, data) = history.disk_and_data_dir();
    let (header, mut folded) = load(Reader::open(disk, data, name)?, &[])?;
    folded.turn_into_past(forgotten);
    write_as(
        history,
        &folded,
        Name {
            is_past: true,
            ..name
        },
        header.last,
        forgotten.upto(),
    )?;
    if !name.is_past {
        state::remove(disk, data, name)?;
    }
    Ok(())
}

/// The files to remove so that the rest fits. Each step picks the one that leaves the shortest gap.
/// `kept` has the last entry and the size of each file. The oldest and the newest stay.
fn surplus_files<T>(mut kept: Vec<(LogIndex, u64, T)>) -> Vec<T> {
    let mut removed = Vec::new();
    while kept.len() > MAX_FILES || kept.iter().map(|(_, bytes, _)| bytes).sum::<u64>() > MAX_BYTES
    {
        let gaps = kept
            .iter()
            .zip(kept.iter().skip(2))
            .map(|(before, after)| after.0.get() - before.0.get());
        let Some((_, index)) = gaps.zip(1..).min() else {
            break;
        };
        removed.push(kept.remove(index).2);
    }
    removed
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn years_of_states_are_thinned_out_evenly() {
        let mut kept = Vec::new();
        for number in 1..=2_000 {
            kept.push((LogIndex::new(number), 16 << 20, number));
            let removed = surplus_files(kept.clone());
            kept.retain(|(_, _, number)| !removed.contains(number));
        }
        let longest = kept.windows(2).map(|pair| pair[1].2 - pair[0].2).max();
        assert_eq!((kept.len(), kept[0].2, kept[63].2), (64, 1, 2_000));
        assert!(longest <= Some(2 * 2_000 / 63), "{longest:?}");
    }
}
