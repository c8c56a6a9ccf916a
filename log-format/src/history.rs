//! The whole log: entries that have left the write-ahead log come from the chapters.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::chapter::{self, ChapterError, ChapterReader};
use crate::disk::Disk;
use crate::ids::{LogIndex, Term};
use crate::seal::Seal;
use crate::wal::{Entries, EntrySource, LogEntry, ReadError, WalReader};

/// Reads entries on any thread, while the writer appends and chapters are added or erased.
pub struct History<D: Disk> {
    disk: Arc<D>,
    data: PathBuf,
    wal: WalReader<D>,
    chapters: Mutex<Chapters<D>>,
}

struct Chapters<D: Disk> {
    /// The seals known so far, without gaps.
    seals: Vec<Seal>,
    /// The open chapter and its next entry, so that sequential reads do not decompress from the
    /// start.
    open: Option<(LogIndex, ChapterReader<D>)>,
}

impl<D: Disk> History<D> {
    /// Reads the history of a host; `wal` reads its write-ahead log.
    pub fn new(disk: Arc<D>, data: &Path, wal: WalReader<D>) -> Self {
        let chapters = Mutex::new(Chapters {
            seals: Vec::new(),
            open: None,
        });
        Self {
            disk,
            data: data.to_owned(),
            wal,
            chapters,
        }
    }

    /// The disk, and the data directory on it.
    pub fn disk_and_data_dir(&self) -> (&D, &Path) {
        (&self.disk, &self.data)
    }

    pub fn wal(&self) -> &WalReader<D> {
        &self.wal
    }

    /// The term of an entry; `None` if this host does not have it.
    pub fn term(&self, index: LogIndex) -> Option<Term> {
        self.wal.term(index)
    }

    /// The seals of the chapters on this host.
    pub fn seals(&self) -> Result<Vec<Seal>, ChapterError> {
        let mut chapters = self.lock();
        chapters.load_new_seals(&*self.disk, &self.data)?;
        Ok(chapters.seals.clone())
    }

    /// The entries from `from` until before `until`: as many as have `max_bytes` of data together,
    /// but at least one if the range is not empty. Erased events are returned as erased.
    pub fn entries(
        &self,
        from: LogIndex,
        until: LogIndex,
        max_bytes: u64,
    ) -> Result<Vec<LogEntry>, ReadError> {
        let mut chapters = self.lock();
        let chapter_error = |source| ReadError::Chapter {
            source: Box::new(source),
        };
        chapters
            .load_new_seals(&*self.disk, &self.data)
            .map_err(chapter_error)?;
        // Sealed entries are what the cluster agreed on. The write-ahead log agrees only if it
        // still holds the chapter's end: before it restarts after a snapshot, its entries may have
        // been replaced.
        let Some(seal) = chapters.seal_containing(from).cloned() else {
            drop(chapters);
            return self.wal.entries(from, until, max_bytes);
        };
        if self.wal_covers_chapter_from(from, &seal) {
            drop(chapters);
            #[cfg(bug = "log_believed_too_far")]
            if crate::planted::is_on("log_believed_too_far") {
                return self.wal.entries(from, until, max_bytes);
            }
            // After the chapter's end the write-ahead log may have ended, or differ from the next
            // chapter.
            return self
                .wal
                .entries(from, until.min(seal.last.index.next()), max_bytes);
        }
        let read = chapters.read(&*self.disk, &self.data, &seal, from, until, max_bytes);
        if read.is_err() {
            chapters.open = None;
        }
        drop(chapters);
        match read {
            Ok(entries) => Ok(self
                .reread_erased_from_wal(&seal, &entries)
                .unwrap_or(entries)),
            // The write-ahead log may get the entries of a chapter whose files have yet to be
            // fetched.
            Err(_) if self.wal.term(from).is_some() && self.is_chapter_awaited(from, &seal) => self
                .wal
                .entries(from, until.min(self.wal.last().index.next()), max_bytes),
            Err(error) => Err(chapter_error(error)),
        }
    }

    /// Reads the leading ones of these entries again from the write-ahead log, since a chapter from
    /// another host may lack events that this host has yet to apply.
    fn reread_erased_from_wal(&self, seal: &Seal, entries: &[LogEntry]) -> Option<Vec<LogEntry>> {
        let base = self.wal.base().index;
        let is_in_wal = |entry: &&LogEntry| {
            base < entry.index && self.wal.term(entry.index) == Some(entry.term)
        };
        let last = entries.iter().take_while(is_in_wal).last()?;
        let first = entries.first()?;
        if !chapter::is_noted_erased(&*self.disk, &self.data, seal.chapter) {
            return None;
        }
        self.wal
            .entries(first.index, last.index.next(), u64::MAX)
            .ok()
    }

    /// Whether the chapter's files have yet to be fetched, and the write-ahead log reaches back to
    /// `from`.
    fn is_chapter_awaited(&self, from: LogIndex, seal: &Seal) -> bool {
        self.wal.base().index < from
            && chapter::has_only_seal(&*self.disk, &self.data, seal.chapter).unwrap_or_default()
    }

    /// Whether the write-ahead log holds everything from `from` to the chapter's sealed end.
    fn wal_covers_chapter_from(&self, from: LogIndex, seal: &Seal) -> bool {
        self.wal.base().index < from && self.wal.term(seal.last.index) == Some(seal.last.term)
    }

    /// The entries from `from` until before `until`, read in small batches. After an error there
    /// are no more.
    pub fn iter(&self, from: LogIndex, until: LogIndex) -> Entries<&Self> {
        Entries::new(self, from, until)
    }

    fn lock(&self) -> MutexGuard<'_, Chapters<D>> {
        self.chapters.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<D: Disk> Chapters<D> {
    fn load_new_seals(&mut self, disk: &D, data: &Path) -> Result<(), ChapterError> {
        while let Some(seal) = chapter::next_seal(disk, data, self.seals.last())? {
            self.seals.push(seal);
        }
        Ok(())
    }

    fn seal_containing(&self, index: LogIndex) -> Option<&Seal> {
        let position = self.seals.partition_point(|seal| seal.last.index < index);
        self.seals
            .get(position)
            .filter(|seal| seal.first.index <= index)
    }

    /// The chapter's entries from `from` on.
    fn read(
        &mut self,
        disk: &D,
        data: &Path,
        seal: &Seal,
        from: LogIndex,
        until: LogIndex,
        max_bytes: u64,
    ) -> Result<Vec<LogEntry>, ChapterError> {
        let is_reusable = |(next, reader): &(LogIndex, ChapterReader<D>)| {
            *next <= from && reader.seal().chapter == seal.chapter
        };
        let (mut next, mut reader) = match self.open.take().filter(is_reusable) {
            Some((next, reader)) if reader.is_current(disk, data)? => (next, reader),
            Some(_) | None => (seal.first.index, ChapterReader::open(disk, data, seal)?),
        };
        let mut entries = Vec::new();
        let mut bytes = 0_u64;
        while next < until && (entries.is_empty() || bytes < max_bytes) {
            let Some(entry) = reader.next().transpose()? else {
                break;
            };
            next = entry.index.next();
            if from <= entry.index {
                bytes = bytes.saturating_add(entry.data.len() as u64);
                entries.push(entry);
            }
        }
        // An exhausted reader would only keep an erased file from being freed.
        self.open = (next <= seal.last.index).then_some((next, reader));
        if entries.is_empty() && from < until {
            return Err(ChapterError::Entries {
                chapter: seal.chapter,
                expected: from,
            });
        }
        Ok(entries)
    }
}

impl<D: Disk> EntrySource for History<D> {
    fn read(
        &self,
        from: LogIndex,
        until: LogIndex,
        max_bytes: u64,
    ) -> Result<Vec<LogEntry>, ReadError> {
        self.entries(from, until, max_bytes)
    }
}
