//! Writes a tar archive in the PAX form.

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::os::unix::ffi::OsStrExt;
use std::time::Duration;

use ::tar::{EntryType, Header};

use super::{
    ACL_KEYS, ATTRIBUTE_PREFIX, BLOCK_BYTES, Entry, Extent, Kind, bad_data, padding_after,
};

pub(in crate::images) struct Writer<W>(pub(in crate::images) W);

impl<W: Write> Writer<W> {
    /// Writes an entry. `contents` is the open file if the entry is a plain file.
    pub(in crate::images) fn add(
        &mut self,
        entry: &Entry,
        contents: Option<&File>,
    ) -> io::Result<()> {
        let extents = self.write_entry_headers(entry)?;
        if let Some(file) = contents {
            extents
                .iter()
                .try_for_each(|extent| self.write_extent(file, *extent))?;
        }
        self.write_zeros(padding_after(
            extents.iter().map(|extent| extent.length).sum(),
        ))
    }

    /// Writes a plain file that is in memory.
    pub(in crate::images) fn add_bytes(
        &mut self,
        name: &str,
        bytes: &[u8],
        modified: Duration,
    ) -> io::Result<()> {
        let size = bytes.len() as u64;
        let kind = Kind::File {
            size,
            extents: vec![Extent {
                offset: 0,
                length: size,
            }],
        };
        self.write_entry_headers(&Entry::owned_by_root(name, kind, modified))?;
        self.0.write_all(bytes)?;
        self.write_zeros(padding_after(size))
    }

    /// Writes the end-of-archive marker.
    pub(in crate::images) fn finish(mut self) -> io::Result<W> {
        self.write_zeros(2 * BLOCK_BYTES).map(|()| self.0)
    }

    /// Writes an entry's headers, and returns the extents of the data that must follow.
    fn write_entry_headers<'a>(&mut self, entry: &'a Entry) -> io::Result<&'a [Extent]> {
        let (entry_type, size, extents): (_, _, &[Extent]) = match &entry.kind {
            Kind::File { size, extents } => (EntryType::Regular, *size, extents),
            Kind::Folder => (EntryType::Directory, 0, &[]),
            Kind::Symlink(_) => (EntryType::Symlink, 0, &[]),
            Kind::HardLink(_) => (EntryType::Link, 0, &[]),
            Kind::Fifo => (EntryType::Fifo, 0, &[]),
            Kind::Whiteout => (EntryType::Char, 0, &[]),
            Kind::Device => return Ok(&[]),
        };
        let mut header = new_header(entry);
        let mut records = pax_records(entry);
        let mut map = Vec::new();
        let path = entry.path.as_os_str().as_bytes();
        let data_bytes = extents.iter().map(|extent| extent.length).sum::<u64>();
        if data_bytes != size {
            for (key, value) in [
                ("major", "1"),
                ("minor", "0"),
                ("realsize", &size.to_string()),
            ] {
                add_record(&mut records, &format!("GNU.sparse.{key}"), value.as_bytes());
            }
            add_record(&mut records, "GNU.sparse.name", path);
            // A program without sparse-file support must not unpack the map under the real name.
            fill_field(
                &mut header.as_old_mut().name,
                &[b"GNUSparseFile.0/", path].concat(),
            );
            map = sparse_map(size, extents);
        } else if !fill_field(&mut header.as_old_mut().name, path) {
            add_record(&mut records, "path", path);
        }
        if let Kind::Symlink(target) | Kind::HardLink(target) = &entry.kind
            && !fill_field(
                &mut header.as_old_mut().linkname,
                target.as_os_str().as_bytes(),
            )
        {
            add_record(&mut records, "linkpath", target.as_os_str().as_bytes());
        }
        if !records.is_empty() {
            let mut extension = new_header(entry);
            fill_field(&mut extension.as_old_mut().name, b"PaxHeader");
            self.write_header(extension, EntryType::XHeader, records.len() as u64)?;
            self.0.write_all(&records)?;
            self.write_zeros(padding_after(records.len() as u64))?;
        }
        self.write_header(header, entry_type, map.len() as u64 + data_bytes)?;
        self.0.write_all(&map).map(|()| extents)
    }

    fn write_header(
        &mut self,
        mut header: Header,
        entry_type: EntryType,
        size: u64,
    ) -> io::Result<()> {
        if entry_type == EntryType::Char {
            header.set_device_major(0).and(header.set_device_minor(0))?;
        }
        header.set_entry_type(entry_type);
        header.set_size(size);
        header.set_cksum();
        self.0.write_all(header.as_bytes())
    }

    fn write_extent(&mut self, mut file: &File, extent: Extent) -> io::Result<()> {
        file.seek(SeekFrom::Start(extent.offset))?;
        if io::copy(&mut file.take(extent.length), &mut self.0)? != extent.length {
            return Err(bad_data("the file has shrunk while it was read"));
        }
        Ok(())
    }

    fn write_zeros(&mut self, count: u64) -> io::Result<()> {
        self.0.write_all(&vec![0; count as usize])
    }
}

fn new_header(entry: &Entry) -> Header {
    let mut header = Header::new_ustar();
    header.set_mode(entry.access.mode & 0o7777);
    header.set_uid(entry.access.uid.into());
    header.set_gid(entry.access.gid.into());
    header.set_mtime(entry.modified.as_secs());
    header
}

/// Copies as much of a name as fits into a field of a header, and returns whether that was all.
fn fill_field(field: &mut [u8], name: &[u8]) -> bool {
    for (slot, byte) in field.iter_mut().zip(name) {
        *slot = *byte;
    }
    name.len() <= field.len()
}

/// The PAX records for an entry's exact time, its extended attributes and its ACLs.
fn pax_records(entry: &Entry) -> Vec<u8> {
    let mut records = Vec::new();
    let nanos = entry.modified.subsec_nanos();
    if nanos != 0 {
        add_record(
            &mut records,
            "mtime",
            format!("{}.{nanos:09}", entry.modified.as_secs()).as_bytes(),
        );
    }
    for (name, value) in &entry.attributes {
        let name = name.replace('%', "%25").replace('=', "%3D");
        add_record(&mut records, &format!("{ATTRIBUTE_PREFIX}{name}"), value);
    }
    for (name, key) in ACL_KEYS {
        if let Some((_, text)) = entry
            .text_acls
            .iter()
            .find(|(acl_name, _)| *acl_name == name)
        {
            add_record(&mut records, key, text.as_bytes());
        }
    }
    records
}

/// The map of a sparse file in the PAX form 1.0, in whole blocks. GNU tar takes the file's size
/// from the last extent, so a hole at the end is followed by an empty one.
fn sparse_map(size: u64, extents: &[Extent]) -> Vec<u8> {
    let has_last_hole = extents
        .last()
        .is_none_or(|last| last.offset + last.length < size);
    let end = has_last_hole.then_some(Extent {
        offset: size,
        length: 0,
    });
    let mut map = format!("{}\n", extents.len() + usize::from(has_last_hole)).into_bytes();
    for Extent { offset, length } in extents.iter().chain(&end) {
        map.extend(format!("{offset}\n{length}\n").as_bytes());
    }
    map.resize(map.len().next_multiple_of(BLOCK_BYTES as usize), 0);
    map
}

fn add_record(records: &mut Vec<u8>, key: &str, value: &[u8]) {
    // A record's length counts its own digits, a space, an equals sign and a newline.
    let without_digits = key.len() + value.len() + 3;
    let digits = |length: usize| length.to_string().len();
    let length = without_digits + digits(without_digits + digits(without_digits));
    records.extend(format!("{length} {key}=").as_bytes());
    records.extend(value);
    records.push(b'\n');
}
