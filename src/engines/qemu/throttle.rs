//! Limits a machine's disk I/O with QEMU's own throttling, which works on any file system.

use log_format::event::Problem;
use serde_json::{Value, json};

use super::Machine;
use crate::engine::ServerDir;
use crate::limits::Limits;
use crate::problem::failed;

/// Applies the recorded I/O limit to a running machine, until QEMU exits. Snapshots are exempt.
pub(crate) fn apply(server_dir: &ServerDir) -> Result<(), Problem> {
    let (Some(machine), Some(limits)) = (Machine::find(server_dir), Limits::read(server_dir))
    else {
        return Ok(());
    };
    let mut qmp = machine.connect()?;
    let rate = limits.io_rate.unwrap_or(0);
    let disks = qmp.execute("query-block", json!({}))?;
    // Skip the drives of the firmware and of an ISO, which QEMU lists too.
    let is_virtio = |disk: &&Value| {
        disk.get("qdev")
            .and_then(Value::as_str)
            .is_some_and(|path| path.contains("virtio"))
    };
    let disk = super::qmp::items(&disks)
        .find(is_virtio)
        .ok_or_else(|| failed("QEMU lists no disk of the machine"))?;
    let current_limit = |name| {
        disk.get("inserted")
            .and_then(|node| node.get(name))
            .and_then(Value::as_u64)
    };
    if ["bps_rd", "bps_wr"].map(current_limit) == [Some(rate); 2] {
        return Ok(());
    }
    let throttle = json!({
        "id": disk.get("qdev"), "bps": 0, "bps_rd": rate, "bps_wr": rate, "iops": 0, "iops_rd": 0, "iops_wr": 0
    });
    qmp.execute("block_set_io_throttle", throttle).map(drop)
}
