//! Disk faults other than the loss of unsynced data: damaged and unreadable sectors, and how hosts
//! recover.

use std::cell::Cell;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::time::Duration;

use consensus::core::Role;
use log_format::chapter;
use log_format::disk::Defect;
use log_format::ids::{HostId, LogIndex};
use log_format::recover::RecoverError;
use log_format::seal::Seal;
use log_format::state::{Name, Reader};
use node::seal::repair::Mended;
use node::{HaltReason, Node};

use super::phases::panic_message;
use super::{Event, World};
use crate::check::{Checker, Violation, ensure};
use crate::disk::{End, Rot};
use crate::host::{BootError, Health, Host, IterationOutput};
use crate::repair_sources::{OtherHosts, RunningHost};
use crate::spoil::{Folder, Spoil};

/// Time after which a process that ended because of a damaged disk is restarted, as by `systemd`.
pub(super) const RESTART_DELAY: Duration = Duration::from_secs(1);

/// Start of the error when no host can provide a chapter's seal.
const LOST_SEAL: &str = "seal of chapter";

/// Raft's message before it aborts the process because of an error in reading entries.
const UNREADABLE: &str = "unexpected error";

thread_local! {
    static PANIC_IS_CAUGHT: Cell<bool> = const { Cell::new(false) };
}

/// Whether a panic of this thread is one of the expected ways in which a process with a damaged
/// disk ends.
pub fn is_panic_caught() -> bool {
    PANIC_IS_CAUGHT.get()
}

/// Runs an iteration of a process with a damaged disk. Returns its message if it aborted.
pub(super) fn iterate_on_damaged_disk(
    host: &mut Host,
    at: Duration,
) -> Result<IterationOutput, String> {
    PANIC_IS_CAUGHT.set(true);
    let result = catch_unwind(AssertUnwindSafe(|| host.iteration(at)));
    PANIC_IS_CAUGHT.set(false);
    result.map_err(|panic| panic_message(&*panic))
}

impl World {
    /// Drops all messages from the leader, and stalls its disk.
    pub(super) fn silence_leader(&mut self, time: Duration) {
        let until = self.now + time;
        let leads = |node: &Node| node.consensus().role == Role::Leader;
        let Some((id, host)) = self
            .hosts
            .iter_mut()
            .find(|(_, host)| host.node().is_some_and(leads))
        else {
            return;
        };
        host.stalls_until = until;
        self.network.silence(*id, until);
    }

    /// Whether lost data of this host could be restored. There must always be a copy, and a host
    /// never loses data in two places.
    fn may_lose_data(&self, id: HostId) -> bool {
        let is_sound = |host: &Host| host.is_up() && host.health == Health::Sound;
        // A host that has caught up from a snapshot has no copy of the old chapters yet.
        let has_copies = self.living_hosts().all(Host::has_files_of_all_chapters);
        self.can_lose(id) && has_copies && self.hosts.get(&id).is_some_and(is_sound)
    }

    /// Damages a sector of a host while its process runs, or while it is down for some time.
    pub(super) fn spoil(&mut self, id: HostId, spoil: Spoil, downtime: Option<Duration>) {
        if spoil.needs_others() && !self.may_lose_data(id) {
            return;
        }
        if let Some(downtime) = downtime {
            self.crash(id, End::PowerCut, downtime);
        }
        let Some(host) = self.hosts.get_mut(&id) else {
            return;
        };
        let (disk, data) = host.drive.disk_and_directory();
        if !spoil.inject(disk, data) {
            return;
        }
        self.counters.spoiled += 1;
        host.is_spoiled = true;
        host.is_spool_spoiled |= spoil.folder == Folder::Spool;
        if spoil.needs_others() {
            host.health = Health::Rotten;
        }
        if host.is_spool_spoiled {
            self.checks.record_spool_damage(id);
        }
    }

    /// The running hosts that can provide this host's lost data.
    pub(super) fn running_other_hosts(&self, id: HostId) -> OtherHosts {
        let running = self
            .hosts
            .iter()
            .filter(|(other, host)| **other != id && host.is_up());
        let of = |(host, of): (&HostId, &Host)| {
            let (disk, data) = of.drive.disk_and_directory();
            RunningHost {
                host: *host,
                disk: disk.clone(),
                data: data.to_owned(),
            }
        };
        OtherHosts(running.map(of).collect())
    }

    /// Handles a host that did not start. A damaged log is repaired, and an unreadable disk is
    /// tried again. Any other reason is a violation.
    pub(super) fn handle_failed_start(
        &mut self,
        id: HostId,
        error: &BootError,
    ) -> Result<(), Violation> {
        let has_ended = self.faults.has_ended();
        let Some(host) = self.hosts.get_mut(&id) else {
            return Ok(());
        };
        match error {
            // Every host can be asked, and none can prove the seal. If the log begins after a
            // chapter, only the seal proves its content. An administrator must let the host join
            // again.
            BootError::Repair(reason)
                if host.is_spoiled && has_ended && reason.starts_with(LOST_SEAL) =>
            {
                host.health = Health::Lost;
                self.counters.refused_starts += 1;
                return Ok(());
            }
            BootError::Log(RecoverError::Corrupt(_) | RecoverError::Suspect(_))
                if host.health == Health::Rotten =>
            {
                return self.repair(id);
            }
            BootError::Log(RecoverError::Disk(_))
            | BootError::Repair(_)
            | BootError::Chapters(_)
                if host.is_spoiled => {}
            BootError::Log(_)
            | BootError::Spool(_)
            | BootError::Repair(_)
            | BootError::Chapters(_)
            | BootError::Key
            | BootError::Core(_)
            | BootError::Unclean
            | BootError::Forgot { .. } => {
                return Err(Violation::new(
                    checker_of(error),
                    format!("host {id}: {error:?}"),
                ));
            }
        }
        self.counters.refused_starts += 1;
        self.trace
            .line(self.now, format_args!("host {id}: does not start: {error}"));
        self.schedule(RESTART_DELAY, Event::Restart(id));
        Ok(())
    }

    /// Handles a process that aborts because consensus could not read its log. The process
    /// restarts.
    pub(super) fn handle_abort(&mut self, id: HostId, panic_text: &str) -> Result<(), Violation> {
        if !panic_text.contains(UNREADABLE) {
            return Err(Violation::new(
                Checker::Running,
                format!("panic: {panic_text}"),
            ));
        }
        self.counters.halts += 1;
        self.trace
            .line(self.now, format_args!("host {id}: aborts: {panic_text}"));
        self.crash(id, End::Killed, RESTART_DELAY);
        Ok(())
    }

    /// Makes all disks readable, and restarts the processes whose disks were known to be damaged,
    /// as an administrator would.
    pub(super) fn replace_disks(&mut self) {
        let mut damaged_hosts = Vec::new();
        for (id, host) in &self.hosts {
            host.drive.disk_and_directory().0.heal_unreadable_sectors();
            if host.is_spoiled {
                damaged_hosts.push(*id);
            }
        }
        for id in damaged_hosts {
            self.crash(id, End::Killed, RESTART_DELAY);
        }
    }

    /// Handles a process that halts. A damaged disk is a valid reason, and the process restarts.
    pub(super) fn handle_halt(&mut self, id: HostId, reason: &HaltReason) -> Result<(), Violation> {
        let is_spoiled = self.hosts.get(&id).is_some_and(|host| host.is_spoiled);
        if !is_spoiled || !matches!(reason, HaltReason::Unreadable { .. }) {
            return Err(Violation::new(
                Checker::Running,
                format!("host {id} halts: {reason:?}"),
            ));
        }
        self.counters.halts += 1;
        self.trace
            .line(self.now, format_args!("host {id}: halts: {reason:?}"));
        self.crash(id, End::Killed, RESTART_DELAY);
        Ok(())
    }

    /// Ends a running host, and damages its log before it restarts. There are always enough intact
    /// logs to repair it, and a log is never damaged in two places.
    pub(super) fn corrupt_log(&mut self, id: HostId, rot: Rot, downtime: Duration) {
        if !self.may_lose_data(id) {
            return;
        }
        self.crash(id, End::PowerCut, downtime);
        if let Some(host) = self.hosts.get_mut(&id)
            && host.drive.inject_rot(rot)
        {
            host.health = Health::Rotten;
        }
    }

    /// Tries to repair, with entries of other hosts, the log of a host that has rightly refused to
    /// start. If that fails, the host stays down.
    fn repair(&mut self, id: HostId) -> Result<(), Violation> {
        self.counters.refused_starts += 1;
        let others: Vec<&Host> = self
            .hosts
            .iter()
            .filter(|(other, _)| **other != id)
            .map(|(_, host)| host)
            .collect();
        let fetch = |first: LogIndex, last: LogIndex| {
            let readers = others.iter().filter_map(|host| host.drive.reader());
            readers
                .filter_map(|reader| reader.entries(first, last.next(), u64::MAX).ok())
                .collect()
        };
        let is_repaired = self
            .hosts
            .get(&id)
            .is_some_and(|host| host.drive.repair(fetch));
        self.trace.line(
            self.now,
            format_args!("host {id}: refuses to start; repaired: {is_repaired}"),
        );
        let Some(host) = self.hosts.get_mut(&id) else {
            return Ok(());
        };
        if is_repaired {
            host.health = Health::Sound;
            self.counters.repairs += 1;
            return self.restart(id);
        }
        host.health = Health::Lost;
        Ok(())
    }
}

impl Host {
    /// Records that the host has checked its log and its newest chapters, and runs. It checks the
    /// rest afterwards.
    pub(crate) fn check_after_boot(&mut self) -> Result<(), Violation> {
        let data = self.drive.disk_and_directory().1;
        let wal = data.join("wal");
        let first = chapter::directory_of(data, self.first_checked);
        // The names of the chapters' folders sort as their numbers do.
        let is_checked = |path: &PathBuf| {
            path.starts_with(&wal) || (path.starts_with(chapter::directory(data)) && first <= *path)
        };
        let passed_over = self
            .remaining_corruption()
            .into_iter()
            .find(|(path, _)| is_checked(path));
        ensure(passed_over.is_none(), Checker::Chapters, || {
            format!("a start passes over {passed_over:?}")
        })?;
        self.update_health();
        Ok(())
    }

    /// Records that the host has checked chapters in the background. It must know of all that are
    /// still damaged.
    pub(crate) fn check_after_repair(
        &mut self,
        mended: &Mended,
        has_checked_all: bool,
    ) -> Result<(), Violation> {
        let (data, Some(lacking)) = (self.drive.disk_and_directory().1, &mended.lacking) else {
            return Ok(());
        };
        let is_known = |path: &Path| {
            lacking
                .iter()
                .any(|number| path.starts_with(chapter::directory_of(data, *number)))
        };
        let is_missed =
            |(path, _): &(PathBuf, Defect)| !path.starts_with(data.join("wal")) && !is_known(path);
        let passed_over = if has_checked_all {
            self.remaining_corruption().into_iter().find(is_missed)
        } else {
            None
        };
        ensure(passed_over.is_none(), Checker::Chapters, || {
            format!("a check passes over {passed_over:?}")
        })?;
        self.update_health();
        Ok(())
    }

    /// The last entry of the chapters of which the host has only the seals.
    pub(crate) fn awaited_upto(&self) -> LogIndex {
        let (disk, data) = self.drive.disk_and_directory();
        let is_awaited =
            |seal: &Seal| chapter::has_only_seal(disk, data, seal.chapter).unwrap_or_default();
        let last = || {
            chapter::read_seals(disk, data)
                .unwrap_or_default()
                .into_iter()
                .rfind(is_awaited)
        };
        disk.without_defects(last)
            .map(|seal| seal.last.index)
            .unwrap_or_default()
    }

    fn has_files_of_all_chapters(&self) -> bool {
        self.awaited_upto() == LogIndex::default()
    }

    fn update_health(&mut self) {
        if self.is_spoiled
            && self.health == Health::Rotten
            && self.remaining_corruption().is_empty()
        {
            self.health = Health::Sound;
        }
        self.is_spoiled &= !self.remaining_damage().is_empty();
    }

    fn remaining_corruption(&self) -> Vec<(PathBuf, Defect)> {
        let mut remaining = self.remaining_damage();
        remaining.retain(|(_, defect)| !matches!(defect, Defect::Unreadable { .. }));
        remaining
    }

    /// The damage outside the spool that a check must find.
    fn remaining_damage(&self) -> Vec<(PathBuf, Defect)> {
        let (disk, data) = self.drive.disk_and_directory();
        let is_checked = |path: &Path| {
            let name = path
                .file_name()
                .and_then(|name| name.to_str())
                .unwrap_or_default();
            let directory = path.parent().unwrap_or(path);
            // Without a seal, the chapter is written again, and data that is about to be erased is
            // not checked any more.
            let is_sealed = || disk.contents(&directory.join(chapter::SEAL)).is_some();
            let is_kept = !name.starts_with("attack") && is_sealed();
            // Some bits of a compressed file have no meaning.
            let is_unsound = |name| {
                Reader::open(disk, data, name)
                    .and_then(Reader::check)
                    .is_err()
            };
            (path.starts_with(chapter::directory(data)) && is_kept)
                || (path.starts_with(data.join("wal")) && name.ends_with(".wal"))
                || Name::parse(name).is_some_and(|name| disk.without_defects(|| is_unsound(name)))
        };
        let mut remaining = disk.bad_sectors();
        remaining.retain(|(path, _)| is_checked(path));
        remaining
    }
}

fn checker_of(error: &BootError) -> Checker {
    match error {
        BootError::Log(_)
        | BootError::Spool(_)
        | BootError::Chapters(_)
        | BootError::Repair(_)
        | BootError::Key
        | BootError::Core(_) => Checker::Running,
        BootError::Forgot { .. } | BootError::Unclean => Checker::Durability,
    }
}
