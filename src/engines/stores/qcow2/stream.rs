//! The stream format of the store `qcow2`: the block-by-block difference between two folders.
//!
//! A record is a letter and two numbers of eight bytes. `F` starts a file: its length, and the
//! length of its name, which follows. `D` has an offset and a length, and the data follows. `Z` is
//! the same for zeros, without data. A file starts as a copy of the base's file of the same name.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, BufRead, Read, Seek, Write};
use std::os::unix::fs::FileExt;
use std::path::Path;

use rustix::fs::{FallocateFlags, SeekFrom};

use crate::stores::tree::bad_stream;
use crate::stores::{CallContext, files};

/// The unit of comparison: a cluster of qcow2.
const BLOCK_BYTES: u64 = 64 << 10;
/// A file is copied in pieces of this size, between which the call can be cancelled.
const COPY_STEP_BYTES: u64 = 16 << 20;
const MAX_FILES: usize = 32;
const MAX_NAME: u64 = 64;
/// Maximum length of a file: 64 TiB.
const MAX_LENGTH: u64 = 1 << 46;

fn refuse(what: &str) -> io::Error {
    io::Error::other(bad_stream(what))
}

fn write_record(out: &mut dyn Write, letter: u8, first: u64, second: u64) -> io::Result<()> {
    out.write_all(&[&[letter][..], &first.to_le_bytes(), &second.to_le_bytes()].concat())
}

fn read_u64(input: &mut dyn BufRead) -> io::Result<u64> {
    let mut bytes = [0; 8];
    input.read_exact(&mut bytes).map(|()| u64::from_le_bytes(bytes))
}

/// Opens all files of a snapshot, so that they stay readable if the snapshot is dropped.
fn open_all(folder: Option<&Path>) -> io::Result<BTreeMap<String, File>> {
    let Some(folder) = folder else { return Ok(BTreeMap::new()) };
    let names = files::names(folder).map_err(io::Error::other)?;
    let opened =
        names.into_iter().map(|name| File::open(folder.join(&name)).map(|file| (name, file))).collect();
    // A snapshot is renamed before its files are removed. So if the folder is still there, the list
    // was complete.
    fs::metadata(folder).and(opened)
}

/// The first offset at or after `offset` that is not in a hole of the sparse file.
fn next_data(file: &File, offset: u64) -> io::Result<Option<u64>> {
    match rustix::fs::seek(file, SeekFrom::Data(offset)) {
        Err(rustix::io::Errno::NXIO) => Ok(None),
        found => Ok(Some(found?)),
    }
}

/// Reads a block of a file, and fills the part beyond the file's end with zeros.
fn read_block(file: Option<&File>, offset: u64, block: &mut [u8]) -> io::Result<()> {
    let mut filled = 0;
    while let (Some(file), Some(rest @ [_, ..])) = (file, block.get_mut(filled..)) {
        match file.read_at(rest, offset + filled as u64)? {
            0 => break,
            count => filled += count,
        }
    }
    block.split_at_mut(filled).1.fill(0);
    Ok(())
}

/// Writes the files of `folder` to `out` as a stream, leaving out the blocks that equal `base`.
pub(super) fn write(
    folder: &Path,
    base: Option<&Path>,
    out: &mut dyn Write,
    context: &CallContext,
) -> io::Result<()> {
    let (mut new, mut old) = (Vec::new(), Vec::new());
    let base = open_all(base)?;
    for (name, file) in open_all(Some(folder))? {
        let before = base.get(&name);
        let length = file.metadata()?.len();
        write_record(out, b'F', length, name.len() as u64)?;
        out.write_all(name.as_bytes())?;
        let mut offset = 0;
        loop {
            let in_base = before.map(|before| next_data(before, offset)).transpose()?.flatten();
            let next = next_data(&file, offset)?.into_iter().chain(in_base).min();
            let Some(next) = next.filter(|next| *next < length) else { break };
            offset = next - next % BLOCK_BYTES;
            let count = BLOCK_BYTES.min(length - offset);
            for (block, source) in [(&mut new, Some(&file)), (&mut old, before)] {
                block.resize(count as usize, 0);
                read_block(source, offset, block)?;
            }
            if new != old {
                let has_data = new.iter().any(|byte| *byte != 0);
                write_record(out, if has_data { b'D' } else { b'Z' }, offset, count)?;
                out.write_all(if has_data { &new } else { &[] })?;
            }
            offset += count;
            context.check().map_err(io::Error::other)?;
            context.report(offset, Some(length));
        }
    }
    out.flush()
}

/// Fills an empty folder from a stream.
pub(super) fn read(
    input: &mut dyn BufRead,
    folder: &Path,
    base: Option<&Path>,
    context: &CallContext,
) -> io::Result<()> {
    let (mut made, mut block) = (Vec::new(), Vec::new());
    let base = open_all(base)?;
    while let Some(&letter) = input.fill_buf()?.first() {
        input.consume(1);
        let (first, count) = (read_u64(input)?, read_u64(input)?);
        match (letter, made.last()) {
            (b'F', _) if made.len() < MAX_FILES && first <= MAX_LENGTH && count <= MAX_NAME => {
                let mut name = vec![0; count as usize];
                input.read_exact(&mut name)?;
                let name = String::from_utf8(name).ok().filter(|name| is_safe_file_name(name));
                let name = name.ok_or_else(|| refuse("a file's name is not plain"))?;
                let file = File::create_new(folder.join(&name))?;
                if let Some(before) = base.get(&name) {
                    copy(before, &file, context)?;
                }
                file.set_len(first)?;
                made.push((file, first));
            }
            (b'D' | b'Z', Some((file, length)))
                if count <= BLOCK_BYTES && first.saturating_add(count) <= *length =>
            {
                block.clear();
                block.resize(count as usize, 0);
                let hole = FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE;
                if letter == b'D' {
                    input.read_exact(&mut block)?;
                } else if rustix::fs::fallocate(file, hole, first, count).is_ok() {
                    continue;
                }
                file.write_all_at(&block, first)?;
            }
            _ => return Err(refuse("a record is unknown or out of bounds")),
        }
    }
    Ok(())
}

fn is_safe_file_name(name: &str) -> bool {
    name.starts_with(|first: char| first.is_ascii_alphanumeric())
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte))
}

/// Copies a file and keeps its holes. A file system that can share blocks does so.
pub(crate) fn copy(mut from: &File, mut to: &File, context: &CallContext) -> io::Result<()> {
    let (length, mut offset) = (from.metadata()?.len(), 0);
    while let Some(start) = next_data(from, offset)? {
        offset = rustix::fs::seek(from, SeekFrom::Hole(start))?.min(start + COPY_STEP_BYTES);
        from.seek(io::SeekFrom::Start(start))?;
        to.seek(io::SeekFrom::Start(start))?;
        io::copy(&mut from.take(offset - start), &mut to)?;
        context.check().map_err(io::Error::other)?;
        context.report(offset, Some(length));
    }
    to.set_len(length)
}
