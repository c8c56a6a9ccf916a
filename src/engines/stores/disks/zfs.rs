//! Maintains the disks of one zpool with the `zpool` program.

use std::time::Duration;

use log_format::event::Problem;

use super::{Condition, Disk, Disks, Scrubbed, report_percent_done};
use crate::context::CallContext;
use crate::problem::failed;
use crate::stores::zfs::call_on;

/// How often a scrub or a resilver is asked for its progress.
const STATUS_INTERVAL: Duration = Duration::from_secs(1);
/// The states of a disk that takes no part in its zpool.
const ABSENT_STATES: [&str; 4] = ["UNAVAIL", "FAULTED", "REMOVED", "OFFLINE"];

pub(in crate::stores) struct ZfsDisks {
    zpool: String,
    /// The bytes in use. Progress is reported as a share of them.
    used_bytes: u64,
}

impl ZfsDisks {
    pub(in crate::stores) fn of(dataset: &str, used_bytes: u64) -> Self {
        Self {
            zpool: dataset.split('/').next().unwrap_or(dataset).to_owned(),
            used_bytes,
        }
    }

    fn zpool(&self, verb: &[&str], disks: &[&str]) -> Result<String, Problem> {
        call_on(
            &self.zpool,
            "zpool",
            &[verb, &[&self.zpool], disks].concat(),
        )
    }

    /// Returns the status once neither a scrub nor a resilver is running.
    fn await_scan(&self, context: &CallContext) -> Result<String, Problem> {
        loop {
            let status = self.zpool(&["status"], &[])?;
            if !status.contains(" in progress") {
                return Ok(status);
            }
            report_percent_done(&status, self.used_bytes, context);
            context.check_cancelled()?;
            std::thread::sleep(STATUS_INTERVAL);
        }
    }
}

impl Disks for ZfsDisks {
    fn condition(&self) -> Result<Condition, Problem> {
        Ok(Condition {
            disks: disks_in(&self.zpool(&["status"], &[])?),
            ..Condition::default()
        })
    }

    /// Scrubs without throttling, since ZFS itself gives other I/O priority.
    fn scrub(&self, _is_throttled: bool, context: &CallContext) -> Result<Scrubbed, Problem> {
        self.await_scan(context)?;
        let errors_before = self.condition()?.errors();
        self.zpool(&["scrub"], &[])?;
        let status = self
            .await_scan(context)
            .inspect_err(|_| drop(self.zpool(&["scrub", "-s"], &[])))?;
        if status.contains("scrub canceled") || status.contains("scrub stopped") {
            return Err(failed("the scrub was cancelled by another program"));
        }
        Ok(match status.contains("No known data errors") {
            false => Scrubbed::Damaged,
            true if errors_before < self.condition()?.errors() => Scrubbed::Repaired,
            true => Scrubbed::Clean,
        })
    }

    fn replace(&self, old: &Disk, new: &str, context: &CallContext) -> Result<(), Problem> {
        self.zpool(&["replace"], &[&old.id, new])
            .and_then(|_| self.await_replacement(context))
    }

    /// The old disk leaves the zpool a moment after the resilver, unless that has found damage.
    fn await_replacement(&self, context: &CallContext) -> Result<(), Problem> {
        let is_pending =
            |status: &str| status.contains("replacing") && status.contains("No known data errors");
        while is_pending(&self.await_scan(context)?) {
            context.check_cancelled()?;
            std::thread::sleep(STATUS_INTERVAL);
        }
        Ok(())
    }

    fn reset_errors(&self) -> Result<(), Problem> {
        self.zpool(&["clear"], &[]).map(drop)
    }
}

/// The leaves of the table in `zpool status`, whose rows are `NAME STATE READ WRITE CKSUM`.
fn disks_in(status: &str) -> Vec<Disk> {
    let table = status
        .lines()
        .skip_while(|line| !line.trim_start().starts_with("NAME"))
        .skip(1);
    let rows = Vec::from_iter(table.take_while(|line| !line.trim().is_empty()));
    let depth = |line: &str| line.len() - line.trim_start().len();
    let leaf = |(index, line): (usize, &&str)| {
        let columns = Vec::from_iter(line.split_whitespace());
        let [id, state, read, write, checksum, ..] = columns.as_slice() else {
            return None;
        };
        // Large counts are written like 4.8K.
        let count = |text: &&str| {
            text.parse::<u64>()
                .unwrap_or(u64::from(text.contains(char::is_numeric)) << 10)
        };
        let errors = [read, write, checksum].map(count).iter().sum::<u64>()
            + u64::from(*state == "DEGRADED");
        let disk = Disk {
            id: (*id).to_owned(),
            name: (!ABSENT_STATES.contains(state)).then(|| (*id).to_owned()),
            errors,
        };
        rows.get(index + 1)
            .is_none_or(|next| depth(next) <= depth(line))
            .then_some(disk)
    };
    rows.iter().enumerate().filter_map(leaf).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_leaves_of_a_zpool_are_disks() {
        let status = "  pool: tank\nconfig:\n\n\tNAME        STATE     READ WRITE CKSUM
\ttank        DEGRADED     0     0     0
\t  mirror-0  DEGRADED     0     0     0
\t    sdb     ONLINE       1     0  4.8K
\t    8412    UNAVAIL      0     0     0  was /dev/sdc1
\tspares
\t  sdd       AVAIL

errors: No known data errors";
        let disks = Vec::from_iter(
            disks_in(status)
                .into_iter()
                .map(|disk| (disk.id, disk.name.is_some(), disk.errors)),
        );
        assert_eq!(
            disks,
            [
                ("sdb".to_owned(), true, 1_025),
                ("8412".to_owned(), false, 0)
            ]
        );
    }
}
