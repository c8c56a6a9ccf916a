//! Alerts about networks on which the fence `gateway` could keep servers online, but does not work.

use log_format::event::{Alert, ServerNetwork};
use log_format::ids::HostId;

use super::{AlertKind, AlertTarget, Findings};
use crate::decide::{FenceGap, Server};
use crate::read::Hosting;

pub(super) fn find(hosting: Hosting<'_>, findings: &mut Findings) {
    let compute = hosting.compute;
    let misses_a_peer = |network: &ServerNetwork| {
        let mut paths = compute
            .engine_hosts()
            .filter_map(|host| compute.path_of(host, &network.name));
        paths.any(|path| path.peers.iter().any(|(_, is_heard)| !is_heard))
    };
    if compute.networks().any(misses_a_peer) {
        let present_hosts = compute
            .engine_hosts()
            .filter(|host| !compute.is_away(*host));
        findings
            .found
            .extend(present_hosts.filter_map(|host| unheard_broadcasts_alert(hosting, host)));
    }
}

/// The alert names no server, since all of them still work and no customer can fix the problem.
fn unheard_broadcasts_alert(hosting: Hosting<'_>, host: HostId) -> Option<Alert> {
    let compute = hosting.compute;
    let failed_test = |server: &Server| {
        let FenceGap::Unheard(standby) = compute.fence_gap(server)? else {
            return None;
        };
        let network = compute.network(&server.profile.addresses().next()?.network)?;
        (server.is_on && !compute.is_away(standby)).then_some((standby, network))
    };
    let (standby, network) = compute
        .servers_by_priority(host)
        .into_iter()
        .find_map(failed_test)?;
    let name = hosting.host_name(host);
    let ServerNetwork {
        name: network,
        bridge,
        ..
    } = network;
    let text = format!(
        "{name} and {} do not receive each other's broadcasts on the network {network}; its gateway does not fence the \
         servers that they share, so these leave the network when {name} loses the majority and its standbys",
        hosting.host_name(standby)
    );
    let remedy = format!(
        "let the switch pass broadcasts between their bridges {bridge}, without port isolation; \
         `palisade network set {network} --fence majority` accepts it"
    );
    Some(AlertTarget::host(host, &name).alert(AlertKind::FenceUnheard, &text, &remedy))
}
