//! Distinguishes an export from a machine's root file system by the first bytes, and reads an
//! export's manifest. The file is untrusted.

use std::io::Read;

use engine_protocol::Manifest;
use projections::common::RefusalText;
use serde::Deserialize;
use zstd::stream::raw::{DParameter, Decoder, InBuffer, Operation, OutBuffer};

use crate::dto::compute::escape_for_display;

/// The bytes that are unpacked: the largest manifest, and the headers before it.
const UNPACKED_BYTES: usize = Manifest::MAX_BYTES + (8 << 10);
/// The maximum number of compressed bytes read to find the manifest. A zstd block has up to 128
/// KiB.
const MAX_PACKED_BYTES: usize = 1 << 20;
/// The largest zstd window as a power of two, as with `zstd --long`. Only its first blocks are
/// filled.
const MAX_WINDOW_LOG: u32 = 27;

/// The bytes of the longest signature, and of the first header of a tar archive.
const HEADER_BYTES: usize = 512;

/// The start of a file, both as received and decompressed. Errors are texts for users.
pub(super) struct Head {
    decoder: Decoder<'static>,
    packed: Vec<u8>,
    unpacked: Vec<u8>,
    unpacked_len: usize,
}

fn not_an_export_error(why: &str) -> RefusalText {
    let why = escape_for_display(&format!("{why:.200}"));
    RefusalText::advised(
        format!("this file is no whole export and no machine's root: {why}"),
        "give a file of `palisade server export`, or a tar archive that is plain or compressed with \
         gzip, xz or zstd",
    )
}

impl Head {
    pub(super) fn new() -> Result<Self, RefusalText> {
        let mut decoder = Decoder::new().map_err(|error| error.to_string())?;
        decoder
            .set_parameter(DParameter::WindowLogMax(MAX_WINDOW_LOG))
            .map_err(|error| error.to_string())?;
        Ok(Self {
            decoder,
            packed: Vec::new(),
            unpacked: vec![0; UNPACKED_BYTES],
            unpacked_len: 0,
        })
    }

    /// Whether more bytes cannot belong to the manifest.
    pub(super) fn is_complete(&self) -> bool {
        self.unpacked_len == UNPACKED_BYTES
            || self.packed.len() >= MAX_PACKED_BYTES
            || (self.packed.len() >= HEADER_BYTES && !self.is_zstd())
    }

    /// Whether the file starts with a zstd frame, or with a skippable one as `pzstd` writes it.
    fn is_zstd(&self) -> bool {
        matches!(
            self.packed[..],
            [0x28, 0xb5, 0x2f, 0xfd, ..] | [0x50..=0x5f, 0x2a, 0x4d, 0x18, ..]
        )
    }

    pub(super) fn push(&mut self, part: &[u8]) -> Result<(), RefusalText> {
        let unread = if self.is_zstd() { self.packed.len() } else { 0 };
        self.packed.extend_from_slice(part);
        let part = if self.is_zstd() {
            self.packed.get(unread..).unwrap_or_default()
        } else {
            &[]
        };
        let mut input = InBuffer::around(part);
        while input.pos() < part.len() && self.unpacked_len < UNPACKED_BYTES {
            let mut output = OutBuffer::around_pos(self.unpacked.as_mut_slice(), self.unpacked_len);
            let unpacked = self.decoder.run(&mut input, &mut output);
            unpacked.map_err(|error| {
                not_an_export_error(&format!("zstd cannot unpack it ({error})"))
            })?;
            self.unpacked_len = output.pos();
        }
        Ok(())
    }

    /// The manifest of an export, and all bytes that were pushed.
    pub(super) fn finish(mut self) -> Result<(Option<Manifest>, Vec<u8>), RefusalText> {
        #[derive(Deserialize)]
        struct Versioned {
            format: u32,
        }
        if !self.packed.is_empty() && !self.is_zstd() {
            return check_tar_signature(&self.packed)
                .map(|()| (None, self.packed))
                .map_err(not_an_export_error);
        }
        if self.unpacked_len == 0 {
            return Err(not_an_export_error(if self.packed.is_empty() {
                "it is empty"
            } else {
                "it ends too early"
            }));
        }
        self.unpacked.truncate(self.unpacked_len);
        let Some(json) = manifest_in(&self.unpacked).map_err(|why| not_an_export_error(&why))?
        else {
            return Ok((None, self.packed));
        };
        let unreadable = |error| {
            not_an_export_error(&format!("its {} cannot be read ({error})", Manifest::FILE))
        };
        let Versioned { format } = serde_json::from_slice(&json).map_err(unreadable)?;
        if format > Manifest::FORMAT {
            return Err(format!(
                "this export has the format {format}, and this version reads up to {}; upgrade Palisade first",
                Manifest::FORMAT
            )
            .into());
        }
        Ok((
            Some(serde_json::from_slice(&json).map_err(unreadable)?),
            self.packed,
        ))
    }
}

/// Refuses a file that does not start like a tar archive, plain or compressed with gzip or xz. The
/// engine service checks the rest.
fn check_tar_signature(start: &[u8]) -> Result<(), &'static str> {
    let has_entry = || {
        tar::Archive::new(start)
            .entries()
            .is_ok_and(|all| all.raw(true).next().is_some_and(|first| first.is_ok()))
    };
    // The other cases are the signatures of gzip or xz, LZO, bzip2, and Proxmox's VMA.
    match start {
        _ if has_entry() => Ok(()),
        [0x1f, 0x8b, ..] | [0xfd, b'7', b'z', b'X', b'Z', 0, ..] => Ok(()),
        [0x89, b'L', b'Z', b'O', ..] => Err("it is compressed with LZO, which `lzop -d` unpacks"),
        [b'B', b'Z', b'h', ..] => Err("it is compressed with bzip2, which `bunzip2` unpacks"),
        [b'V', b'M', b'A', 0, ..] => {
            Err("it is a virtual machine of Proxmox, which moves in with --from-ssh")
        }
        _ => Err("it holds no tar archive"),
    }
}

/// The content of a tar archive's first entry, if that is a manifest.
fn manifest_in(start: &[u8]) -> Result<Option<Vec<u8>>, String> {
    check_tar_signature(start)?;
    let mut archive = tar::Archive::new(start);
    let first = archive
        .entries()
        .ok()
        .and_then(|mut entries| entries.next()?.ok());
    let mut entry = first.ok_or("it ends too early")?;
    let name = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
    if name.strip_prefix("./").unwrap_or(&name) != Manifest::FILE
        || !entry.header().entry_type().is_file()
    {
        return Ok(None);
    }
    let size = usize::try_from(entry.size())
        .ok()
        .filter(|size| *size <= Manifest::MAX_BYTES);
    let too_large = || {
        format!(
            "its {} has more than {} bytes",
            Manifest::FILE,
            Manifest::MAX_BYTES
        )
    };
    let mut json = vec![0; size.ok_or_else(too_large)?];
    entry
        .read_exact(&mut json)
        .map_err(|_| "it ends too early")?;
    Ok(Some(json))
}
