//! Reads the ordinary records of a classic pcap file in large blocks.
//!
//! libpcap reads 4 KiB at a time and copies each packet once more, which costs as much as half of
//! the detection. It still opens every file, and reads all that is not ordinary: other formats,
//! pipes, and everything from the first odd or damaged record on.

use std::io::Read;
use std::ops::Range;

use log_format::time::Timestamp;

/// Bytes read at once. They are still in the processor's cache when they are analysed.
const BLOCK_BYTES: usize = 128 * 1_024;
pub(crate) const FILE_HEADER: usize = 24;
pub(crate) const RECORD_HEADER: usize = 16;
/// The magic numbers of files in this machine's byte order, for times in microseconds and in
/// nanoseconds.
const MAGIC_MICROS: u32 = 0xa1b2_c3d4;
const MAGIC_NANOS: u32 = 0xa1b2_3c4d;
/// Format version 2.4, the only one written since 1998.
const VERSION: [[u8; 2]; 2] = [2_u16.to_ne_bytes(), 4_u16.to_ne_bytes()];
const NANOS_PER_SECOND: u64 = 1_000_000_000;

/// The records of a file.
pub(crate) struct Records<R> {
    source: R,
    block: Box<[u8]>,
    /// The part of the block that is filled and was not returned yet.
    unread: Range<usize>,
    /// Nanoseconds in a unit of a record's fraction of a second.
    nanos_per_fraction: u64,
    /// The maximum length of a packet in bytes.
    max_packet_length: usize,
}

/// The result of reading the next record.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Next {
    Record(Record),
    /// The file ends after a whole record.
    End,
    /// A record that is incomplete, unreadable or outside the usual limits.
    Odd,
}

/// A packet in the current block.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Record {
    pub(crate) at: Timestamp,
    pub(crate) original_length: u32,
    range: Range<usize>,
}

impl<R: Read> Records<R> {
    /// Reads the file's header; `None` for any other format, version or byte order.
    pub(crate) fn open(mut source: R) -> Option<Self> {
        let mut header = [0; FILE_HEADER];
        source.read_exact(&mut header).ok()?;
        let [magic, version, _, _, snap_length, _] = words(&header);
        let unit = match magic {
            MAGIC_MICROS => 1_000,
            MAGIC_NANOS => 1,
            _ => return None,
        };
        let max_packet_length = (snap_length as usize).min(BLOCK_BYTES - RECORD_HEADER);
        let is_usual = version.to_ne_bytes() == VERSION.as_flattened();
        is_usual.then(|| Self {
            source,
            block: vec![0; BLOCK_BYTES].into(),
            unread: 0..0,
            nanos_per_fraction: unit,
            max_packet_length,
        })
    }

    #[inline]
    pub(crate) fn next(&mut self) -> Next {
        if self.unread.len() < RECORD_HEADER {
            match self.refill(RECORD_HEADER) {
                Some(0) => return Next::End,
                Some(RECORD_HEADER..) => {}
                Some(_) | None => return Next::Odd,
            }
        }
        self.read_record().map_or(Next::Odd, Next::Record)
    }

    /// The bytes of the last record.
    #[inline]
    pub(crate) fn bytes(&self, record: &Record) -> &[u8] {
        self.block.get(record.range.clone()).unwrap_or_default()
    }

    #[inline]
    fn read_record(&mut self) -> Option<Record> {
        let header: &[u8; RECORD_HEADER] = self.block.get(self.unread.start..)?.first_chunk()?;
        let [seconds, fraction, captured, original_length] = words(header);
        let captured = captured as usize;
        let nanos = u64::from(fraction) * self.nanos_per_fraction;
        // Releases of libpcap differ in whether these numbers have a sign.
        if self.max_packet_length < captured
            || i32::try_from(seconds).is_err()
            || nanos >= NANOS_PER_SECOND
        {
            return None;
        }
        let length = RECORD_HEADER + captured;
        if self.unread.len() < length && self.refill(length)? < length {
            return None;
        }
        let range = self.unread.start + RECORD_HEADER..self.unread.start + length;
        self.unread.start = range.end;
        let at = Timestamp::from_nanos(u64::from(seconds) * NANOS_PER_SECOND + nanos);
        Some(Record {
            at,
            original_length,
            range,
        })
    }

    /// Reads until `wanted` bytes are unread or the file ends. Returns the number of unread bytes;
    /// `None` after an error.
    #[cold]
    fn refill(&mut self, wanted: usize) -> Option<usize> {
        self.block.copy_within(self.unread.clone(), 0);
        self.unread = 0..self.unread.len();
        while self.unread.end < wanted {
            match self
                .source
                .read(self.block.get_mut(self.unread.end..)?)
                .ok()?
            {
                0 => break,
                count => self.unread.end += count,
            }
        }
        Some(self.unread.end)
    }
}

#[inline]
fn words<const N: usize>(bytes: &[u8]) -> [u32; N] {
    let (words, _) = bytes.as_chunks::<4>();
    std::array::from_fn(|index| words.get(index).map_or(0, |word| u32::from_ne_bytes(*word)))
}
