//! Copies the summaries of a server's calls from one store to another. Segments are only appended
//! to, and are named by their first microsecond, so a copy needs only the ends that it lacks.

#![expect(
    clippy::disallowed_methods,
    reason = "this shell reads and writes files"
)]

use std::collections::BTreeMap;
use std::fs::{File, OpenOptions};
use std::io::{self, Read, Seek, SeekFrom};
use std::os::unix::fs::FileExt;

use log_format::event::CallRetention;
use log_format::ids::HostId;
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::store::{Files, Folder, Kind, Store, open_or_create};
use crate::{PendingRecords, Search, failure, from_micros};

/// The maximum number of gaps in a folder. The oldest is forgotten.
const MAX_GAPS: usize = 16;

/// The summaries that a store has of one system. Times are microseconds since 1970.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Held {
    /// The store wants no segment that has ended by this time.
    after: u64,
    /// The start of each segment, with the lengths of its index and its blocks.
    segments: Vec<(u64, [u64; 2])>,
}

/// Some bytes of a segment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Part<Bytes = Vec<u8>> {
    /// The segment's start, whether the bytes are of its index, and their offset.
    pub place: (u64, bool, u64),
    pub bytes: Bytes,
}

/// A period whose calls are stored only on a host that the server has left. Times are microseconds
/// since 1970.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct MissingCalls {
    pub host: HostId,
    /// The time of the last copy from that host; 0 if none is known.
    pub since: u64,
    /// When the server left.
    pub until: u64,
    /// The start of the oldest call that was in progress at the last copy; 0 if there was none.
    pub open_since: u64,
}

impl Files {
    fn summaries(&self) -> impl Iterator<Item = (u64, [u64; 2])> {
        let summaries = self
            .segments
            .range((Kind::Summaries, 0)..=(Kind::Summaries, u64::MAX));
        summaries.map(|((_, start), segment)| (*start, segment.lengths))
    }
}

impl Store {
    /// A number that changes with the summaries of a folder; 0 if it has none.
    pub fn revision(&self, folder: &Folder) -> u64 {
        let summaries = self
            .folders
            .get(folder)
            .into_iter()
            .flat_map(Files::summaries);
        summaries.fold(0, |sum, (start, [index, blocks])| {
            sum.wrapping_add(start).wrapping_add(index + blocks)
        })
    }

    /// The summaries that this store has, and from when it wants the rest.
    pub fn held_summaries(
        &self,
        folder: &Folder,
        retention: CallRetention,
        now: Timestamp,
    ) -> Held {
        let files = self.folders.get(folder);
        Held {
            after: Kind::Summaries
                .horizon(retention, now)
                .max(files.map_or(0, |files| files.losses.calls_until)),
            segments: files.into_iter().flat_map(Files::summaries).collect(),
        }
    }

    /// The parts that another store lacks, newest first, up to `bytes_left` bytes. An index is sent
    /// after its blocks, so that it never refers to missing data.
    pub fn missing_parts(
        &self,
        folder: &Folder,
        held: &Held,
        bytes_left: &mut usize,
    ) -> io::Result<Vec<Part>> {
        let Some(files) = self.folders.get(folder) else {
            return Ok(Vec::new());
        };
        let their_lengths = BTreeMap::from_iter(held.segments.iter().copied());
        let mut parts = Vec::new();
        for (start, _) in files
            .segment_spans(Kind::Summaries)
            .take_while(|(_, end)| held.after < *end)
        {
            let lengths = files
                .segments
                .get(&(Kind::Summaries, start))
                .copied()
                .unwrap_or_default()
                .lengths;
            let segment_files = files
                .paths(Kind::Summaries, start)
                .into_iter()
                .zip([true, false])
                .zip(lengths);
            for (((path, is_index), length), offset) in segment_files
                .zip(their_lengths.get(&start).copied().unwrap_or_default())
                .rev()
            {
                if offset < length && *bytes_left != 0 {
                    let mut file = File::open(path)?;
                    let mut bytes = Vec::new();
                    file.seek(SeekFrom::Start(offset))?;
                    file.take((length - offset).min(*bytes_left as u64))
                        .read_to_end(&mut bytes)?;
                    *bytes_left -= bytes.len();
                    if !bytes.is_empty() {
                        parts.push(Part {
                            place: (start, is_index, offset),
                            bytes,
                        });
                    }
                }
            }
        }
        Ok(parts)
    }

    /// Appends another store's parts. A part that does not continue its file is skipped.
    pub fn append_parts(&mut self, folder: &Folder, parts: &[Part]) -> io::Result<()> {
        for Part {
            place: (start, is_index, offset),
            bytes,
        } in parts
        {
            let files = self.files(folder);
            let [index, blocks] = files.paths(Kind::Summaries, *start);
            let segment = files.segments.entry((Kind::Summaries, *start)).or_default();
            let [index_length, blocks_length] = &mut segment.lengths;
            let (path, length) = if *is_index {
                (index, index_length)
            } else {
                (blocks, blocks_length)
            };
            if length == offset && !segment.is_open {
                open_or_create(&path, OpenOptions::new().write(true))?
                    .write_all_at(bytes, *offset)?;
                *length += bytes.len() as u64;
            }
        }
        Ok(())
    }

    /// Ends the segments of a system that has left, since another host's will follow them.
    pub fn close_segments(&mut self, folder: &Folder) {
        let segments = self
            .folders
            .get_mut(folder)
            .into_iter()
            .flat_map(|files| files.segments.values_mut());
        for segment in segments {
            segment.is_open = false;
        }
    }

    /// The periods whose calls former hosts have not handed over.
    pub fn gaps(&self, folder: &Folder) -> &[MissingCalls] {
        self.folders
            .get(folder)
            .map_or(&[], |files| &files.losses.gaps)
    }

    /// Changes the gaps, and saves them if they differ.
    pub fn change_gaps(
        &mut self,
        folder: &Folder,
        change: impl FnOnce(&mut Vec<MissingCalls>),
    ) -> io::Result<()> {
        let mut gaps = self.gaps(folder).to_vec();
        change(&mut gaps);
        gaps.drain(..gaps.len().saturating_sub(MAX_GAPS));
        if gaps == self.gaps(folder) {
            return Ok(());
        }
        let files = self.files(folder);
        files.losses.gaps = gaps;
        files.save_losses()
    }

    /// Records as cut off the calls that were in progress at the last copy from a lost host.
    pub fn cut(
        &mut self,
        folder: &Folder,
        lost_host: HostId,
        retention: CallRetention,
        now: Timestamp,
    ) -> io::Result<()> {
        let has_open_calls = |gap: &MissingCalls| gap.host == lost_host && gap.open_since != 0;
        let Some(gap) = self.gaps(folder).iter().copied().rfind(has_open_calls) else {
            return Ok(());
        };
        let open = Search::new(self, folder, retention, now)
            .calls_without_final_record(gap.open_since)
            .into_iter();
        let began_there = open
            .filter(|call| crate::index::start_time_of(&call.id).is_some_and(|at| at <= gap.since));
        let ended = began_there
            .map(|call| failure::mark_cut_off(call, Some(from_micros(gap.since))))
            .collect();
        self.add(
            folder,
            &PendingRecords {
                ended,
                ..PendingRecords::default()
            },
            now,
        )?;
        self.change_gaps(folder, |gaps| {
            for gap in gaps.iter_mut().filter(|gap| has_open_calls(gap)) {
                gap.open_since = 0;
            }
        })
    }
}
