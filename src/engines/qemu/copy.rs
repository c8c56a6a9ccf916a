//! Makes a point-in-time copy of a machine's disk: the blocks in a dirty bitmap, or all blocks.
//!
//! A QEMU backup job saves each block before the guest overwrites it. Its target is a qcow2 file
//! with an external raw data file, in which each block has the same offset as on the disk. The raw
//! file is the copy, and the qcow2 file records which ranges the job has written.

use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::thread;
use std::time::Duration;

use log_format::event::Problem;
use serde::Deserialize;
use serde_json::{Value, json};

use super::jobs::{self, Job};
use super::qmp::Qmp;
use super::{Machine, agent, bitmaps, image, qcow2_options, reader};
use crate::context::CallContext;
use crate::engine::{Guest, ServerDir};
use crate::problem::{IoContext, failed};
use crate::process::wait_for;
use crate::stores::{CephDisk, Copied, DiskCopyRequest, Extent, Guid, bitmap_name, extents};
use crate::{program, records};

pub(super) const DISK_NODE: &str = "disk";
const JOB: &str = "copy";
/// The name of the qcow2 file beside the copy.
const INDEX: &str = "index.qcow2";
/// The maximum number of attempts at a copy. A copy is repeated if the machine starts or stops
/// during it.
const MAX_ATTEMPTS: usize = 4;
const POLL_INTERVAL: Duration = Duration::from_millis(50);
const LOST_BITMAP: &str = "the whole disk was read, since it has no dirty bitmap for an earlier snapshot: \
    QEMU was killed, the machine has moved live, or that snapshot was removed or is of an earlier version";

pub(super) fn copy_disk(
    server_dir: &ServerDir,
    disk: &Path,
    request: &DiskCopyRequest<'_>,
    context: &CallContext,
) -> Result<Copied, Problem> {
    for _ in 0..MAX_ATTEMPTS {
        let machine = reader::find_or_start(server_dir, disk)?;
        let copied = copy_once(&machine, disk, request, context);
        // QEMU closes its socket a moment before it ends.
        let is_interrupted = copied.is_err()
            && context.check_cancelled().is_ok()
            && wait_for(super::SHORT_QMP_TIMEOUT, || machine.has_ended());
        reader::stop_and_lock(server_dir)?;
        if !is_interrupted {
            return copied;
        }
    }
    Err(failed(
        "the machine started and stopped too often during the snapshot",
    ))
}

fn copy_once(
    machine: &Machine,
    disk: &Path,
    request: &DiskCopyRequest<'_>,
    context: &CallContext,
) -> Result<Copied, Problem> {
    let connect = || Qmp::connect(&machine.server_dir.folder, jobs::TIMEOUT);
    // Cancel any block job that a killed service has left behind.
    jobs::cancel_and_close(&connect, JOB)?;
    let base = bitmaps::prune_and_choose_base(&mut connect()?, request.earlier)?;
    (request.admit)(base.map(|(_, bytes)| bytes))?;
    let folder = request.target.parent().unwrap_or(request.target);
    let length = image::disk_bytes(disk)?;
    let name = request.target.file_name().unwrap_or_default().display();
    let mut create = program::command("qemu-img");
    create.current_dir(folder).args([
        "create",
        "-q",
        "-f",
        "qcow2",
        "-o",
        &format!("data_file={name}"),
        INDEX,
    ]);
    program::run(create.arg(length.to_string()), context)?;
    let open = |path: &Path| {
        File::options()
            .read(true)
            .write(true)
            .open(path)
            .failed_to("open the copy")
    };
    let index = open(&folder.join(INDEX))?;
    let data = open(request.target)?;
    let run = || {
        add_target(&mut connect()?, &index, &data)?;
        let is_stored =
            image::stores_bitmaps(disk)? && CephDisk::of(disk.parent().unwrap_or(disk))?.is_none();
        let actions = transaction_actions(request.guid, base.map(|(guid, _)| guid), is_stored);
        agent::while_frozen(machine, || {
            connect()?
                .execute("transaction", json!({"actions": actions}))
                .map(drop)
        })?;
        wait_for_job(&connect, context)
    };
    run().and(jobs::cancel_and_close(&connect, JOB))?;
    data.set_len(length)
        .and_then(|()| data.sync_all())
        .failed_to("write the copy")?;
    let copied = match base {
        Some((guid, _)) => Copied::Changes(guid, written_ranges(folder, context)?),
        None if request.earlier.is_empty() => Copied::Whole(None),
        None => {
            tracing::info!("vps" = %machine.server_dir.server, "{LOST_BITMAP}");
            Copied::Whole(Some(LOST_BITMAP.to_owned()))
        }
    };
    records::remove(&folder.join(INDEX))
        .failed_to("remove the index of the copy")
        .map(|()| copied)
}

fn add_target(qmp: &mut Qmp, index: &File, data: &File) -> Result<(), Problem> {
    let mut options = qcow2_options(JOB, &qmp.pass_file(index)?);
    let data = json!({"driver": "file", "filename": qmp.pass_file(data)?});
    let extra_options = [
        ("data-file".to_owned(), data),
        ("detect-zeroes".to_owned(), json!("on")),
    ];
    if let Some(options) = options.as_object_mut() {
        options.extend(extra_options);
    }
    qmp.execute("blockdev-add", options).map(drop)
}

/// The transaction that begins the job and the next bitmap at the same instant.
fn transaction_actions(guid: Guid, base: Option<Guid>, is_stored: bool) -> Value {
    let job = match base.map(bitmap_name) {
        Some(bitmap) => json!({
            "job-id": JOB, "device": DISK_NODE, "target": JOB, "auto-dismiss": false,
            "sync": "bitmap", "bitmap": bitmap, "bitmap-mode": "never",
        }),
        None => {
            json!({"job-id": JOB, "device": DISK_NODE, "target": JOB, "auto-dismiss": false, "sync": "full"})
        }
    };
    json!([bitmaps::add_action(guid, is_stored), {"type": "blockdev-backup", "data": job}])
}

fn wait_for_job(
    connect: &impl Fn() -> Result<Qmp, Problem>,
    context: &CallContext,
) -> Result<(), Problem> {
    loop {
        context.check_cancelled()?;
        let job = Job::require_healthy(&mut connect()?, JOB)?;
        let (done, total) = job.progress();
        context.report_progress(done, Some(total));
        if job.has_status("concluded") {
            return Ok(());
        }
        thread::sleep(POLL_INTERVAL);
    }
}

/// A line of `qemu-img map`.
#[derive(Deserialize)]
struct Mapped {
    start: u64,
    length: u64,
    present: bool,
    zero: bool,
}

fn written_ranges(folder: &Path, context: &CallContext) -> Result<Vec<Extent<bool>>, Problem> {
    let mut map = program::command("qemu-img");
    map.current_dir(folder)
        .args(["map", "--output=json", "-f", "qcow2", INDEX]);
    program::read_from(&mut map, context, |pipe| {
        let mut written = Vec::new();
        for line in BufReader::new(pipe).lines() {
            let Mapped {
                start,
                length,
                present,
                zero,
            } = serde_json::from_str(line?.trim_matches(['[', ']', ',']))?;
            if present {
                extents::push(&mut written, (start..start + length, !zero));
            }
        }
        Ok(written)
    })
}
