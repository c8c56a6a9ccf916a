//! Membership: the single steps that raft makes, and the plan that leads by such steps from the
//! current members to the desired ones.
//!
//! ```text
//!            AddLearner            Promote (has caught up)
//!  wanted ───────────────> learner ───────────────────────> voter
//!                             │  ^──────── Demote ────────────┘
//!                             └──────────> Remove <───────────┘
//! ```
//!
//! The number of voters is the largest odd number of hosts that may vote. A fourth vote would
//! enlarge the majority and tolerate no more failures than three. There is one step at a time. A
//! leader hands over before its own vote is taken away, or right after the previous leader has
//! taken it.

use std::collections::{BTreeMap, BTreeSet};

use log_format::ids::{HostId, LogIndex};
use log_format::wal::{ConfState, EntryKind, LogEntry, LogPosition};
use protobuf::Message as _;
use raft::eraftpb::{ConfChange, ConfChangeType};

/// A learner that lacks at most this many entries has practically caught up.
pub const CATCH_UP_ENTRIES: u64 = 1_000;
/// How many ticks (5 s) a learner must stay within [`CATCH_UP_ENTRIES`] before it gets a vote.
pub const CATCH_UP_TICKS: u32 = 50;

/// One membership change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Change {
    /// Add this host as a learner, which receives entries.
    AddLearner(HostId),
    /// Give this learner a vote.
    Promote(HostId),
    /// Take away this voter's vote. It still receives entries.
    Demote(HostId),
    Remove(HostId),
}

impl Change {
    pub const fn host(self) -> HostId {
        match self {
            Self::AddLearner(host)
            | Self::Promote(host)
            | Self::Demote(host)
            | Self::Remove(host) => host,
        }
    }

    /// Whether the change is possible with these members. For example, only a learner can be
    /// promoted.
    pub fn applies_to(self, members: &ConfState) -> bool {
        let voters = &members.voters;
        let learners = &members.learners;
        match self {
            Self::AddLearner(host) => {
                !voters.contains(&host)
                    && !learners.contains(&host)
                    && voters.len() + learners.len() < ConfState::MAX_MEMBERS
            }
            Self::Promote(host) => learners.contains(&host),
            Self::Demote(host) => voters.len() > 1 && voters.contains(&host),
            Self::Remove(host) => {
                learners.contains(&host) || (voters.len() > 1 && voters.contains(&host))
            }
        }
    }

    /// Encodes this change as an entry, for code that writes a log without a running core. `None`
    /// if it cannot be encoded.
    pub fn entry(self, at: LogPosition) -> Option<LogEntry> {
        let data = self.to_raft().write_to_bytes().ok()?;
        Some(LogEntry {
            index: at.index,
            term: at.term,
            kind: EntryKind::ConfChange,
            data,
        })
    }

    pub(super) fn to_raft(self) -> ConfChange {
        let change_type = match self {
            Self::AddLearner(_) | Self::Demote(_) => ConfChangeType::AddLearnerNode,
            Self::Promote(_) => ConfChangeType::AddNode,
            Self::Remove(_) => ConfChangeType::RemoveNode,
        };
        ConfChange {
            change_type,
            node_id: self.host().get(),
            ..ConfChange::default()
        }
    }
}

/// Whether a host may have a vote.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Eligibility {
    /// The host may vote. Whether it has a vote depends on the other hosts.
    VoterCapable,
    /// The host never votes. It detects and blocks attacks, and has the log.
    SensorOnly,
}

/// The hosts that should be members.
pub type Desired = BTreeMap<HostId, Eligibility>;

/// What the leader knows when it plans the next membership change.
#[derive(Debug, Clone, Copy)]
pub struct PlannerInput<'a> {
    pub leader: HostId,
    pub members: &'a ConfState,
    /// Learners that have caught up; see [`CatchUp`].
    pub caught_up: &'a BTreeSet<HostId>,
    /// Hosts that respond at present, including the leader.
    pub active: &'a BTreeSet<HostId>,
    /// Voters other than the leader that respond at this moment and could lead soon, the best one
    /// first. A host that has just fallen silent still counts as active, but is not among them.
    pub successors: &'a [HostId],
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    Change(Change),
    /// Transfer leadership first, because the leader itself must lose its vote.
    Transfer {
        to: HostId,
    },
    /// Do nothing yet. A host must lose its vote, and not all remaining voters respond.
    Wait,
}

/// The next step towards `desired`; `None` if nothing can be done now, or the members are as
/// desired.
pub fn next_step(desired: &Desired, input: &PlannerInput<'_>) -> Option<Step> {
    let planner = Planner { desired, input };
    planner
        .hand_over_if_not_voter()
        .or_else(|| planner.remove_learner())
        .or_else(|| planner.add_learner())
        .or_else(|| planner.retire_unwanted_voter())
        .or_else(|| planner.demote_surplus())
        .or_else(|| planner.promote())
}

/// How many hosts should have a vote if `capable` hosts are eligible for one.
pub const fn voter_count_for(capable: usize) -> usize {
    match capable {
        0 => 0,
        capable => capable - (capable + 1) % 2,
    }
}

struct Planner<'a> {
    desired: &'a Desired,
    input: &'a PlannerInput<'a>,
}

impl Planner<'_> {
    fn may_vote(&self, host: HostId) -> bool {
        self.desired.get(&host) == Some(&Eligibility::VoterCapable)
    }

    fn wanted_voters(&self) -> usize {
        let capable = self
            .desired
            .values()
            .filter(|role| **role == Eligibility::VoterCapable);
        #[cfg(bug = "even_votes")]
        if log_format::planted::is_on("even_votes") {
            return capable.count();
        }
        voter_count_for(capable.count())
    }

    /// A leader steps down if an entry of the previous leader took its vote and is committed.
    fn hand_over_if_not_voter(&self) -> Option<Step> {
        if self.input.members.voters.contains(&self.input.leader) {
            return None;
        }
        self.transfer_leadership()
    }

    fn remove_learner(&self) -> Option<Step> {
        let mut learners = self.input.members.learners.iter();
        let unwanted = learners.find(|host| !self.desired.contains_key(host))?;
        Some(Step::Change(Change::Remove(*unwanted)))
    }

    fn add_learner(&self) -> Option<Step> {
        let ConfState { voters, learners } = self.input.members;
        let is_new = |host: &&HostId| !voters.contains(host) && !learners.contains(host);
        let new = self.desired.keys().find(is_new)?;
        Some(Step::Change(Change::AddLearner(*new)))
    }

    /// Demotes or removes a voter that should have no vote. Silent ones go first, because they only
    /// weaken the majority.
    fn retire_unwanted_voter(&self) -> Option<Step> {
        #[cfg(bug = "removed_host_counted")]
        if log_format::planted::is_on("removed_host_counted") {
            return None;
        }
        let voters = &self.input.members.voters;
        let mut unwanted: Vec<_> = voters
            .iter()
            .copied()
            .filter(|host| !self.may_vote(*host))
            .collect();
        unwanted.sort_by_key(|host| {
            (
                *host == self.input.leader,
                self.input.successors.contains(host),
                *host,
            )
        });
        let first = *unwanted.first()?;
        if first == self.input.leader {
            return self.transfer_leadership();
        }
        if !self.has_majority_without(first) {
            return Some(self.step_to_free_vote_of(first));
        }
        Some(Step::Change(match self.desired.contains_key(&first) {
            true => Change::Demote(first),
            false => Change::Remove(first),
        }))
    }

    /// Whether a majority of these hosts responds. If not, they could commit nothing as the only
    /// voters.
    fn has_responding_majority(&self, voters: &[HostId]) -> bool {
        let PlannerInput {
            leader, successors, ..
        } = self.input;
        let candidates = self.promotable_learners();
        let is_responding = |host: &&HostId| {
            *host == leader || successors.contains(host) || candidates.contains(host)
        };
        voters.len() < 2 * voters.iter().filter(is_responding).count()
    }

    fn has_majority_without(&self, host: HostId) -> bool {
        let voters = self.input.members.voters.iter().copied();
        self.has_responding_majority(&voters.filter(|voter| *voter != host).collect::<Vec<_>>())
    }

    /// The step to take if `host` must lose its vote but the majority needs it: give a vote to
    /// another host, or take one from a silent host.
    fn step_to_free_vote_of(&self, host: HostId) -> Step {
        let PlannerInput {
            members, active, ..
        } = self.input;
        let silent = members
            .voters
            .iter()
            .find(|voter| **voter != host && !active.contains(voter));
        let Some(silent) = silent else {
            return Step::Wait;
        };
        let voters_with = |candidate: HostId| {
            members
                .voters
                .iter()
                .copied()
                .chain([candidate])
                .collect::<Vec<_>>()
        };
        match self.promotable_learners().first() {
            Some(candidate) if self.has_responding_majority(&voters_with(*candidate)) => {
                Step::Change(Change::Promote(*candidate))
            }
            Some(_) | None if self.has_majority_without(*silent) => {
                Step::Change(Change::Demote(*silent))
            }
            Some(_) | None => Step::Wait,
        }
    }

    /// The step to take if the leader must lose its vote: transfer leadership to a remaining voter
    /// that can lead. If there is none, another host must become a voter first.
    fn transfer_leadership(&self) -> Option<Step> {
        let PlannerInput {
            members,
            active,
            successors,
            ..
        } = self.input;
        let stays = |host: &&HostId| self.may_vote(**host) && members.voters.contains(host);
        if let Some(to) = successors.iter().find(stays) {
            return Some(Step::Transfer { to: *to });
        }
        if members
            .voters
            .iter()
            .filter(stays)
            .any(|host| active.contains(host))
        {
            // The silent voter will respond again soon, or become inactive.
            return Some(Step::Wait);
        }
        self.promotable_learners()
            .first()
            .map(|host| Step::Change(Change::Promote(*host)))
    }

    fn demote_surplus(&self) -> Option<Step> {
        let voters = &self.input.members.voters;
        if voters.len() <= self.wanted_voters().max(1) {
            return None;
        }
        let others = voters
            .iter()
            .copied()
            .filter(|host| *host != self.input.leader);
        let least_useful = others.max_by_key(|host| (!self.input.active.contains(host), *host))?;
        Some(Step::Change(Change::Demote(least_useful)))
    }

    /// Gives a learner a vote. An odd number of voters only gains from two more, so the first is
    /// promoted only if a second can follow.
    fn promote(&self) -> Option<Step> {
        let voters = self.input.members.voters.len();
        let candidates = self.promotable_learners();
        let needed = if voters.is_multiple_of(2) { 1 } else { 2 };
        if candidates.len() < needed {
            return None;
        }
        let host = candidates.first()?;
        (voters < self.wanted_voters()).then_some(Step::Change(Change::Promote(*host)))
    }

    /// Learners that may get a vote now.
    fn promotable_learners(&self) -> Vec<HostId> {
        let PlannerInput {
            members,
            caught_up,
            active,
            ..
        } = self.input;
        let ready = |host: &HostId| {
            self.may_vote(*host) && caught_up.contains(host) && active.contains(host)
        };
        members.learners.iter().copied().filter(ready).collect()
    }
}

/// Counts how long each learner has been close to the commit index. Clear it at the start of each
/// leadership.
#[derive(Debug, Default)]
pub struct CatchUp {
    ticks: BTreeMap<HostId, u32>,
}

impl CatchUp {
    /// Counts one tick. `progress` has the last known index of each follower.
    pub fn tick(&mut self, learners: &[HostId], progress: &[(HostId, LogIndex)], commit: LogIndex) {
        let enough = commit.get().saturating_sub(CATCH_UP_ENTRIES);
        let is_close = |host: &HostId| {
            #[cfg(bug = "empty_learner_promoted")]
            if log_format::planted::is_on("empty_learner_promoted") {
                return true;
            }
            progress.iter().any(|(known, matched)| {
                known == host && matched.get() != 0 && enough <= matched.get()
            })
        };
        self.ticks
            .retain(|host, _| learners.contains(host) && is_close(host));
        for host in learners.iter().filter(|host| is_close(host)) {
            let ticks = self.ticks.entry(*host).or_default();
            *ticks = ticks.saturating_add(1);
        }
    }

    /// The learners that have been close to the commit index for long enough.
    pub fn caught_up(&self) -> BTreeSet<HostId> {
        let enough = |(host, ticks): (&HostId, &u32)| (*ticks >= CATCH_UP_TICKS).then_some(*host);
        self.ticks.iter().filter_map(enough).collect()
    }

    pub fn clear(&mut self) {
        self.ticks.clear();
    }
}

#[cfg(test)]
mod tests;
