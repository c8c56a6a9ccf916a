//! Unpacks a tar archive into a container's files: one layer of an image, or a whole archive.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fs::{self, File, Permissions};
use std::io::{self, ErrorKind, Read};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{FileExt, MetadataExt, PermissionsExt};
use std::path::{Component, Path, PathBuf};
use std::time::{Duration, SystemTime};

use log_format::event::Problem;
use rustix::fs::{AtFlags, CWD, FileType, Mode, OFlags, Timespec, Timestamps, mknodat, utimensat};
use rustix::io::Errno;

use super::acl_names::AclNames;
use super::attributes::{ACCESS_ACL, AdaptedAcl};
use super::findings::Findings;
use super::space_guard::SpaceGuard;
use super::tar::{EndProof, Entry, Extent, Kind, Reader, bad_data};
use super::{attributes, image_problem};
use crate::context::CallContext;
use crate::engine::IDS;
use crate::guest::PROXMOX_SETTINGS;
use crate::problem::quoted;
use crate::records;
use crate::volume::accounts::Accounts;
use crate::volume::files::NOBODY;
use crate::volume::root::{Access, Root};

/// The maximum size of the paths and ACLs of one archive that stay in memory until its end.
const MAX_BYTES_IN_MEMORY: usize = 128 << 20;
/// The maximum number of components that a path in an image may have.
pub(super) const MAX_DEPTH: usize = 128;
/// A file is written in chunks of this size.
const CHUNK_BYTES: usize = 256 << 10;
/// The set-user-id and set-group-id bits of a mode.
const SET_ID_BITS: u32 = 0o6000;
const SET_USER_ID_BIT: u32 = 0o4000;
const GROUP_BITS: u32 = 0o070;
const WHITEOUT: &[u8] = b".wh.";
const OPAQUE_WHITEOUT: &[u8] = b".wh..opq";

/// The kind of archive, which decides how it is unpacked.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    /// A layer: the caller checks its digest, and its whiteouts remove files of lower layers.
    Layer,
    /// Any other archive of an image.
    Whole,
    /// An exported server.
    Server,
    /// A machine that is being imported.
    Machine,
}

impl Role {
    /// Whether the archive's folders, links and pipes keep their times, and its capabilities their
    /// user namespaces.
    pub(super) const fn is_whole_server(self) -> bool {
        matches!(self, Self::Server | Self::Machine)
    }

    /// Whether entries that a container cannot have are changed or skipped. Layers and exports were
    /// made for containers, so they are refused instead if they have such an entry.
    const fn adapts_unsupported_entries(self) -> bool {
        matches!(self, Self::Whole | Self::Machine)
    }
}

/// Unpacks one archive.
pub(super) struct Unpacker<'a> {
    root: &'a Root,
    role: Role,
    space_guard: &'a mut SpaceGuard,
    context: &'a CallContext,
    chunk: Vec<u8>,
    /// The paths that this layer has made, with their parents. Whiteouts hide only lower layers.
    layer_paths: BTreeSet<PathBuf>,
    /// The ACLs, which are set last: they may name accounts that come later in the archive, and
    /// files would inherit the default ACL of their folder.
    acls: Vec<(PathBuf, String, Acl)>,
    /// The times of folders, links and pipes. They are set last, since a new file changes its
    /// folder's time.
    times: Vec<(PathBuf, Duration)>,
    bytes_in_memory: usize,
    findings: Findings,
    is_from_vzdump: bool,
    /// How many attributes the pool could not store.
    lost_attributes: u64,
}

/// An entry that has been created, but still lacks its contents and its attributes.
struct Created {
    path: PathBuf,
    /// The open file, if the entry is a regular file.
    file: Option<File>,
    mode: u32,
}

enum Acl {
    Text(String),
    Attribute(Vec<u8>),
}

/// Unpacks an uncompressed archive of a root file system. Returns a line for each changed entry.
pub(super) fn unpack_root_archive(
    source: impl Read,
    root: &Root,
    context: &CallContext,
) -> Result<Vec<String>, Problem> {
    Unpacker::unpack_all(
        source,
        Role::Whole,
        root,
        &mut SpaceGuard::for_pool_of(root)?,
        context,
    )?
    .finish(root)
}

impl<'a> Unpacker<'a> {
    pub(super) fn new(
        role: Role,
        root: &'a Root,
        space_guard: &'a mut SpaceGuard,
        context: &'a CallContext,
    ) -> Self {
        Self {
            root,
            role,
            space_guard,
            context,
            chunk: vec![0; CHUNK_BYTES],
            layer_paths: BTreeSet::new(),
            acls: Vec::new(),
            times: Vec::new(),
            bytes_in_memory: 0,
            findings: Findings::default(),
            is_from_vzdump: false,
            lost_attributes: 0,
        }
    }

    /// Writes all entries. After an error the files are unusable.
    pub(super) fn unpack_all(
        source: impl Read,
        role: Role,
        root: &'a Root,
        space_guard: &'a mut SpaceGuard,
        context: &'a CallContext,
    ) -> Result<Self, Problem> {
        let mut unpacker = Self::new(role, root, space_guard, context);
        let mut archive = Reader::new(
            source,
            if role == Role::Layer {
                EndProof::Verified
            } else {
                EndProof::Marked
            },
        );
        let outcome = unpacker.add_all(&mut archive);
        if outcome.is_err() {
            unpacker.with_refusals(outcome)?;
        }
        Ok(unpacker)
    }

    fn add_all(&mut self, archive: &mut Reader<impl Read>) -> Result<(), Problem> {
        while let Some(entry) = archive
            .next_entry()
            .map_err(|error| image_problem("read the image", error))?
        {
            self.context.check_cancelled()?;
            self.add(&entry, archive)
                .map_err(|error| entry_problem(&entry.path, error))?;
        }
        Ok(())
    }

    /// Fails if `outcome` has failed or an entry was refused, and then names all causes.
    pub(super) fn with_refusals<T>(&self, outcome: Result<T, Problem>) -> Result<T, Problem> {
        self.findings.combine_with_refusals(outcome)
    }

    /// Sets the ACLs and the remaining times, and fails if any entry was refused. The names in ACLs
    /// are looked up in the root file system `system`. Returns a line for each change to an entry.
    pub(super) fn finish(mut self, system: &Root) -> Result<Vec<String>, Problem> {
        let names = if self.is_from_vzdump {
            AclNames::ProxmoxHost
        } else {
            AclNames::Own(Accounts::of_image(system))
        };
        for (path, name, acl) in std::mem::take(&mut self.acls) {
            self.context.check_cancelled()?;
            let acl = match acl {
                Acl::Text(text) => AdaptedAcl::from_text(&text, &names),
                Acl::Attribute(value) => AdaptedAcl::from_attribute_value(value, &names),
            };
            self.set_acl(&path, &name, &acl)
                .map_err(|error| entry_problem(&path, error))?;
        }
        for (path, time) in &self.times {
            self.context.check_cancelled()?;
            // A later entry may have replaced this entry's parent folder.
            let outcome = self.set_time(path, *time);
            outcome.or_else(|error| {
                if is_fault_of_entry(&error) {
                    Ok(())
                } else {
                    Err(entry_problem(path, error))
                }
            })?;
        }
        if self.lost_attributes != 0 {
            let count = self.lost_attributes;
            tracing::warn!(
                count,
                "left out extended attributes or ACLs that the pool cannot store"
            );
        }
        self.with_refusals(Ok(self.findings.change_lines()))
    }

    /// Writes one entry, with its contents from `data`. An error that concerns only this entry is
    /// recorded and not returned, so that [`Self::finish`] can list all such entries.
    pub(super) fn add(&mut self, entry: &Entry, data: &mut impl Read) -> io::Result<()> {
        self.is_from_vzdump |= entry.path.ends_with(PROXMOX_SETTINGS);
        let Created { path, file, mode } = match self.create(entry) {
            Ok(Some(created)) => created,
            Ok(None) => return Ok(()),
            Err(error) => return self.record_failed_entry(entry, error),
        };
        if let (Some(file), Kind::File { size, extents }) = (file, &entry.kind) {
            self.write_contents(&file, *size, extents, data)?;
            // On zfs-fuse a write clears the set-id bits, even if root writes, so set them again.
            if mode & SET_ID_BITS != 0 {
                file.set_permissions(Permissions::from_mode(mode & 0o7777))?;
            }
            let modified = SystemTime::UNIX_EPOCH.checked_add(entry.modified);
            file.set_modified(modified.unwrap_or(SystemTime::UNIX_EPOCH))?;
        }
        self.add_attributes(&path, entry)
    }

    /// Creates an entry. Returns `None` if it needs neither contents nor attributes.
    fn create(&mut self, entry: &Entry) -> io::Result<Option<Created>> {
        let path = safe_relative_path(&entry.path)?;
        if self.role.is_whole_server()
            && matches!(
                entry.kind,
                Kind::Folder | Kind::Symlink(_) | Kind::Fifo | Kind::Whiteout
            )
        {
            self.charge_memory(path.as_os_str().len())?;
            self.times.push((path.clone(), entry.modified));
        }
        let (Some(folder), Some(name)) = (path.parent(), path.file_name()) else {
            return Ok(None);
        };
        self.space_guard.charge_entry()?;
        if self.role == Role::Layer {
            match name.as_bytes().strip_prefix(WHITEOUT) {
                Some(OPAQUE_WHITEOUT) => {
                    return self
                        .record_own_path(folder)
                        .and_then(|()| self.hide_all_in(folder))
                        .map(|()| None);
                }
                Some(b"" | b"." | b"..") => {
                    return Err(bad_data("it is a whiteout without a name"));
                }
                Some(hidden) => {
                    return self
                        .apply_whiteout(&folder.join(OsStr::from_bytes(hidden)))
                        .map(|()| None);
                }
                None => self.record_own_path(&path)?,
            }
        }
        let access = self.access_in_container(&path, entry);
        self.check_depth(folder)?;
        let mut file = None;
        match &entry.kind {
            // A container gets its devices from LXC.
            Kind::Device => return Ok(None),
            Kind::Symlink(target) => {
                return self
                    .root
                    .create_symlink(&path, access, target)
                    .map(|()| None);
            }
            Kind::HardLink(target) => return self.make_hard_link(&path, target).map(|()| None),
            Kind::Fifo | Kind::Whiteout => {
                let kind = if matches!(entry.kind, Kind::Fifo) {
                    FileType::Fifo
                } else {
                    FileType::CharacterDevice
                };
                let spot = self.root.resolve_and_remove(&path)?;
                mknodat(CWD, &spot.path, kind, Mode::empty(), 0)?;
                access.apply(&spot.path)?;
            }
            Kind::Folder => self.make_folder(&path, access)?,
            Kind::File { .. } => file = Some(self.root.write(&path, access, io::empty())?),
        }
        Ok(Some(Created {
            path,
            file,
            mode: access.mode,
        }))
    }

    fn make_hard_link(&self, path: &Path, target: &Path) -> io::Result<()> {
        let target = safe_relative_path(target)?;
        // GNU tar writes a file that it is given twice as a link to itself.
        if target == path {
            return Ok(());
        }
        self.check_depth(target.parent().unwrap_or(&target))?;
        let original = self.root.resolve(&target)?;
        fs::hard_link(&original.path, &self.root.resolve_and_remove(path)?.path)
    }

    /// Returns an entry's owner and mode. An owner outside the container's id range becomes
    /// `nobody`, and a program must then not run as that user.
    fn access_in_container(&mut self, path: &Path, entry: &Entry) -> Access {
        let Access { uid, gid, mode } = entry.access;
        if uid.max(gid) < IDS {
            return entry.access;
        }
        let id_in_container = |id| if id < IDS { id } else { NOBODY };
        let lost_bits = if matches!(entry.kind, Kind::Folder) {
            SET_USER_ID_BIT
        } else {
            SET_ID_BITS
        };
        let access = Access {
            uid: id_in_container(uid),
            gid: id_in_container(gid),
            mode: mode & !lost_bits,
        };
        let set_id_note = if access.mode == mode {
            ""
        } else {
            ", without set-id bits"
        };
        self.record_unsupported(
            path,
            format!("its owner {uid}:{gid} is not below {IDS}"),
            &format!("now {}:{} (nobody){set_id_note}", access.uid, access.gid),
        );
        access
    }

    /// Records an entry that could not be created. Fails if the error concerns more than this
    /// entry.
    fn record_failed_entry(&mut self, entry: &Entry, error: io::Error) -> io::Result<()> {
        let cause = match (error.kind(), &entry.kind) {
            _ if !is_fault_of_entry(&error) => return Err(error),
            (ErrorKind::NotFound, Kind::HardLink(_)) => {
                "it is another name of a file that has not come".to_owned()
            }
            (ErrorKind::InvalidFilename | ErrorKind::TooManyLinks, _) => error.to_string(),
            _ => {
                self.findings.record_refusal(&entry.path, error.to_string());
                return Ok(());
            }
        };
        self.record_unsupported(&entry.path, cause, "LEFT OUT");
        Ok(())
    }

    /// Records an entry that no container can have: as a change with its remedy, or as a cause for
    /// refusing the archive.
    fn record_unsupported(&mut self, path: &Path, cause: String, remedy: &str) {
        if self.role.adapts_unsupported_entries() {
            self.findings
                .record_change(path, format!("{cause}; {remedy}"));
        } else {
            self.findings.record_refusal(path, cause);
        }
    }

    /// Fills an empty file, and counts its bytes against the pool's free space.
    pub(super) fn write_contents(
        &mut self,
        file: &File,
        size: u64,
        extents: &[Extent],
        data: &mut impl Read,
    ) -> io::Result<()> {
        extents
            .iter()
            .try_for_each(|extent| self.write_extent(file, *extent, data))?;
        if extents
            .last()
            .is_none_or(|last| last.length == 0 || last.offset + last.length < size)
        {
            file.set_len(size)?;
        }
        Ok(())
    }

    /// Refuses a folder that is deeper than [`MAX_DEPTH`] once links are resolved.
    fn check_depth(&self, folder: &Path) -> io::Result<()> {
        match self.root.is_deeper_through_links(folder, MAX_DEPTH)? {
            true => Err(bad_data("links make its path too deep")),
            false => Ok(()),
        }
    }

    fn set_time(&self, path: &Path, time: Duration) -> io::Result<()> {
        let time = Timespec::try_from(time).unwrap_or_default();
        let times = Timestamps {
            last_access: time,
            last_modification: time,
        };
        let descriptor = self.root.find(path, OFlags::NOFOLLOW)?;
        Ok(utimensat(
            CWD,
            records::path_of(&descriptor),
            &times,
            AtFlags::empty(),
        )?)
    }

    fn write_extent(
        &mut self,
        file: &File,
        extent: Extent,
        data: &mut impl Read,
    ) -> io::Result<()> {
        for done in (0..extent.length).step_by(CHUNK_BYTES) {
            self.context.check_cancelled().map_err(io::Error::other)?;
            let (chunk, _) = self
                .chunk
                .split_at_mut((extent.length - done).min(CHUNK_BYTES as u64) as usize);
            data.read_exact(chunk)?;
            self.space_guard.charge_data(chunk.len())?;
            file.write_all_at(chunk, extent.offset + done)?;
        }
        Ok(())
    }

    fn add_attributes(&mut self, path: &Path, entry: &Entry) -> io::Result<()> {
        for (name, value) in &entry.attributes {
            self.space_guard.charge_bytes(value.len() as u64)?;
            if attributes::is_acl(name) {
                self.charge_memory(path.as_os_str().len() + name.len() + value.len())?;
                self.acls
                    .push((path.to_owned(), name.clone(), Acl::Attribute(value.clone())));
            } else {
                self.set_attribute(path, name, value)?;
            }
        }
        for (name, text) in &entry.text_acls {
            self.charge_memory(path.as_os_str().len() + name.len() + text.len())?;
            self.acls
                .push((path.to_owned(), (*name).to_owned(), Acl::Text(text.clone())));
        }
        Ok(())
    }

    /// Sets an extended attribute, and returns whether it was stored.
    fn set_attribute(&mut self, path: &Path, name: &str, value: &[u8]) -> io::Result<bool> {
        let outcome = self
            .root
            .resolve(path)
            .and_then(|spot| attributes::set(&spot.path, name, value, self.role));
        match outcome {
            Ok(true) => return Ok(true),
            Ok(false) => {
                self.lost_attributes += 1;
                self.findings.record_change(
                    path,
                    format!("the pool cannot store its attribute {}", quoted(name)),
                );
            }
            Err(error) if is_fault_of_entry(&error) => {
                self.record_unsupported(path, error.to_string(), "it comes without that")
            }
            Err(error) => return Err(error),
        }
        Ok(false)
    }

    fn set_acl(&mut self, path: &Path, name: &str, acl: &AdaptedAcl) -> io::Result<()> {
        for rule in &acl.lost_rules {
            self.record_unsupported(path, rule.clone(), "it comes without that rule");
        }
        if self.set_attribute(path, name, &acl.value)?
            || name != ACCESS_ACL
            || !self.role.adapts_unsupported_entries()
        {
            return Ok(());
        }
        // With an ACL, the group's bits of a mode are only an upper limit. Without the ACL they
        // would give the file's group the rights of every account that the ACL names.
        let Ok(file) = self.root.find(path, OFlags::NOFOLLOW) else {
            return Ok(());
        };
        let file = File::from(file);
        let metadata = file.metadata()?;
        if metadata.is_symlink() {
            return Ok(());
        }
        let mode = metadata.mode() & 0o7777 & (!GROUP_BITS | acl.group_bits());
        fs::set_permissions(records::path_of(&file), Permissions::from_mode(mode))
    }

    /// Counts memory that stays in use until the archive's end, and fails above the limit.
    fn charge_memory(&mut self, bytes: usize) -> io::Result<()> {
        self.bytes_in_memory += bytes + size_of::<(PathBuf, Acl)>();
        if self.bytes_in_memory > MAX_BYTES_IN_MEMORY {
            return Err(io::Error::other("its archive has too many files"));
        }
        Ok(())
    }

    fn record_own_path(&mut self, path: &Path) -> io::Result<()> {
        for part in path.ancestors() {
            if !self.layer_paths.insert(part.to_owned()) {
                break;
            }
            self.charge_memory(part.as_os_str().len())?;
        }
        Ok(())
    }

    fn make_folder(&self, path: &Path, access: Access) -> io::Result<()> {
        let spot = self.root.resolve(path)?;
        if !is_folder(&spot.path) {
            records::remove(&spot.path)?;
            fs::create_dir(&spot.path)?;
        }
        access.apply(&spot.path)
    }

    fn apply_whiteout(&self, path: &Path) -> io::Result<()> {
        if self.root.find(path, OFlags::NOFOLLOW).is_err() {
            return Ok(());
        }
        let spot = self.root.resolve(path)?;
        if !self.layer_paths.contains(path) {
            records::remove(&spot.path)
        } else if is_folder(&spot.path) {
            self.hide_all_in(path)
        } else {
            Ok(())
        }
    }

    fn hide_all_in(&self, path: &Path) -> io::Result<()> {
        let folder = self.root.open_or_create_folder(path)?;
        fs::read_dir(records::path_of(&folder))?
            .try_for_each(|entry| self.apply_whiteout(&path.join(entry?.file_name())))
    }
}

/// Makes an archive's path relative. Refuses one that contains `..` or is too deep.
pub(super) fn safe_relative_path(path: &Path) -> io::Result<PathBuf> {
    if path.components().any(|part| part == Component::ParentDir) {
        return Err(bad_data("a path with '..' could lead out of the image"));
    }
    if path.components().count() > MAX_DEPTH {
        return Err(io::Error::new(
            ErrorKind::InvalidFilename,
            "its path is too deep",
        ));
    }
    Ok(path
        .components()
        .filter(|part| matches!(part, Component::Normal(_)))
        .collect())
}

/// Whether an error comes from one entry, and not from the pool or a limit for the archive.
fn is_fault_of_entry(error: &io::Error) -> bool {
    use ErrorKind::{
        AlreadyExists, InvalidData, InvalidFilename, InvalidInput, IsADirectory, NotADirectory,
        NotFound, PermissionDenied, TooManyLinks,
    };
    let path_errors = [
        AlreadyExists,
        InvalidFilename,
        IsADirectory,
        NotADirectory,
        NotFound,
        TooManyLinks,
    ];
    path_errors.contains(&error.kind())
        || [InvalidData, InvalidInput, PermissionDenied].contains(&error.kind())
        || Errno::from_io_error(error) == Some(Errno::LOOP)
}

/// Whether a path is a folder, and not a link to one.
pub(super) fn is_folder(path: &Path) -> bool {
    fs::symlink_metadata(path).is_ok_and(|metadata| metadata.is_dir())
}

pub(super) fn entry_problem(path: &Path, error: io::Error) -> Problem {
    image_problem(
        format_args!("unpack {} of the image", quoted(path.display())),
        error,
    )
}
