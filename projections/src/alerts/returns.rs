//! Reinstalled hosts that lack their pools.

use log_format::event::{Alert, Pool, PoolRef};
use log_format::ids::HostId;

use super::{AlertKind, AlertTarget, Findings, with_servers};
use crate::read::Hosting;

pub(super) fn find(hosting: Hosting<'_>, findings: &mut Findings) {
    for row in hosting.views.hosts.rows() {
        let awaited = hosting.compute.awaited_pools(row.host).iter();
        findings
            .found
            .extend(awaited.filter_map(|pool| awaited_pool_alert(hosting, row.host, pool)));
    }
}

fn awaited_pool_alert(
    hosting: Hosting<'_>,
    host: HostId,
    Pool { name, location, .. }: &Pool,
) -> Option<Alert> {
    let compute = hosting.compute;
    let place = PoolRef {
        host,
        pool: name.clone(),
    };
    let servers = || compute.servers().filter(|server| server.place == place);
    (servers().next().is_some() || compute.points_in_pools().any(|point| point.place == place))
        .then_some(())?;
    let text = format!(
        "{} was reinstalled, and lacks its pool {name}",
        hosting.host_name(host)
    );
    let remedy = format!(
        "run `palisade setup` there, or `palisade storage adopt --path {location}`; if the disks are lost, \
         `palisade storage init --name {name}` abandons their data"
    );
    Some(with_servers(
        AlertTarget::pool(host, name).alert(AlertKind::PoolAwaited, &text, &remedy),
        servers(),
    ))
}
