//! Writes a tar archive in the PAX form.

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::os::unix::ffi::OsStrExt;

use ::tar::{EntryType, Header};

use super::{ATTRIBUTE_PREFIX, BLOCK_BYTES, Entry, Extent, Kind, bad_data, padding_after};

pub(in crate::images) struct Writer<W>(pub(in crate::images) W);

impl<W: Write> Writer<W> {
    /// Writes an entry. `contents` is the open file if the entry is a plain file.
    pub(in crate::images) fn add(&mut self, entry: &Entry, contents: Option<&File>) -> io::Result<()> {
        let mut records = Vec::new();
        add_record(&mut records, "path", entry.path.as_os_str().as_bytes());
        for (name, value) in &entry.attributes {
            let name = name.replace('%', "%25").replace('=', "%3D");
            add_record(&mut records, &format!("{ATTRIBUTE_PREFIX}{name}"), value);
        }
        if let Kind::Symlink(target) | Kind::HardLink(target) = &entry.kind {
            add_record(&mut records, "linkpath", target.as_os_str().as_bytes());
        }
        let (entry_type, size, extents): (_, _, &[Extent]) = match &entry.kind {
            Kind::File { size, extents } => (EntryType::Regular, *size, extents),
            Kind::Folder => (EntryType::Directory, 0, &[]),
            Kind::Symlink(_) => (EntryType::Symlink, 0, &[]),
            Kind::HardLink(_) => (EntryType::Link, 0, &[]),
            Kind::Fifo => (EntryType::Fifo, 0, &[]),
            Kind::Device => return Ok(()),
        };
        let data_bytes = extents.iter().map(|extent| extent.length).sum();
        if data_bytes != size {
            let map: Vec<_> =
                extents.iter().map(|extent| format!("{},{}", extent.offset, extent.length)).collect();
            add_record(&mut records, "GNU.sparse.size", size.to_string().as_bytes());
            add_record(&mut records, "GNU.sparse.map", map.join(",").as_bytes());
        }
        self.write_header(entry, EntryType::XHeader, records.len() as u64)?;
        self.0.write_all(&records)?;
        self.write_zeros(padding_after(records.len() as u64))?;
        self.write_header(entry, entry_type, data_bytes)?;
        if let Some(file) = contents {
            extents.iter().try_for_each(|extent| self.write_extent(file, *extent))?;
        }
        self.write_zeros(padding_after(data_bytes))
    }

    /// Marks the archive as whole.
    pub(in crate::images) fn finish(mut self) -> io::Result<W> {
        self.write_zeros(2 * BLOCK_BYTES).map(|()| self.0)
    }

    fn write_header(&mut self, entry: &Entry, entry_type: EntryType, size: u64) -> io::Result<()> {
        let mut header = Header::new_ustar();
        header.set_entry_type(entry_type);
        header.set_size(size);
        header.set_mode(entry.access.mode & 0o7777);
        header.set_uid(entry.access.uid.into());
        header.set_gid(entry.access.gid.into());
        header.set_mtime(entry.modified);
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

fn add_record(records: &mut Vec<u8>, key: &str, value: &[u8]) {
    // A record's length counts its own digits, a space, an equals sign and a newline.
    let without_digits = key.len() + value.len() + 3;
    let digits = |length: usize| length.to_string().len();
    let length = without_digits + digits(without_digits + digits(without_digits));
    records.extend(format!("{length} {key}=").as_bytes());
    records.extend(value);
    records.push(b'\n');
}
