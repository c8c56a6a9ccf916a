//! The problems of hosts that answer, and have stalled or lost an uplink.

use log_format::event::{Alert, HostFault};
use log_format::ids::HostId;

use super::failover::{taken_over, with_outcomes};
use super::{AlertKind, AlertTarget, Findings, with_servers};
use crate::read::Hosting;

pub(super) fn find(shown: Hosting<'_>, findings: &mut Findings) {
    for host in shown
        .compute
        .engine_hosts()
        .filter(|host| shown.compute.faults_of(*host).next().is_some())
    {
        let about = AlertTarget::host(host, &shown.host_name(host));
        if !shown.is_active(host) || shown.compute.capabilities_of(host).is_err() {
            // The alert about the host or its engine service covers a stall.
            findings.undecided.insert(about.id(AlertKind::HostStalled));
        } else {
            findings.found.extend(stalled(shown, &about, host));
        }
        findings.found.extend(uplinks(shown, &about, host));
    }
}

fn stalled(shown: Hosting<'_>, about: &AlertTarget, host: HostId) -> Option<Alert> {
    let since = shown.compute.fault_since(host, &HostFault::Stalled)?;
    let text = format!(
        "{} has stalled; it answers, but cannot write its log or renew its leases",
        about.name()
    );
    let remedy = "look at the disk of its data directory, with `dmesg` there";
    let alert = Alert {
        since,
        ..about.alert(AlertKind::HostStalled, &text, remedy)
    };
    Some(if shown.compute.has_leases(host) {
        with_outcomes(shown, alert, host, since)
    } else {
        alert
    })
}

fn uplinks(shown: Hosting<'_>, about: &AlertTarget, host: HostId) -> Option<Alert> {
    let lost = shown.compute.faults_of(host).filter_map(|(fault, since)| {
        if let HostFault::Uplink(name) = fault {
            Some((shown.compute.network(name)?, since))
        } else {
            None
        }
    });
    let lost = Vec::from_iter(lost);
    let (network, since) = *lost.iter().min_by_key(|(_, since)| *since)?;
    let more = if lost.len() == 1 { "" } else { ", and others" };
    let text = format!(
        "{} does not reach the network {}{more}",
        about.name(),
        network.name
    );
    let remedy = format!(
        "{}; `palisade server move NAME --to HOST` moves a server without loss",
        shown.compute.uplink_advice(host, network)
    );
    let alert = Alert {
        since,
        ..about.alert(AlertKind::UplinkDown, &text, &remedy)
    };
    let here = shown.compute.servers_by_priority(host).into_iter();
    let cut_off = here.filter(|server| {
        server.is_on
            && shown
                .compute
                .lost_uplink(host, &server.profile.nics)
                .is_some()
    });
    let left = taken_over(shown, &alert, host);
    Some(with_servers(alert, cut_off.chain(left)))
}
