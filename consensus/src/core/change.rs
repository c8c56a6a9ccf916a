//! Inputs that change the structure of the log: membership changes, and snapshots at its beginning.

use log_format::ids::{HostId, LogIndex, Term};
use log_format::wal::LogPosition;
use protobuf::Message as _;
use raft::Storage as _;
use raft::eraftpb::{Entry, EntryType, Message, MessageType};

use super::io::{Effect, Refusal, Ticket};
use super::membership::Change;
use super::snapshot::{MAX_MANIFEST_BYTES, Parking, SnapshotPoint};
use super::{Core, entry};

impl Core {
    pub(super) fn change_members(
        &mut self,
        ticket: Ticket,
        change: Change,
        effects: &mut Vec<Effect>,
    ) {
        let outcome = match self.change_refusal(change) {
            Some(reason) => Err(reason),
            None => self.propose_change(change),
        };
        effects.push(match outcome {
            Ok(at) => Effect::Proposed { ticket, at },
            Err(reason) => Effect::Refused { ticket, reason },
        });
        self.process_raft_output(effects);
    }

    fn change_refusal(&self, change: Change) -> Option<Refusal> {
        if let Some(reason) = self.proposal_refusal() {
            return Some(reason);
        }
        if self.node.raft.has_pending_conf() {
            return Some(Refusal::ChangePending);
        }
        let members = entry::conf_state_from_raft(&self.node.raft.prs().conf().to_conf_state());
        let takes_own_vote =
            change.host() == self.host && matches!(change, Change::Demote(_) | Change::Remove(_));
        (takes_own_vote || !change.applies_to(&members)).then_some(Refusal::ChangeInapplicable)
    }

    fn propose_change(&mut self, change: Change) -> Result<LogPosition, Refusal> {
        let data = change
            .to_raft()
            .write_to_bytes()
            .map_err(|_| Refusal::ChangeInapplicable)?;
        let entry = Entry {
            entry_type: EntryType::EntryConfChange,
            data: data.into(),
            ..Entry::default()
        };
        let message = Message {
            msg_type: MessageType::MsgPropose,
            from: self.host.get(),
            entries: vec![entry].into(),
            ..Message::default()
        };
        if let Err(error) = self.node.raft.step(message) {
            tracing::debug!(%error, "raft refused a membership change");
            return Err(Refusal::Busy);
        }
        let raft = &self.node.raft;
        // If raft does not accept a change, it still returns success and appends an empty entry
        // instead.
        let appended = raft.raft_log.unstable_entries().last();
        match appended.map(|entry| entry.entry_type) {
            Some(EntryType::EntryConfChange) => Ok(LogPosition {
                term: Term::new(raft.term),
                index: LogIndex::new(raft.raft_log.last_index()),
            }),
            Some(EntryType::EntryNormal | EntryType::EntryConfChangeV2) | None => {
                Err(Refusal::ChangePending)
            }
        }
    }

    /// Drops the log up to `base` and keeps `snapshot` in its place. Ignores a snapshot that does
    /// not match the log.
    pub(super) fn drop_log_prefix(&mut self, base: LogPosition, snapshot: SnapshotPoint) {
        let log = self.node.store();
        // After a fetched snapshot, chapters are compared one by one. Until they reach the
        // beginning of the log, the log is based on a newer snapshot than this one.
        if log
            .first_index()
            .is_ok_and(|first| snapshot.at.index.next().get() < first)
        {
            return;
        }
        let is_in_log = |at: LogPosition| log.term(at.index.get()) == Ok(at.term.get());
        let fits = is_in_log(base)
            && is_in_log(snapshot.at)
            && base.index <= snapshot.at.index
            && snapshot.at.index <= self.progress.committed()
            && !snapshot.conf_state.voters.is_empty()
            && snapshot.manifest.len() <= MAX_MANIFEST_BYTES;
        if !fits {
            tracing::error!(%base, at = %snapshot.at, manifest_bytes = snapshot.manifest.len(),
                "ignored a snapshot that does not fit the log");
            return;
        }
        self.node.mut_store().drop_prefix(base, snapshot);
    }

    /// Whether raft would replace the log with this snapshot. If so, all chapters in the snapshot's
    /// manifest must be fetched first.
    pub(super) fn must_fetch(&self, message: &Message) -> bool {
        #[cfg(bug = "snapshot_unfetched")]
        if log_format::planted::is_on("snapshot_unfetched") {
            return false;
        }
        let metadata = message.get_snapshot().get_metadata();
        let log = &self.node.raft.raft_log;
        self.node.raft.term <= message.term
            && log.committed < metadata.index
            && !log.match_term(metadata.index, metadata.term)
    }

    /// Holds a snapshot message back until its chapters are fetched.
    pub(super) fn park_snapshot(
        &mut self,
        from: HostId,
        mut message: Message,
        effects: &mut Vec<Effect>,
    ) {
        self.add_self_as_learner(&mut message);
        match self.parked.park(message) {
            Parking::New(SnapshotPoint {
                at,
                conf_state: _,
                manifest,
            }) => {
                tracing::info!(%from, %at, "the leader's log begins too late for this host; fetching chapters");
                effects.push(Effect::Fetch { from, at, manifest });
            }
            Parking::Known => {}
        }
    }

    /// Adds this host to the snapshot's members as a learner, if it is missing. A chapter that was
    /// sealed before this host joined does not list it, and raft rejects a snapshot without its
    /// receiver. A learner changes no majority, and the entry that really adds this host comes
    /// after the snapshot.
    fn add_self_as_learner(&self, message: &mut Message) {
        let this_host = self.host.get();
        let members = message.mut_snapshot().mut_metadata().mut_conf_state();
        if !members.voters.contains(&this_host) && !members.learners.contains(&this_host) {
            members.learners.push(this_host);
            members.learners.sort_unstable();
        }
    }

    pub(super) fn install_fetched_snapshot(&mut self, index: LogIndex, effects: &mut Vec<Effect>) {
        let Some(message) = self.parked.take(index) else {
            return;
        };
        if let Err(error) = self.node.step(message) {
            tracing::debug!(%index, %error, "raft ignored a snapshot");
        }
        self.process_role_change(effects);
    }
}
