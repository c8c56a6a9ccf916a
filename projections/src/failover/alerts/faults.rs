//! The problems of hosts that answer, and have stalled or lost an uplink.

use log_format::event::{Alert, HostFault};
use log_format::ids::HostId;

use super::hosts_away::{taken_over_servers, with_outcomes};
use crate::common::AlertKind;
use crate::failover::Failover;
use crate::inventory::{AlertContext, AlertTarget, Findings, with_servers};

pub(crate) fn find(context: AlertContext<'_>, failover: Failover<'_>, findings: &mut Findings) {
    for host in context
        .inventory
        .engine_hosts()
        .filter(|host| context.inventory.faults_of(*host).next().is_some())
    {
        let target = AlertTarget::host(host, &context.host_name(host));
        if !context.is_active(host) || context.inventory.capabilities_of(host).is_err() {
            // The alert about the host or its engine service covers a stall.
            findings.undecided.insert(target.id(AlertKind::HostStalled));
        } else {
            findings
                .found
                .extend(stalled_alert(context, failover, &target, host));
        }
        findings
            .found
            .extend(uplink_alert(context, failover, &target, host));
    }
}

fn stalled_alert(
    context: AlertContext<'_>,
    failover: Failover<'_>,
    target: &AlertTarget,
    host: HostId,
) -> Option<Alert> {
    let since = context.inventory.fault_since(host, &HostFault::Stalled)?;
    let text = format!(
        "{} has stalled; it answers, but cannot write its log or renew its leases",
        target.name()
    );
    let remedy = "look at the disk of its data directory, with `dmesg` there";
    let alert = Alert {
        since,
        ..target.alert(AlertKind::HostStalled, &text, remedy)
    };
    Some(if context.inventory.has_leases(host) {
        with_outcomes(context, failover, alert, host, since)
    } else {
        alert
    })
}

fn uplink_alert(
    context: AlertContext<'_>,
    failover: Failover<'_>,
    target: &AlertTarget,
    host: HostId,
) -> Option<Alert> {
    let lost_networks = context
        .inventory
        .faults_of(host)
        .filter_map(|(fault, since)| {
            if let HostFault::Uplink(name) = fault {
                Some((failover.networks().network(name)?, since))
            } else {
                None
            }
        });
    let lost_networks = Vec::from_iter(lost_networks);
    let (network, since) = *lost_networks.iter().min_by_key(|(_, since)| *since)?;
    let others_suffix = if lost_networks.len() == 1 {
        ""
    } else {
        ", and others"
    };
    let text = format!(
        "{} does not reach the network {}{others_suffix}",
        target.name(),
        network.name
    );
    let remedy = format!(
        "{}; `palisade server move NAME --to HOST` moves a server without loss",
        failover.networks().uplink_advice(host, network)
    );
    let alert = Alert {
        since,
        ..target.alert(AlertKind::UplinkDown, &text, &remedy)
    };
    let host_servers = context.inventory.servers_by_priority(host).into_iter();
    let cut_off = host_servers.filter(|server| {
        server.is_on
            && context
                .inventory
                .lost_uplink(host, &server.profile.nics)
                .is_some()
    });
    let moved_servers = taken_over_servers(context, &alert, host);
    Some(with_servers(alert, cut_off.chain(moved_servers)))
}
