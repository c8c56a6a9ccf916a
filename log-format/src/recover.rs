//! The recovery rule: how to read a file after a crash. This module judges and changes nothing.
//!
//! At most one batch is not durable at any time, files are zeroed before use, and no block is
//! written twice. So the first bad place of a file can be judged with certainty:
//!
//! ```text
//! first bad place, where batch n is due
//!   ├─ a good header of a batch above n lies further on ──> corrupt: n was acknowledged
//!   ├─ only zeros from here on ───────────────────────────> clean end
//!   ├─ n's good header lies further on ───────────────────> suspect: the disk wrote it to the wrong place
//!   ├─ a damaged header lies further on ──────────────────> corrupt: n was acknowledged, and a batch above it begun
//!   ├─ n's header sector is zero, but for one byte ───────> torn: n was never acknowledged
//!   ├─ more zero sectors than n's header counts ──────────> torn, unless one bit in such a sector explains it all
//!   └─ else ──────────────────────────────────────────────> suspect: n was probably acknowledged and has rotted
//! ```

use std::path::PathBuf;
use std::sync::Arc;

use thiserror::Error;

use crate::bytes::all_zero;
use crate::disk::{DiskError, DiskFile, SECTOR};
use crate::ids::{BatchNumber, LogIndex, WalSequence};
use crate::wal::batch::{self, BATCH_HEADER, BatchHeader};
use crate::wal::crc;
use crate::wal::file_header::FileHeader;
use crate::wal::window::Window;
use crate::wal::{BLOCK, BLOCK_BYTES, ContentError, WalIdentity};

/// A log could not be opened. Nothing on the disk was changed.
#[derive(Debug, Error)]
pub enum RecoverError {
    /// There is no log.
    #[error("no log in {}: the host was never initialised here, or the files were removed", directory.display())]
    Missing { directory: PathBuf },
    /// A log exists already.
    #[error("a log is in {} already: it is never overwritten", directory.display())]
    Exists { directory: PathBuf },
    /// Another process uses the log.
    #[error("{} is in use by another process", path.display())]
    InUse {
        /// The lock file.
        path: PathBuf,
    },
    /// The log belongs to another host.
    #[error("{} belongs to {found}, not to {expected}: give this host its own data directory", file.display())]
    WrongIdentity {
        file: PathBuf,
        expected: Box<WalIdentity>,
        /// The identity in the file.
        found: Box<WalIdentity>,
    },
    /// A newer version wrote the log.
    #[error("{} was written by a newer version of palisade ({what}): upgrade this host", file.display())]
    Version {
        file: PathBuf,
        /// The unknown part.
        what: String,
    },
    /// Acknowledged data is damaged.
    #[error("{0}; acknowledged entries are damaged and nothing was changed: {REMEDY}")]
    Corrupt(Box<Damage>),
    /// The last batch, probably acknowledged, is damaged.
    #[error("{0}; the last batch was probably acknowledged and nothing was changed: {REMEDY}")]
    Suspect(Box<Damage>),
    /// The file size is impossible.
    #[error(
        "log files of {file_bytes} bytes: the size must be a multiple of 4096 and at least 8192"
    )]
    Options {
        /// The requested size.
        file_bytes: u64,
    },
    /// The member list is not sorted, or too long.
    #[error("the initial members are not sorted, are repeated, or are too many")]
    Members,
    #[error(transparent)]
    Disk(#[from] DiskError),
}

/// What an administrator can do about damage that no repair fixes.
pub const REMEDY: &str = "if there are other hosts, keep a copy of the directory, remove this host from the cluster and let it join \
                          as a new host, into an empty folder; if it is alone in its cluster, \
                          `palisade recover --config FILE --accept-tail-loss` cuts the damaged end off";

/// Where and how a log is damaged.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{} at byte {offset}, batch {batch}{}: {evidence}", file.display(), Range(*entries))]
pub struct Damage {
    pub file: PathBuf,
    /// The offset in the file.
    pub offset: u64,
    /// The batch that was expected there.
    pub batch: BatchNumber,
    /// First and last index of the batch's entries, if its header can still be read.
    pub entries: Option<(LogIndex, LogIndex)>,
    /// How the damage was noticed.
    pub evidence: Evidence,
}

struct Range(Option<(LogIndex, LogIndex)>);

impl std::fmt::Display for Range {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.0 {
            Some((first, last)) => write!(f, " (entries {first} to {last})"),
            None => Ok(()),
        }
    }
}

/// Proof of damage in a log.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum Evidence {
    /// A later batch was begun, so this one had been synced.
    #[error("batch {batch} follows at byte {offset}")]
    LaterBatch {
        /// The later batch.
        batch: BatchNumber,
        offset: u64,
    },
    /// A later batch was begun, and its header is damaged.
    #[error("the damaged header of a later batch is at byte {offset}")]
    LaterHeader {
        /// The later batch's offset.
        offset: u64,
    },
    /// A later file was begun, so this batch had been synced.
    #[error("file {file} continues with batch {batch}")]
    LaterFile {
        /// The later file.
        file: WalSequence,
        /// The first batch there.
        batch: BatchNumber,
    },
    /// A file's header is damaged; it is synced before the file gets its name.
    #[error("the file's header is damaged")]
    FileHeader,
    /// A file has another number than its name.
    #[error("the file header has number {found}")]
    FileNumber {
        /// The number in its header.
        found: WalSequence,
    },
    /// A file is missing between others.
    #[error("the file before it, number {expected}, is missing")]
    MissingFile {
        /// The missing number.
        expected: WalSequence,
    },
    /// A file does not continue the one before it.
    #[error("the file does not follow the one before it: {found} instead of {expected}")]
    Chain {
        /// The first batch, or the checksum, of the file.
        found: u64,
        /// What the file before it ends with.
        expected: u64,
    },
    /// A file's length differs from its original one.
    #[error("the file has {found} bytes instead of {expected}")]
    Length {
        /// The file's actual length.
        found: u64,
        /// The length in its header.
        expected: u64,
    },
    /// The batch's header sector is damaged.
    #[error("its header is damaged")]
    BatchHeader,
    /// The batch's records are damaged.
    #[error("its records are damaged")]
    BatchBody,
    /// Another batch's header is at this batch's offset.
    #[error("the header of batch {batch} is in its place")]
    StrayHeader {
        /// The batch that the header names.
        batch: BatchNumber,
    },
    /// The checksums are correct, but the contents are invalid.
    #[error("a bug of the writer: {0}")]
    Content(#[from] ContentError),
    /// The checksums are right and the batch cannot follow the one before it.
    #[error("a bug of the writer: entries from {first} cannot follow")]
    Gap {
        /// The batch's first index.
        first: LogIndex,
    },
}

/// How a log ends.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Ending {
    /// After a whole batch.
    Clean,
    /// In a batch that was never acknowledged.
    Torn(Box<Damage>),
    /// In an acknowledged batch that is damaged.
    Corrupt(Box<Damage>),
    /// In a damaged last batch that was probably acknowledged.
    Suspect(Box<Damage>),
}

/// The result of reading a file at one offset.
pub(crate) enum Scanned {
    /// The expected batch.
    Batch { offset: u64, header: BatchHeader },
    /// Something else; the file has no further batches.
    End(FileEnd),
}

/// How a file ends.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum FileEnd {
    Clean,
    Torn(Evidence),
    Suspect(Evidence, Option<BatchHeader>),
    Corrupt(Evidence, Option<BatchHeader>),
    /// A flag that only a newer version knows.
    Newer {
        flags: u16,
    },
}

/// Why the expected batch could not be read.
enum BadBatch {
    Nothing,
    Header,
    Stray(BatchHeader),
    Body(BatchHeader),
}

/// Reads one file's batches in order.
pub(crate) struct FileScan<F> {
    window: Window<F>,
    nonce: u64,
    /// Where the next batch is expected.
    pub(crate) offset: u64,
    /// The number of the expected batch.
    pub(crate) due: BatchNumber,
}

impl<F: DiskFile> FileScan<F> {
    /// Reads a file's header block. A shorter file has no header.
    pub(crate) fn header_block(file: &Arc<F>) -> Result<Vec<u8>, DiskError> {
        let mut window = Window::new(Arc::clone(file))?;
        window.bytes_at(0, BLOCK).map(<[u8]>::to_vec)
    }

    /// Starts after the header.
    pub(crate) fn new(file: Arc<F>, header: &FileHeader) -> Result<Self, DiskError> {
        Ok(Self {
            window: Window::new(file)?,
            nonce: header.nonce,
            offset: BLOCK_BYTES,
            due: header.first_batch,
        })
    }

    /// Reads the next batch, or returns how the file ends.
    pub(crate) fn advance(&mut self) -> Result<Scanned, DiskError> {
        if self.window.length() <= self.offset {
            return Ok(Scanned::End(FileEnd::Clean));
        }
        let examined = self.read_expected_batch();
        #[cfg(bug = "read_error_is_end")]
        if examined.is_err() && crate::planted::is_on("read_error_is_end") {
            return Ok(Scanned::End(FileEnd::Clean));
        }
        let bad = match examined? {
            Ok(header) if header.flags != 0 => {
                return Ok(Scanned::End(FileEnd::Newer {
                    flags: header.flags,
                }));
            }
            Ok(header) => {
                let offset = self.offset;
                self.offset = offset.saturating_add(header.padded_bytes());
                self.due = BatchNumber::new(self.due.get().saturating_add(1));
                return Ok(Scanned::Batch { offset, header });
            }
            Err(bad) => bad,
        };
        self.classify_file_end(bad).map(Scanned::End)
    }

    /// The records of the batch that was just read.
    pub(crate) fn body(&mut self, offset: u64, header: &BatchHeader) -> Result<&[u8], DiskError> {
        let start = offset.saturating_add(BATCH_HEADER as u64);
        self.window.bytes_at(start, header.body_bytes())
    }

    /// Start and length of the last batch's padding, if it is not all zero.
    pub(crate) fn bad_padding(
        &mut self,
        offset: u64,
        header: &BatchHeader,
    ) -> Result<Option<(u64, u64)>, DiskError> {
        let used = BATCH_HEADER as u64 + u64::from(header.body_length);
        let start = offset.saturating_add(used);
        let length = header.padded_bytes().saturating_sub(used);
        let padding = self
            .window
            .bytes_at(start, usize::try_from(length).unwrap_or(BLOCK))?;
        Ok((!all_zero(padding)).then_some((start, length)))
    }

    /// Reads the expected batch. The outer error is a failure of the disk; the inner one is a batch
    /// that is missing or damaged.
    fn read_expected_batch(&mut self) -> Result<Result<BatchHeader, BadBatch>, DiskError> {
        let sector = self.window.bytes_at(self.offset, SECTOR)?;
        if all_zero(sector) {
            return Ok(Err(BadBatch::Nothing));
        }
        let Some(header) = BatchHeader::read(sector) else {
            return Ok(Err(BadBatch::Header));
        };
        if header.nonce != self.nonce || header.number != self.due {
            return Ok(Err(BadBatch::Stray(header)));
        }
        #[cfg(bug = "torn_taken_for_whole")]
        if crate::planted::is_on("torn_taken_for_whole") {
            return Ok(Ok(header));
        }
        let body = self.body(self.offset, &header)?;
        let is_whole = body.len() == header.body_bytes() && crc32c::crc32c(body) == header.body_crc;
        Ok(if is_whole {
            Ok(header)
        } else {
            Err(BadBatch::Body(header))
        })
    }

    /// Applies the recovery rule to the first bad batch.
    fn classify_file_end(&mut self, bad: BadBatch) -> Result<FileEnd, DiskError> {
        let rest = self.scan_rest()?;
        let has_no_header = self.is_header_almost_zero()?;
        let header = match &bad {
            BadBatch::Body(header) => Some(*header),
            BadBatch::Nothing | BadBatch::Header | BadBatch::Stray(_) => None,
        };
        if let Some(later_batch) = rest.later {
            return Ok(FileEnd::Corrupt(later_batch, header));
        }
        if !rest.is_due_elsewhere
            && let Some(offset) = rest.damaged_header
        {
            return Ok(FileEnd::Corrupt(Evidence::LaterHeader { offset }, header));
        }
        Ok(match bad {
            BadBatch::Nothing if rest.is_zero => FileEnd::Clean,
            BadBatch::Nothing | BadBatch::Header | BadBatch::Body(_) if rest.is_due_elsewhere => {
                FileEnd::Suspect(Evidence::StrayHeader { batch: self.due }, None)
            }
            BadBatch::Nothing => FileEnd::Torn(Evidence::BatchHeader),
            BadBatch::Header if has_no_header => FileEnd::Torn(Evidence::BatchHeader),
            BadBatch::Header => FileEnd::Suspect(Evidence::BatchHeader, None),
            BadBatch::Stray(stray) => FileEnd::Suspect(
                Evidence::StrayHeader {
                    batch: stray.number,
                },
                None,
            ),
            BadBatch::Body(header) if self.has_unwritten_sectors(&header)? => {
                FileEnd::Torn(Evidence::BatchBody)
            }
            BadBatch::Body(header) => FileEnd::Suspect(Evidence::BatchBody, Some(header)),
        })
    }

    /// Whether the header's sector has at most one nonzero byte. A header always has more, even
    /// slightly damaged: its magic alone has four. So this place was never written, and one byte of
    /// it rotted.
    fn is_header_almost_zero(&mut self) -> Result<bool, DiskError> {
        let sector = self.window.bytes_at(self.offset, SECTOR)?;
        Ok(sector.iter().filter(|byte| **byte != 0).count() <= 1)
    }

    /// Whether more of the batch is zero than its writer left zero: sectors that never reached the
    /// disk.
    ///
    /// A sector whose only set bit flipped is zero too. If one flipped bit explains the damage, the
    /// batch may have been acknowledged.
    fn has_unwritten_sectors(&mut self, header: &BatchHeader) -> Result<bool, DiskError> {
        let size = usize::try_from(header.padded_bytes()).unwrap_or(usize::MAX);
        let bytes = self.window.bytes_at(self.offset, size)?;
        if batch::count_zero_sectors(bytes) <= u64::from(header.zero_sectors) {
            return Ok(false);
        }
        let body = bytes
            .get(BATCH_HEADER..)
            .and_then(|rest| rest.get(..header.body_bytes()));
        let flipped_bit = body.and_then(|body| crc::flipped_bit(body, header.body_crc));
        let sector = flipped_bit.map(|bit| (BATCH_HEADER + bit / 8) / SECTOR * SECTOR);
        let sector = sector.and_then(|start| bytes.get(start..start + SECTOR));
        Ok(!sector.is_some_and(all_zero))
    }

    /// Examines everything from the first bad batch on.
    fn scan_rest(&mut self) -> Result<Rest, DiskError> {
        let mut rest = Rest {
            is_zero: true,
            later: None,
            damaged_header: None,
            is_due_elsewhere: false,
        };
        let mut offset = self.offset;
        while offset < self.window.length() {
            let block = self.window.bytes_at(offset, BLOCK)?;
            if !all_zero(block) {
                rest.is_zero = false;
                let batch_header =
                    BatchHeader::read(block).filter(|header| header.nonce == self.nonce);
                if let Some(header) = batch_header.filter(|header| self.due < header.number) {
                    let batch = header.number;
                    rest.later = Some(Evidence::LaterBatch { batch, offset });
                    break;
                }
                let is_after_bad_batch = self.offset < offset;
                rest.is_due_elsewhere |= is_after_bad_batch
                    && batch_header.is_some_and(|header| header.number == self.due);
                if is_after_bad_batch
                    && batch_header.is_none()
                    && BatchHeader::looks_like_header(block, self.nonce)
                {
                    rest.damaged_header.get_or_insert(offset);
                }
            }
            offset = offset.saturating_add(BLOCK_BYTES);
        }
        Ok(rest)
    }
}

/// The rest of a file after its first bad batch.
struct Rest {
    is_zero: bool,
    later: Option<Evidence>,
    /// Offset of a damaged header of this file.
    damaged_header: Option<u64>,
    /// The expected batch is at another offset: the disk wrote it there by mistake, and it may have
    /// been acknowledged.
    is_due_elsewhere: bool,
}
