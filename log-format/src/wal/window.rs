//! Reads a file from front to back with read-ahead, so that recovery never holds a whole file.

use std::sync::Arc;

use crate::disk::{DiskError, DiskFile};

/// Bytes read at once: large enough for few calls, small enough for a small process.
const READ_AHEAD: u64 = 256 << 10;

/// A moving view of a file.
pub(crate) struct Window<F> {
    file: Arc<F>,
    length: u64,
    start: u64,
    bytes: Vec<u8>,
}

impl<F: DiskFile> Window<F> {
    pub(crate) fn new(file: Arc<F>) -> Result<Self, DiskError> {
        let length = file.length()?;
        Ok(Self {
            file,
            length,
            start: 0,
            bytes: Vec::new(),
        })
    }

    pub(crate) fn length(&self) -> u64 {
        self.length
    }

    /// Bytes at an offset, fewer at the end of the file.
    pub(crate) fn bytes_at(&mut self, offset: u64, length: usize) -> Result<&[u8], DiskError> {
        let end = offset.saturating_add(length as u64).min(self.length);
        let buffered_end = self.start.saturating_add(self.bytes.len() as u64);
        if offset < self.start || buffered_end < end {
            self.load(offset.min(end), end)?;
        }
        let from = usize::try_from(offset.saturating_sub(self.start)).unwrap_or(usize::MAX);
        let to = usize::try_from(end.saturating_sub(self.start)).unwrap_or(usize::MAX);
        Ok(self.bytes.get(from..to).unwrap_or_default())
    }

    fn load(&mut self, offset: u64, end: u64) -> Result<(), DiskError> {
        let read_ahead_end = end.max(offset.saturating_add(READ_AHEAD)).min(self.length);
        let result = self.fill(offset, read_ahead_end);
        // An unreadable sector affects only the reads that need it.
        if result.is_err() && end < read_ahead_end {
            self.fill(offset, end)
        } else {
            result
        }
    }

    /// Fills the window. After an error it holds nothing.
    fn fill(&mut self, offset: u64, end: u64) -> Result<(), DiskError> {
        let size = usize::try_from(end.saturating_sub(offset)).unwrap_or(usize::MAX);
        self.start = offset;
        self.bytes.clear();
        self.bytes.resize(size, 0);
        let result = self.file.read_at(offset, &mut self.bytes);
        if result.is_err() {
            self.bytes.clear();
        }
        result
    }
}
