//! Unpacks the untrusted archive of a server into a draft (an unfinished volume).

use std::fs::{self, File};
use std::io::{self, BufReader, Cursor, Read};
use std::path::{Component, Path, PathBuf};

use engine_protocol::Manifest;
use log_format::event::{EngineKind, Problem};
use serde::Deserialize;

use super::{BUFFER_BYTES, CONTAINER_FILES, MACHINE_FILES, reworded};
use crate::context::CallContext;
use crate::images::compression::Decoder;
use crate::images::layer::{Role, Unpacker, entry_problem, safe_relative_path};
use crate::images::tar::{EndProof, Entry, Kind, Reader, bad_data};
use crate::images::{SpaceGuard, finish_volume, image_problem, restrict_volume_to_root};
use crate::problem::{IoContext, invalid};
use crate::qemu::convert;
use crate::stores::{DISK, RAW_DISK};
use crate::volume::ROOTFS;
use crate::volume::launch::{self, Launch};
use crate::volume::root::Root;

const SUBJECT: &str = "the archive";
/// The maximum size of a file beside the root folder of a container.
const MAX_RECORD_BYTES: u64 = 1 << 20;
/// The maximum size of a file of a machine: the size of the largest pool.
const MAX_DISK_BYTES: u64 = 1 << 46;
const REPACK_ADVICE: &str =
    "pack it as in `tar --zstd -cf pbx.tar.zst manifest.json launch.json written.json rootfs`";

/// An archive whose manifest was read.
pub(crate) struct Incoming<'a> {
    pub(crate) manifest: Manifest,
    archive: Reader<Box<dyn Read + 'a>>,
}

/// The only field that the manifests of all format versions share.
#[derive(Deserialize)]
struct Format {
    format: u32,
}

impl<'a> Incoming<'a> {
    pub(crate) fn begin(mut input: impl Read + 'a) -> Result<Self, Problem> {
        let mut magic = [0; 4];
        input.read_exact(&mut magic).map_err(upload_read_problem)?;
        // `pzstd` begins a file with a frame that decoders skip.
        if !matches!(
            magic,
            [0x28, 0xb5, 0x2f, 0xfd] | [0x50..=0x5f, 0x2a, 0x4d, 0x18]
        ) {
            return Err(invalid(
                "the data is not a .tar.zst; give a file from `palisade server export`",
            ));
        }
        let decoder =
            Decoder(zstd::Decoder::new(Cursor::new(magic).chain(input)).failed_to("start zstd")?);
        let decompressed: Box<dyn Read> = Box::new(BufReader::with_capacity(BUFFER_BYTES, decoder));
        let mut archive = Reader::new(decompressed, EndProof::Marked);
        Ok(Self {
            manifest: read_manifest(&mut archive)?,
            archive,
        })
    }

    /// Fills an empty draft. It succeeds only after the input has ended and its checksums match.
    /// `disk_bytes` is the maximum size that the server may have.
    pub(crate) fn unpack(
        mut self,
        draft: &Path,
        disk_bytes: Option<u64>,
        context: &CallContext,
    ) -> Result<(), Problem> {
        self.fill(draft, disk_bytes, context)
            .map_err(|problem| reworded(problem, SUBJECT))
    }

    fn fill(
        &mut self,
        draft: &Path,
        disk_bytes: Option<u64>,
        context: &CallContext,
    ) -> Result<(), Problem> {
        restrict_volume_to_root(draft)?;
        let is_container = self.manifest.engine == EngineKind::Lxc;
        let root = if is_container {
            Root::create(&draft.join(ROOTFS))
        } else {
            Root::open(draft)
        }?;
        let mut space_guard = SpaceGuard::for_pool_of(&root)?.with_disk_limit(disk_bytes);
        let mut unpacker = Unpacker::new(Role::Server, &root, &mut space_guard, context);
        let mut has_root_files = false;
        while let Some(entry) = self.archive.next_entry().map_err(upload_read_problem)? {
            context.check_cancelled()?;
            let name = entry.path.clone();
            let added = match strip_rootfs_prefix(&name) {
                Some(path) if is_container => {
                    has_root_files |= path.file_name().is_some();
                    self.add_root_file(Entry { path, ..entry }, draft, &mut unpacker)
                }
                Some(_) | None => self.add_top_file(&entry, draft, &mut unpacker),
            };
            added.map_err(|error| entry_problem(&name, error))?;
        }
        if !is_container {
            return convert_vm_disk(draft, disk_bytes, context);
        }
        if !has_root_files || !draft.join(launch::FILE).exists() {
            return Err(invalid(format!(
                "the archive lacks launch.json or the files in rootfs; {REPACK_ADVICE}"
            )));
        }
        let launch = fs::read(draft.join(launch::FILE)).failed_to("read launch.json")?;
        let launch: Launch = serde_json::from_str(&text_of(launch::FILE, &launch)?)
            .map_err(|error| invalid(format!("the archive's launch.json is damaged: {error}")))?;
        unpacker.finish(&root)?;
        finish_volume(draft, &root, &launch)
    }

    fn add_root_file(
        &mut self,
        mut entry: Entry,
        draft: &Path,
        unpacker: &mut Unpacker<'_>,
    ) -> io::Result<()> {
        match &mut entry.kind {
            Kind::HardLink(target) => {
                *target = strip_rootfs_prefix(target)
                    .ok_or_else(|| bad_data("it is a link to a file outside rootfs"))?;
            }
            Kind::Folder if entry.path.file_name().is_none() => {
                entry.access.apply(&draft.join(ROOTFS))?
            }
            Kind::Folder
            | Kind::File { .. }
            | Kind::Symlink(_)
            | Kind::Fifo
            | Kind::Whiteout
            | Kind::Device => {}
        }
        unpacker.add(&entry, &mut self.archive)
    }

    /// Writes a file at the top of the volume, outside the guest's own file system. The entry's
    /// metadata is ignored.
    fn add_top_file(
        &mut self,
        entry: &Entry,
        draft: &Path,
        unpacker: &mut Unpacker<'_>,
    ) -> io::Result<()> {
        let path = safe_relative_path(&entry.path)?;
        let (names, max_bytes): (&[&str], _) = match self.manifest.engine {
            EngineKind::Lxc => (&CONTAINER_FILES, MAX_RECORD_BYTES),
            EngineKind::Qemu => (&MACHINE_FILES, MAX_DISK_BYTES),
        };
        if path.file_name().is_none() || path == Path::new(Manifest::FILE) {
            return Ok(());
        }
        if !names.iter().any(|name| path == Path::new(name)) {
            return Err(bad_data("it is no part of such a server; leave it out"));
        }
        match &entry.kind {
            Kind::File { size, .. } if *size > max_bytes => Err(bad_data("it is too large")),
            Kind::File { size, extents } => unpacker.write_contents(
                &File::create(draft.join(path))?,
                *size,
                extents,
                &mut self.archive,
            ),
            Kind::HardLink(target) if safe_relative_path(target)? == path => Ok(()),
            Kind::HardLink(_)
            | Kind::Folder
            | Kind::Symlink(_)
            | Kind::Fifo
            | Kind::Whiteout
            | Kind::Device => Err(bad_data("it is not a plain file")),
        }
    }
}

/// Reads an unpacked archive as an import does, and returns the paths that it would write.
pub(crate) fn paths_in(decompressed: &[u8]) -> Result<Vec<PathBuf>, Problem> {
    let mut archive = Reader::new(decompressed, EndProof::Marked);
    let mut paths = Vec::new();
    read_manifest(&mut archive)?;
    while let Some(entry) = archive.next_entry().map_err(upload_read_problem)? {
        paths.push(
            safe_relative_path(&strip_rootfs_prefix(&entry.path).unwrap_or(entry.path))
                .map_err(upload_read_problem)?,
        );
    }
    Ok(paths)
}

/// Reads the first entry, or the second if the first is the folder `./`.
fn read_manifest(archive: &mut Reader<impl Read>) -> Result<Manifest, Problem> {
    let is_named = |entry: &Entry, name| {
        safe_relative_path(&entry.path).is_ok_and(|path| path == Path::new(name))
    };
    let mut first = archive.next_entry().map_err(upload_read_problem)?;
    if first.as_ref().is_some_and(|entry| is_named(entry, "")) {
        first = archive.next_entry().map_err(upload_read_problem)?;
    }
    if !first.is_some_and(|entry| is_named(&entry, Manifest::FILE)) {
        return Err(invalid(format!(
            "the archive does not begin with manifest.json; {REPACK_ADVICE}"
        )));
    }
    let mut bytes = Vec::new();
    archive
        .take(Manifest::MAX_BYTES as u64 + 1)
        .read_to_end(&mut bytes)
        .map_err(upload_read_problem)?;
    if bytes.len() > Manifest::MAX_BYTES {
        return Err(invalid("the archive's manifest.json is larger than 64 KiB"));
    }
    let damaged = |error| invalid(format!("the archive's manifest.json is damaged: {error}"));
    let text = text_of("manifest.json", &bytes)?;
    let Format { format } = serde_json::from_str(&text).map_err(damaged)?;
    if format > Manifest::FORMAT {
        return Err(invalid(format!(
            "the archive has the format {format}, and this version of Palisade reads only up to {}; \
             upgrade this cluster",
            Manifest::FORMAT
        )));
    }
    serde_json::from_str(&text).map_err(damaged)
}

/// Makes the machine's disk from the one that came in the archive.
fn convert_vm_disk(
    draft: &Path,
    disk_bytes: Option<u64>,
    context: &CallContext,
) -> Result<(), Problem> {
    match [RAW_DISK, DISK].map(|name| draft.join(name).exists()) {
        [true, false] => convert::convert_in_draft(RAW_DISK, "raw", draft, disk_bytes, context),
        [false, true] => convert::convert_in_draft(DISK, "qcow2", draft, disk_bytes, context),
        _ => Err(invalid(format!(
            "the archive of a virtual machine needs either {RAW_DISK} or {DISK}"
        ))),
    }
}

/// Strips the container's root folder from a path; `None` if the path is outside that folder.
fn strip_rootfs_prefix(path: &Path) -> Option<PathBuf> {
    let mut parts = path
        .components()
        .skip_while(|part| matches!(part, Component::CurDir | Component::RootDir));
    (parts.next()?.as_os_str() == ROOTFS).then(|| parts.collect())
}

fn text_of(name: &str, bytes: &[u8]) -> Result<String, Problem> {
    let text = user_text::decode(bytes).into_valid_text();
    text.map(String::from)
        .map_err(|line| invalid(format!("the archive's {name} is damaged: {line}")))
}

fn upload_read_problem(error: io::Error) -> Problem {
    image_problem("read the upload", error)
}
