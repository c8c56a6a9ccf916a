//! Packs the folder of a volume or a snapshot. One thread reads the files, and another compresses.

use std::fs::File;
use std::io::{self, BufReader, BufWriter, Write};
use std::path::Path;
use std::thread;
use std::time::Duration;

use engine_protocol::Manifest;
use engine_protocol::session::MAX_BODY;
use log_format::event::{EngineKind, Problem};

use super::{BUFFER_BYTES, CONTAINER_FILES, MACHINE_FILES, reworded};
use crate::context::CallContext;
use crate::images::folder;
use crate::images::tar::{Entry, Kind, Writer};
use crate::problem::{IoContext, failed, invalid};
use crate::records;
use crate::stores::{DISK, RAW_DISK, manifests};
use crate::volume::ROOTFS;
use crate::volume::launch::Launch;

/// The default level of zstd.
const COMPRESSION_LEVEL: i32 = 3;
/// How far the reading thread may be ahead of the compressing one.
const PIPE_BYTES: usize = 1 << 20;
const SEND_ACTION: &str = "send the archive";

/// Writes the archive of the server in `volume`. After a failure the zstd frame is left unfinished,
/// so that no program mistakes the output for a complete archive.
pub(crate) fn write(
    volume: &Path,
    manifest: &Manifest,
    out: impl Write + Send,
    context: &CallContext,
) -> Result<(), Problem> {
    let (pipe_reader, mut pipe) = io::pipe().failed_to("make a pipe")?;
    // If this fails, the pipe keeps its default size, which is only slower.
    let _ = rustix::pipe::fcntl_setpipe_size(&pipe, PIPE_BYTES);
    let compress = move || {
        let mut encoder =
            zstd::Encoder::new(BufWriter::with_capacity(MAX_BODY, out), COMPRESSION_LEVEL)?;
        encoder.include_checksum(true)?;
        io::copy(
            &mut BufReader::with_capacity(BUFFER_BYTES, pipe_reader),
            &mut encoder,
        )
        .map(|_| encoder)
    };
    thread::scope(|scope| {
        let compressor = thread::Builder::new()
            .spawn_scoped(scope, compress)
            .failed_to("start a thread")?;
        let result = pack(volume, manifest, &mut pipe, context);
        drop(pipe);
        // If the receiver has gone, the broken pipe is only a consequence.
        let encoder = compressor
            .join()
            .map_err(|_| failed("the compressing thread failed"))?
            .failed_to(SEND_ACTION)?;
        result.map_err(|problem| reworded(problem, "the server"))?;
        encoder
            .finish()
            .and_then(|mut out| out.flush())
            .failed_to(SEND_ACTION)
    })
}

fn pack(
    volume: &Path,
    manifest: &Manifest,
    out: &mut dyn Write,
    context: &CallContext,
) -> Result<(), Problem> {
    let files = open_files(volume, manifest.engine)?;
    let mut archive = Writer(BufWriter::with_capacity(BUFFER_BYTES, out));
    let taken_at = Duration::from_secs(Duration::from_nanos(manifest.taken_at.nanos()).as_secs());
    archive
        .add_bytes(Manifest::FILE, &manifests::encode(manifest)?, taken_at)
        .failed_to(SEND_ACTION)?;
    for (name, file) in files {
        let mut add = || {
            let metadata = file.metadata()?;
            let kind = Kind::File {
                size: metadata.len(),
                extents: folder::extents(&file, &metadata)?,
            };
            archive.add(
                &Entry::owned_by_root(name, kind, folder::modified_since_epoch(&metadata)),
                Some(&file),
            )
        };
        add().failed_to(format_args!("read the server's {name}"))?;
    }
    if manifest.engine == EngineKind::Lxc {
        let rootfs =
            folder::open(&volume.join(ROOTFS)).failed_to("open the server's root folder")?;
        folder::pack_root(&rootfs, Path::new(ROOTFS), &mut archive, context)?;
    }
    archive
        .finish()
        .and_then(|mut out| out.flush())
        .failed_to(SEND_ACTION)
}

/// Opens the files at the top of a volume, so that they stay readable if a snapshot is dropped.
fn open_files(volume: &Path, engine: EngineKind) -> Result<Vec<(&'static str, File)>, Problem> {
    let names: &[&str] = match engine {
        EngineKind::Lxc => Launch::read(volume).map(|_| &CONTAINER_FILES)?,
        EngineKind::Qemu => &MACHINE_FILES,
    };
    let mut files = Vec::new();
    for name in names {
        match records::open_regular_file(&volume.join(name)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            opened => files.push((
                *name,
                opened.failed_to(format_args!("read the server's {name}"))?,
            )),
        }
    }
    if engine == EngineKind::Qemu
        && !files
            .iter()
            .any(|(name, _)| [RAW_DISK, DISK].contains(name))
    {
        return Err(invalid(
            "the snapshot holds no virtual machine: it has no disk",
        ));
    }
    Ok(files)
}
