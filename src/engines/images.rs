//! Fills the volume of a container: from the catalogue, or from an OCI image.

pub(crate) mod catalogue;
mod layer;
mod oci;
mod password;
mod programs;
pub(crate) mod root;

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use engine_protocol::Contents;
use log_format::event::Problem;

use self::root::Root;
use crate::engine::VolumeSource;
use crate::lxc::ROOTFS;
use crate::lxc::launch::{self, Launch};
use crate::problem::{IoContext, invalid};
use crate::stores::CallContext;
use crate::{guest, records};

pub(crate) fn fill(draft: &Path, source: &VolumeSource<'_>, context: &CallContext) -> Result<(), Problem> {
    // No user of the host may reach the container's set-user-id programs.
    std::os::unix::fs::chown(draft, Some(0), Some(0)).doing("close the volume")?;
    fs::set_permissions(draft, Permissions::from_mode(0o700)).doing("close the volume")?;
    let rootfs = draft.join(ROOTFS);
    match source.contents {
        Contents::Template(name) => {
            catalogue::check_setup(name, source.setup)?;
            let root = Root::create(&rootfs)?;
            let launch = match catalogue::archive(name, source.cache, context)? {
                Some(archive) => archive.unpack(&root, context)?,
                None => catalogue::build(name, &root, source.cache, context)?,
            };
            catalogue::personalise(name, &root, source.setup)?;
            finish_volume(draft, &root, &launch)?;
        }
        Contents::Image(path) => {
            if source.password.is_none() {
                return Err(invalid(
                    "a server from an OCI image needs a root password: the image's own is public",
                ));
            }
            let root = Root::create(&rootfs)?;
            finish_volume(draft, &root, &oci::unpack(Path::new(path), source.reader, &root, context)?)?;
        }
        Contents::Point { .. } | Contents::Added(_) => drop(Launch::read(draft)?),
    }
    set_password(&rootfs, source, context)?;
    guest::set_up(draft, source)
}

fn set_password(rootfs: &Path, source: &VolumeSource<'_>, context: &CallContext) -> Result<(), Problem> {
    let Some(password) = source.password else { return Ok(()) };
    let root = Root::open(rootfs)?;
    if matches!(source.contents, Contents::Image(_)) && password::is_current(&root, password, context)? {
        return Err(invalid("this root password is the image's own, which is public; choose another one"));
    }
    password::set(&root, password, context)
}

fn finish_volume(draft: &Path, root: &Root, launch: &Launch) -> Result<(), Problem> {
    launch.check()?;
    for folder in ["dev", "proc", "sys"].into_iter().chain(launch.directory.as_deref()) {
        root.folder(Path::new(folder)).doing(format_args!("make the folder {folder} in the image"))?;
    }
    records::write(&draft.join(launch::FILE), launch)
}
