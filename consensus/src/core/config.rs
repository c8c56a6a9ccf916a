//! Configuration of a core.

use log_format::ids::{HostId, LogIndex};
use log_format::wal::{ConfState, HardState, LogPosition, ReadError, Recovered};
use raft::{Config, ReadOnlyOption};

use super::snapshot::SnapshotPoint;

/// The maximum size of an entry. With its overhead, such an entry fits in half a batch of the
/// write-ahead log, and in one frame to a peer.
pub const MAX_PROPOSAL_BYTES: usize = 2 << 20;

#[derive(Debug, Clone)]
pub struct CoreConfig {
    pub host: HostId,
    /// A follower without a message from the leader becomes a candidate after this many ticks, or
    /// up to twice as many.
    pub election_ticks: usize,
    /// Ticks between two heartbeats of a leader.
    pub heartbeat_ticks: usize,
    /// Proposals are refused as busy once this many bytes are uncommitted.
    pub max_uncommitted_bytes: usize,
    /// The size of the cache of durable entries, which saves disk reads for followers and
    /// projections that lag only a little.
    pub max_tail_bytes: usize,
}

impl CoreConfig {
    /// The usual settings, for a tick of 100 ms: heartbeats every 200 ms, elections after 1 s to 2
    /// s of silence.
    pub fn new(host: HostId) -> Self {
        Self {
            host,
            election_ticks: 10,
            heartbeat_ticks: 2,
            max_uncommitted_bytes: 64 << 20,
            max_tail_bytes: 16 << 20,
        }
    }

    pub(super) fn to_raft(&self, applied: LogIndex) -> Config {
        Config {
            id: self.host.get(),
            election_tick: self.election_ticks,
            heartbeat_tick: self.heartbeat_ticks,
            // Raft itself applies only membership changes, and the write-ahead log stores the
            // membership as of its commit index.
            applied: applied.get(),
            // The default of 0 means one entry per message.
            max_size_per_msg: 256 << 10,
            max_inflight_msgs: 256,
            pre_vote: true,
            check_quorum: true,
            // The alternative, lease-based reads, relies on clocks.
            read_only_option: ReadOnlyOption::Safe,
            skip_bcast_commit: false,
            batch_append: true,
            // A voter with high priority that cannot lead would delay elections. Leadership is
            // moved by transfer instead.
            priority: 0,
            max_uncommitted_size: self.max_uncommitted_bytes as u64,
            max_committed_size_per_ready: 4 << 20,
            min_election_tick: self.election_ticks,
            max_election_tick: self.election_ticks.saturating_mul(2),
        }
    }
}

/// The state of the write-ahead log when it was opened.
#[derive(Debug, Clone)]
pub struct Restored {
    /// Term, vote and commit index.
    pub hard_state: HardState,
    /// Membership at that commit index.
    pub conf_state: ConfState,
    /// The position before the first entry.
    pub base: LogPosition,
    /// The index of the last entry, or of `base` if the log is empty.
    pub last: LogIndex,
    /// The snapshot for the log up to a position at or after `base`. Needed once the beginning of
    /// the log has been removed. It comes from the newest sealed chapter, not from the write-ahead
    /// log.
    pub snapshot: Option<SnapshotPoint>,
}

impl Restored {
    /// The empty log of a new cluster. All hosts must begin with the same voters.
    pub fn empty(conf_state: ConfState) -> Self {
        Self {
            hard_state: HardState::default(),
            conf_state,
            base: LogPosition::default(),
            last: LogIndex::default(),
            snapshot: None,
        }
    }

    /// Rejects a log that has lost acknowledged entries. Drops a snapshot that does not fit the
    /// log: it was fetched just before a crash, and the log had not restarted at it yet.
    pub(super) fn checked(mut self) -> Result<Self, CoreError> {
        let commit = self.hard_state.commit;
        let base = self.base.index;
        let last = self.last;
        if self.conf_state.voters.is_empty() {
            return Err(CoreError::NoVoters);
        }
        if !(base..=last).contains(&commit) {
            return Err(CoreError::CommitOutsideLog { commit, base, last });
        }
        self.snapshot
            .take_if(|point| !(base..=commit).contains(&point.at.index));
        Ok(self)
    }
}

impl From<Recovered> for Restored {
    fn from(recovered: Recovered) -> Self {
        let Recovered {
            hard_state,
            conf_state,
            base,
            last,
            ended: _,
        } = recovered;
        Self {
            hard_state,
            conf_state,
            base,
            last: last.index,
            snapshot: None,
        }
    }
}

/// Why a core cannot start or read.
#[derive(Debug, thiserror::Error)]
pub enum CoreError {
    /// No host could ever lead.
    #[error("the membership names no voter")]
    NoVoters,
    /// Acknowledged entries are missing.
    #[error(
        "entries up to {commit} were committed, but the log only has those after {base} up to {last}"
    )]
    CommitOutsideLog {
        /// The commit index in the log's hard state.
        commit: LogIndex,
        /// The position before the log's first entry.
        base: LogIndex,
        last: LogIndex,
    },
    /// Raft refused the settings or the state.
    #[error("start raft")]
    Start { source: raft::Error },
    /// Committed entries could not be read back.
    #[error("read entries {from} to {until}")]
    Read {
        /// The first requested entry.
        from: LogIndex,
        /// One past the last requested entry.
        until: LogIndex,
        source: ReadError,
    },
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn raft_has_safe_settings_instead_of_its_defaults() {
        let config = CoreConfig::new(HostId::new(1)).to_raft(LogIndex::new(7));
        // The defaults are one entry for each message, and no limits for uncommitted entries and
        // for committed ones in one iteration.
        assert_eq!(
            (config.max_size_per_msg, config.max_inflight_msgs),
            (256 << 10, 256)
        );
        assert_eq!(
            (
                config.max_uncommitted_size,
                config.max_committed_size_per_ready
            ),
            (64 << 20, 4 << 20)
        );
        // Raft has these three options off by default.
        assert!(config.pre_vote && config.check_quorum && config.batch_append);
        // Leases rely on clocks. With priorities, a host that cannot lead would delay elections.
        assert_eq!(
            (config.read_only_option, config.priority),
            (ReadOnlyOption::Safe, 0)
        );
        assert!(!config.skip_bcast_commit);
        assert_eq!(
            (config.election_tick, config.heartbeat_tick, config.applied),
            (10, 2, 7)
        );
        config.validate().unwrap();
    }
}
