//! Fetches saved states from another host.

use anyhow::ensure;
use log_format::disk::{Disk, DiskFile};
use log_format::history::History;
use log_format::ids::{ChapterNumber, HostId, LogIndex};
use log_format::state::{self, Header, Name, Reader};
use projections::model::ReadModels;

use super::{RepairSource, STATES};
use crate::seal::repair::RepairSources;
use crate::state::load;

/// The maximum size of a state's file: twice that of a state with a million blocks and a full
/// attack log.
const MAX_FILE_BYTES: u64 = 4 << 30;

/// The voters at the end of the newest chapter.
pub(crate) fn voters<D: Disk>(history: &History<D>) -> Vec<HostId> {
    let newest = history.seals().ok().and_then(|mut seals| seals.pop());
    newest
        .map(|seal| Vec::from_iter(seal.members.voters))
        .unwrap_or_default()
}

/// The states that a host has, the oldest first. A host of an earlier version has none.
pub(super) fn list_remote_states(repair_source: &mut dyn RepairSource) -> Vec<Name> {
    let text = repair_source
        .file(ChapterNumber::default(), STATES, 0)
        .map(|part| part.data)
        .unwrap_or_default();
    String::from_utf8_lossy(&text)
        .lines()
        .filter_map(Name::parse)
        .collect()
}

/// Fetches a saved state, and keeps it if it can be read and `fits` accepts it.
pub(crate) fn state<D: Disk>(
    history: &History<D>,
    repair_source: &mut dyn RepairSource,
    name: Name,
    fits: &dyn Fn(&Header) -> bool,
) -> anyhow::Result<(Header, ReadModels)> {
    let (disk, data) = history.disk_and_data_dir();
    let mut fetch = || {
        let file = state::create_staged(disk, data)?;
        let mut offset = 0;
        loop {
            let part = repair_source.file(name.chapter, name.extension(), offset)?;
            file.write_at(offset, &part.data)?;
            offset += part.data.len() as u64;
            ensure!(offset.max(part.length) <= MAX_FILE_BYTES, "it is too large");
            if part.length <= offset || part.data.is_empty() {
                break;
            }
        }
        let (header, folded) = load(Reader::open_staged(disk, data, name)?, &[])?;
        ensure!(
            fits(&header) && folded.applied() <= header.last,
            "it is not the one that was asked for"
        );
        state::install(disk, data, name)?;
        Ok((header, folded))
    };
    fetch().inspect_err(|error: &anyhow::Error| {
        tracing::warn!(state = %name, error = format!("{error:#}"), "a host could not give a saved state");
        drop(state::remove_staged(disk, data)); // The next attempt replaces it.
    })
}

/// Fetches the newest whole state up to this entry from the first voter that has one.
pub(crate) fn fetch_state_from_a_voter<D: Disk>(
    history: &History<D>,
    repair_sources: &mut dyn RepairSources,
    upto: LogIndex,
) -> Option<Header> {
    let voters = voters(history);
    let mut seals = history.seals().ok()?;
    seals.retain(|seal| seal.last.index <= upto);
    repair_sources
        .each()
        .filter(|repair_source| voters.contains(&repair_source.host()))
        .find_map(|mut repair_source| {
            list_remote_states(&mut *repair_source)
                .into_iter()
                .rev()
                .filter(|name| !name.is_past)
                .find_map(|name| {
                    let last = seals
                        .iter()
                        .rfind(|seal| seal.chapter == name.chapter)?
                        .last
                        .index;
                    state(history, &mut *repair_source, name, &|header| {
                        header.last == last
                    })
                    .ok()
                    .map(|(header, _)| header)
                })
        })
}

/// Fetches the older states that this host lacks. They are optional: without them the host only
/// shows less history.
pub(crate) fn fetch_past_states<D: Disk>(
    history: &History<D>,
    repair_source: &mut dyn RepairSource,
) {
    let (disk, data) = history.disk_and_data_dir();
    let local_states = state::list(disk, data).unwrap_or_default();
    let Some(newest) = local_states.last() else {
        return;
    };
    if !voters(history).contains(&repair_source.host()) {
        return;
    }
    let is_lacking = |name: &Name| {
        name.chapter < newest.chapter
            && local_states
                .iter()
                .all(|local| local.chapter != name.chapter)
    };
    for name in list_remote_states(repair_source)
        .into_iter()
        .rev()
        .filter(is_lacking)
    {
        if state(history, repair_source, name, &|_| true).is_err() {
            return;
        }
    }
}
