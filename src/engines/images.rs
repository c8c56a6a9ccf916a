//! Fills the volume of a container from a template of the catalogue, or from an image.
//!
//! An image or a large template is unpacked once for each pool, as a [`Base`]. A server's *draft*,
//! its unfinished volume, is a snapshot of the base. [`fill`] adds that server's own files.

mod acl_names;
pub(crate) mod archive;
mod attributes;
pub(crate) mod catalogue;
mod compression;
pub(crate) mod export;
mod findings;
mod folder;
mod formats;
mod layer;
mod layout;
pub(crate) mod passes;
mod programs;
mod registry;
mod source;
mod space_guard;
mod tar;

use std::fmt::Display;
use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use engine_protocol::Contents;
use log_format::event::{Problem, ProblemCode};

use self::source::Source;
pub(crate) use self::space_guard::SpaceGuard;
use crate::context::CallContext;
use crate::engine::VolumeSource;
use crate::problem::{IoContext, invalid};
use crate::user::User;
use crate::volume::launch::{self, Launch};
use crate::volume::root::Root;
use crate::volume::{ROOTFS, password};
use crate::{guest, records};

/// The source of the files that all servers from one image or large template share.
pub(crate) struct Base<'a> {
    origin: Origin<'a>,
    /// A hash that changes whenever unpacking would give other files.
    pub(crate) fingerprint: blake3::Hash,
}

enum Origin<'a> {
    Image(Source<'a>),
    Template(catalogue::Archive),
}

impl<'a> Base<'a> {
    /// The image at a path or in a registry, which is read with the rights of `reader`.
    pub(crate) fn of_image(
        name: &'a str,
        reader: User,
        context: &CallContext,
    ) -> Result<Self, Problem> {
        let source = Source::find(name, reader)?;
        Ok(Self {
            fingerprint: source.fingerprint(context)?,
            origin: Origin::Image(source),
        })
    }

    /// The base of a new volume; `None` if its contents are a snapshot or a small template.
    pub(crate) fn of_volume(
        source: &VolumeSource<'a>,
        context: &CallContext,
    ) -> Result<Option<Self>, Problem> {
        match source.contents {
            Contents::Image(name) => Self::of_image(name, source.reader, context).map(Some),
            Contents::Template(name) => {
                let Some(archive) = catalogue::open_archive(name, source.cache, context)? else {
                    return Ok(None);
                };
                let fingerprint =
                    blake3::hash(format!("template {name} {}", archive.fingerprint()?).as_bytes());
                Ok(Some(Self {
                    origin: Origin::Template(archive),
                    fingerprint,
                }))
            }
            Contents::Point { .. } | Contents::Added(_) => Ok(None),
        }
    }

    /// Fills an empty draft. After an error the draft is unusable.
    pub(crate) fn unpack(self, draft: &Path, context: &CallContext) -> Result<(), Problem> {
        restrict_volume_to_root(draft)?;
        let rootfs = draft.join(ROOTFS);
        let launch = match self.origin {
            Origin::Template(archive) => archive.unpack(&Root::create(&rootfs)?, context)?,
            Origin::Image(source) => {
                let launch = formats::unpack(&source, draft, context)?;
                if source.fingerprint(context)? != self.fingerprint {
                    return Err(invalid(
                        "the image has changed while it was read; try again when it is complete",
                    ));
                }
                launch
            }
        };
        finish_volume(draft, &Root::open(&rootfs)?, &launch)
    }
}

/// Refuses a new container whose settings do not suit its contents, before anything is unpacked.
pub(crate) fn check_source(source: &VolumeSource<'_>) -> Result<(), Problem> {
    if let Contents::Template(name) = source.contents {
        catalogue::check_setup(name, source.setup)?;
    } else if !source.setup.accounts.is_empty() {
        return Err(invalid(
            "only a template that is a telephone system takes accounts, such as asterisk",
        ));
    }
    if is_image(source.contents) && source.password.is_none() && source.setup.ssh_keys.is_empty() {
        return Err(invalid(
            "a server from an image needs a root password or an SSH key: the image's own password is public",
        ));
    }
    source.password.map_or(Ok(()), password::check)
}

/// Adds a new server's own files to its draft, which is a copy of a snapshot or, for a small
/// template, empty.
pub(crate) fn fill(
    draft: &Path,
    source: &VolumeSource<'_>,
    context: &CallContext,
) -> Result<(), Problem> {
    restrict_volume_to_root(draft)?;
    let rootfs = draft.join(ROOTFS);
    if let Contents::Template(name) = source.contents {
        if !layer::is_folder(&rootfs) {
            let root = Root::create(&rootfs)?;
            finish_volume(
                draft,
                &root,
                &catalogue::build(name, &root, source.cache, context)?,
            )?;
        }
        catalogue::personalise(name, &Root::open(&rootfs)?, source.setup)?;
    }
    Launch::read(draft)?;
    match (source.password, is_image(source.contents)) {
        (Some(password), true) => {
            password::replace_image_password(&Root::open(&rootfs)?, password, context)?
        }
        (Some(password), false) => password::set(&Root::open(&rootfs)?, password, context)?,
        (None, true) => password::disable(&Root::open(&rootfs)?)?,
        (None, false) => {}
    }
    guest::set_up(draft, source)
}

/// Copies the files of a server's volume into an image's empty draft. The volume must not be in
/// use.
pub(crate) fn copy_server(
    volume: &Path,
    draft: &Path,
    context: &CallContext,
) -> Result<(), Problem> {
    restrict_volume_to_root(draft)?;
    let launch = Launch::read(volume)?;
    let root = Root::create(&draft.join(ROOTFS))?;
    let top = folder::open(&volume.join(ROOTFS)).failed_to("open the server's root folder")?;
    formats::copy_files(&root, context, |archive| {
        folder::pack_root(&top, Path::new("."), archive, context)
    })?;
    finish_volume(draft, &root, &formats::launch_as_image(launch, &root)?)
}

/// The bytes of all files of the container in this volume.
pub(crate) fn total_file_bytes(volume: &Path, context: &CallContext) -> Result<u64, Problem> {
    folder::measure(
        &folder::open(&volume.join(ROOTFS)).failed_to("open the image")?,
        context,
    )
}

const fn is_image(contents: &Contents) -> bool {
    matches!(contents, Contents::Image(_) | Contents::Added(_))
}

/// Makes the volume inaccessible to the host's users, who must not run its set-user-id programs.
fn restrict_volume_to_root(draft: &Path) -> Result<(), Problem> {
    std::os::unix::fs::chown(draft, Some(0), Some(0)).failed_to("close the volume")?;
    fs::set_permissions(draft, Permissions::from_mode(0o700)).failed_to("close the volume")
}

fn finish_volume(draft: &Path, root: &Root, launch: &Launch) -> Result<(), Problem> {
    launch.check()?;
    for folder in ["dev", "proc", "sys"]
        .into_iter()
        .chain(launch.directory.as_deref())
    {
        root.open_or_create_folder(Path::new(folder))
            .failed_to(format_args!("make the folder {folder} in the image"))?;
    }
    records::write(&draft.join(launch::FILE), launch)
}

/// Turns an error in reading or unpacking an image into a problem. The image is at fault, unless
/// the pool is full or the error only wraps a problem.
fn image_problem(action: impl Display, error: io::Error) -> Problem {
    if error.get_ref().is_some_and(|inner| inner.is::<Problem>()) {
        return crate::files::failed(action)(error);
    }
    if error.kind() == io::ErrorKind::UnexpectedEof {
        return invalid(format!(
            "cannot {action}: the archive is cut short; copy or download it again"
        ));
    }
    let problem = crate::files::failed(action)(error);
    if problem.code == ProblemCode::NoSpace {
        problem
    } else {
        invalid(problem)
    }
}
