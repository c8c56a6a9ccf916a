//! Copies a machine's disk as it is at one instant.

use std::fs::{self, File};
use std::path::Path;
use std::thread;
use std::time::Duration;

use log_format::event::Problem;
use serde_json::{Value, json};

use super::qmp::Qmp;
use super::{Machine, image, qcow2_options};
use crate::engine::{Guest, InstanceDir};
use crate::problem::{IoContext, failed};
use crate::process::wait_for;
use crate::records;
use crate::stores::CallContext;

pub(super) const DISK_NODE: &str = "disk";
/// The name in QEMU of the backup job, and of the block node that it writes to.
const BACKUP_JOB_NAME: &str = "copy";
/// The most attempts at a copy. A copy is repeated if the machine starts or stops during it.
const MAX_ATTEMPTS: usize = 4;
/// The timeout for QMP commands during a copy. QEMU answers late while it flushes to a busy disk.
const COPY_QMP_TIMEOUT: Duration = Duration::from_secs(120);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

pub(super) fn disk(
    place: &InstanceDir,
    disk: &Path,
    target: &Path,
    context: &CallContext,
) -> Result<(), Problem> {
    for _ in 0..MAX_ATTEMPTS {
        records::remove(target).doing("remove a spoilt copy")?;
        if let Some(machine) = Machine::find(place) {
            let copied = copy_running_disk(&machine, disk, target, context);
            // QEMU closes its socket a moment before it ends.
            if copied.is_ok()
                || context.check().is_err()
                || !wait_for(super::SHORT_QMP_TIMEOUT, || machine.has_ended())
            {
                return copied;
            }
        } else {
            let changed = || fs::metadata(disk).and_then(|found| found.modified()).doing("read the disk");
            let before = changed()?;
            image::copy(records::open_regular_file(disk).doing("read the disk")?, target, context)?;
            if Machine::find(place).is_none() && changed()? == before {
                return Ok(());
            }
        }
    }
    Err(failed("the machine started and stopped too often during the snapshot"))
}

/// Copies a running machine's disk with a QEMU backup job, which saves each block before the guest
/// overwrites it.
fn copy_running_disk(
    machine: &Machine,
    disk: &Path,
    target: &Path,
    context: &CallContext,
) -> Result<(), Problem> {
    let connect = || Qmp::connect(&machine.place.folder, COPY_QMP_TIMEOUT);
    // A killed service may have left a job.
    end_job(&connect)?;
    image::make_disk(target, image::disk_bytes(disk)?, context)?;
    let file = File::options().read(true).write(true).open(target).doing("open the copy")?;
    let begin = || {
        let mut qmp = connect()?;
        let name = qmp.pass_file(&file)?;
        qmp.ask("blockdev-add", qcow2_options(BACKUP_JOB_NAME, &name))?;
        let job = json!({"job-id": BACKUP_JOB_NAME, "device": DISK_NODE, "target": BACKUP_JOB_NAME, "sync": "full", "auto-dismiss": false});
        qmp.ask("blockdev-backup", job)
    };
    let copied = begin().and_then(|_| wait_for_job(&connect, context));
    copied.and(end_job(&connect))?;
    file.sync_all().doing("write the copy")
}

fn wait_for_job(connect: &impl Fn() -> Result<Qmp, Problem>, context: &CallContext) -> Result<(), Problem> {
    loop {
        context.check()?;
        let job = job(&mut connect()?)?.ok_or_else(|| failed("QEMU has lost the copy of the disk"))?;
        let figure = |name| job.get(name).and_then(Value::as_u64);
        context.report(figure("current-progress").unwrap_or(0), figure("total-progress"));
        if let Some(error) = job.get("error") {
            return Err(failed(format!("QEMU cannot copy the disk: {error}")));
        }
        if is_concluded(&job) {
            return Ok(());
        }
        thread::sleep(POLL_INTERVAL);
    }
}

/// Ends the job if there is one, and closes its target.
fn end_job(connect: &impl Fn() -> Result<Qmp, Problem>) -> Result<(), Problem> {
    let ask = |command, arguments| connect()?.ask(command, arguments);
    if job(&mut connect()?)?.is_some() {
        let _concluded_already = ask("job-cancel", json!({"id": BACKUP_JOB_NAME}));
        let found = || connect().and_then(|mut qmp| job(&mut qmp)).ok().flatten();
        wait_for(COPY_QMP_TIMEOUT, || found().is_none_or(|job| is_concluded(&job)));
        ask("job-dismiss", json!({"id": BACKUP_JOB_NAME}))?;
    }
    let nodes = ask("query-named-block-nodes", json!({"flat": true}))?;
    if nodes
        .as_array()
        .into_iter()
        .flatten()
        .any(|node| node.get("node-name") == Some(&json!(BACKUP_JOB_NAME)))
    {
        ask("blockdev-del", json!({"node-name": BACKUP_JOB_NAME}))?;
    }
    connect()?.close_passed_files()
}

fn job(qmp: &mut Qmp) -> Result<Option<Value>, Problem> {
    Ok(qmp.ask("query-jobs", json!({}))?.get(0).cloned())
}

fn is_concluded(job: &Value) -> bool {
    job.get("status").is_some_and(|status| status == "concluded")
}
