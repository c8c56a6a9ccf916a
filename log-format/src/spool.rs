//! A durable, bounded queue of observations and actions of a host that the cluster has not accepted
//! yet. It survives the process, and damage of the disk costs only the damaged records.
//!
//! ```text
//!  append ──> batch in spool/<number>.wal, synced ──> pending ──> sent to the leader ──> acknowledge ──> files go away
//!                 │ over the bound
//!                 └──> the oldest observations are dropped, and named; actions never are
//! ```
//!
//! Its files and batches are those of the write-ahead log (`FORMAT.md`), with the same checksums
//! and the same rule to tell a torn tail from damage. Unlike the log, a damaged spool always opens:
//! each record carries an ordinal, so missing ones show as a gap.

mod open;
mod pending;
pub(crate) mod record;
mod room;
mod segment;

use std::collections::VecDeque;
use std::path::PathBuf;
use std::sync::Arc;

use thiserror::Error;

pub use pending::Pending;

use crate::disk::{Disk, DiskError, DiskFile};
use crate::ids::{BatchNumber, LogIndex, OriginSequence, Term, WalSequence};
use crate::reserve::SpaceLimits;
use crate::time::Timestamp;
use crate::wal::batch::{self, BatchHeader, MAX_BATCH};
use crate::wal::file_header::FileHeader;
use crate::wal::spares::{SpareProgress, Spares};
use crate::wal::{self, BLOCK_BYTES, ConfState, LogPosition, Stamps, WalIdentity, names};
use record::Numbered;
use segment::{Mark, Segment};

/// First bytes of a spool's file.
pub(crate) const SPOOL_MAGIC: [u8; 8] = *b"ELOGSPL\0";
/// The spool's directory in the data directory.
const DIRECTORY: &str = "spool";
/// Suffix of a file that replaces another one; removed at the next start.
const REWRITTEN_SUFFIX: &str = ".wal.new";

/// Added to the ordinals after a loss of unknown size: more records than fit into any spool.
const UNKNOWN_LOSS: u64 = 1 << 40;

/// An observation or action of a host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SpoolRecord {
    /// The record's number, larger than that of every earlier record.
    pub sequence: OriginSequence,
    /// The time of the observation, by the host's own clock.
    pub observed_at: Timestamp,
    pub priority: Priority,
    /// The contents, opaque to the spool.
    pub bytes: Vec<u8>,
}

/// Whether a record may be dropped when the spool is full.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Priority {
    /// An action of the host: never dropped.
    Action,
    /// An observation: the oldest are dropped first.
    Observation,
}

/// Lost records: dropped for space, or damaged.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SpoolDropped {
    /// The first number that may be missing.
    pub from: OriginSequence,
    /// The last number that may be missing. Not every number in between was used.
    pub to: OriginSequence,
    /// The number of lost records, if known.
    pub count: Option<u64>,
}

/// An item of [`Spool::pending`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SpoolItem {
    Record(SpoolRecord),
    /// A gap in the records.
    Dropped(SpoolDropped),
}

/// A damaged place that was skipped.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{} at byte {offset}: {detail}", file.display())]
pub struct SpoolDamage {
    pub file: PathBuf,
    pub offset: u64,
    /// How the damage was noticed.
    pub detail: String,
}

/// Sizes of a spool.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SpoolOptions {
    /// Bytes of each file; a multiple of 4,096.
    pub file_bytes: u64,
    /// Maximum bytes of all files; at least two files.
    pub bound_bytes: u64,
}

impl SpoolOptions {
    /// 4 MiB: small steps when records are dropped or acknowledged, and large enough that new files
    /// are rare.
    pub const FILE_BYTES: u64 = 4 << 20;
    /// 1 GiB: hours of a heavy attack without a cluster.
    pub const BOUND_BYTES: u64 = 1 << 30;
}

impl Default for SpoolOptions {
    fn default() -> Self {
        Self {
            file_bytes: Self::FILE_BYTES,
            bound_bytes: Self::BOUND_BYTES,
        }
    }
}

/// Everything that a spool needs from its caller.
pub struct SpoolSetup {
    /// The spool's owner.
    pub identity: WalIdentity,
    pub options: SpoolOptions,
    /// Numbers up to this one are not used again, so that records hidden by a damaged end have
    /// lower numbers.
    pub given_upto: OriginSequence,
    /// No new file is started on a disk that is low by these limits, since the log needs the rest.
    pub limits: SpaceLimits,
    /// Supplies the nonce and time for each new file.
    pub stamps: Stamps,
}

/// The state of a spool when it was opened.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct SpoolFound {
    /// The last record's number, even if the record itself is damaged.
    pub last: Option<OriginSequence>,
    /// Readable records.
    pub records: u64,
    /// Damaged places that were skipped.
    pub damage: Vec<SpoolDamage>,
}

/// A record could not be spooled.
#[derive(Debug, Error)]
pub enum SpoolError {
    /// The disk failed during a write, so its contents are unknown: the process must end.
    #[error("append to the spool")]
    Disk {
        #[source]
        source: DiskError,
    },
    /// There is no space for another file. Records up to [`Spool::last`] are spooled; the rest may
    /// be retried.
    #[error("make a file for the spool")]
    NoFile {
        #[source]
        source: DiskError,
    },
    /// The disk is nearly full, and the rest belongs to the log. Same effect as
    /// [`SpoolError::NoFile`].
    #[error("the disk has {free} bytes left, which are kept for the log")]
    Low {
        /// Bytes that are free.
        free: u64,
    },
    /// The disk failed while records were read back, beyond one unreadable place.
    #[error("read the spool")]
    Read {
        #[source]
        source: DiskError,
    },
    /// An earlier append failed; the spool accepts no more writes.
    #[error("append to the spool after an earlier failure")]
    Poisoned,
    /// Only actions are left, and they fill the spool. Records up to [`Spool::last`] are spooled,
    /// the rest is not.
    #[error(
        "the spool holds {bytes} bytes of reports that lead to blocks, which are never dropped; the limit is {limit}"
    )]
    Full {
        /// The size of the spool's files.
        bytes: u64,
        limit: u64,
    },
    /// A record is too large. Nothing was written.
    #[error("a record of {size} bytes, the limit is {limit}")]
    TooLarge { size: usize, limit: usize },
    /// The record numbers do not increase. Nothing was written.
    #[error("record {found} after record {last}: numbers must rise")]
    Order {
        /// The record's number.
        found: OriginSequence,
        /// The number before it.
        last: OriginSequence,
    },
    /// The spool belongs to another host.
    #[error("{} belongs to {found}, not to {expected}: give this host its own data directory", file.display())]
    WrongIdentity {
        file: PathBuf,
        expected: Box<WalIdentity>,
        /// The identity in the file.
        found: Box<WalIdentity>,
    },
    /// A newer version wrote the spool.
    #[error("{} was written by a newer version of palisade ({what}): upgrade this host", file.display())]
    Version {
        file: PathBuf,
        /// The unknown part.
        what: String,
    },
    /// The sizes are impossible.
    #[error("spool files of {} bytes, {} in all: a file must be a multiple of 4096 and at least 8192, and two must fit", .0.file_bytes, .0.bound_bytes)]
    Options(SpoolOptions),
}

/// The spool. There is one for each data directory, under the log's lock.
pub struct Spool<D: Disk> {
    disk: Arc<D>,
    directory: PathBuf,
    setup: SpoolSetup,
    /// Oldest first.
    segments: VecDeque<Segment<D::File>>,
    /// Where the next batch goes; `None`: into a new file.
    place: Option<AppendPosition>,
    /// The next file's number.
    next_file: WalSequence,
    next_batch: BatchNumber,
    last: Mark,
    tail: TailKnowledge,
    spares: Spares<D>,
    /// Files that could not be read when the spool was opened. A later start may read them, until
    /// the log records their loss.
    unread: Vec<PathBuf>,
    /// The last number when the spool was opened.
    given_before: OriginSequence,
    is_poisoned: bool,
}

/// Whether the number of records after the last sound one is known.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum TailKnowledge {
    Known,
    /// A damaged end hides the number.
    Unknown,
}

/// The position after the last batch of the last file.
#[derive(Debug, Clone, Copy)]
struct AppendPosition {
    offset: u64,
}

impl<D: Disk> Spool<D> {
    /// Makes records durable, with one write and one sync if they fit into one batch. Returns the
    /// records that had to be dropped for them.
    pub fn append(&mut self, records: &[SpoolRecord]) -> Result<Vec<SpoolDropped>, SpoolError> {
        if self.is_poisoned {
            return Err(SpoolError::Poisoned);
        }
        let limit = self.batch_limit();
        self.check_records(records, limit)?;
        let mut dropped = Vec::new();
        let mut rest = records;
        while !rest.is_empty() {
            let (batch, remaining) = split_first_batch(rest, limit, record::record_bytes);
            self.append_batch(batch, &mut dropped)?;
            rest = remaining;
        }
        Ok(dropped)
    }

    /// Writes no more into the current file, so that [`Spool::acknowledge`] can delete it too.
    pub fn close_file(&mut self) {
        self.place = None;
    }

    /// Deletes files whose records all have numbers up to this one, and returns how many. The file
    /// that is being written stays.
    pub fn acknowledge(&mut self, upto: OriginSequence) -> Result<u64, SpoolError> {
        if self.is_poisoned {
            return Err(SpoolError::Poisoned);
        }
        let mut files = 0;
        // The file that is being written is the last segment, and is never removed.
        while usize::from(self.place.is_some()) < self.segments.len()
            && let Some(oldest) = self
                .segments
                .pop_front_if(|oldest| is_acknowledged(oldest, upto))
        {
            self.recycle_segment(oldest)
                .map_err(|source| self.poison(source))?;
            files += 1;
        }
        if self.given_before <= upto {
            files += self
                .delete_unreadable_files()
                .map_err(|source| self.poison(source))?;
        }
        if files > 0 {
            self.disk
                .sync_dir(&self.directory)
                .map_err(|source| self.poison(source))?;
        }
        Ok(files)
    }

    /// The records from a number on, in order, with the gaps between them. Records that are
    /// appended later are not included; files that are deleted meanwhile are still read.
    pub fn pending(&self, from: OriginSequence) -> Pending<D::File> {
        let files = self
            .segments
            .iter()
            .map(|segment| (Arc::clone(&segment.file), segment.header.clone()));
        Pending::new(from, self.last, files.collect())
    }

    /// The last number that was appended; zero if there is none.
    pub fn last(&self) -> OriginSequence {
        self.last.sequence
    }

    /// Bytes of all files, without the spare ones.
    pub fn bytes(&self) -> u64 {
        self.segments
            .iter()
            .map(|segment| segment.header.file_bytes)
            .sum()
    }

    /// Does a few milliseconds of work on the spare files, for idle moments; creates none on a disk
    /// that is low. An error is not fatal.
    pub fn prepare_spare(&mut self) -> Result<SpareProgress, DiskError> {
        if self.setup.limits.is_low(self.disk.space(&self.directory)?) {
            return self.spares.delete_unfinished();
        }
        self.spares.step()
    }

    /// Maximum bytes of a batch, header and padding included.
    fn batch_limit(&self) -> usize {
        let usable_bytes = self.setup.options.file_bytes.saturating_sub(BLOCK_BYTES);
        usize::try_from(usable_bytes)
            .unwrap_or(usize::MAX)
            .min(MAX_BATCH)
    }

    fn check_records(&self, records: &[SpoolRecord], limit: usize) -> Result<(), SpoolError> {
        let limit = limit.saturating_sub(record::BATCH_OVERHEAD);
        let mut last = self.last.sequence;
        for record in records {
            let size = record::record_bytes(record);
            if limit < size {
                return Err(SpoolError::TooLarge { size, limit });
            }
            if record.sequence <= last {
                return Err(SpoolError::Order {
                    found: record.sequence,
                    last,
                });
            }
            last = record.sequence;
        }
        Ok(())
    }

    fn append_batch(
        &mut self,
        records: &[SpoolRecord],
        dropped: &mut Vec<SpoolDropped>,
    ) -> Result<(), SpoolError> {
        let ordinals = self.last.ordinal.saturating_add(1)..;
        let numbered: Vec<Numbered> = records
            .iter()
            .zip(ordinals)
            .map(|(record, ordinal)| Numbered {
                record: record.clone(),
                ordinal,
            })
            .collect();
        let mut bytes = Vec::new();
        let header = record::encode(&mut bytes, &numbered);
        let size = header.padded_bytes();
        let offset = match (self.place, self.segments.back()) {
            (Some(position), Some(segment))
                if position.offset.saturating_add(size) <= segment.header.file_bytes =>
            {
                position.offset
            }
            _ => {
                self.refuse_when_low()?;
                self.close_file();
                dropped.extend(self.make_room()?);
                self.begin_file()?;
                BLOCK_BYTES
            }
        };
        let written = self.write_batch(offset, &mut bytes, header, &numbered);
        written.map_err(|source| self.poison(source))
    }

    fn write_batch(
        &mut self,
        offset: u64,
        bytes: &mut [u8],
        mut header: BatchHeader,
        records: &[Numbered],
    ) -> Result<(), DiskError> {
        let Some(segment) = self.segments.back_mut() else {
            return Ok(());
        };
        batch::write_header(bytes, &mut header, segment.header.nonce, self.next_batch);
        segment.file.write_at(offset, bytes)?;
        sync(&*segment.file)?;
        for numbered in records.iter() {
            segment.count_record(numbered);
        }
        self.last = segment.last;
        self.next_batch = BatchNumber::new(self.next_batch.get().saturating_add(1));
        self.place = Some(AppendPosition {
            offset: offset.saturating_add(header.padded_bytes()),
        });
        Ok(())
    }

    fn refuse_when_low(&self) -> Result<(), SpoolError> {
        let space = self
            .disk
            .space(&self.directory)
            .map_err(|source| SpoolError::NoFile { source })?;
        if self.setup.limits.is_low(space) {
            return Err(SpoolError::Low { free: space.free });
        }
        Ok(())
    }

    fn begin_file(&mut self) -> Result<(), SpoolError> {
        let blank = self
            .spares
            .take()
            .map_err(|source| SpoolError::NoFile { source })?;
        let header = self.next_header(self.setup.options.file_bytes);
        let rename_result = blank
            .file
            .write_at(0, &header.encode_as(SPOOL_MAGIC))
            .and_then(|()| blank.file.sync_data())
            .and_then(|()| {
                wal::rename_into_place(&*self.disk, &self.directory, blank, header.sequence)
            });
        let file = rename_result.map_err(|source| self.poison(source))?;
        self.push_file(file, header);
        Ok(())
    }

    /// The header of the next file, with the spool's progress.
    fn next_header(&mut self, file_bytes: u64) -> FileHeader {
        let file_stamp = (self.setup.stamps)();
        FileHeader {
            identity: self.setup.identity,
            sequence: self.next_file,
            nonce: file_stamp.nonce,
            first_batch: self.next_batch,
            base: LogPosition {
                index: LogIndex::new(self.last.sequence.get()),
                term: Term::new(self.last.ordinal),
            },
            conf_state: ConfState::default(),
            previous_crc: 0,
            created_at: file_stamp.created_at,
            file_bytes,
        }
    }

    fn push_file(&mut self, file: Arc<D::File>, header: FileHeader) {
        self.next_file = WalSequence::new(self.next_file.get().saturating_add(1));
        self.segments.push_back(Segment::new(file, header));
        self.place = None;
    }

    fn recycle_segment(&mut self, segment: Segment<D::File>) -> Result<(), DiskError> {
        let path = names::log_file(&self.directory, segment.header.sequence);
        self.spares.recycle(&path, segment.file)
    }

    /// Deletes unreadable files whose loss is in the log.
    fn delete_unreadable_files(&mut self) -> Result<u64, DiskError> {
        let mut files = 0;
        while let Some(path) = self.unread.pop() {
            self.disk.remove(&path)?;
            files += 1;
        }
        Ok(files)
    }

    fn poison(&mut self, source: DiskError) -> SpoolError {
        self.is_poisoned = true;
        SpoolError::Disk { source }
    }
}

fn sync<F: DiskFile>(file: &F) -> Result<(), DiskError> {
    #[cfg(bug = "spool_ack_before_sync")]
    if crate::planted::is_on("spool_ack_before_sync") {
        return Ok(());
    }
    file.sync_data()
}

/// Whether all records of a file have numbers up to this one.
fn is_acknowledged<F>(segment: &Segment<F>, upto: OriginSequence) -> bool {
    #[cfg(bug = "spool_forgets_unsent")]
    if crate::planted::is_on("spool_forgets_unsent") {
        return segment::mark_before_file(&segment.header).sequence < upto;
    }
    segment.last.sequence <= upto
}

/// As many of the first records as fit into a batch of this size, but at least one.
fn split_first_batch<T>(records: &[T], limit: usize, size: impl Fn(&T) -> usize) -> (&[T], &[T]) {
    let mut bytes = record::BATCH_OVERHEAD;
    let first_too_many = records.iter().position(|record| {
        bytes = bytes.saturating_add(size(record));
        limit < bytes
    });
    records
        .split_at_checked(first_too_many.unwrap_or(records.len()).max(1))
        .unwrap_or((records, &[]))
}

const _: () = assert!(batch::BATCH_HEADER < record::BATCH_OVERHEAD);
