//! Unpacks an image that consists of layers: an OCI layout, or the files of `docker save`.

mod config;
mod docker;
mod oci;
mod tags;

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use data_encoding::HEXLOWER;
use log_format::event::Problem;
use ring::digest::{Context, SHA256, SHA512};
use serde::de::DeserializeOwned;

use super::compression::with_decompressed;
use super::image_problem;
use super::layer::{Role, Unpacker};
use super::source::Source;
use super::space_guard::SpaceGuard;
use crate::context::CallContext;
use crate::problem::{IoContext, invalid, quoted};
use crate::records;
use crate::volume::launch::Launch;
use crate::volume::root::Root;

const MAX_LAYERS: usize = 256;

pub(super) struct Layout<'a> {
    /// Opens a file by its path in the layout.
    pub(super) open: &'a dyn Fn(&Path) -> Result<File, Problem>,
    pub(super) source: &'a Source<'a>,
    pub(super) context: &'a CallContext,
}

/// The file of one layer.
struct Layer {
    path: PathBuf,
    digest: String,
    /// Whether the digest covers the decompressed archive instead of the compressed file.
    is_digest_of_archive: bool,
}

/// A reader that hashes the bytes as they are read. A separate check would miss a file that changes
/// afterwards.
struct HashingReader<'a, R> {
    source: R,
    digest: &'a str,
    hash: Context,
}

/// A reader that calls `on_read` with the length of each read. An error of `on_read` cancels the
/// read.
struct ProgressReader<F> {
    file: File,
    on_read: F,
}

impl Layout<'_> {
    /// Unpacks the image for this machine's architecture. After an error the files are unusable.
    pub(super) fn unpack(&self, root: &Root) -> Result<Launch, Problem> {
        // Prefer Docker's manifest. Docker 25 and later also write an OCI index, but it may name
        // images that were not saved.
        let (image, layers) = match (self.open)(Path::new(docker::MANIFEST)) {
            Ok(manifest) => self.read_docker_image(manifest)?,
            Err(_) => self.read_oci_image()?,
        };
        image.check_platform()?;
        if layers.len() > MAX_LAYERS {
            return Err(invalid(format!(
                "the image has more than {MAX_LAYERS} layers"
            )));
        }
        let files = layers
            .iter()
            .map(|layer| (self.open)(&layer.path))
            .collect::<Result<Vec<_>, _>>()?;
        let sizes = files
            .iter()
            .filter_map(|file| file.metadata().ok())
            .map(|metadata| metadata.len());
        let mut done_bytes = 0;
        let total_bytes = sizes.fold(0, u64::saturating_add);
        let mut space_guard = SpaceGuard::for_pool_of(root)?;
        let context = self.context;
        for (layer, file) in layers.iter().zip(files) {
            let watch = |length| {
                done_bytes += length;
                context.report_progress(done_bytes, Some(total_bytes));
                context.check_cancelled()
            };
            self.apply_layer(
                layer,
                ProgressReader {
                    file,
                    on_read: watch,
                },
                root,
                &mut space_guard,
            )?;
        }
        image.into_launch(root)
    }

    fn apply_layer(
        &self,
        layer: &Layer,
        file: impl Read + Send,
        root: &Root,
        space_guard: &mut SpaceGuard,
    ) -> Result<(), Problem> {
        let reader = self.source.reader;
        let context = self.context;
        let mut unpack = |archive: &mut dyn Read| {
            Unpacker::unpack_all(archive, Role::Layer, root, space_guard, context)?
                .finish(root)
                .map(drop)
        };
        if layer.is_digest_of_archive {
            return with_decompressed(file, reader, context, |archive| {
                let mut archive = HashingReader::new(archive, &layer.digest)?;
                unpack(&mut archive).and_then(|()| archive.verify())
            });
        }
        let mut blob = HashingReader::new(file, &layer.digest)?;
        let unpacked = with_decompressed(&mut blob, reader, context, unpack);
        // A wrong digest is reported first, since it explains any error in unpacking.
        blob.verify().and(unpacked)
    }

    /// Reads a JSON file that must have this digest.
    fn read_verified<T: DeserializeOwned>(&self, path: &Path, digest: &str) -> Result<T, Problem> {
        let mut blob = HashingReader::new((self.open)(path)?, digest)?;
        let bytes = read_document(&mut blob, digest)?;
        blob.verify()?;
        parse(&bytes, digest)
    }
}

impl<'a, R: Read> HashingReader<'a, R> {
    fn new(source: R, digest: &'a str) -> Result<Self, Problem> {
        let algorithm = if split_digest(digest)?.0 == "sha256" {
            &SHA256
        } else {
            &SHA512
        };
        Ok(Self {
            source,
            digest,
            hash: Context::new(algorithm),
        })
    }

    fn verify(mut self) -> Result<(), Problem> {
        let digest = self.digest;
        io::copy(&mut self, &mut io::sink()).failed_to(format_args!("read {digest}"))?;
        if digest.ends_with(&HEXLOWER.encode(self.hash.finish().as_ref())) {
            return Ok(());
        }
        Err(invalid(format!(
            "the blob {digest} does not match its digest; copy the image again"
        )))
    }
}

impl<R: Read> Read for HashingReader<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.source.read(buffer)?;
        self.hash.update(buffer.get(..length).unwrap_or_default());
        Ok(length)
    }
}

impl<F: FnMut(u64) -> Result<(), Problem>> Read for ProgressReader<F> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.file.read(buffer)?;
        (self.on_read)(length as u64).map_err(io::Error::other)?;
        Ok(length)
    }
}

/// The algorithm and the digits of a valid digest.
fn split_digest(digest: &str) -> Result<(&str, &str), Problem> {
    let (name, digits) = digest.split_once(':').unwrap_or_default();
    match (
        name,
        HEXLOWER.decode(digits.as_bytes()).map(|bytes| bytes.len()),
    ) {
        ("sha256", Ok(32)) | ("sha512", Ok(64)) => Ok((name, digits)),
        _ => Err(invalid(format!(
            "{} is not a digest like sha256:…",
            quoted(digest)
        ))),
    }
}

fn read_document(file: impl Read, name: &str) -> Result<Vec<u8>, Problem> {
    records::read_limited(file).map_err(|error| image_problem(format_args!("read {name}"), error))
}

fn parse<T: DeserializeOwned>(bytes: &[u8], name: &str) -> Result<T, Problem> {
    let damaged = |why: String| {
        invalid(format!(
            "{name} of the image is damaged, or is not JSON in UTF-8: {why}"
        ))
    };
    let text = user_text::decode(bytes)
        .into_valid_text()
        .map_err(|line| damaged(line.to_string()))?;
    serde_json::from_str(&text).map_err(|error| damaged(error.to_string()))
}
