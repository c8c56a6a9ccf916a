//! Moves leadership away from a host whose disk has stalled.
//!
//! Such a leader still sends heartbeats, so no other host starts an election. But it cannot commit
//! anything that it has not written itself. If the disks of all hosts are slow, the leader stays:
//! it hands over only when other hosts have written entries that it has not.

use log_format::ids::HostId;

use super::Core;

/// How long this leader has waited for its disk.
#[derive(Default)]
pub(super) struct Stall {
    /// The last request that is known to be durable.
    written: u64,
    ticks: usize,
    /// The last host that was asked to lead.
    successor: Option<u64>,
}

impl Core {
    /// Counts one tick of waiting for the disk.
    pub(super) fn hand_over_if_disk_stalls(&mut self) {
        let written = self.progress.durable();
        if !self.leads() || self.progress.entries_durable() || self.stall.written != written {
            self.stall = Stall {
                written,
                ..Stall::default()
            };
            return;
        }
        self.stall.ticks += 1;
        if self.stall.ticks < self.stall_ticks || self.node.raft.lead_transferee.is_some() {
            return;
        }
        let Some(successor) = self.successor() else {
            return;
        };
        tracing::warn!(host = %self.host, heir = %HostId::new(successor), ticks = self.stall.ticks,
            "this leader's disk hangs; handing leadership to a host that writes. Check the disk");
        self.stall.ticks = 0;
        self.stall.successor = Some(successor);
        self.node.transfer_leader(successor);
    }

    /// The responding voter that has written most of the entries that are not durable here,
    /// provided that a majority has written some. The host that was asked last, and has not taken
    /// over, ranks last.
    fn successor(&self) -> Option<u64> {
        let log = &self.node.raft.raft_log;
        let written = log.persisted;
        let is_behind_commit = log.persisted < log.committed;
        let voters = self.node.raft.prs().conf().to_conf_state().voters;
        let progress = self.node.raft.prs().iter().filter(|(id, progress)| {
            is_behind_commit
                && **id != self.host.get()
                && voters.contains(id)
                && progress.recent_active
                && written < progress.matched
        });
        let best = progress.max_by_key(|(id, progress)| {
            (
                Some(**id) != self.stall.successor,
                progress.matched,
                std::cmp::Reverse(**id),
            )
        });
        best.map(|(id, _)| *id)
    }
}
