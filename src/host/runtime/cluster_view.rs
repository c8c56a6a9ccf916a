//! Converts the node's overview of the cluster for the API.

use std::net::SocketAddr;

use api::ports::{ClusterView, HostView, Role};
use log_format::ids::HostId;
use node::{ClusterOverview, HostOverview};
use projections::model::ReadModels;

use super::identity::Addresses;

/// Builds the API's view of the cluster. `trusted` are the key hashes of the CAs that this host
/// trusts.
pub(crate) fn cluster_view(
    overview: &ClusterOverview,
    views: &ReadModels,
    addresses: &Addresses,
    trusted: Vec<[u8; 32]>,
) -> ClusterView {
    let this_host = overview
        .hosts
        .iter()
        .find(|host| host.host == overview.host);
    let provisional =
        this_host.map_or(0, |host_overview| host_overview.status.firewall.provisional);
    ClusterView {
        is_from_log: false,
        cluster: overview.cluster,
        this_host: overview.host,
        leader: overview.leader,
        term: overview.term,
        commit: overview.commit,
        applied: overview.applied,
        staleness: overview.staleness,
        is_removed: overview.is_removed,
        authorities: trusted,
        voters: overview.voters.clone(),
        provisional_blocks: u32::try_from(provisional).unwrap_or(u32::MAX),
        hosts: overview
            .hosts
            .iter()
            .map(|host| host_view(host, views, addresses))
            .collect(),
    }
}

/// A host's name and address from the log, or else from the start-up configuration.
fn name_and_address(
    host: HostId,
    views: &ReadModels,
    addresses: &Addresses,
) -> (String, Option<SocketAddr>) {
    let row = views.hosts.get(host);
    let name = row
        .map(|row| row.name.visible())
        .or_else(|| addresses.names.get(&host).cloned());
    (
        name.unwrap_or_else(|| host.to_string()),
        addresses.of(host, row.and_then(|row| row.peer)),
    )
}

fn host_view(overview: &HostOverview, views: &ReadModels, addresses: &Addresses) -> HostView {
    let (name, address) = name_and_address(overview.host, views, addresses);
    let row = views.hosts.get(overview.host);
    let has_reported = !overview.status.version.is_empty();
    HostView {
        id: overview.host,
        name,
        address,
        role: overview.role.map_or(Role::Unknown, api_role),
        presence: overview.presence,
        last_heard: overview.last_heard,
        unknown_since: overview.unknown_since,
        applied: has_reported.then_some(overview.applied),
        commit: has_reported.then_some(overview.commit),
        status: has_reported.then(|| overview.status.clone()),
        clock_offset_ms: has_reported.then_some(overview.clock_offset_ms),
        tests: row.map(|row| row.tests.clone()).unwrap_or_default(),
        exclusion: row.and_then(|row| row.exclusion.clone()),
    }
}

fn api_role(role: consensus::core::Role) -> Role {
    match role {
        consensus::core::Role::Leader => Role::Leader,
        consensus::core::Role::Follower => Role::Follower,
        consensus::core::Role::Candidate => Role::Candidate,
        consensus::core::Role::PreCandidate => Role::PreCandidate,
        consensus::core::Role::Learner => Role::Learner,
    }
}
