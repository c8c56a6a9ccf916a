//! Finds out whether the folders of repositories are on other machines.

use std::path::Path;

use log_format::ids::HostId;
use plumbing::proc::{self, Mount};
use projections::inventory::Report;
use projections::model::Compute;

/// The file systems whose data is on another machine.
const REMOTE_FILE_SYSTEMS: [&str; 15] = [
    "nfs",
    "nfs4",
    "cifs",
    "smb3",
    "ceph",
    "9p",
    "virtiofs",
    "lustre",
    "fuse.ceph-fuse",
    "fuse.glusterfs",
    "fuse.sshfs",
    "fuse.rclone",
    "fuse.s3fs",
    "fuse.mfs",
    "fuse.juicefs",
];

/// Returns reports for the changes of this host's mounts that the log does not have yet.
pub(super) fn changes(compute: &Compute, local_host: HostId) -> Vec<Report> {
    let folders = compute
        .copies()
        .repositories()
        .filter_map(|(name, state)| Some((name, state, state.folder()?)));
    let folders = Vec::from_iter(folders);
    // Read the mount table, because a system call on the folder itself would hang if its file
    // server does.
    let table = if folders.is_empty() {
        None
    } else {
        proc::mounts().ok()
    };
    let changes = folders.into_iter().filter_map(|(name, state, folder)| {
        let is_remote = is_remote(table.as_deref()?, Path::new(folder));
        (state.mounted_at.contains(&local_host) != is_remote).then(|| Report::Mounted {
            dataset: name.clone(),
            is_mounted: is_remote,
        })
    });
    changes.collect()
}

/// Whether a folder is on a remote file system. A later mount hides the earlier ones at and below
/// its mount point.
fn is_remote(table: &[Mount], folder: &Path) -> bool {
    let is_share = |mount: &Mount| REMOTE_FILE_SYSTEMS.contains(&mount.kind.as_str());
    let contains_folder = |mount: &&Mount| {
        folder.starts_with(&mount.mount_point)
            && (mount.mount_point != Path::new("/") || is_share(mount))
    };
    table
        .iter()
        .rev()
        .find(contains_folder)
        .is_some_and(is_share)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_is_remote_only_while_its_share_is_mounted() {
        let table = [
            ("/srv/my share", "nfs4"),
            ("/srv/my share/usb", "ext4"),
            ("/", "ext4"),
        ]
        .map(|(mount_point, kind)| Mount {
            mount_point: mount_point.into(),
            kind: kind.into(),
            ..Mount::default()
        });
        let folders = [
            "/srv/my share/restic",
            "/srv/my share/usb/restic",
            "/srv/my shared",
            "/srv",
        ];
        assert_eq!(
            folders.map(|folder| is_remote(&table, Path::new(folder))),
            [true, false, false, false]
        );
    }
}
