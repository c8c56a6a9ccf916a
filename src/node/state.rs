//! Saved states on a host's disk, from which every fold begins. This is the work behind
//! [`Housekeeping`], for a background thread or the simulator.
//!
//! ```text
//!  saved state ──chapters, log──> next state ──read back──> .state ──two newer ones──> .past
//! ```

mod start;
mod tidy;
mod verify;

use std::path::Path;

use anyhow::{Context, ensure};
use log_format::disk::{Disk, DiskFile};
use log_format::envelope::Envelope;
use log_format::history::History;
use log_format::ids::{ChapterNumber, LogIndex};
use log_format::merkle::Hash;
use log_format::state::{self, Header, Name, Reader, SavedError};
use log_format::wal::LogEntry;
use projections::common::Forgotten;
use projections::model::ReadModels;
use projections::model::saved::FORM;
use projections::protection::Part;

pub use self::start::{Origin, newest_past_state, promote_past_state, restore};
pub use self::tidy::{Rewrite, tidy};
pub use self::verify::{Verified, verify};
use crate::seal::fetch;
use crate::seal::repair::{self, RepairSources};
use crate::{HaltReason, Input};

/// A disk and the data directory on it.
pub(crate) type DataPlace<'a, D> = (&'a D, &'a Path);

/// Background work on saved states and old chapters.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Housekeeping {
    /// Make sure that there is a state at or after a chapter; answered by [`Input::Saved`].
    Save(SaveOrder),
    /// Turn the states before this chapter into states of the past, which lack the attack log.
    /// There is no answer.
    Tidy(ChapterNumber, Box<Forgotten>),
    /// Check these chapters (`None`: all chapters and states), and fetch what is damaged or
    /// missing; answered by [`Input::Mended`].
    Mend(Option<Vec<ChapterNumber>>),
}

/// A request to save a state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SaveOrder {
    pub chapter: ChapterNumber,
    /// The chapter's last entry.
    pub last: LogIndex,
    /// The last entry at which a later state is also acceptable.
    pub durable: LogIndex,
    /// The hash on which the other hosts agree, if this host's state has a different one.
    pub agreed: Option<Hash>,
}

#[derive(Debug)]
pub struct HousekeepingResult {
    /// The answer for the node.
    pub answer: Option<Input>,
    pub result: anyhow::Result<()>,
}

/// The resources that housekeeping uses.
pub struct HousekeepingContext<'a, D: Disk> {
    /// The host's log.
    pub history: &'a History<D>,
    /// The other hosts.
    pub repair_sources: &'a mut dyn RepairSources,
    /// Parts of the attack log that are in memory already.
    pub held: &'a [Part],
    /// Called before each entry, so that the work can yield on a busy host.
    pub pause: &'a mut dyn FnMut(),
}

impl Housekeeping {
    pub fn run<D: Disk>(&self, context: &mut HousekeepingContext<'_, D>) -> HousekeepingResult {
        match self {
            Self::Save(order) => {
                let saved = save(context, order)
                    .with_context(|| format!("save the state of chapter {}", order.chapter));
                HousekeepingResult {
                    answer: Some(Input::Saved(saved.as_ref().ok().copied())),
                    result: saved.map(drop),
                }
            }
            Self::Tidy(newest, forgotten) => {
                let tidied = tidy(context.history, *newest, forgotten, Rewrite::All);
                HousekeepingResult {
                    answer: None,
                    result: tidied.context("erase from older saved states"),
                }
            }
            Self::Mend(only) => {
                let (mended, result) =
                    repair::mend(context.history, only.as_deref(), context.repair_sources);
                HousekeepingResult {
                    answer: Some(Input::Mended(mended)),
                    result,
                }
            }
        }
    }
}

/// Decodes the envelope of a committed entry; `None` if it has none. Fails if the entry lacks an
/// event on which the state depends.
pub fn foldable(entry: &LogEntry) -> Result<Option<Envelope>, HaltReason> {
    let index = entry.index;
    let decoded = log_format::verify::decode(entry)
        .map_err(|source| HaltReason::Undecodable { index, source })?;
    if decoded.as_ref().is_some_and(has_expired_event) {
        return Err(HaltReason::Expired { index });
    }
    Ok(decoded)
}

/// Whether an entry lacks an event on which the state depends.
pub fn has_expired_event(envelope: &Envelope) -> bool {
    envelope
        .events
        .iter()
        .any(|recorded| recorded.event.is_erased_but_needed())
}

/// The entry at which a fold has failed because events have expired there.
pub fn expired_at(error: &anyhow::Error) -> Option<LogIndex> {
    if let Some(HaltReason::Expired { index }) = error.downcast_ref() {
        Some(*index)
    } else {
        None
    }
}

/// Folds the entries up to this one. `inspect` gets each entry before it is folded.
pub fn fold<D: Disk>(
    history: &History<D>,
    folded: &mut ReadModels,
    upto: LogIndex,
    inspect: &mut dyn FnMut(&Envelope),
) -> anyhow::Result<()> {
    for entry in history.iter(folded.applied().next(), upto.next()) {
        let entry = entry.context("read committed entries")?;
        if let Some(envelope) = foldable(&entry)? {
            inspect(&envelope);
            folded.evolve(entry.index, &envelope);
        }
    }
    Ok(())
}

/// Reads a state. It shares the parts of the attack log that are in `loaded_parts`.
pub(crate) fn load<F: DiskFile>(
    mut reader: Reader<F>,
    loaded_parts: &[Part],
) -> Result<(Header, ReadModels), SavedError> {
    if reader.header.form > FORM {
        return Err(SavedError::Newer(reader.header.name));
    }
    let (mut folded, attacks) = ReadModels::from_frames(&reader.read_hashed_frames()?)?;
    if !reader.header.name.is_past {
        folded.read_attacks(attacks, loaded_parts, || reader.read_frame())?;
    }
    Ok((reader.finish()?, folded))
}

/// The headers of a host's saved states, the oldest first, without those that cannot be read.
pub fn headers<D: Disk>(place: DataPlace<'_, D>) -> Vec<Header> {
    let (disk, data) = place;
    let names = state::list(disk, data).unwrap_or_default();
    names
        .into_iter()
        .filter_map(|name| Header::read(disk, data, name).ok())
        .collect()
}

/// Loads the newest state that `fits` accepts. A state that cannot be read is skipped with a
/// warning.
pub fn load_newest<D: Disk>(
    history: &History<D>,
    loaded_parts: &[Part],
    fits: impl Fn(&Header) -> bool,
) -> Option<(Header, ReadModels)> {
    let (disk, data) = history.disk_and_data_dir();
    let mut fitting = Vec::from_iter(
        headers(history.disk_and_data_dir())
            .into_iter()
            .filter(fits),
    );
    fitting.sort_by_key(|header| (header.last, !header.name.is_past));
    fitting.into_iter().rev().find_map(|header| {
        let loaded =
            Reader::open(disk, data, header.name).and_then(|reader| load(reader, loaded_parts));
        let loaded = loaded.map_err(|error| format!("{:#}", anyhow::Error::new(error)));
        loaded
            .inspect_err(|error| tracing::warn!(error, "a saved state cannot be used"))
            .ok()
    })
}

/// The newest whole state after `folded` and up to this entry.
pub fn load_newer_than<D: Disk>(
    history: &History<D>,
    folded: &ReadModels,
    upto: LogIndex,
    loaded_parts: &[Part],
) -> Option<ReadModels> {
    let fits = |header: &Header| {
        !header.name.is_past && folded.applied() < header.last && header.last <= upto
    };
    load_newest(history, loaded_parts, fits).map(|(_, state)| state)
}

/// The entry nearest to `wanted` whose state is known. The fold up to `wanted` has failed at
/// `expired`.
pub fn nearest_known<D: Disk>(
    history: &History<D>,
    wanted: LogIndex,
    expired: LogIndex,
) -> LogIndex {
    let later = headers(history.disk_and_data_dir())
        .into_iter()
        .map(|header| header.last)
        .find(|last| wanted < *last);
    let earlier = LogIndex::new(expired.get().saturating_sub(1));
    later
        .filter(|later| later.get() - wanted.get() <= wanted.get() - earlier.get())
        .unwrap_or(earlier)
}

/// Writes the state at the end of a chapter. The file gets its final name only once it has been
/// read back as the same state, since the log before it may be erased.
pub fn write<D: Disk>(
    history: &History<D>,
    folded: &ReadModels,
    name: Name,
    last: LogIndex,
) -> anyhow::Result<Header> {
    let erased = folded
        .history
        .erased()
        .map(|erasure| erasure.last())
        .unwrap_or_default();
    write_as(history, folded, name, last, erased)
}

fn write_as<D: Disk>(
    history: &History<D>,
    folded: &ReadModels,
    name: Name,
    last: LogIndex,
    erased: LogIndex,
) -> anyhow::Result<Header> {
    let (disk, data) = history.disk_and_data_dir();
    let frames = folded.hashed_frames()?;
    let level = folded.model.level();
    let at = folded.model.last_accepted_at();
    let hash = state::hash(&frames);
    let header = Header {
        name,
        form: FORM,
        level,
        last,
        at,
        erased,
        hash,
    };
    let attacks = if name.is_past {
        None
    } else {
        Some(folded.attack_frames())
    };
    let written = state::write(
        disk,
        data,
        &header,
        frames
            .into_iter()
            .map(Ok)
            .chain(attacks.into_iter().flatten()),
    );
    let installed = written.map_err(anyhow::Error::new).and_then(|()| {
        if !name.is_past {
            let (_, read) = load(
                Reader::open_staged(disk, data, name)?,
                &folded.attacks.parts(),
            )?;
            ensure!(
                read.whole_hash() == folded.whole_hash(),
                "the state is read back as another one"
            );
        }
        Ok(state::install(disk, data, name)?)
    });
    // A failed attempt is removed, since on a full disk the log needs the space.
    installed
        .inspect_err(|_| drop(state::remove_staged(disk, data)))
        .map(|()| header)
}

fn save<D: Disk>(
    context: &mut HousekeepingContext<'_, D>,
    order: &SaveOrder,
) -> anyhow::Result<Header> {
    let SaveOrder {
        chapter,
        last: _,
        durable,
        agreed,
    } = *order;
    if let Some(hash) = agreed {
        let name = Name {
            chapter,
            is_past: false,
        };
        let fetched = context.repair_sources.each().find_map(|mut repair_source| {
            fetch::state(context.history, &mut *repair_source, name, &|header| {
                header.hash == hash
            })
            .ok()
        });
        return fetched
            .map(|(header, _)| header)
            .context("no other host gave the state on which they agree");
    }
    save_own(context, order).or_else(|error| {
        // The state is fetched, since the entries before it may have expired, or be in chapters
        // that this host does not have yet.
        let has_fetched =
            fetch::fetch_state_from_a_voter(context.history, context.repair_sources, durable)
                .is_some();
        if has_fetched {
            save_own(context, order)
        } else {
            Err(error)
        }
    })
}

fn save_own<D: Disk>(
    context: &mut HousekeepingContext<'_, D>,
    order: &SaveOrder,
) -> anyhow::Result<Header> {
    let history = context.history;
    let SaveOrder {
        chapter,
        last,
        durable,
        agreed: _,
    } = *order;
    let (disk, data) = history.disk_and_data_dir();
    let is_sound = |header: &Header| {
        Reader::open(disk, data, header.name)
            .and_then(Reader::check)
            .is_ok()
    };
    let is_acceptable =
        |header: &Header| !header.name.is_past && (last..=durable).contains(&header.last);
    if let Some(header) = headers(history.disk_and_data_dir())
        .into_iter()
        .rev()
        .filter(is_acceptable)
        .find(is_sound)
    {
        return Ok(header);
    }
    let mut folded =
        load_newer_than(history, &ReadModels::default(), last, context.held).unwrap_or_default();
    let upto = last;
    #[cfg(bug = "state_lacks_entry")]
    let upto =
        LogIndex::new(upto.get() - u64::from(log_format::planted::is_on("state_lacks_entry")));
    fold(history, &mut folded, upto, &mut |_| (context.pause)())?;
    write(
        history,
        &folded,
        Name {
            chapter,
            is_past: false,
        },
        last,
    )
}
