//! Fetches the data that a snapshot refers to, in steps: the newest saved state, the seals of the
//! chapters that it covers, and the chapters after it. The files of the covered chapters follow in
//! the background, so that a new host does not wait for them.

use anyhow::ensure;
use log_format::chapter::{self, ChapterReader, Split};
use log_format::disk::Disk;
use log_format::history::History;
use log_format::ids::{ChapterNumber, HostId, LogIndex};
use log_format::merkle::Hash;
use log_format::seal::Seal;
use log_format::wal::LogPosition;
use projections::model::ReadModels;

use super::{RepairSource, states};
use crate::Input;

/// A request to fetch the chapters of a snapshot.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FetchOrder {
    /// The leader that sent the snapshot.
    pub from: HostId,
    /// The last entry that the snapshot covers.
    pub at: LogPosition,
    /// The hashes of all seals, from the first chapter on.
    pub seals: Vec<Hash>,
    /// The last entry that this host has folded.
    pub applied: LogIndex,
    /// The last entry of this host's log.
    pub last: LogIndex,
}

/// The progress of one fetch.
#[derive(Default)]
pub struct Fetcher {
    /// The hosts that were asked for a state.
    asked: Vec<HostId>,
    state: Option<Box<ReadModels>>,
    seals: Vec<Seal>,
}

impl Fetcher {
    /// Takes the next step, and returns the answer for the node after the last one. After an error
    /// another host may be asked.
    pub fn step<D: Disk>(
        &mut self,
        history: &History<D>,
        order: &FetchOrder,
        repair_source: &mut dyn RepairSource,
    ) -> anyhow::Result<Option<Input>> {
        if self.state.is_none() && !self.asked.contains(&repair_source.host()) {
            self.asked.push(repair_source.host());
            self.state = newest_state(history, order, repair_source);
        }
        let covered = self.state.as_ref().map(|state| state.applied());
        if let Some(hash) = order.seals.get(self.seals.len()) {
            let is_covered = |seal: &Seal| covered.is_some_and(|upto| seal.last.index <= upto);
            let may_wait = |seal: &Seal| is_covered(seal) && order.last < seal.first.index;
            self.seals.push(super::fetch_chapter(
                history.disk_and_data_dir(),
                repair_source,
                *hash,
                self.seals.last(),
                may_wait,
            )?);
            return Ok(None);
        }
        let folded = covered.unwrap_or(order.applied);
        for seal in self.seals.iter().filter(|seal| folded < seal.last.index) {
            let is_foldable = !lacks_events(history, seal, folded)?;
            ensure!(
                is_foldable,
                "events of chapter {} have expired, and no saved state covers them",
                seal.chapter
            );
        }
        let seals = std::mem::take(&mut self.seals);
        let state = self.state.take();
        Ok(Some(Input::Fetched {
            index: order.at.index,
            seals,
            state,
        }))
    }
}

/// The newest state of a voter that the snapshot covers, if it is ahead of this host.
fn newest_state<D: Disk>(
    history: &History<D>,
    order: &FetchOrder,
    repair_source: &mut dyn RepairSource,
) -> Option<Box<ReadModels>> {
    let seal_of = |repair_source: &mut dyn RepairSource, chapter: ChapterNumber| {
        let hash = order
            .seals
            .get(usize::try_from(chapter.get()).ok()?.checked_sub(1)?)?;
        super::fetch_seal(repair_source, chapter, *hash).ok()
    };
    let newest = seal_of(repair_source, ChapterNumber::new(order.seals.len() as u64))?;
    if repair_source.host() != order.from && !newest.members.voters.contains(&repair_source.host())
    {
        return None;
    }
    states::list_remote_states(repair_source)
        .into_iter()
        .rev()
        .filter(|name| !name.is_past)
        .find_map(|name| {
            let last = seal_of(repair_source, name.chapter)
                .map(|seal| seal.last.index)
                .filter(|last| order.applied < *last)?;
            let (_, state) =
                states::state(history, repair_source, name, &|header| header.last == last).ok()?;
            Some(Box::new(state))
        })
}

/// Whether a chapter lacks an event after `folded` on which the state depends.
fn lacks_events<D: Disk>(
    history: &History<D>,
    seal: &Seal,
    folded: LogIndex,
) -> anyhow::Result<bool> {
    let (disk, data) = history.disk_and_data_dir();
    if !chapter::is_noted_erased(disk, data, seal.chapter) {
        return Ok(false);
    }
    let mut reader = ChapterReader::open(disk, data, seal)?;
    while let Some(split) = reader.next_split()? {
        let events = Split::events(&split.record).unwrap_or_default();
        let mut erased = events
            .iter()
            .zip(&split.payloads)
            .filter(|(_, payload)| payload.is_none());
        if erased.any(|(event, _)| {
            folded < event.index && event.kind().is_some_and(|kind| kind.may_expire())
        }) {
            return Ok(true);
        }
    }
    Ok(false)
}
