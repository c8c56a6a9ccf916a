//! QEMU's block jobs. Each job that Palisade starts writes to a block node of the same name.

use std::time::Duration;

use log_format::event::Problem;
use serde_json::{Value, json};

use super::qmp::{Qmp, items};
use crate::problem::failed;
use crate::process::wait_for;

/// The timeout for QMP commands during a job. QEMU answers late while it flushes to a busy disk.
pub(super) const TIMEOUT: Duration = Duration::from_secs(120);

/// A job, as QEMU has last described it.
pub(super) struct Job(Value);

impl Job {
    pub(super) fn find(qmp: &mut Qmp, name: &str) -> Result<Option<Self>, Problem> {
        let jobs = qmp.execute("query-jobs", json!({}))?;
        Ok(items(&jobs)
            .find(|job| job.get("id") == Some(&json!(name)))
            .cloned()
            .map(Self))
    }

    /// Finds a job that must exist, and must not have failed.
    pub(super) fn require_healthy(qmp: &mut Qmp, name: &str) -> Result<Self, Problem> {
        let job =
            Self::find(qmp, name)?.ok_or_else(|| failed("QEMU has lost the copy of the disk"))?;
        match job.0.get("error") {
            Some(error) => Err(failed(format!("QEMU cannot copy the disk: {error}"))),
            None => Ok(job),
        }
    }

    pub(super) fn has_status(&self, status: &str) -> bool {
        self.0.get("status").is_some_and(|actual| actual == status)
    }

    /// The bytes that are done, and the total that QEMU knows so far.
    pub(super) fn progress(&self) -> (u64, u64) {
        let number_of = |name| self.0.get(name).and_then(Value::as_u64).unwrap_or(0);
        (number_of("current-progress"), number_of("total-progress"))
    }
}

/// Ends the job with this name if there is one, and closes its target.
pub(super) fn cancel_and_close(
    connect: &impl Fn() -> Result<Qmp, Problem>,
    name: &str,
) -> Result<(), Problem> {
    let ask = |command, arguments| connect()?.execute(command, arguments);
    if Job::find(&mut connect()?, name)?.is_some() {
        // Fails if the job has already concluded.
        let _ = ask("job-cancel", json!({"id": name}));
        let find_job = || {
            connect()
                .and_then(|mut qmp| Job::find(&mut qmp, name))
                .ok()
                .flatten()
        };
        wait_for(TIMEOUT, || {
            find_job().is_none_or(|job| job.has_status("concluded"))
        });
        ask("job-dismiss", json!({"id": name}))?;
    }
    if find_node(&mut connect()?, name)?.is_some() {
        ask("blockdev-del", json!({"node-name": name}))?;
    }
    connect()?.close_passed_files()
}

pub(super) fn find_node(qmp: &mut Qmp, name: &str) -> Result<Option<Value>, Problem> {
    let nodes = qmp.execute("query-named-block-nodes", json!({"flat": true}))?;
    Ok(items(&nodes)
        .find(|node| node.get("node-name") == Some(&json!(name)))
        .cloned())
}
