//! Reads a tar archive that may be truncated, damaged or hostile.

use std::io::{self, Read};
use std::time::Duration;

use ::tar::{EntryType, GnuExtSparseHeader, GnuSparseHeader, Header};

use super::extensions::{Extensions, parse_number};
use super::{BLOCK_BYTES, Entry, Extent, Kind, MAX_EXTENTS, bad_data, padding_after};
use crate::volume::root::Access;

/// The maximum size of the headers of one entry, which the reader keeps in memory.
const MAX_HEADER_BYTES: u64 = 1 << 20;
/// The maximum number of bytes after the end of an archive. `tar` pads its last record, which
/// usually has 10 KiB.
const MAX_TRAILING_BYTES: u64 = 16 << 20;
/// The maximum number of digits of a number of 64 bits.
const MAX_DIGITS: usize = 20;

/// How the reader knows that an archive is complete.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::images) enum EndProof {
    /// The archive must end with a block of zeros.
    Marked,
    /// The caller checks a digest. So the archive may end right after the contents of its last
    /// file, as the layers of `umoci insert` do.
    Verified,
}

/// Yields the entries of an archive. Reading from it gives the data of the current entry.
pub(in crate::images) struct Reader<R> {
    source: R,
    end_proof: EndProof,
    /// The bytes of the current entry's data that were not read yet.
    unread: u64,
    /// The bytes between the current entry's data and the next header.
    padding: u64,
    has_read_header: bool,
}

impl<R: Read> Reader<R> {
    pub(in crate::images) const fn new(source: R, end_proof: EndProof) -> Self {
        Self {
            source,
            end_proof,
            unread: 0,
            padding: 0,
            has_read_header: false,
        }
    }

    /// Returns the next entry; `None` once the archive is complete and its source is read to the
    /// end.
    pub(in crate::images) fn next_entry(&mut self) -> io::Result<Option<Entry>> {
        let mut extensions = Extensions::default();
        let mut header_bytes = 0_u64;
        while let Some(header) = self.next_header()? {
            // These types describe the next entry: PAX (x), global PAX (g), GNU long name (L), GNU
            // long link (K), volume label (V).
            let kind = header.entry_type().as_byte();
            if !b"xgLKV".contains(&kind) {
                return self.parse_entry(&header, &extensions).map(Some);
            }
            self.begin_data(header.entry_size()?);
            header_bytes = header_bytes
                .saturating_add(self.unread)
                .saturating_add(BLOCK_BYTES);
            if header_bytes > MAX_HEADER_BYTES {
                return Err(bad_data("an entry has more than 1 MiB of headers"));
            }
            let mut bytes = Vec::new();
            self.read_to_end(&mut bytes)?;
            match kind {
                b'x' => extensions.add_records(&bytes)?,
                b'L' => extensions.add_long_name("path", &bytes),
                b'K' => extensions.add_long_name("linkpath", &bytes),
                // A global header or a volume label describes no file.
                _ => {}
            }
        }
        Ok(None)
    }

    fn begin_data(&mut self, bytes: u64) {
        self.unread = bytes;
        self.padding = padding_after(bytes);
    }

    fn next_header(&mut self) -> io::Result<Option<Header>> {
        io::copy(self, &mut io::sink())?;
        io::copy(
            &mut self.source.by_ref().take(std::mem::take(&mut self.padding)),
            &mut io::sink(),
        )?;
        let mut block = Vec::with_capacity(BLOCK_BYTES as usize);
        self.source
            .by_ref()
            .take(BLOCK_BYTES)
            .read_to_end(&mut block)?;
        if block.is_empty() && self.end_proof == EndProof::Verified {
            return Ok(None);
        }
        let is_whole = block.len() as u64 == BLOCK_BYTES;
        if is_whole && block.iter().all(|byte| *byte == 0) {
            return self.read_trailer().map(|()| None);
        }
        let header = is_whole
            .then(|| Header::from_byte_slice(&block).clone())
            .filter(has_right_checksum);
        match (header, std::mem::replace(&mut self.has_read_header, true)) {
            (Some(header), _) => Ok(Some(header)),
            (None, false) => Err(bad_data("it is not a tar archive")),
            (None, true) if is_whole => Err(bad_data(
                "the archive is damaged: a header has a wrong checksum",
            )),
            (None, true) => Err(truncated_error()),
        }
    }

    /// Reads the source to its end, which makes a decompressor verify its checksum.
    fn read_trailer(&mut self) -> io::Result<()> {
        let mut trailer = Vec::new();
        let length = self
            .source
            .by_ref()
            .take(MAX_TRAILING_BYTES)
            .read_to_end(&mut trailer)?;
        // A range of zeros in the middle of a damaged archive looks like the archive's end.
        let has_data = self.end_proof == EndProof::Marked && trailer.iter().any(|byte| *byte != 0);
        if has_data || length as u64 == MAX_TRAILING_BYTES {
            return Err(bad_data(
                "the archive is damaged: more data follows its end",
            ));
        }
        Ok(())
    }

    fn parse_entry(&mut self, header: &Header, extensions: &Extensions) -> io::Result<Entry> {
        let name = extensions
            .path("GNU.sparse.name")
            .or_else(|| extensions.path("path"));
        let path = name.map_or_else(|| header.path().map(Into::into), Ok)?;
        let target = || match extensions.path("linkpath") {
            Some(target) => Ok(target),
            None => header
                .link_name()?
                .map(Into::into)
                .ok_or_else(|| bad_data("a link has no target")),
        };
        let entry_type = header.entry_type();
        let kind = if entry_type.is_symlink() {
            Kind::Symlink(target()?)
        } else if entry_type.is_hard_link() {
            Kind::HardLink(target()?)
        } else if entry_type.is_dir() {
            Kind::Folder
        } else if entry_type.is_fifo() {
            Kind::Fifo
        } else if entry_type.is_character_special()
            && matches!(
                (header.device_major(), header.device_minor()),
                (Ok(Some(0)), Ok(Some(0)))
            )
        {
            Kind::Whiteout
        } else if entry_type.is_block_special() || entry_type.is_character_special() {
            Kind::Device
        } else {
            let file = self.begin_file(header, extensions)?;
            // Old archives and GNU's incremental ones mark a folder only by a final slash.
            if path.as_os_str().as_encoded_bytes().ends_with(b"/") {
                Kind::Folder
            } else {
                file
            }
        };
        let id = |key, in_header: io::Result<u64>| {
            let id = extensions.number(key)?.map_or(in_header, Ok)?;
            io::Result::Ok(u32::try_from(id).unwrap_or(u32::MAX))
        };
        Ok(Entry {
            path,
            kind,
            access: Access {
                uid: id("uid", header.uid())?,
                gid: id("gid", header.gid())?,
                mode: header.mode()?,
            },
            modified: extensions
                .modified()
                .or_else(|| header.mtime().ok().map(Duration::from_secs))
                .unwrap_or_default(),
            attributes: extensions.attributes(),
            text_acls: extensions.text_acls(),
        })
    }

    /// Describes a plain or sparse file, and leaves the reader at the start of the file's data.
    fn begin_file(&mut self, header: &Header, extensions: &Extensions) -> io::Result<Kind> {
        self.begin_data(
            extensions
                .number("size")?
                .map_or_else(|| header.entry_size(), Ok)?,
        );
        let (size, map) = if header.entry_type() == EntryType::GNUSparse {
            (header.size()?, self.read_gnu_map(header)?)
        } else if let Some(size) = extensions.number("GNU.sparse.realsize")? {
            (size, self.read_map_in_data()?)
        } else if let Some(size) = extensions.number("GNU.sparse.size")? {
            (size, extensions.sparse_map()?)
        } else {
            (self.unread, vec![0, self.unread])
        };
        let extents: Vec<_> = map
            .as_chunks()
            .0
            .iter()
            .map(|&[offset, length]| Extent { offset, length })
            .collect();
        let end = extents.iter().try_fold(0, |end, extent| {
            if end <= extent.offset {
                extent.offset.checked_add(extent.length)
            } else {
                None
            }
        });
        if end.is_none_or(|end| end > size)
            || extents.iter().map(|extent| extent.length).sum::<u64>() != self.unread
        {
            return Err(damaged_map_error());
        }
        Ok(Kind::File { size, extents })
    }

    /// Reads the map of a sparse file in GNU's own form: in the header, and in blocks after it.
    fn read_gnu_map(&mut self, header: &Header) -> io::Result<Vec<u64>> {
        fn add(map: &mut Vec<u64>, extents: &[GnuSparseHeader]) -> io::Result<()> {
            for extent in extents.iter().filter(|extent| !extent.is_empty()) {
                map.extend([extent.offset()?, extent.length()?]);
            }
            Ok(())
        }
        let header = header.as_gnu().ok_or_else(damaged_map_error)?;
        let mut map = Vec::new();
        add(&mut map, &header.sparse)?;
        let mut has_more = header.is_extended();
        let mut block = GnuExtSparseHeader::new();
        for _ in 0..MAX_EXTENTS / block.sparse().len() {
            if !has_more {
                return Ok(map);
            }
            self.source.read_exact(block.as_mut_bytes())?;
            add(&mut map, block.sparse())?;
            has_more = block.is_extended();
        }
        Err(damaged_map_error())
    }

    /// Reads the map of a sparse file in the PAX form 1.0: lines with the number of extents, and
    /// with the offset and the length of each. The file's data begins with the next block.
    fn read_map_in_data(&mut self) -> io::Result<Vec<u64>> {
        let unread_before = self.unread;
        let count = self.read_number_line()?;
        if count > MAX_EXTENTS as u64 {
            return Err(damaged_map_error());
        }
        let map = (0..2 * count)
            .map(|_| self.read_number_line())
            .collect::<io::Result<_>>()?;
        let padding = padding_after(unread_before - self.unread);
        io::copy(&mut self.by_ref().take(padding), &mut io::sink())?;
        Ok(map)
    }

    fn read_number_line(&mut self) -> io::Result<u64> {
        let mut digits = Vec::new();
        let mut byte = [0];
        while digits.len() <= MAX_DIGITS && self.read(&mut byte)? == 1 {
            if byte == *b"\n" {
                return parse_number(&digits);
            }
            digits.extend(byte);
        }
        Err(damaged_map_error())
    }
}

impl<R: Read> Read for Reader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.unread == 0 || buffer.is_empty() {
            return Ok(0);
        }
        let length = self.source.by_ref().take(self.unread).read(buffer)?;
        self.unread -= length as u64;
        if length == 0 {
            Err(truncated_error())
        } else {
            Ok(length)
        }
    }
}

fn has_right_checksum(header: &Header) -> bool {
    let mut recomputed = header.clone();
    recomputed.set_cksum();
    header
        .cksum()
        .is_ok_and(|stored| recomputed.cksum().is_ok_and(|computed| computed == stored))
}

fn truncated_error() -> io::Error {
    io::ErrorKind::UnexpectedEof.into()
}

fn damaged_map_error() -> io::Error {
    bad_data("the archive is damaged: the map of a sparse file is wrong")
}
