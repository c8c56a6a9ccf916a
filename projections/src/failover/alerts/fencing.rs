//! Alerts about networks on which the fence `gateway` could keep servers online, but does not work.

use log_format::event::{Alert, ServerNetwork};
use log_format::ids::HostId;

use crate::common::AlertKind;
use crate::failover::Failover;
use crate::failover::gateway::FenceGap;
use crate::inventory::{AlertContext, AlertTarget, Findings, Server};

pub(crate) fn find(context: AlertContext<'_>, failover: Failover<'_>, findings: &mut Findings) {
    let misses_a_peer = |network: &ServerNetwork| {
        let mut paths = context
            .inventory
            .engine_hosts()
            .filter_map(|host| failover.networks().path_of(host, &network.name));
        paths.any(|path| path.peers.iter().any(|(_, is_heard)| !is_heard))
    };
    if failover.networks().all().any(misses_a_peer) {
        let present_hosts = context
            .inventory
            .engine_hosts()
            .filter(|host| !context.inventory.is_away(*host));
        findings.found.extend(
            present_hosts.filter_map(|host| unheard_broadcasts_alert(context, failover, host)),
        );
    }
}

/// The alert names no server, since all of them still work and no customer can fix the problem.
fn unheard_broadcasts_alert(
    context: AlertContext<'_>,
    failover: Failover<'_>,
    host: HostId,
) -> Option<Alert> {
    let failed_test = |server: &Server| {
        let FenceGap::Unheard(standby) = failover.fence_gap(server)? else {
            return None;
        };
        let network = failover
            .networks()
            .network(&server.profile.addresses().next()?.network)?;
        (server.is_on && !context.inventory.is_away(standby)).then_some((standby, network))
    };
    let (standby, network) = context
        .inventory
        .servers_by_priority(host)
        .into_iter()
        .find_map(failed_test)?;
    let name = context.host_name(host);
    let ServerNetwork {
        name: network,
        bridge,
        ..
    } = network;
    let text = format!(
        "{name} and {} do not receive each other's broadcasts on the network {network}; its gateway does not fence the \
         servers that they share, so these leave the network when {name} loses the majority and its standbys",
        context.host_name(standby)
    );
    let remedy = format!(
        "let the switch pass broadcasts between their bridges {bridge}, without port isolation; \
         `palisade network set {network} --fence majority` accepts it"
    );
    Some(AlertTarget::host(host, &name).alert(AlertKind::FenceUnheard, &text, &remedy))
}
