//! Takes over the datasets that another engine service has made.

use std::path::Path;

use log_format::event::Problem;
use log_format::ids::ServerId;

use super::call::{call, call_on, zfs};
use super::family::ROLE;
use crate::context::CallContext;
use crate::problem::invalid;

/// Imports the one zpool whose files are in `folder`, and names it `zpool`.
pub(in crate::stores) fn import(
    folder: &Path,
    zpool: &str,
    context: &CallContext,
) -> Result<(), Problem> {
    let folder = folder.display().to_string();
    let listing = call_on("", "zpool", &["import", "-d", &folder]).unwrap_or_default();
    let ids = Vec::from_iter(
        listing
            .lines()
            .filter_map(|line| line.trim().strip_prefix("id: ")),
    );
    let [id] = ids[..] else {
        return Err(invalid(
            "the file holds no pool of btrfs, ext4 or ZFS, or `zpool list` shows its zpool, which `zpool export` frees",
        ));
    };
    // A host that has died has not exported its zpool.
    call(
        "zpool",
        &[
            "import",
            "-f",
            "-o",
            "cachefile=none",
            "-d",
            &folder,
            id,
            zpool,
        ],
        context,
    )
    .map(drop)
}

/// Makes the pool's dataset and its volumes mount below `records`. Refuses a pool that is in use.
pub(in crate::stores) fn move_mount_points(root: &str, records: &Path) -> Result<(), Problem> {
    let table = zfs(&[
        "list",
        "-Hr",
        "-t",
        "filesystem",
        "-o",
        &format!("name,mounted,mountpoint,{ROLE}"),
        root,
    ])?;
    let mut moves = Vec::new();
    for line in table.lines() {
        let [name, mounted, current_mount_point, role] = Vec::from_iter(line.split('\t'))[..]
        else {
            continue;
        };
        let owner = name
            .strip_prefix(root)
            .and_then(|rest| ServerId::parse(rest.split('/').nth(1)?));
        let wanted_mount_point = match (owner, role) {
            _ if name == root => records.join("mount"),
            (Some(server), "volume" | "draft") => records.join("volumes").join(server.to_string()),
            _ => continue,
        };
        if Path::new(current_mount_point) == wanted_mount_point {
            continue;
        }
        if mounted == "yes" {
            return Err(invalid(format!(
                "{name} is mounted, so another engine service may use it; stop that, and run `zfs unmount {name}`"
            )));
        }
        moves.push((name, format!("mountpoint={}", wanted_mount_point.display())));
    }
    moves
        .iter()
        .try_for_each(|(name, property)| zfs(&["set", property, name]).map(drop))
}
