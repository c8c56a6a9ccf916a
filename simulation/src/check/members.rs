//! Checks which hosts have a vote.

use std::collections::BTreeSet;

use log_format::event::HostRole;
use log_format::ids::HostId;
use node::Node;

/// The voters that a host knows, and the voters that the cluster should have.
#[derive(Debug)]
pub(crate) struct Quorum {
    voters: Vec<HostId>,
    learners: Vec<HostId>,
    members: BTreeSet<HostId>,
    capable: BTreeSet<HostId>,
}

impl Quorum {
    pub(crate) fn of(node: &Node) -> Self {
        let status = node.consensus();
        let model = node.model();
        let members = model.members();
        let capable = model
            .members()
            .filter(|member| member.role == HostRole::VoterCapable);
        Self {
            voters: status.voters,
            learners: status.learners,
            members: members.map(|member| member.host).collect(),
            capable: capable.map(|member| member.host).collect(),
        }
    }

    /// Whether all members participate, and the largest odd number of capable ones has a vote.
    pub(crate) fn has_expected_voters(&self) -> bool {
        let taking_part: BTreeSet<HostId> =
            self.voters.iter().chain(&self.learners).copied().collect();
        // A simple count that shares no code with the planner.
        let expected_voters = (1..=self.capable.len())
            .rfind(|count| count % 2 == 1)
            .unwrap_or(0);
        taking_part == self.members
            && self.voters.iter().all(|voter| self.capable.contains(voter))
            && self.voters.len() == expected_voters
    }
}
