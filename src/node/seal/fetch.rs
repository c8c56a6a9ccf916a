//! Fetches chapters from another host: the work behind [`Output::Fetch`](crate::Output::Fetch), for
//! a background thread or the simulator. Everything fetched is compared with a seal whose hash this
//! host knows. A saved state has no seal, so it is taken only from a voter, and is compared with
//! the hash in the log afterwards.

mod snapshot;
mod states;

use std::path::Path;

use crate::state::DataPlace;
use bytes::Bytes;
use consensus::rt::bulk::{BulkError, FilePart};
use log_format::chapter::{self, ChapterError, Part};
use log_format::disk::{Access, Disk, DiskError, DiskFile};
use log_format::ids::{ChapterNumber, HostId};
use log_format::merkle::Hash;
use log_format::seal::{Seal, SealError};
use log_format::state::{Name, list};
use thiserror::Error;

pub use self::snapshot::{FetchOrder, Fetcher};
pub(crate) use self::states::{fetch_past_states, fetch_state_from_a_voter, state, voters};

/// The bytes by which a compressed file may exceed its contents, in addition to a sixty-fourth of
/// their size.
const COMPRESSION_OVERHEAD_BYTES: u64 = 1 << 16;

/// The file name by which a host requests the list of saved states, one per line, instead of a
/// chapter's file.
const STATES: &str = "states";

/// Another host from which chapters can be fetched.
pub trait RepairSource {
    fn host(&self) -> HostId;

    /// Fetches a part of a chapter's file, beginning at `offset`.
    fn file(
        &mut self,
        chapter: ChapterNumber,
        name: &str,
        offset: u64,
    ) -> Result<FilePart, BulkError>;
}

/// Why a chapter, or a file of it, could not be fetched.
#[derive(Debug, Error)]
pub enum FetchError {
    /// The request to the other host failed.
    #[error("ask for chapter {chapter}")]
    Ask {
        chapter: ChapterNumber,
        #[source]
        source: BulkError,
    },
    /// The other host's answer is not a valid seal.
    #[error("read the seal of chapter {chapter}")]
    Seal {
        chapter: ChapterNumber,
        #[source]
        source: SealError,
    },
    /// The other host has a different seal for the chapter.
    #[error("the other host has another seal of chapter {chapter}")]
    OtherSeal { chapter: ChapterNumber },
    /// The file is larger than its seal allows.
    #[error("{file} of chapter {chapter} is too large")]
    TooLarge {
        chapter: ChapterNumber,
        file: &'static str,
    },
    /// This host's disk failed.
    #[error("write what was fetched")]
    Disk(#[from] DiskError),
    /// The fetched data does not match the seal, or cannot be stored.
    #[error("take in what was fetched")]
    Chapter(#[from] ChapterError),
}

/// Fetches the chapter whose seal has `hash`, if it is missing. The previous chapter must be on
/// this host. If `may_wait` allows it, only the seal is fetched now.
fn fetch_chapter<D: Disk>(
    place: DataPlace<'_, D>,
    repair_source: &mut dyn RepairSource,
    hash: Hash,
    before: Option<&Seal>,
    may_wait: impl Fn(&Seal) -> bool,
) -> Result<Seal, FetchError> {
    let (disk, data) = place;
    let local_seal = chapter::next_seal(disk, data, before)?;
    let number = ChapterNumber::new(before.map_or(0, |before| before.chapter.get()) + 1);
    let seal = match local_seal.filter(|seal| seal.hash() == hash) {
        Some(seal) if may_wait(&seal) || !chapter::has_only_seal(disk, data, number)? => {
            return Ok(seal);
        }
        Some(seal) => seal,
        None => fetch_seal(repair_source, number, hash)?,
    };
    if may_wait(&seal) && seal.follows(before) {
        chapter::store_seal_only(disk, data, &seal)?;
        return Ok(seal);
    }
    for file in Part::ALL {
        fetch_part(disk, data, repair_source, &seal, file)?;
    }
    chapter::install(disk, data, &seal, before)?;
    Ok(seal)
}

/// Fetches the seal of a chapter, which must have this hash.
pub fn fetch_seal(
    repair_source: &mut dyn RepairSource,
    chapter: ChapterNumber,
    hash: Hash,
) -> Result<Seal, FetchError> {
    let answer = repair_source.file(chapter, chapter::SEAL, 0);
    let bytes = answer
        .map_err(|source| FetchError::Ask { chapter, source })?
        .data;
    let seal = Seal::decode(&bytes).map_err(|source| FetchError::Seal { chapter, source })?;
    if seal.hash() != hash || seal.chapter != chapter {
        return Err(FetchError::OtherSeal { chapter });
    }
    Ok(seal)
}

/// Fetches one file of a chapter into a staging file, where it is verified, unless the other host
/// has erased it.
pub fn fetch_part<D: Disk>(
    disk: &D,
    data: &Path,
    repair_source: &mut dyn RepairSource,
    seal: &Seal,
    part: Part,
) -> Result<(), FetchError> {
    let raw = seal
        .parts
        .get(part.index())
        .map_or(0, |summary| summary.raw);
    let chapter = seal.chapter;
    let file = part.file_name();
    let mut staged = None;
    let mut offset = 0;
    loop {
        let FilePart {
            data: bytes,
            length,
        } = match repair_source.file(chapter, file, offset) {
            Err(BulkError::Refused { .. })
                if staged.is_none() && is_erased(repair_source, chapter, part) =>
            {
                return Ok(chapter::unstage(disk, data, chapter, part)?);
            }
            answer => answer.map_err(|source| FetchError::Ask { chapter, source })?,
        };
        if raw + raw / 64 + COMPRESSION_OVERHEAD_BYTES < length {
            return Err(FetchError::TooLarge { chapter, file });
        }
        let staged = match &mut staged {
            Some(staged) => staged,
            None => staged.insert(chapter::begin_staging(disk, data, chapter, part)?),
        };
        staged.write_at(offset, &bytes)?;
        offset += bytes.len() as u64;
        if length <= offset || bytes.is_empty() {
            return Ok(());
        }
    }
}

/// Whether the other host lacks the file because it was erased: then the chapter is complete
/// without it. A lost file must not be mistaken for an erased one.
fn is_erased(repair_source: &mut dyn RepairSource, chapter: ChapterNumber, part: Part) -> bool {
    part.is_erasable()
        && repair_source
            .file(chapter, chapter::FILES, 0)
            .is_ok_and(|note| chapter::is_erased_in_sidecar(&note.data, part))
}

/// Reads a part of a chapter's file for another host. That host chooses the name, so only the names
/// of a chapter's files and the extensions of its saved states are accepted.
pub fn read_file_part<D: Disk>(
    disk: &D,
    data: &Path,
    chapter: ChapterNumber,
    name: &str,
    offset: u64,
    max_bytes: usize,
) -> Result<FilePart, String> {
    if name == STATES {
        let names = list(disk, data).map_err(|error| error.to_string())?;
        let text = Vec::from_iter(names.iter().map(Name::to_string)).join("\n");
        return Ok(FilePart {
            length: text.len() as u64,
            data: Bytes::from(text),
        });
    }
    let state = [false, true]
        .map(|is_past| Name { chapter, is_past })
        .into_iter()
        .find(|candidate| candidate.extension() == name);
    let file = chapter::file_names()
        .find(|known| *known == name)
        .map(|name| chapter::directory_of(data, chapter).join(name));
    let path = file
        .or_else(|| state.map(|state| state.path(data)))
        .ok_or("a chapter has no such file")?;
    let read = || {
        let file = disk.open(&path, Access::Read)?;
        let length = file.length()?;
        let count = usize::try_from(length.saturating_sub(offset))
            .unwrap_or(usize::MAX)
            .min(max_bytes);
        let mut bytes = vec![0; count];
        file.read_at(offset, &mut bytes)?;
        Ok(FilePart {
            data: Bytes::from(bytes),
            length,
        })
    };
    read().map_err(|error: DiskError| match error.is_missing() {
        true => format!("{name} of chapter {chapter} is not here"),
        false => error.to_string(),
    })
}
