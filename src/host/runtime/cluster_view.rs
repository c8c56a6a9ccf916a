//! Converts the node's picture of the cluster for the API.

use std::net::SocketAddr;

use api::ports::{ClusterView, HostView, Role};
use log_format::ids::HostId;
use node::{ClusterPicture, HostPicture};
use projections::read::ReadModels;

use super::identity::Addresses;

/// The cluster's state; `trusted` are the key hashes of this host's trusted authorities.
pub(crate) fn cluster_view(
    picture: &ClusterPicture,
    views: &ReadModels,
    addresses: &Addresses,
    trusted: Vec<[u8; 32]>,
) -> ClusterView {
    let own = picture.hosts.iter().find(|host| host.host == picture.host);
    let provisional = own.map_or(0, |own| own.status.firewall.provisional);
    ClusterView {
        is_from_log: false,
        cluster: picture.cluster,
        this: picture.host,
        leader: picture.leader,
        term: picture.term,
        commit: picture.commit,
        applied: picture.applied,
        staleness: picture.staleness,
        is_removed: picture.is_removed,
        authorities: trusted,
        voters: picture.voters.clone(),
        provisional_blocks: u32::try_from(provisional).unwrap_or(u32::MAX),
        hosts: picture.hosts.iter().map(|host| host_view(host, views, addresses)).collect(),
    }
}

/// A host's name and address from the log, or else from the start-up configuration.
fn name_and_address(host: HostId, views: &ReadModels, addresses: &Addresses) -> (String, Option<SocketAddr>) {
    let row = views.hosts.get(host);
    let name = row.map(|row| row.name.visible()).or_else(|| addresses.names.get(&host).cloned());
    (name.unwrap_or_else(|| host.to_string()), addresses.of(host, row.and_then(|row| row.peer)))
}

fn host_view(picture: &HostPicture, views: &ReadModels, addresses: &Addresses) -> HostView {
    let (name, address) = name_and_address(picture.host, views, addresses);
    let row = views.hosts.get(picture.host);
    let has_reported = !picture.status.version.is_empty();
    HostView {
        id: picture.host,
        name,
        address,
        role: picture.role.map_or(Role::Unknown, role),
        presence: picture.presence,
        last_heard: picture.last_heard,
        unknown_since: picture.unknown_since,
        applied: has_reported.then_some(picture.applied),
        commit: has_reported.then_some(picture.commit),
        status: has_reported.then(|| picture.status.clone()),
        clock_offset_ms: has_reported.then_some(picture.clock_offset_ms),
        tests: row.map(|row| row.tests.clone()).unwrap_or_default(),
        exclusion: row.and_then(|row| row.exclusion.clone()),
    }
}

fn role(role: consensus::core::Role) -> Role {
    match role {
        consensus::core::Role::Leader => Role::Leader,
        consensus::core::Role::Follower => Role::Follower,
        consensus::core::Role::Candidate => Role::Candidate,
        consensus::core::Role::PreCandidate => Role::PreCandidate,
        consensus::core::Role::Learner => Role::Learner,
    }
}
