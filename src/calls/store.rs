//! The files of calls and messages: a folder for each telephone system, with segments that are only
//! appended to and removed whole. Nothing is synced, so a power failure may cost the last seconds.

#![expect(clippy::disallowed_methods, reason = "this shell keeps files")]

use std::collections::BTreeMap;
use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use log_format::disk::{NO_LINK, chown_to_directory_owner};
use log_format::event::CallRetention;
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::copies::MissingCalls;
use crate::ledger::PendingRecords;
use crate::{index, micros};

pub(crate) const DAY_MICROS: u64 = 24 * 3_600_000_000;
/// The longest time that one segment is written to.
const SEGMENT_MICROS: u64 = DAY_MICROS / 4;
/// The time between two writes.
const STEP_MICROS: u64 = 1_000_000;
/// The maximum size of a segment: in bytes, and as a fraction of the store.
const SEGMENT_BYTES: u64 = 4 << 20;
const SEGMENTS_OF_A_STORE: u64 = 32;
/// The maximum number of records that are compressed together.
const BLOCK_RECORDS: usize = 128;
/// The maximum number of entries of a folder that are read.
const MAX_FILES: usize = 1 << 20;
const LOSSES_FILE: &str = "losses.json";

/// What a segment holds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Kind {
    Summaries,
    OfCalls,
    OfAccounts,
}

impl Kind {
    const ALL: [Self; 3] = [Self::Summaries, Self::OfCalls, Self::OfAccounts];

    /// The kind's name in file names, and how much sooner a full store drops it.
    const fn name_and_drop_weight(self) -> (&'static str, u64) {
        match self {
            Self::Summaries => ("calls", 1),
            Self::OfCalls => ("messages", 4),
            Self::OfAccounts => ("registrations", 16),
        }
    }

    /// The time before which records of this kind are not kept.
    pub(crate) fn horizon(self, retention: CallRetention, now: Timestamp) -> u64 {
        match if self == Self::Summaries {
            retention.summary_days
        } else {
            retention.message_days
        } {
            0 => u64::MAX,
            days => micros(now).saturating_sub(u64::from(days) * DAY_MICROS),
        }
    }
}

/// The folder of one telephone system. A server that goes to another customer gets another one.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Folder {
    /// The customer that owned the system when the folder was created. After `~`, a time may follow
    /// that distinguishes it from other customers of that name.
    pub customer: String,
    /// A server's id, or a network with `_` for its slash.
    pub system: String,
}

impl Folder {
    fn customer(&self) -> &str {
        self.customer
            .split_once('~')
            .map_or(&self.customer, |(name, _)| name)
    }
}

/// The records that a folder has lost. Times are microseconds since 1970, and 0 for never.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Losses {
    /// A full store has dropped calls up to this time.
    pub calls_until: u64,
    /// A full store has dropped the messages of calls up to this time.
    pub messages_until: u64,
    /// A full store has dropped other messages up to this time.
    pub registrations_until: u64,
    /// The number of messages that were never stored.
    pub skipped: u64,
    /// When a message was last skipped.
    pub skipped_at: u64,
    /// The periods whose calls former hosts of a server have not handed over.
    #[serde(rename = "lacks")]
    pub gaps: Vec<MissingCalls>,
}

#[derive(Clone, Copy, Default)]
pub(crate) struct Segment {
    /// The lengths of the segment's index and of its blocks, in bytes.
    pub(crate) lengths: [u64; 2],
    /// Whether this process has begun the segment, and every write has succeeded.
    pub(crate) is_open: bool,
}

impl Segment {
    const fn bytes(&self) -> u64 {
        self.lengths[0] + self.lengths[1]
    }
}

/// The files of one folder.
#[derive(Clone, Default)]
pub(crate) struct Files {
    path: PathBuf,
    /// The segments, by kind and by the time of their first write.
    pub(crate) segments: BTreeMap<(Kind, u64), Segment>,
    pub(crate) losses: Losses,
}

impl Files {
    fn read(path: PathBuf) -> Self {
        let losses = fs::read(path.join(LOSSES_FILE))
            .ok()
            .and_then(|json| serde_json::from_slice(&json).ok());
        let mut segments = BTreeMap::<_, Segment>::new();
        for (name, entry) in entries(&path) {
            let Some((start, kind)) = name.trim_end_matches(".index").split_once('.') else {
                continue;
            };
            if let Some(key) = Kind::ALL
                .into_iter()
                .find(|candidate| candidate.name_and_drop_weight().0 == kind)
                .zip(start.parse().ok())
            {
                let [index, blocks] = &mut segments.entry(key).or_default().lengths;
                *(if name.ends_with(".index") {
                    index
                } else {
                    blocks
                }) = entry.metadata().map_or(0, |file| file.len());
            }
        }
        Self {
            path,
            segments,
            losses: losses.unwrap_or_default(),
        }
    }

    /// The files of a segment: its index, and its blocks.
    pub(crate) fn paths(&self, kind: Kind, start: u64) -> [PathBuf; 2] {
        [".index", ""].map(|ending| {
            self.path
                .join(format!("{start}.{}{ending}", kind.name_and_drop_weight().0))
        })
    }

    /// The times between which the segments of a kind were written, the newest first.
    pub(crate) fn segment_spans(&self, kind: Kind) -> impl Iterator<Item = (u64, u64)> {
        self.segments
            .range((kind, 0)..=(kind, u64::MAX))
            .rev()
            .scan(u64::MAX, |next, (&(_, start), _)| {
                Some((
                    start,
                    std::mem::replace(next, start).min(start.saturating_add(SEGMENT_MICROS)),
                ))
            })
    }

    fn append(
        &mut self,
        kind: Kind,
        records: &[impl Serialize],
        keys: &[String],
        now_micros: u64,
        max_segment_bytes: u64,
    ) -> io::Result<()> {
        let mut compressor = zstd::bulk::Compressor::new(1)?;
        compressor.include_checksum(true)?;
        let block = compressor.compress(&serde_json::to_vec(records)?)?;
        let is_usable = |start, segment: &Segment| {
            segment.is_open
                && segment.bytes() < max_segment_bytes
                && now_micros < start + SEGMENT_MICROS
        };
        // Segments that begin in one step are a microsecond apart.
        let start = match self
            .segments
            .range((kind, 0)..=(kind, now_micros + STEP_MICROS))
            .next_back()
        {
            Some(((_, start), segment)) if is_usable(*start, segment) => *start,
            last => last.map_or(now_micros, |((_, start), _)| now_micros.max(start + 1)),
        };
        let [index, blocks] = self.paths(kind, start);
        let segment = self.segments.entry((kind, start)).or_default();
        segment.is_open = false;
        let mut blocks = open_or_create(&blocks, OpenOptions::new().append(true))?;
        let offset = blocks.metadata()?.len();
        let lines = String::from_iter(
            keys.iter()
                .map(|keys| format!("{offset} {} {keys}\n", block.len())),
        );
        segment.lengths = [
            segment.lengths[0] + lines.len() as u64,
            offset + block.len() as u64,
        ];
        blocks.write_all(&block)?;
        open_or_create(&index, OpenOptions::new().append(true))?.write_all(lines.as_bytes())?;
        segment.is_open = true;
        Ok(())
    }

    fn remove(&mut self, kind: Kind, start: u64) -> io::Result<u64> {
        self.paths(kind, start)
            .iter()
            .try_for_each(|path| ignore_not_found(fs::remove_file(path)))?;
        Ok(self
            .segments
            .remove(&(kind, start))
            .map_or(0, |segment| segment.bytes()))
    }

    pub(crate) fn save_losses(&self) -> io::Result<()> {
        let draft = self.path.join("losses.new");
        open_or_create(&draft, OpenOptions::new().write(true).truncate(true))?
            .write_all(&serde_json::to_vec(&self.losses)?)?;
        fs::rename(draft, self.path.join(LOSSES_FILE))
    }
}

/// The calls and messages that one host keeps.
pub struct Store {
    root: PathBuf,
    pub(crate) folders: BTreeMap<Folder, Files>,
    /// The maximum total size of all files in bytes.
    pub max_bytes: u64,
}

impl Store {
    /// Opens a store by listing its directory. The directory is created with the first record.
    pub fn open(root: PathBuf) -> Self {
        let folders = entries(&root).filter_map(|(name, entry)| {
            let (system, customer) = name.split_once('@')?;
            Some((
                Folder {
                    customer: customer.to_owned(),
                    system: system.to_owned(),
                },
                Files::read(entry.path()),
            ))
        });
        Self {
            folders: folders.collect(),
            root,
            max_bytes: CallRetention::DEFAULT_STORE_BYTES,
        }
    }

    pub fn folders(&self) -> impl Iterator<Item = &Folder> {
        self.folders.keys()
    }

    /// The bytes of all segments.
    pub fn bytes(&self) -> u64 {
        self.folders
            .values()
            .flat_map(|files| files.segments.values())
            .map(Segment::bytes)
            .sum()
    }

    pub(crate) fn files(&mut self, folder: &Folder) -> &mut Files {
        let path = || {
            self.root
                .join(format!("{}@{}", folder.system, folder.customer))
        };
        self.folders.entry(folder.clone()).or_insert_with(|| Files {
            path: path(),
            ..Files::default()
        })
    }

    /// Appends the pending records to a folder.
    pub fn add(
        &mut self,
        folder: &Folder,
        pending_records: &PendingRecords,
        now: Timestamp,
    ) -> io::Result<()> {
        let now_micros = micros(now);
        let max_bytes = SEGMENT_BYTES.min(self.max_bytes / SEGMENTS_OF_A_STORE);
        for (calls, is_final) in [
            (&pending_records.announced, false),
            (&pending_records.ended, true),
        ] {
            for block in calls.chunks(BLOCK_RECORDS) {
                let keys =
                    Vec::from_iter(block.iter().map(|call| index::keys_of_call(call, is_final)));
                self.files(folder)
                    .append(Kind::Summaries, block, &keys, now_micros, max_bytes)?;
            }
        }
        for (messages, kind) in [
            (&pending_records.of_calls, Kind::OfCalls),
            (&pending_records.of_accounts, Kind::OfAccounts),
        ] {
            for block in messages.chunks(BLOCK_RECORDS) {
                self.files(folder).append(
                    kind,
                    block,
                    &[index::keys_of_messages(block)],
                    now_micros,
                    max_bytes,
                )?;
            }
        }
        Ok(())
    }

    /// Notes messages that were never stored. The count begins again after a day without any.
    pub fn record_skipped(
        &mut self,
        folder: &Folder,
        count: u64,
        now: Timestamp,
    ) -> io::Result<()> {
        let files = self.files(folder);
        let skipped_so_far = if micros(now) < files.losses.skipped_at.saturating_add(DAY_MICROS) {
            files.losses.skipped
        } else {
            0
        };
        files.losses.skipped = skipped_so_far.saturating_add(count);
        files.losses.skipped_at = micros(now);
        files.save_losses()
    }

    /// Removes what is too old, and the whole folder if nothing is to be kept.
    pub fn expire(
        &mut self,
        folder: &Folder,
        retention: CallRetention,
        now: Timestamp,
    ) -> io::Result<()> {
        let Some(files) = self.folders.get_mut(folder) else {
            return Ok(());
        };
        if retention.summary_days == 0 {
            return ignore_not_found(fs::remove_dir_all(&files.path))
                .map(|()| drop(self.folders.remove(folder)));
        }
        for kind in Kind::ALL {
            for (start, _) in Vec::from_iter(
                files
                    .segment_spans(kind)
                    .filter(|(_, end)| *end < kind.horizon(retention, now)),
            ) {
                files.remove(kind, start)?;
            }
        }
        Ok(())
    }

    /// Drops the oldest segments of the customer that uses the most space, until the store is
    /// within its limit. So a customer with less than an equal share loses nothing.
    pub fn shrink_to_limit(&mut self, now: Timestamp) -> io::Result<()> {
        let mut bytes = self.bytes();
        while self.max_bytes < bytes {
            let Some((folder, kind)) = self.largest_consumer() else {
                break;
            };
            let files = self.files(&folder);
            let Some((start, end)) = files.segment_spans(kind).last() else {
                break;
            };
            bytes -= files.remove(kind, start)?;
            *match kind {
                Kind::Summaries => &mut files.losses.calls_until,
                Kind::OfCalls => &mut files.losses.messages_until,
                Kind::OfAccounts => &mut files.losses.registrations_until,
            } = end.min(micros(now));
            files.save_losses()?;
        }
        Ok(())
    }

    fn largest_consumer(&self) -> Option<(Folder, Kind)> {
        let mut customers = BTreeMap::<&str, u64>::new();
        let mut parts = Vec::new();
        for (folder, files) in &self.folders {
            for kind in Kind::ALL {
                let bytes: u64 = files
                    .segments
                    .range((kind, 0)..=(kind, u64::MAX))
                    .map(|(_, segment)| segment.bytes())
                    .sum();
                *customers.entry(folder.customer()).or_default() += bytes;
                parts.push((folder, kind, bytes * kind.name_and_drop_weight().1));
            }
        }
        let largest = parts
            .into_iter()
            .max_by_key(|(folder, _, weight)| (customers.get(folder.customer()), *weight));
        largest.map(|(folder, kind, _)| (folder.clone(), kind))
    }
}

fn entries(folder: &Path) -> impl Iterator<Item = (String, fs::DirEntry)> + use<> {
    let entries = fs::read_dir(folder)
        .into_iter()
        .flatten()
        .flatten()
        .take(MAX_FILES);
    let without_links =
        entries.filter(|entry| entry.file_type().is_ok_and(|kind| !kind.is_symlink()));
    without_links.filter_map(|entry| Some((entry.file_name().into_string().ok()?, entry)))
}

/// Opens a file, and creates it and its two parent folders if they are missing.
pub(crate) fn open_or_create(path: &Path, options: &mut OpenOptions) -> io::Result<File> {
    match options.mode(0o600).custom_flags(NO_LINK).open(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => {}
        opened => return opened,
    }
    for folder in [2, 1].into_iter().filter_map(|up| path.ancestors().nth(up)) {
        DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(folder)?;
        chown_to_directory_owner(
            &OpenOptions::new()
                .read(true)
                .custom_flags(NO_LINK)
                .open(folder)?,
            folder,
        )?;
    }
    let file = options.create(true).open(path)?;
    chown_to_directory_owner(&file, path).map(|()| file)
}

fn ignore_not_found(outcome: io::Result<()>) -> io::Result<()> {
    outcome.or_else(|error| {
        if error.kind() == ErrorKind::NotFound {
            Ok(())
        } else {
            Err(error)
        }
    })
}
