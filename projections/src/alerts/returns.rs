//! Reinstalled hosts that lack their pools, and the notice about the data of deleted servers.

use std::time::Duration;

use log_format::event::{Alert, Pool, PoolRef};
use log_format::ids::HostId;

use super::{About, AlertKind, Findings, with_servers};
use crate::read::Hosting;

/// How long the notice of an upgraded cluster lasts, unless a person dismisses it.
const UPGRADE_NOTICE_LASTS: Duration = Duration::from_secs(30 * 86_400);

pub(super) fn find(shown: Hosting<'_>, findings: &mut Findings) {
    for row in shown.views.hosts.rows() {
        let awaited = shown.compute.awaited_pools(row.host).iter();
        findings.found.extend(awaited.filter_map(|pool| awaited_pool(shown, row.host, pool)));
    }
    findings.found.extend(upgraded(shown));
}

fn awaited_pool(shown: Hosting<'_>, host: HostId, Pool { name, location, .. }: &Pool) -> Option<Alert> {
    let (compute, place) = (shown.compute, PoolRef { host, pool: name.clone() });
    let servers = || compute.servers().filter(|vps| vps.place == place);
    (servers().next().is_some() || compute.points_in_pools().any(|point| point.place == place))
        .then_some(())?;
    let text = format!("{} was reinstalled, and lacks its pool {name}", shown.host_name(host));
    let remedy = format!(
        "run `palisade setup` there, or `palisade storage adopt --path {location}`; if the disks are lost, \
         `palisade storage init --name {name}` gives their data up"
    );
    Some(with_servers(About::pool(host, name).alert(AlertKind::PoolAwaited, &text, &remedy), servers()))
}

fn upgraded(shown: Hosting<'_>) -> Option<Alert> {
    shown.compute.keeps_deleted_since().filter(|since| shown.now.since(*since) < UPGRADE_NOTICE_LASTS)?;
    shown.compute.servers().next()?;
    let (about, kind) = (About::cluster(), AlertKind::DeletedKept);
    let text = "the data of a removed server or customer now stays for seven days, so that the removal can be undone";
    let remedy =
        format!("`--purge` erases it at once; `palisade alerts dismiss {}` ends this notice", about.id(kind));
    Some(about.alert(kind, text, &remedy))
}
