//! Reinstalled hosts that lack their pools.

use log_format::event::{Alert, Pool, PoolRef};
use log_format::ids::HostId;

use crate::common::AlertKind;
use crate::failover::Failover;
use crate::inventory::{AlertContext, AlertTarget, Findings, with_servers};

pub(crate) fn find(context: AlertContext<'_>, failover: Failover<'_>, findings: &mut Findings) {
    for row in context.hosts.rows() {
        let awaited = failover.inventory().pools_to_adopt(row.host).iter();
        findings.found.extend(
            awaited.filter_map(|pool| awaited_pool_alert(context, failover, row.host, pool)),
        );
    }
}

fn awaited_pool_alert(
    context: AlertContext<'_>,
    failover: Failover<'_>,
    host: HostId,
    Pool { name, location, .. }: &Pool,
) -> Option<Alert> {
    let place = PoolRef {
        host,
        pool: name.clone(),
    };
    let servers = || {
        context
            .inventory
            .servers()
            .filter(|server| server.place == place)
    };
    (servers().next().is_some()
        || failover
            .copies()
            .points_in_pools()
            .any(|point| point.place == place))
    .then_some(())?;
    let text = format!(
        "{} was reinstalled, and lacks its pool {name}",
        context.host_name(host)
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
