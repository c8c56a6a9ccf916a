//! The problems of servers and pools that the log shows.

use log_format::event::{AddressFilter, Alert, Condition, PoolRef, StoreKind, Trunks};

use super::hosting::{Hosting, hosts_for_servers};
use crate::common::AlertKind;
use crate::inventory::{AlertTarget, Findings, Server, ServerPhase, with_error, with_servers};
use crate::networks::filtered_text;

pub(super) fn find(hosting: Hosting<'_>, findings: &mut Findings) {
    for server in hosting.compute.inventory().servers() {
        let target = AlertTarget::server(server);
        find_failure_alert(hosting, server, &target, findings);
        findings.found.extend(
            [
                filtered_packets_alert(hosting, server, &target),
                stranded_alert(hosting, server, &target),
                trunks_off_alert(server, &target),
            ]
            .into_iter()
            .flatten(),
        );
        if server.profile.address_filter() == AddressFilter::Observe
            && !server.profile.nics.is_empty()
        {
            let name = target.name();
            let text = format!("{name}: spoofed addresses are only observed");
            let remedy = "`palisade server set NAME --address-filter on` drops them";
            findings
                .found
                .push(target.alert(AlertKind::FilterObserved, &text, remedy));
        }
    }
    for host in hosts_for_servers(hosting.views) {
        for pool_space in hosting
            .compute
            .inventory()
            .capacity_of(host)
            .iter()
            .flat_map(|capacity| &capacity.pools)
        {
            let place = PoolRef {
                host,
                pool: pool_space.pool.clone(),
            };
            if hosting.compute.inventory().is_nearly_full(&place) {
                findings.add(
                    pool_nearly_full_alert(hosting, &place),
                    hosting.context().has_pool_fault(&place),
                );
            }
        }
    }
}

fn find_failure_alert(
    hosting: Hosting<'_>,
    server: &Server,
    target: &AlertTarget,
    findings: &mut Findings,
) {
    let state = hosting.compute.inventory().state_of(server);
    let (Condition::Failed(problem), ServerPhase::Failed) = (&server.condition.0, state) else {
        // A new attempt to start the server does not end the alert yet.
        if state == ServerPhase::Starting {
            findings
                .undecided
                .insert(target.id(AlertKind::ServerFailed));
        }
        return;
    };
    if hosting.context().has_open_alert(
        target,
        &[AlertKind::ServerPaused, AlertKind::ServerKeepsEnding],
    ) {
        return;
    }
    let name = target.name();
    let remedy = format!("`palisade server show {name}` has more; its host tries again by itself");
    let alert = target.alert(
        AlertKind::ServerFailed,
        &format!("{name} has failed"),
        &remedy,
    );
    let is_explained = !hosting.context().is_host_working(server.place.host)
        || hosting.context().has_pool_fault(&server.place);
    findings.add(
        Alert {
            since: server.condition.1,
            ..with_error(alert, &problem.detail)
        },
        is_explained,
    );
}

/// The alert about a server whose host was removed, as happens when a new cluster is forced.
fn stranded_alert(hosting: Hosting<'_>, server: &Server, target: &AlertTarget) -> Option<Alert> {
    (server.is_on && hosting.compute.inventory().is_removed(server.place.host)).then(|| {
        let name = target.name();
        let host = hosting.host_name(server.place.host);
        let remedy = match hosting.compute.failover().best_recovery(server) {
            Some(_) => format!("keep {host} switched off, and run `palisade server takeover --all-of {host} --force --i-know-the-source-is-off`"),
            None => format!("it has no recovery point; run `palisade server remove {name}` and `palisade backup restore {name}`, or take it over at a site"),
        };
        target.alert(AlertKind::ServerStranded, &format!("{name} runs nowhere, since its host {host} was removed"), &remedy)
    })
}

fn trunks_off_alert(server: &Server, target: &AlertTarget) -> Option<Alert> {
    (server.is_on && !server.profile.nics.is_empty() && server.profile.trunks() == Trunks::Off).then(|| {
        let name = target.name();
        let text = format!(
            "{name}: its trunks are off, so it registers at no carrier and calls only its own phones"
        );
        let remedy =
            format!("once no other server uses its accounts, run `palisade server set {name} --trunks on`");
        target.alert(AlertKind::TrunksOff, &text, &remedy)
    })
}

fn filtered_packets_alert(
    hosting: Hosting<'_>,
    server: &Server,
    target: &AlertTarget,
) -> Option<Alert> {
    let mut packets = hosting.compute.networks().filtered_packets(server);
    let first = packets.next()?;
    let is_dropped =
        server.profile.address_filter() != AddressFilter::Observe || first.is_always_dropped();
    let name = target.name();
    let verb = if is_dropped { "drops" } else { "would drop" };
    let others_suffix = packets.next().map_or("", |_| ", and others");
    let filter = if first.is_caught_by_host_rules() {
        "host"
    } else {
        "anti-spoofing filter"
    };
    let text = format!(
        "{name}: its {filter} {verb} {}{others_suffix}",
        filtered_text(first)
    );
    Some(target.alert(
        AlertKind::PacketsFiltered,
        &text,
        &format!("`palisade server show {name}` shows how to allow them"),
    ))
}

fn pool_nearly_full_alert(hosting: Hosting<'_>, place: &PoolRef) -> Alert {
    let host = hosting.host_name(place.host);
    let pool = &place.pool;
    let text = format!("{host}: the pool {pool} is nearly full");
    let remedy = if hosting.compute.inventory().is_shared(place) {
        "Ceph has little room; see `ceph df`, and add disks or delete snapshots".to_owned()
    } else if hosting
        .compute
        .inventory()
        .pool(place)
        .is_some_and(|pool| pool.kind == StoreKind::Qcow2)
    {
        "delete snapshots, or move a VM to another pool".to_owned()
    } else {
        format!(
            "delete snapshots, move a server, or run `palisade storage grow {pool} --to SIZE` for a pool in a file"
        )
    };
    let alert =
        AlertTarget::pool(place.host, pool).alert(AlertKind::PoolNearlyFull, &text, &remedy);
    with_servers(
        alert,
        hosting
            .compute
            .inventory()
            .servers()
            .filter(|server| server.place == *place),
    )
}
