//! Reads the manifest from the first bytes of an export. The file may come from anyone.

use std::io::Read;

use engine_protocol::Manifest;
use serde::Deserialize;
use zstd::stream::raw::{DParameter, Decoder, InBuffer, Operation, OutBuffer};

use crate::dto::compute::escape_for_display;

/// The bytes that are unpacked: the largest manifest, and the headers before it.
const UNPACKED_BYTES: usize = Manifest::MAX_BYTES + (8 << 10);
/// The most bytes of the file that are read for that. A block of zstd has up to 128 KiB.
const MAX_PACKED_BYTES: usize = 1 << 20;
/// The largest window, as a power of two: that of `zstd --long`. Only its first blocks are filled.
const MAX_WINDOW_LOG: u32 = 27;

/// The start of a file, as it has arrived and unpacked. Errors are for people.
pub(super) struct Head {
    decoder: Decoder<'static>,
    packed: Vec<u8>,
    unpacked: Vec<u8>,
    filled: usize,
}

fn no_export(why: &str) -> String {
    let why = escape_for_display(&format!("{why:.200}"));
    format!("this file is no whole export: {why}; `palisade server export` makes one")
}

impl Head {
    pub(super) fn new() -> Result<Self, String> {
        let mut decoder = Decoder::new().map_err(|error| error.to_string())?;
        decoder.set_parameter(DParameter::WindowLogMax(MAX_WINDOW_LOG)).map_err(|error| error.to_string())?;
        Ok(Self { decoder, packed: Vec::new(), unpacked: vec![0; UNPACKED_BYTES], filled: 0 })
    }

    /// Whether more bytes cannot belong to the manifest.
    pub(super) const fn is_complete(&self) -> bool {
        self.filled == UNPACKED_BYTES || MAX_PACKED_BYTES <= self.packed.len()
    }

    pub(super) fn push(&mut self, part: &[u8]) -> Result<(), String> {
        self.packed.extend_from_slice(part);
        let mut input = InBuffer::around(part);
        while input.pos() < part.len() && self.filled < UNPACKED_BYTES {
            let mut output = OutBuffer::around_pos(self.unpacked.as_mut_slice(), self.filled);
            let unpacked = self.decoder.run(&mut input, &mut output);
            unpacked.map_err(|error| no_export(&format!("zstd cannot unpack it ({error})")))?;
            self.filled = output.pos();
        }
        Ok(())
    }

    /// The manifest, and all bytes that were pushed.
    pub(super) fn finish(mut self) -> Result<(Manifest, Vec<u8>), String> {
        #[derive(Deserialize)]
        struct Versioned {
            format: u32,
        }
        if self.filled == 0 {
            return Err(no_export(if self.packed.is_empty() { "it is empty" } else { "it ends too early" }));
        }
        self.unpacked.truncate(self.filled);
        let json = first_entry(&self.unpacked).map_err(|why| no_export(&why))?;
        let unreadable = |error| no_export(&format!("its {} cannot be read ({error})", Manifest::FILE));
        let Versioned { format } = serde_json::from_slice(&json).map_err(unreadable)?;
        if Manifest::FORMAT < format {
            return Err(format!(
                "this export has the format {format}, and this version reads up to {}; upgrade Palisade first",
                Manifest::FORMAT
            ));
        }
        Ok((serde_json::from_slice(&json).map_err(unreadable)?, self.packed))
    }
}

/// The content of a tar archive's first entry, which must be the manifest.
fn first_entry(start: &[u8]) -> Result<Vec<u8>, String> {
    let mut archive = tar::Archive::new(start);
    let first = archive.entries().ok().and_then(|mut entries| entries.next()?.ok());
    let mut entry = first.ok_or("it holds no tar archive")?;
    let name = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
    if name.strip_prefix("./").unwrap_or(&name) != Manifest::FILE || !entry.header().entry_type().is_file() {
        return Err(format!("its first entry is '{name:.64}', and not {}", Manifest::FILE));
    }
    let size = usize::try_from(entry.size()).ok().filter(|size| *size <= Manifest::MAX_BYTES);
    let too_large = || format!("its {} has more than {} bytes", Manifest::FILE, Manifest::MAX_BYTES);
    let mut json = vec![0; size.ok_or_else(too_large)?];
    entry.read_exact(&mut json).map_err(|_| "it ends too early")?;
    Ok(json)
}
