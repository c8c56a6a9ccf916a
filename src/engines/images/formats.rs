//! Recognises the format of an image by its contents, and unpacks it into a draft volume.
//!
//! An archive can only be read sequentially, so it is first unpacked into a scratch folder in the
//! draft. A root file system is then moved into place, and an OCI layout is read from there.

use std::fs::{self, File};
use std::io::{self, BufReader, BufWriter, PipeWriter, Read, Write};
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::thread;

use log_format::event::Problem;
use rustix::fs::OFlags;

use super::compression::with_decompressed;
use super::layer::{Role, Unpacker, is_folder};
use super::layout::Layout;
use super::source::{ImageLocation, Source};
use super::space_guard::SpaceGuard;
use super::tar::Writer;
use super::{catalogue, folder, image_problem, registry};
use crate::context::CallContext;
use crate::problem::{IoContext, failed, invalid, quoted};
use crate::stores::{DISK, RAW_DISK};
use crate::volume::launch::{self, Launch, REPORTS_MARKER};
use crate::volume::root::{Access, Root};
use crate::volume::{ROOTFS, systemd};
use crate::{guest, records};

/// The name of the temporary folder in a draft for an archive's files or a download.
const SCRATCH_FOLDER: &str = "scratch";
const INIT: &str = "sbin/init";
const FIRST_SYSTEMD_FOR_CGROUP_V2: u32 = 232;
/// The files that list the images of an OCI layout, and those of `docker save`.
const IMAGE_INDEX_FILES: [&str; 2] = ["index.json", "manifest.json"];
const BUFFER_BYTES: usize = 128 << 10;
const NO_KNOWN_FORM: &str = "the image is no root file system with /sbin/init, no OCI layout with index.json, \
                             and no archive of `docker save` with manifest.json";

/// The kind of image in a folder, with the subfolder that contains the image.
enum ImageFormat {
    RootFileSystem(PathBuf),
    /// An OCI layout, or the files of `docker save`.
    Layout(PathBuf),
    /// The files of `palisade server export`.
    Export(PathBuf),
}

/// A file that reports how much of it was read.
struct ReportingFile<'a> {
    file: &'a File,
    done_bytes: u64,
    total_bytes: u64,
    context: &'a CallContext,
}

/// Makes the draft's root folder from the source. After an error the draft is unusable.
pub(super) fn unpack(
    source: &Source<'_>,
    draft: &Path,
    context: &CallContext,
) -> Result<Launch, Problem> {
    let scratch = draft.join(SCRATCH_FOLDER);
    let launch = match &source.location {
        ImageLocation::File(file) => unpack_archive(source, file, draft, context)?,
        ImageLocation::Folder(top, path) => {
            match source
                .reader
                .run_as(|| detect_format(&records::path_of(top)))
                .failed_to("examine the image")??
            {
                ImageFormat::RootFileSystem(inner) => {
                    refuse_tag(source)?;
                    let root = Root::create(&draft.join(ROOTFS))?;
                    let adapted = copy_folder(source, top, &inner, &root, context)?;
                    guest::write_adapted_file_list(draft, adapted)?;
                    prepare_system(&root)?
                }
                ImageFormat::Export(_) => {
                    return Err(invalid(
                        "the image is an unpacked export; give the export's file, or its folder rootfs",
                    ));
                }
                ImageFormat::Layout(inner) => {
                    let open =
                        |name: &Path| source.reader.open_image(&path.join(&inner).join(name));
                    Layout {
                        open: &open,
                        source,
                        context,
                    }
                    .unpack(&Root::create(&draft.join(ROOTFS))?)?
                }
            }
        }
        ImageLocation::Registry(reference) => {
            let downloads = Root::create(&scratch)?;
            registry::download(
                reference,
                &scratch,
                source.reader,
                &mut SpaceGuard::for_pool_of(&downloads)?,
                context,
            )?;
            unpack_layout_in(
                &downloads,
                Path::new(registry::LAYOUT),
                source,
                draft,
                context,
            )?
        }
    };
    records::remove(&scratch).failed_to("remove the image's scratch files")?;
    Ok(launch)
}

/// Hashes the identity and change time of the files that define the image in a folder.
pub(super) fn hash_folder(
    top: &OwnedFd,
    hasher: &mut blake3::Hasher,
    context: &CallContext,
) -> Result<(), Problem> {
    let path = records::path_of(top);
    match detect_format(&path)? {
        ImageFormat::RootFileSystem(_) | ImageFormat::Export(_) => {
            folder::hash_tree(top, hasher, context)
        }
        ImageFormat::Layout(inner) => {
            // Hashing the index files is enough, since they contain the digests of all other files.
            let index_files = IMAGE_INDEX_FILES
                .iter()
                .filter_map(|name| fs::metadata(path.join(&inner).join(name)).ok());
            for metadata in index_files {
                folder::hash_metadata(&metadata, hasher);
            }
            Ok(())
        }
    }
}

fn unpack_archive(
    source: &Source<'_>,
    file: &File,
    draft: &Path,
    context: &CallContext,
) -> Result<Launch, Problem> {
    let scratch = draft.join(SCRATCH_FOLDER);
    let files = Root::create(&scratch)?;
    let mut space_guard = SpaceGuard::for_pool_of(&files)?;
    let total_bytes = file.metadata().failed_to("examine the image")?.len();
    let archive = ReportingFile {
        file,
        done_bytes: 0,
        total_bytes,
        context,
    };
    let unpacker = with_decompressed(archive, source.reader, context, |decompressed| {
        Unpacker::unpack_all(decompressed, Role::Whole, &files, &mut space_guard, context)
    })?;
    let (inner, launch) = match unpacker.with_refusals(detect_format(&scratch))? {
        ImageFormat::Layout(inner) => {
            return unpack_layout_in(&files, &inner, source, draft, context);
        }
        ImageFormat::RootFileSystem(inner) => (inner, None),
        ImageFormat::Export(inner) => (
            inner.join(ROOTFS),
            Some(Launch {
                is_from_export: true,
                ..Launch::read(&scratch.join(inner))?
            }),
        ),
    };
    refuse_tag(source)?;
    let unpacked = scratch.join(inner);
    let rootfs = draft.join(ROOTFS);
    let root = Root::open(&unpacked)?;
    let adapted = unpacker.finish(&root)?;
    let moved = fs::rename(&unpacked, &rootfs).and_then(|()| Access::root(0o755).apply(&rootfs));
    moved.failed_to("move the image's files into the volume")?;
    guest::write_adapted_file_list(draft, adapted)?;
    launch.map_or_else(
        || prepare_system(&root),
        |launch| launch_as_image(launch, &root),
    )
}

/// The launch settings for an image that is made from a server. If that server had the socket for
/// SIP reports from its template, the image asks for the socket as any other image would.
pub(super) fn launch_as_image(launch: Launch, root: &Root) -> Result<Launch, Problem> {
    if launch.reports_sip {
        root.write_text(
            REPORTS_MARKER.trim_start_matches('/'),
            Access::root(0o644),
            "",
        )?;
    }
    Ok(Launch {
        reports_sip: false,
        ..launch
    })
}

/// The subfolder of an unpacked archive that is the root of a machine.
pub(super) fn root_of_machine(top: &Path) -> Result<PathBuf, Problem> {
    match detect_format(top) {
        Ok(ImageFormat::RootFileSystem(inner)) => Ok(inner),
        Ok(ImageFormat::Export(_)) => Err(invalid(
            "the archive is an export in another form; pack it as in \
             `tar --zstd -cf pbx.tar.zst manifest.json launch.json written.json rootfs`",
        )),
        Ok(ImageFormat::Layout(_)) => Err(invalid(
            "the archive is an OCI or Docker image; give it to `palisade image add`",
        )),
        Err(problem) if problem.detail == NO_KNOWN_FORM => Err(invalid(
            "the archive is no export, and has no /sbin/init; pack a machine's whole root, as in \
             `tar -C / --one-file-system --numeric-owner --xattrs --acls -c .`",
        )),
        Err(problem) => Err(problem),
    }
}

/// Unpacks the layout that is in the subfolder `inner` of these files.
fn unpack_layout_in(
    files: &Root,
    inner: &Path,
    source: &Source<'_>,
    draft: &Path,
    context: &CallContext,
) -> Result<Launch, Problem> {
    let open = |name: &Path| {
        let descriptor = files.find(&inner.join(name), OFlags::empty());
        descriptor
            .and_then(|descriptor| records::reopen_regular_file(&descriptor))
            .map_err(|error| {
                image_problem(
                    format_args!("read {} of the image", quoted(name.display())),
                    error,
                )
            })
    };
    Layout {
        open: &open,
        source,
        context,
    }
    .unpack(&Root::create(&draft.join(ROOTFS))?)
}

/// Copies the subfolder `inner` of `top`. One thread packs it with the rights of the source's
/// reader, and this thread unpacks it with the rights of root.
fn copy_folder(
    source: &Source<'_>,
    top: &OwnedFd,
    inner: &Path,
    root: &Root,
    context: &CallContext,
) -> Result<Vec<String>, Problem> {
    let pack = |archive: &mut PipedArchive| {
        let system = folder::open(&records::path_of(top).join(inner).join("."));
        folder::pack(
            &system.map_err(|error| image_problem("read the image", error))?,
            archive,
            context,
        )
    };
    copy_files(root, context, |archive| {
        source
            .reader
            .run_as(|| pack(archive))
            .failed_to("read the image")?
    })
}

type PipedArchive = Writer<BufWriter<PipeWriter>>;

/// Unpacks what `pack` writes in another thread. Returns a line for each change to a file.
pub(super) fn copy_files(
    root: &Root,
    context: &CallContext,
    pack: impl FnOnce(&mut PipedArchive) -> Result<(), Problem> + Send,
) -> Result<Vec<String>, Problem> {
    let (input, output) = io::pipe().failed_to("copy the image")?;
    let pack = move || {
        let mut archive = Writer(BufWriter::with_capacity(BUFFER_BYTES, output));
        pack(&mut archive)?;
        archive
            .finish()
            .and_then(|mut output| output.flush())
            .map_err(|error| image_problem("read the image", error))
    };
    thread::scope(|scope| {
        let packer = thread::Builder::new()
            .spawn_scoped(scope, pack)
            .failed_to("start a thread")?;
        let mut input = BufReader::with_capacity(BUFFER_BYTES, input);
        let unpacked = super::layer::unpack_root_archive(&mut input, root, context);
        // If the packing thread is still writing, unpacking has failed first, so report that error.
        if unpacked.is_err() && !matches!(input.read(&mut [0]), Ok(0)) {
            return unpacked;
        }
        let packed = packer
            .join()
            .map_err(|_| failed("the thread that reads the image has failed"))?;
        packed.and(unpacked)
    })
}

/// Recognises the kind of image in `top`, or in its only subfolder if the archive was made one
/// level higher.
fn detect_format(top: &Path) -> Result<ImageFormat, Problem> {
    let names: Vec<_> = fs::read_dir(top)
        .failed_to("examine the image")?
        .flatten()
        .take(2)
        .collect();
    let only_name = match names.as_slice() {
        [entry] => Some(PathBuf::from(entry.file_name())),
        _ => None,
    };
    for inner in [PathBuf::new()]
        .into_iter()
        .chain(only_name.filter(|name| is_folder(&top.join(name))))
    {
        let folder = top.join(&inner);
        let has_entry = |name: &str| fs::symlink_metadata(folder.join(name)).is_ok();
        if has_init(&folder) {
            return Ok(ImageFormat::RootFileSystem(inner));
        } else if has_entry("manifest.json")
            && has_entry(launch::FILE)
            && is_folder(&folder.join(ROOTFS))
        {
            return Ok(ImageFormat::Export(inner));
        } else if has_entry("manifest.json") && (has_entry(DISK) || has_entry(RAW_DISK)) {
            return Err(invalid(
                "the image is the export of a virtual machine; give it to `palisade server import`",
            ));
        } else if has_entry("manifest.json") && has_entry("version") && !has_entry("index.json") {
            return Err(invalid(
                "the image is a folder of `skopeo copy … dir:`; convert it: `skopeo copy dir:FOLDER oci:NEW`",
            ));
        } else if has_entry("index.yaml") {
            return root_of_incus_export(&folder)
                .map(|root| ImageFormat::RootFileSystem(inner.join(root)));
        } else if IMAGE_INDEX_FILES.into_iter().any(has_entry) {
            return Ok(ImageFormat::Layout(inner));
        } else if has_entry("metadata.yaml")
            && is_folder(&folder.join(ROOTFS))
            && has_init(&folder.join(ROOTFS))
        {
            return Ok(ImageFormat::RootFileSystem(inner.join(ROOTFS)));
        } else if has_entry("metadata.yaml") && has_entry("rootfs.img") {
            return Err(invalid(
                "the image is a virtual machine of Incus or LXD; extract its rootfs.img, and create the server \
                 from that disk in a pool of the store qcow2",
            ));
        } else if has_entry("metadata.yaml") && !has_entry(ROOTFS) {
            return Err(invalid(
                "the image has only the metadata of Incus or LXD; give its rootfs.tar.xz instead",
            ));
        }
    }
    Err(invalid(NO_KNOWN_FORM))
}

/// The root file system in the folder `backup` of `incus export` or `lxc export`.
fn root_of_incus_export(backup: &Path) -> Result<PathBuf, Problem> {
    let root = Path::new("container").join(ROOTFS);
    if root
        .ancestors()
        .all(|folder| is_folder(&backup.join(folder)))
        && has_init(&backup.join(&root))
    {
        return Ok(root);
    }
    Err(invalid(if backup.join("virtual-machine.img").exists() {
        "the image is an exported virtual machine of Incus or LXD; extract its backup/virtual-machine.img, and \
         give that disk with --engine qemu --firmware uefi"
    } else {
        "the export of Incus or LXD has no backup/container/rootfs with /sbin/init; export it without --optimized-storage"
    }))
}

/// Refuses a system whose systemd would hang at its start, since this host has only cgroup v2.
pub(super) fn refuse_old_systemd(root: &Root) -> Result<(), Problem> {
    let init_file = root
        .find(Path::new(INIT), OFlags::empty())
        .and_then(|init_file| records::reopen_regular_file(&init_file));
    let version = systemd::version_of(
        &init_file
            .and_then(records::read_limited)
            .unwrap_or_default(),
    );
    let has_cgroup_v1 =
        || fs::read_to_string("/proc/self/cgroup").is_ok_and(|text| text.contains("name=systemd"));
    version.filter(|version| *version < FIRST_SYSTEMD_FOR_CGROUP_V2 && !has_cgroup_v1()).map_or(Ok(()), |version| {
        Err(invalid(format!(
            "the image has systemd {version}, which does not start on a host with cgroup v2; upgrade it to \
             {FIRST_SYSTEMD_FOR_CGROUP_V2} or newer, or run this system as a virtual machine"
        )))
    })
}

/// Whether a folder has a `/sbin/init`, with links resolved as in a container.
fn has_init(folder: &Path) -> bool {
    Root::open(&folder.join("."))
        .is_ok_and(|root| root.find(Path::new(INIT), OFlags::empty()).is_ok())
}

fn refuse_tag(source: &Source<'_>) -> Result<(), Problem> {
    source.tag.map_or(Ok(()), |tag| {
        Err(invalid(format!(
            "the image is a root file system, which has no tag {}; give its path alone",
            quoted(tag)
        )))
    })
}

/// Adapts a root file system to a container, and returns its launch settings.
pub(super) fn prepare_system(root: &Root) -> Result<Launch, Problem> {
    refuse_old_systemd(root)?;
    catalogue::mask_units(root)?;
    catalogue::keep_addresses(root)?;
    Ok(Launch {
        command: vec![format!("/{INIT}")],
        ..Launch::default()
    })
}

impl Read for ReportingFile<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.context.check_cancelled().map_err(io::Error::other)?;
        let length = std::os::unix::fs::FileExt::read_at(self.file, buffer, self.done_bytes)?;
        self.done_bytes += length as u64;
        self.context
            .report_progress(self.done_bytes, Some(self.total_bytes));
        Ok(length)
    }
}
