//! Copies programs of the host into a container, with the libraries that they load.

use std::fs::File;
use std::io::{self, Read};
use std::os::unix::fs::FileExt;
use std::path::Path;

use log_format::event::Problem;

use crate::context::CallContext;
use crate::problem::IoContext;
use crate::program;
use crate::volume::root::{Access, Root};

/// The first bytes of a 64-bit little-endian ELF file.
const ELF64: &[u8] = b"\x7fELF\x02\x01";

pub(super) fn install(
    root: &Root,
    from: &Path,
    to: &str,
    context: &CallContext,
) -> Result<(), Problem> {
    copy(root, from, Path::new(to))?;
    // `ldd` fails for a static program, which needs no libraries.
    let ldd_output = program::run(program::command("ldd").arg(from), context).unwrap_or_default();
    context.check_cancelled()?;
    let mut libraries = ldd_output
        .split_whitespace()
        .filter(|word| word.starts_with('/'))
        .map(Path::new);
    libraries.try_for_each(|library| copy(root, library, library))
}

/// Copies a program without its symbols and debugging data, which are most of a development build.
fn copy(root: &Root, from: &Path, to: &Path) -> Result<(), Problem> {
    let steps = || {
        let source = File::open(from)?;
        let Some(length) = loaded_length(&source) else {
            return root.write(to, Access::root(0o755), source).map(drop);
        };
        let copy = root.write(to, Access::root(0o755), source.take(length))?;
        // Clears the header's offset, count and name index of the sections, which were cut off.
        copy.write_all_at(&[0; 8], 0x28)?;
        copy.write_all_at(&[0; 4], 0x3c)?;
        io::Result::Ok(())
    };
    steps().failed_to(format_args!("copy {} into the template", from.display()))
}

/// The length of an ELF file up to the end of its last segment; offsets as in elf(5).
fn loaded_length(file: &File) -> Option<u64> {
    let read_le_field = |offset: u64, bytes: usize| {
        let mut value = [0; 8];
        file.read_exact_at(value.get_mut(..bytes)?, offset).ok()?;
        Some(u64::from_le_bytes(value))
    };
    if !read_le_field(0, 8)?.to_le_bytes().starts_with(ELF64) {
        return None;
    }
    let program_headers_offset = read_le_field(0x20, 8)?;
    let entry_bytes = read_le_field(0x36, 2)?;
    let entry_count = read_le_field(0x38, 2)?;
    (0..entry_count)
        // In a program header, `p_offset` is at 0x08 and `p_filesz` at 0x20.
        .map(|entry| program_headers_offset + entry * entry_bytes)
        .try_fold(0, |end: u64, entry| {
            Some(end.max(read_le_field(entry + 0x08, 8)? + read_le_field(entry + 0x20, 8)?))
        })
}
