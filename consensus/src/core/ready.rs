//! Processes raft's `Ready` in the documented order. This is the only place that does.
//!
//! A `Ready` lists what to send, persist and apply. The safety of raft depends on the order:
//! - A leader's messages may leave at once (thesis 10.2.1), because it counts itself only after its
//!   own write is durable.
//! - The messages of other hosts leave when the write they depend on *and all earlier writes* are
//!   durable.
//! - New entries must be readable in the log before raft continues.
//! - There must be no step between `ready()` and `advance_append_async()`.

use log_format::ids::{LogIndex, Term};
use log_format::wal::{ConfState, Durability, HardState, LogPosition};
use protobuf::Message as _;
use raft::eraftpb::{ConfChange, ConfChangeV2, Entry, EntryType, Message};
use raft::{Ready, StateRole};

use super::io::{Effect, PersistRequest};
use super::proven::Changes;
use super::snapshot::SnapshotPoint;
use super::{Core, entry, split};

/// Progress of writes and commits. A persist request has the number of the `Ready` that it comes
/// from.
pub(super) struct Progress {
    /// The number of the last `Ready`.
    last: u64,
    /// The last request that the writer must report.
    submitted: u64,
    /// The last request with entries, or with a reset.
    entries: u64,
    /// The last request with a reset.
    reset: u64,
    /// The last request that is known to be durable.
    persisted: u64,
    /// The newest hard state that was passed to the writer.
    hard_state: HardState,
    /// The last committed index that was reported.
    committed: LogIndex,
    /// The durable commit index. A restart finds at least this one.
    durable_commit: LogIndex,
    /// The oldest and the newest synced request in flight, each with its commit index.
    syncing: [(u64, LogIndex); 2],
}

impl Progress {
    pub(super) fn new(hard_state: HardState) -> Self {
        let committed = hard_state.commit;
        let durable_commit = committed;
        let syncing = [(0, committed); 2];
        Self {
            last: 0,
            submitted: 0,
            entries: 0,
            reset: 0,
            persisted: 0,
            hard_state,
            committed,
            durable_commit,
            syncing,
        }
    }

    pub(super) fn durable_commit(&self) -> LogIndex {
        self.durable_commit
    }

    pub(super) fn committed(&self) -> LogIndex {
        self.committed
    }

    /// Whether all entries of this host's log are on its disk.
    pub(super) fn entries_durable(&self) -> bool {
        self.entries <= self.persisted
    }

    /// The last request that is known to be durable.
    pub(super) fn durable(&self) -> u64 {
        self.persisted
    }

    /// Records the writer's report, and returns the number of the last durable `Ready` for raft. A
    /// `Ready` without a write counts as durable once all earlier ones are.
    pub(super) fn persisted(&mut self, number: u64) -> u64 {
        self.persisted = self.persisted.max(number);
        let done = self
            .syncing
            .iter()
            .filter(|(request, _)| *request <= self.persisted);
        self.durable_commit = done
            .map(|(_, commit)| *commit)
            .fold(self.durable_commit, LogIndex::max);
        if self.idle() {
            self.last
        } else {
            self.persisted
        }
    }

    fn idle(&self) -> bool {
        self.submitted <= self.persisted
    }
}

/// Processes all output of raft.
pub(super) fn process_all_ready(core: &mut Core, effects: &mut Vec<Effect>) {
    while core.node.has_ready() {
        process_one_ready(core, effects);
    }
}

fn process_one_ready(core: &mut Core, effects: &mut Vec<Effect>) {
    let mut ready = core.node.ready();
    let number = ready.number();
    // 1. A leader's messages leave at once, in parallel with its own write.
    let messages = ready.take_messages();
    core.outstanding.start_timeouts(&messages);
    effects.extend(send_all(messages));
    // 2. A snapshot. Its chapters were fetched before raft received it, so only the log restarts.
    let reset = reset(core, &ready, effects);
    // 3. New entries become readable before raft continues.
    let entries = ready.take_entries();
    core.node.mut_store().append(&entries, number);
    core.changes.on_appended(&entries);
    // 4. Committed entries. Membership changes are applied here. The driver reads all other entries
    //    and only gets their last index.
    let conf_state = commit(core, &ready.take_committed_entries(), effects);
    step_down_without_vote(core);
    // 5. Reads that a quorum has confirmed.
    for state in ready.take_read_states() {
        let index = LogIndex::new(state.index);
        let tickets = core.reads.take_answered(&state.request_ctx);
        effects.extend(
            tickets
                .into_iter()
                .map(|ticket| Effect::ReadReady { ticket, index }),
        );
    }
    // 6. The request for the writer, with the messages that leave once it is durable.
    let request = PersistRequest {
        reset,
        ..build_persist_request(core, &mut ready, entries, conf_state)
    };
    submit(core, request, effects);
    // 7. Raft continues while the write is in progress.
    core.node.advance_append_async(ready);
    // 8. If no write is in progress, a `Ready` that needs no write is durable at once.
    if core.progress.idle() {
        core.node.on_persist_ready(number);
    }
    // 9. For raft, applied means committed. Projections have their own cursors.
    advance_applied(core);
    core.commit_proven_entries();
}

/// Advances raft's applied index to the commit index. Raft asserts that applied entries are
/// durable, so after a snapshot this waits until the writer has reported the reset.
pub(super) fn advance_applied(core: &mut Core) {
    if core.progress.reset <= core.progress.persisted {
        core.node.advance_apply_to(core.progress.committed.get());
    }
}

/// Restarts the log at the snapshot of this `Ready`, if it has one.
fn reset(
    core: &mut Core,
    ready: &Ready,
    effects: &mut Vec<Effect>,
) -> Option<(LogPosition, ConfState)> {
    if ready.snapshot().is_empty() {
        return None;
    }
    let point = SnapshotPoint::from_raft(ready.snapshot());
    let at = point.at;
    let conf_state = point.conf_state.clone();
    core.node.mut_store().reset(at, point);
    core.progress.committed = at.index;
    core.changes = Changes::default();
    effects.push(Effect::SnapshotInstalled {
        at,
        conf_state: conf_state.clone(),
    });
    Some((at, conf_state))
}

/// Advances the commit index and applies membership changes in log order.
fn commit(core: &mut Core, committed: &[Entry], effects: &mut Vec<Effect>) -> Option<ConfState> {
    let upto = LogIndex::new(committed.last()?.index);
    #[cfg(bug = "skip_commit_check")]
    let upto = match log_format::planted::is_on("skip_commit_check") && core.leads() {
        true => LogIndex::new(core.node.raft.raft_log.last_index()),
        false => upto,
    };
    core.progress.committed = upto;
    core.changes.on_committed(upto.get());
    effects.push(Effect::Committed { upto });
    let mut newest = None;
    for entry in committed {
        if let Some(conf_state) = apply_membership_change(core, entry) {
            let index = LogIndex::new(entry.index);
            effects.push(Effect::MembersChanged {
                index,
                conf_state: conf_state.clone(),
            });
            newest = Some(conf_state);
        }
    }
    newest
}

/// Steps down if an entry of the previous leader has removed this leader or taken its vote. Raft
/// 0.7 would continue to lead. If removed, it would look up its own missing progress at the next
/// write. Without a vote, it would treat another host's majority of one as its own and answer
/// unconfirmed reads.
fn step_down_without_vote(core: &mut Core) {
    let raft = &mut core.node.raft;
    if raft.state == StateRole::Leader && !raft.prs().conf().voters().contains(raft.id) {
        let term = raft.term;
        raft.become_follower(term, raft::INVALID_ID);
    }
}

fn apply_membership_change(core: &mut Core, entry: &Entry) -> Option<ConfState> {
    let applied = match entry.entry_type {
        EntryType::EntryNormal => return None,
        EntryType::EntryConfChange => ConfChange::parse_from_carllerche_bytes(&entry.data)
            .map_err(raft::Error::from)
            .and_then(|change| core.node.apply_conf_change(&change)),
        EntryType::EntryConfChangeV2 => ConfChangeV2::parse_from_carllerche_bytes(&entry.data)
            .map_err(raft::Error::from)
            .and_then(|change| core.node.apply_conf_change(&change)),
    };
    match applied {
        Ok(state) => Some(entry::conf_state_from_raft(&state)),
        Err(error) => {
            // Every host refuses the same change, so all hosts keep the same members.
            tracing::error!(index = entry.index, %error, "raft refused a committed membership change");
            None
        }
    }
}

fn build_persist_request(
    core: &mut Core,
    ready: &mut Ready,
    entries: Vec<Entry>,
    conf_state: Option<ConfState>,
) -> PersistRequest {
    let raft = &core.node.raft;
    // The written commit index never exceeds the written membership. After a crash, raft starts
    // from both and applies only later entries again.
    let hard_state = HardState {
        term: Term::new(raft.term),
        vote: entry::host(raft.vote),
        commit: core.progress.committed,
    };
    #[cfg(bug = "forget_vote")]
    let hard_state = match log_format::planted::is_on("forget_vote") {
        true => HardState {
            vote: None,
            ..hard_state
        },
        false => hard_state,
    };
    let changed = std::mem::replace(&mut core.progress.hard_state, hard_state) != hard_state;
    let durability = if ready.must_sync() || conf_state.is_some() {
        Durability::Sync
    } else {
        Durability::Later
    };
    PersistRequest {
        number: ready.number(),
        reset: None,
        entries: entries.into_iter().map(entry::from_raft).collect(),
        hard_state: changed.then_some(hard_state),
        conf_state,
        durability,
        then: split::split_all(ready.take_persisted_messages()),
    }
}

fn submit(core: &mut Core, mut request: PersistRequest, effects: &mut Vec<Effect>) {
    #[cfg(bug = "send_before_persist")]
    if log_format::planted::is_on("send_before_persist") {
        effects.extend(
            request
                .then
                .drain(..)
                .map(|(to, message)| Effect::Send { to, message }),
        );
    }
    let progress = &mut core.progress;
    progress.last = request.number;
    if request.durability == Durability::Later && progress.idle() {
        // Everything that these messages depend on is durable.
        effects.extend(
            request
                .then
                .drain(..)
                .map(|(to, message)| Effect::Send { to, message }),
        );
        if request.hard_state.is_some() {
            effects.push(Effect::Persist(request));
        }
        return;
    }
    let empty = request.durability == Durability::Later
        && request.hard_state.is_none()
        && request.then.is_empty();
    if empty {
        return;
    }
    progress.submitted = request.number;
    if request.durability == Durability::Sync {
        let [oldest, newest] = &mut progress.syncing;
        let in_flight = (request.number, progress.hard_state.commit);
        *newest = in_flight;
        if oldest.0 <= progress.persisted {
            *oldest = in_flight;
        }
    }
    if !request.entries.is_empty() || request.reset.is_some() {
        progress.entries = request.number;
    }
    if request.reset.is_some() {
        progress.reset = request.number;
    }
    effects.push(Effect::Persist(request));
}

fn send_all(messages: Vec<Message>) -> impl Iterator<Item = Effect> {
    split::split_all(messages)
        .into_iter()
        .map(|(to, message)| Effect::Send { to, message })
}
