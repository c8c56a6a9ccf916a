//! Recognises a file by its first bytes, and decompresses it.

use std::io::{self, BufReader, Read};
use std::thread;

use log_format::event::Problem;

use super::image_problem;
use crate::context::CallContext;
use crate::problem::{IoContext, invalid, missing};
use crate::program::{self, first_missing_program};
use crate::user::User;

const BUFFER_BYTES: usize = 128 << 10;
/// How much of a file's start is examined. The signature of an ISO image comes after 32 KiB.
const START_BYTES: u64 = 33 << 10;
const XZ_MEMORY_LIMIT: &str = "--memlimit-decompress=512MiB";
/// Formats that cannot be a container's image, as (offset, signature, advice for the user).
const UNSUPPORTED_FORMATS: [(usize, &[u8], &str); 8] = [
    (
        0,
        b"hsqs",
        "a squashfs; convert it: `sqfs2tar FILE >rootfs.tar`, from the package squashfs-tools-ng",
    ),
    (
        0,
        b"QFI\xfb",
        "the qcow2 disk of a virtual machine; create the server in a pool of the store qcow2",
    ),
    (
        0x8001,
        b"CD001",
        "an ISO image; install it into a qcow2 disk, and create a virtual machine from that disk",
    ),
    (
        510,
        b"\x55\xaa",
        "a raw disk; for a virtual machine convert it: `qemu-img convert -O qcow2 FILE disk.qcow2`",
    ),
    (
        0,
        b"VMA\0",
        "a virtual machine of Proxmox; run `vma extract FILE FOLDER` there, and give its raw disk with --engine qemu",
    ),
    (
        0,
        b"BZh",
        "compressed with bzip2; unpack it with `bunzip2`, or use gzip, xz or zstd",
    ),
    (
        0,
        b"\x89LZO",
        "compressed with LZO; unpack it with `lzop -d`, or use gzip, xz or zstd",
    ),
    (
        0,
        b"PK\x03\x04",
        "a zip file; give a tar archive, such as rootfs.tar.gz",
    ),
];
/// The offset and the bytes of the signature of a tar archive.
const TAR_SIGNATURE: (usize, &[u8]) = (257, b"ustar");

/// Calls `read` with the contents of `source`, which may be compressed with gzip, xz or zstd. The
/// checksum is verified if `read` reads to the end. The program `xz` runs as `user`.
pub(super) fn with_decompressed<T>(
    mut source: impl Read + Send,
    user: User,
    context: &CallContext,
    read: impl FnOnce(&mut dyn Read) -> Result<T, Problem>,
) -> Result<T, Problem> {
    let start = read_start(&mut source)?;
    let mut full_input = BufReader::with_capacity(BUFFER_BYTES, start.as_slice().chain(source));
    let read = |decompressed: &mut dyn Read| {
        let start = read_start(decompressed)?;
        refuse_unsupported_formats(&start)?;
        read(&mut BufReader::with_capacity(
            BUFFER_BYTES,
            start.as_slice().chain(decompressed),
        ))
    };
    match start[..] {
        [0x1f, 0x8b, ..] => read(&mut Decoder(flate2::bufread::MultiGzDecoder::new(
            full_input,
        ))),
        // `pzstd` begins a file with a frame that decoders skip.
        [0x28, 0xb5, 0x2f, 0xfd, ..] | [0x50..=0x5f, 0x2a, 0x4d, 0x18, ..] => read(&mut Decoder(
            zstd::Decoder::with_buffer(full_input).failed_to("start zstd")?,
        )),
        [0xfd, b'7', b'z', b'X', b'Z', 0, ..] => {
            decompress_with_xz(full_input, user, context, read)
        }
        _ => read(&mut full_input),
    }
}

fn read_start(source: &mut (impl Read + ?Sized)) -> Result<Vec<u8>, Problem> {
    let mut start = Vec::new();
    source
        .take(START_BYTES)
        .read_to_end(&mut start)
        .map_err(|error| image_problem("read the image", error))?;
    Ok(start)
}

fn refuse_unsupported_formats(start: &[u8]) -> Result<(), Problem> {
    let has_signature = |(offset, bytes): (usize, &[u8])| {
        start
            .get(offset..)
            .is_some_and(|rest| rest.starts_with(bytes))
    };
    match UNSUPPORTED_FORMATS
        .iter()
        .find(|(offset, bytes, _)| has_signature((*offset, bytes)))
    {
        Some((_, _, advice)) if !has_signature(TAR_SIGNATURE) => {
            Err(invalid(format!("the image is {advice}")))
        }
        Some(_) | None => Ok(()),
    }
}

fn decompress_with_xz<T>(
    mut source: impl Read + Send,
    user: User,
    context: &CallContext,
    read: impl FnOnce(&mut dyn Read) -> Result<T, Problem>,
) -> Result<T, Problem> {
    if let Some(prerequisite) = first_missing_program(&[("xz", "xz-utils")]) {
        return Err(missing(prerequisite));
    }
    let (input, mut feed) = io::pipe().failed_to("start xz")?;
    thread::scope(|scope| {
        // A read error is ignored here: it truncates the input, which `xz` then reports.
        let feed_input = move || drop(io::copy(&mut source, &mut feed));
        thread::Builder::new()
            .spawn_scoped(scope, feed_input)
            .failed_to("start a thread")?;
        let mut xz = user.command("xz");
        xz.args(["--decompress", "--stdout", XZ_MEMORY_LIMIT])
            .stdin(input);
        let mut early_problem = None;
        let result = program::read_from(&mut xz, context, |pipe| match read(pipe) {
            // If `xz` still has output, it did not cause the error, and must be killed.
            Err(problem) if pipe.read(&mut [0])? != 0 => {
                early_problem = Some(problem);
                Err(io::ErrorKind::Other.into())
            }
            result => Ok(result),
        });
        early_problem.map_or(Ok(()), Err)?;
        context.check_cancelled()?;
        result.map_err(|problem| {
            let reason = problem.detail.rsplit(": ").next().unwrap_or_default();
            invalid(format!(
                "cannot read the image: the archive is damaged or cut short: {reason}"
            ))
        })?
    })
}

/// Wraps a decompressor, and reports its errors as a damaged archive.
pub(super) struct Decoder<R>(pub(super) R);

impl<R: Read> Read for Decoder<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read(buffer).map_err(|error| {
            let is_from_source = error.raw_os_error().is_some()
                || error.kind() == io::ErrorKind::ConnectionAborted
                || error.get_ref().is_some_and(|inner| inner.is::<Problem>());
            if is_from_source || error.kind() == io::ErrorKind::UnexpectedEof {
                return error;
            }
            io::Error::new(
                io::ErrorKind::InvalidData,
                format!("the archive is damaged: {error}"),
            )
        })
    }
}
