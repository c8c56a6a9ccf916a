//! The dirty bitmaps of a machine's disk. Each records what was written since one snapshot. QEMU
//! stores them in the disk when it ends, and marks them as unusable until then.

use std::path::Path;

use log_format::event::Problem;
use serde_json::{Value, json};

use super::copy::DISK_NODE;
use super::jobs;
use super::qmp::{Qmp, items};
use crate::context::CallContext;
use crate::problem::IoContext;
use crate::program;
use crate::stores::{Guid, bitmap_name};

/// The maximum number of bitmaps that are kept beside a new one. The older ones are needed if newer
/// snapshots are removed.
const MAX_KEPT: usize = 3;
/// The bytes of the disk that one bit covers: one qcow2 cluster.
const GRANULARITY: u64 = 64 << 10;

/// Removes unusable bitmaps. Returns the newest of `snapshots` that has a bitmap, and the number of
/// bytes written since that snapshot.
pub(super) fn prune_and_choose_base(
    qmp: &mut Qmp,
    snapshots: &[Guid],
) -> Result<Option<(Guid, u64)>, Problem> {
    let bitmaps = jobs::find_node(qmp, DISK_NODE)?
        .and_then(|node| node.get("dirty-bitmaps").cloned())
        .unwrap_or_default();
    let written_since = |guid: &Guid| {
        let bitmap = items(&bitmaps)
            .find(|bitmap| bitmap.get("name") == Some(&json!(bitmap_name(*guid))))?;
        let is_valid = bitmap.get("recording") == Some(&json!(true))
            && bitmap.get("inconsistent") != Some(&json!(true));
        if !is_valid {
            return None;
        }
        Some((*guid, bitmap.get("count")?.as_u64()?))
    };
    let usable = Vec::from_iter(snapshots.iter().filter_map(written_since).take(MAX_KEPT));
    for name in items(&bitmaps).filter_map(|bitmap| bitmap.get("name")?.as_str()) {
        if usable.iter().all(|(guid, _)| bitmap_name(*guid) != name) {
            qmp.execute(
                "block-dirty-bitmap-remove",
                json!({"node": DISK_NODE, "name": name}),
            )?;
        }
    }
    Ok(usable.first().copied())
}

/// The QMP transaction action that adds the bitmap of a new snapshot.
pub(super) fn add_action(guid: Guid, is_stored: bool) -> Value {
    let data = json!({"node": DISK_NODE, "name": bitmap_name(guid), "granularity": GRANULARITY, "persistent": is_stored});
    json!({"type": "block-dirty-bitmap-add", "data": data})
}

/// Removes the invalid bitmaps that a killed QEMU has left in a disk. They would keep the disk from
/// growing.
pub(super) fn remove_invalid(disk: &Path) -> Result<(), Problem> {
    let run = |arguments: &[&str], name: Option<&str>| {
        let mut command = program::command("qemu-img");
        program::run(
            command
                .args(arguments)
                .args(["-f", "qcow2"])
                .arg(disk)
                .args(name),
            &CallContext::default(),
        )
    };
    let response: Value = serde_json::from_str(&run(&["info", "--output=json"], None)?)
        .failed_to("read what qemu-img says")?;
    let is_invalid = |bitmap: &&Value| {
        bitmap
            .get("flags")
            .into_iter()
            .flat_map(items)
            .any(|flag| flag == "in-use")
    };
    let invalid = response
        .pointer("/format-specific/data/bitmaps")
        .into_iter()
        .flat_map(items)
        .filter(is_invalid);
    let mut names = invalid.filter_map(|bitmap| bitmap.get("name")?.as_str());
    names.try_for_each(|name| run(&["bitmap", "--remove"], Some(name)).map(drop))
}
