//! Checks chapters and repairs damaged ones: at a start those that the start may read, and
//! afterwards all of them, in the background.
//!
//! ```text
//!  chapter n ──sound──> chapter n + 1
//!    │ damaged
//!    ├─ only the note of its checksums ────────> compared with the seal, noted again
//!    ├─ the log still holds all its entries ───> unsealed with all later ones, and sealed again
//!    └─ else: ask the others ──> the same seal, the same leaves? install ; else refuse to start
//! ```
//!
//! The right seal is known from the chapter's own seal, from the next one, or from the log, which
//! names every seal that the cluster agreed on.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{anyhow, bail};
use log_format::chapter::{self, ChapterDamage, ChapterError, Part};
use log_format::disk::Disk;
use log_format::event::{ChapterEvent, Event};
use log_format::history::History;
use log_format::ids::{ChapterNumber, LogIndex};
use log_format::merkle::Hash;
use log_format::seal::Seal;
use log_format::state::{self, Header, Reader, SavedError};
use log_format::verify;
use log_format::wal::WalReader;

use super::fetch::{self, FetchError, RepairSource};
use crate::state::DataPlace;

/// The maximum number of repairs at one start. That is more chapters than a log gets in a lifetime.
const MAX_REPAIRS: u32 = 1_000_000;

/// How many chapters before its saved state a start checks. Users ask for recent history at once,
/// and the previous state usually lies in these chapters.
const CHAPTERS_BEFORE_STATE: u64 = 7;

/// How many of the newest chapters a new host fetches before the states of the past. Users ask for
/// recent history first, and the mails that wait have their causes there.
const URGENT_CHAPTERS: usize = 8;

/// The first chapter that the host checks at its start, if the log is committed up to `commit`.
/// Chapters that its saved state covers and that it has yet to fetch do not hold up the start.
pub fn first_checked<D: Disk>(place: DataPlace<'_, D>, commit: LogIndex) -> ChapterNumber {
    let (disk, data) = place;
    let fits = |header: &Header| !header.name.is_past && header.last <= commit;
    let Some(newest) = crate::state::headers(place).into_iter().rfind(fits) else {
        return ChapterNumber::default();
    };
    let saved = newest.name.chapter.get();
    let oldest = saved.saturating_sub(CHAPTERS_BEFORE_STATE);
    let is_awaited =
        |number: &ChapterNumber| chapter::has_only_seal(disk, data, *number).unwrap_or_default();
    let awaited = (oldest..=saved).map(ChapterNumber::new).rfind(is_awaited);
    awaited.map_or(ChapterNumber::new(oldest), next)
}

/// The result of a check in the background.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mended {
    /// The chapters that are still damaged or without files; `None` if the check did not finish.
    pub lacking: Option<Vec<ChapterNumber>>,
    /// Whether files were fetched or written again, or damaged states were removed.
    pub has_changed: bool,
}

/// The hosts that may have good copies of this host's damaged chapters.
pub trait RepairSources {
    /// The reachable hosts, one after the other.
    fn each(&mut self) -> Box<dyn Iterator<Item = Box<dyn RepairSource>> + '_>;
}

/// A chapter that cannot be used.
struct Damaged {
    chapter: ChapterNumber,
    /// The chapter's seal, unless that is damaged too.
    seal: Option<Seal>,
    parts: Vec<Part>,
    why: ChapterError,
}

/// A chapter of a running host whose files are damaged, or have yet to be fetched.
struct Incomplete<'a> {
    seal: &'a Seal,
    /// The previous chapter's seal.
    before: Option<&'a Seal>,
    damage: ChapterDamage,
}

/// Whether the error concerns the chapter's list of checksums. A file with a wrong checksum is
/// fetched again, even if it still unpacks to what was sealed: some bits of a compressed file have
/// no meaning.
fn concerns_checksum_list(why: &ChapterError) -> bool {
    matches!(
        why,
        ChapterError::Damaged {
            file: chapter::FILES,
            ..
        } | ChapterError::Missing {
            file: chapter::FILES,
            ..
        }
    )
}

struct Repair<'a, D: Disk> {
    disk: &'a D,
    data: &'a Path,
    log: &'a WalReader<D>,
    /// The first chapter that is checked in full. Of earlier chapters only the seals are checked,
    /// unless the log still has entries of them.
    first: ChapterNumber,
    /// The seal of the last sound chapter.
    before: Option<Seal>,
    /// The seals that the log names; read when first needed.
    named: Option<BTreeMap<ChapterNumber, Hash>>,
}

/// Repairs the chapters from `first` on. The error names the chapter that cannot be repaired.
pub fn repair<D: Disk>(
    place: DataPlace<'_, D>,
    log: &WalReader<D>,
    first: ChapterNumber,
    repair_sources: &mut dyn RepairSources,
) -> anyhow::Result<()> {
    let (disk, data) = place;
    let mut repair = Repair {
        disk,
        data,
        log,
        first,
        before: None,
        named: None,
    };
    for _ in 0..MAX_REPAIRS {
        let Some(damaged) = repair.next_damaged()? else {
            return Ok(());
        };
        tracing::warn!(chapter = %damaged.chapter, damage = %damaged.why, "a chapter is damaged");
        repair.mend(&damaged, repair_sources)?;
    }
    bail!("the chapters are damaged in more than {MAX_REPAIRS} places: replace the disk")
}

/// Checks the chapters in `only` on a running host, or all chapters and saved states if it is
/// `None`, and fetches what is missing. Also returns an error for what is still wrong.
pub(crate) fn mend<D: Disk>(
    history: &History<D>,
    only: Option<&[ChapterNumber]>,
    repair_sources: &mut dyn RepairSources,
) -> (Mended, anyhow::Result<()>) {
    let mut mended = Mended {
        lacking: None,
        has_changed: false,
    };
    let result = mend_all(history, only, repair_sources, &mut mended);
    (mended, result)
}

fn mend_all<D: Disk>(
    history: &History<D>,
    only: Option<&[ChapterNumber]>,
    repair_sources: &mut dyn RepairSources,
    mended: &mut Mended,
) -> anyhow::Result<()> {
    let (disk, data) = history.disk_and_data_dir();
    let seals = history.seals()?;
    let mut states_to_check = state::list(disk, data)?;
    if only.is_some() {
        states_to_check.clear();
    }
    for name in states_to_check {
        if let Err(error @ SavedError::Damaged(..)) =
            Reader::open(disk, data, name).and_then(Reader::check)
        {
            tracing::warn!(%error, "removing a damaged state");
            state::remove(disk, data, name)?;
            mended.has_changed = true;
        }
    }
    let mut damaged = Vec::new();
    let predecessors = std::iter::once(None).chain(seals.iter().map(Some));
    for (seal, before) in seals.iter().zip(predecessors) {
        if only.is_some_and(|only| only.binary_search(&seal.chapter).is_err()) {
            continue;
        }
        let Some(damage) = chapter::find_damage(disk, data, seal)? else {
            mended.has_changed |= restore_seal((disk, data), seal, before)?;
            continue;
        };
        let is_list_rebuilt = concerns_checksum_list(&damage.why)
            && chapter::rebuild_sidecar(disk, data, seal, before)?;
        mended.has_changed |= is_list_rebuilt;
        if !is_list_rebuilt {
            damaged.push(Incomplete {
                seal,
                before,
                damage,
            });
        }
    }
    if damaged.is_empty() {
        mended.lacking = Some(Vec::new());
        return Ok(());
    }
    let mut others = repair_sources.each();
    while !damaged.is_empty()
        && let Some(mut repair_source) = others.next()
    {
        let count_before = damaged.len();
        let mut urgent = damaged.split_off(count_before.saturating_sub(URGENT_CHAPTERS));
        fetch_newest_first((disk, data), &mut *repair_source, &mut urgent);
        fetch::fetch_past_states(history, &mut *repair_source);
        fetch_newest_first((disk, data), &mut *repair_source, &mut damaged);
        damaged.append(&mut urgent);
        mended.has_changed |= damaged.len() < count_before;
    }
    mended.lacking = Some(damaged.iter().map(|each| each.seal.chapter).collect());
    damaged.first().map_or(Ok(()), |Incomplete { damage, .. }| {
        Err(anyhow!(
            "{}, and no other host that answers has it; {} old chapters of the log are not whole on this host",
            damage.why,
            damaged.len()
        ))
    })
}

/// Writes the seal of a sound chapter again if its file has changed or cannot be read. A running
/// host has the seals in memory, so only a start would notice. Returns whether it has written.
fn restore_seal<D: Disk>(
    place: DataPlace<'_, D>,
    seal: &Seal,
    before: Option<&Seal>,
) -> Result<bool, ChapterError> {
    let (disk, data) = place;
    let stored = chapter::read_seal(disk, data, seal.chapter);
    if stored.is_ok_and(|stored| stored.as_ref() == Some(seal)) {
        return Ok(false);
    }
    chapter::install(disk, data, seal, before)?;
    tracing::warn!(chapter = %seal.chapter, "the chapter's seal was damaged and is written again");
    Ok(true)
}

/// Fetches what these chapters lack. Those that this host could not give stay in the list.
fn fetch_newest_first<D: Disk>(
    place: DataPlace<'_, D>,
    repair_source: &mut dyn RepairSource,
    chapters: &mut Vec<Incomplete<'_>>,
) {
    chapters.reverse();
    chapters.retain(|incomplete| incomplete.fetch(place, repair_source).is_err());
    chapters.reverse();
}

impl Incomplete<'_> {
    fn fetch<D: Disk>(
        &self,
        place: DataPlace<'_, D>,
        repair_source: &mut dyn RepairSource,
    ) -> Result<(), FetchError> {
        let (disk, data) = place;
        for part in &self.damage.parts {
            fetch::fetch_part(disk, data, repair_source, self.seal, *part)?;
        }
        Ok(chapter::install(disk, data, self.seal, self.before)?)
    }
}

impl<D: Disk> Repair<'_, D> {
    /// Continues from the last sound chapter to the next damaged one.
    fn next_damaged(&mut self) -> Result<Option<Damaged>, ChapterError> {
        loop {
            let chapter = self.next_chapter();
            let unusable = |why| {
                Some(Damaged {
                    chapter,
                    seal: None,
                    parts: Vec::new(),
                    why,
                })
            };
            match chapter::next_seal(self.disk, self.data, self.before.as_ref()) {
                // The entries after the last chapter are in the log.
                Ok(None) if self.log.base().index <= self.last_sealed_index() => return Ok(None),
                Ok(None) => {
                    return Ok(unusable(ChapterError::Missing {
                        chapter,
                        file: chapter::SEAL,
                    }));
                }
                Ok(Some(seal)) if self.can_be_skipped(&seal)? => self.before = Some(seal),
                Ok(Some(seal)) => match chapter::find_damage(self.disk, self.data, &seal)? {
                    None => self.before = Some(seal),
                    Some(damage) => {
                        let why = damage.why;
                        let parts = damage.parts;
                        return Ok(Some(Damaged {
                            chapter,
                            seal: Some(seal),
                            parts,
                            why,
                        }));
                    }
                },
                Err(why) if why.is_damage() => return Ok(unusable(why)),
                Err(error) => return Err(error),
            }
        }
    }

    /// Whether the host can start without reading this chapter: a saved state covers it, or it
    /// belongs to a snapshot that was never installed.
    fn can_be_skipped(&self, seal: &Seal) -> Result<bool, ChapterError> {
        let is_ahead = self.log.last().index < seal.first.index;
        Ok(
            (seal.chapter < self.first && seal.last.index <= self.log.base().index)
                || (is_ahead && chapter::has_only_seal(self.disk, self.data, seal.chapter)?),
        )
    }

    fn next_chapter(&self) -> ChapterNumber {
        ChapterNumber::new(self.before.as_ref().map_or(0, |seal| seal.chapter.get()) + 1)
    }

    /// The last entry of the last sound chapter.
    fn last_sealed_index(&self) -> LogIndex {
        self.before
            .as_ref()
            .map_or(LogIndex::default(), |seal| seal.last.index)
    }

    fn mend(
        &mut self,
        damaged: &Damaged,
        repair_sources: &mut dyn RepairSources,
    ) -> anyhow::Result<()> {
        let chapter = damaged.chapter;
        if let Some(seal) = damaged.seal.as_ref()
            && concerns_checksum_list(&damaged.why)
            && chapter::rebuild_sidecar(self.disk, self.data, seal, self.before.as_ref())?
        {
            tracing::warn!(%chapter, "the chapter's checksums are noted again; nothing was lost");
            return Ok(());
        }
        if self.log.base().index <= self.last_sealed_index() {
            self.unseal_from(chapter)?;
            tracing::warn!(%chapter, "the log still has the chapter's entries; it is sealed again");
            return Ok(());
        }
        for mut repair_source in repair_sources.each() {
            match self.fetch(damaged, &mut *repair_source) {
                Ok(()) => {
                    tracing::warn!(%chapter, "the chapter was damaged and is whole again");
                    return Ok(());
                }
                Err(error) => {
                    tracing::warn!(%chapter, error = format!("{error:#}"), "a host could not give the chapter");
                }
            }
        }
        bail!(
            "{}; no other host gave back what chapter {chapter} lacks: start again when the others can be reached, or keep a \
             copy of the directory, remove this host from the cluster and let it join as a new host",
            damaged.why
        )
    }

    /// Unseals a chapter and all later ones, which the check does not reach and which would come
    /// back unchecked. The newest goes first, so that a crash leaves no gap.
    fn unseal_from(&self, first: ChapterNumber) -> Result<(), ChapterError> {
        let has_seal = |chapter| match chapter::read_seal(self.disk, self.data, chapter) {
            Err(error) if error.is_damage() => Ok(true),
            read => read.map(|seal| seal.is_some()),
        };
        let mut last = first;
        while has_seal(next(last))? {
            last = next(last);
        }
        for number in (first.get()..=last.get()).rev() {
            chapter::unseal(self.disk, self.data, ChapterNumber::new(number))?;
        }
        Ok(())
    }

    fn fetch(
        &mut self,
        damaged: &Damaged,
        repair_source: &mut dyn RepairSource,
    ) -> anyhow::Result<()> {
        let (seal, parts) = match &damaged.seal {
            Some(seal) => (seal.clone(), damaged.parts.clone()),
            None => {
                let hash = self.expected_seal_hash(repair_source, damaged.chapter)?;
                let seal = fetch::fetch_seal(repair_source, damaged.chapter, hash)?;
                let damage = chapter::find_damage(self.disk, self.data, &seal)?;
                (seal, damage.map(|damage| damage.parts).unwrap_or_default())
            }
        };
        for part in parts {
            fetch::fetch_part(self.disk, self.data, repair_source, &seal, part)?;
        }
        Ok(chapter::install(
            self.disk,
            self.data,
            &seal,
            self.before.as_ref(),
        )?)
    }

    /// The hash that the chapter's seal must have. The log names it, or it follows from the nearest
    /// later seal that is here: each seal names its predecessor.
    fn expected_seal_hash(
        &mut self,
        repair_source: &mut dyn RepairSource,
        chapter: ChapterNumber,
    ) -> anyhow::Result<Hash> {
        let logged_seals = self.logged_seals()?;
        let newest = logged_seals
            .keys()
            .next_back()
            .copied()
            .unwrap_or_default()
            .max(next(chapter));
        let mut at = chapter;
        let mut hash = loop {
            if let Some(hash) = logged_seals.get(&at) {
                break *hash;
            }
            // The chapter's own seal is damaged, so it is not read from the disk.
            let local_seal = (chapter < at)
                .then(|| chapter::read_seal(self.disk, self.data, at).unwrap_or_default());
            if let Some(seal) = local_seal.flatten() {
                at = previous(at);
                break seal.previous;
            }
            if newest <= at {
                bail!("nothing here says what the seal of chapter {chapter} must be");
            }
            at = next(at);
        };
        while chapter < at {
            hash = fetch::fetch_seal(repair_source, at, hash)?.previous;
            at = previous(at);
        }
        Ok(hash)
    }

    /// The seals that the log names.
    fn logged_seals(&mut self) -> anyhow::Result<BTreeMap<ChapterNumber, Hash>> {
        if let Some(logged_seals) = &self.named {
            return Ok(logged_seals.clone());
        }
        let mut logged_seals = BTreeMap::new();
        for entry in self
            .log
            .iter(self.log.first_index(), self.log.last().index.next())
        {
            let envelope = verify::decode(&entry?)?;
            for recorded in envelope.into_iter().flat_map(|envelope| envelope.events) {
                if let Event::Chapter(ChapterEvent::Sealed(sealed)) = recorded.event {
                    logged_seals.insert(sealed.chapter, sealed.seal);
                }
            }
        }
        self.named = Some(logged_seals.clone());
        Ok(logged_seals)
    }
}

fn next(chapter: ChapterNumber) -> ChapterNumber {
    ChapterNumber::new(chapter.get().saturating_add(1))
}

fn previous(chapter: ChapterNumber) -> ChapterNumber {
    ChapterNumber::new(chapter.get().saturating_sub(1))
}

#[cfg(test)]
mod tests;
