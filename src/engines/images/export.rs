//! The stream that copies an unpacked image from one pool to another, whatever their stores.
//!
//! ```text
//! SIGNATURE │ one line of JSON: the Preamble │ the root folder as a tar archive in zstd
//! ```
//! The archive has the ids as a container sees them. The importer treats it like any other image.

use std::io::{BufRead, BufReader, BufWriter, Read, Write};
use std::path::Path;

use engine_protocol::session::MAX_BODY;
use log_format::event::Problem;
use serde::{Deserialize, Serialize};

use super::tar::Writer;
use super::{
    finish_volume, folder, image_problem, layer, restrict_volume_to_root, total_file_bytes,
};
use crate::context::CallContext;
use crate::problem::{IoContext, invalid};
use crate::volume::ROOTFS;
use crate::volume::launch::Launch;
use crate::volume::root::Root;

const SIGNATURE: &[u8] = b"palisade image 1\n";
/// The maximum size of the preamble's line.
const MAX_PREAMBLE_BYTES: u64 = 1 << 20;
/// The fastest regular level of zstd.
const COMPRESSION_LEVEL: i32 = 1;

#[derive(Serialize, Deserialize)]
struct Preamble {
    /// The total size of the image's files. The importer uses it only to free space in advance.
    bytes: u64,
    launch: Launch,
}

/// An incoming image whose preamble was read.
pub(crate) struct Import<R> {
    preamble: Preamble,
    archive: BufReader<R>,
}

/// Writes the image that is in this volume.
pub(crate) fn export(volume: &Path, out: impl Write, context: &CallContext) -> Result<(), Problem> {
    let preamble = Preamble {
        bytes: total_file_bytes(volume, context)?,
        launch: Launch::read(volume)?,
    };
    let rootfs = folder::open(&volume.join(ROOTFS)).failed_to("open the image")?;
    let begin = || {
        let mut out = BufWriter::with_capacity(MAX_BODY, out);
        out.write_all(&[SIGNATURE, &serde_json::to_vec(&preamble)?, b"\n"].concat())?;
        let mut encoder = zstd::Encoder::new(out, COMPRESSION_LEVEL)?;
        encoder.include_checksum(true).map(|()| Writer(encoder))
    };
    let mut archive = begin().failed_to("send the image")?;
    folder::pack(&rootfs, &mut archive, context)?;
    archive
        .finish()
        .and_then(|encoder| encoder.finish()?.flush())
        .failed_to("send the image")
}

impl<R: Read> Import<R> {
    pub(crate) fn begin(input: R) -> Result<Self, Problem> {
        let mut input = BufReader::with_capacity(MAX_BODY, input);
        let mut read_line = |max_bytes| {
            let mut line = Vec::new();
            let read = input.by_ref().take(max_bytes).read_until(b'\n', &mut line);
            read.map(|_| line)
                .map_err(|error| image_problem("receive the image", error))
        };
        if read_line(SIGNATURE.len() as u64)? != SIGNATURE {
            return Err(invalid(
                "the data is not an image that this version of Palisade has exported",
            ));
        }
        let preamble =
            serde_json::from_slice(&read_line(MAX_PREAMBLE_BYTES)?).map_err(|error| {
                invalid(format!(
                    "the start of the exported image is damaged: {error}"
                ))
            })?;
        Ok(Self {
            preamble,
            archive: input,
        })
    }

    pub(crate) const fn announced_bytes(&self) -> u64 {
        self.preamble.bytes
    }

    /// Fills an empty draft. It succeeds only after the input has ended.
    pub(crate) fn unpack(self, draft: &Path, context: &CallContext) -> Result<(), Problem> {
        restrict_volume_to_root(draft)?;
        let root = Root::create(&draft.join(ROOTFS))?;
        let archive = zstd::Decoder::with_buffer(self.archive).failed_to("start zstd")?;
        layer::unpack_root_archive(BufReader::with_capacity(MAX_BODY, archive), &root, context)?;
        // Only the catalogue's telephone systems may report SIP messages, never an image.
        finish_volume(
            draft,
            &root,
            &Launch {
                reports_sip: false,
                ..self.preamble.launch
            },
        )
    }
}
