//! Decides which hosts keep copies of a server's files, and how often they poll for them.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

use log_format::ids::HostId;
use projections::inventory::Server;
use projections::model::Compute;

/// The time between two requests about a server that is replicated to this host.
const REQUEST_INTERVAL: Duration = Duration::from_millis(3_900);
/// The time between two requests about a server that is moving to this host.
const REQUEST_INTERVAL_DURING_MOVE: Duration = Duration::from_secs(1);
/// How many of the hosts that share a server's pool keep copies of its files.
const SHARING_COPY_HOLDERS: usize = 2;

/// The other host that runs a server or ran it last, unless that host is away.
pub(super) fn host_to_copy_from(
    compute: &Compute,
    local_host: HostId,
    server: &Server,
) -> Option<HostId> {
    let place = if server.place.host == local_host {
        server.former_place.as_ref()?
    } else {
        &server.place
    };
    Some(place.host).filter(|host| *host != local_host && !compute.inventory().is_away(*host))
}

/// How often this host polls for another host's server; `None` if that server cannot come here.
pub(super) fn poll_interval(
    compute: &Compute,
    local_host: HostId,
    server: &Server,
) -> Option<Duration> {
    let mut moves = compute
        .inventory()
        .open_tasks()
        .filter(|task| task.server() == Some(server.id) && task.changes_host());
    if server.place.host == local_host {
        None
    } else if moves.any(|task| task.work.target().is_some_and(|to| to.host == local_host)) {
        Some(REQUEST_INTERVAL_DURING_MOVE)
    } else {
        compute
            .inventory()
            .recoveries(server)
            .any(|recovery| recovery.host == local_host)
            .then_some(REQUEST_INTERVAL)
    }
}

/// Whether a host keeps copies of the files of another host's server.
pub(super) fn is_copy_holder(compute: &Compute, host: HostId, server: &Server) -> bool {
    // Rank the hosts differently for each server, to spread the copies over all hosts.
    let rank = |host: HostId| {
        let mut hasher = DefaultHasher::new();
        (server.id, host).hash(&mut hasher);
        hasher.finish()
    };
    let sharing = || {
        compute
            .inventory()
            .sharing_hosts(server)
            .map(|recovery| recovery.host)
    };
    match poll_interval(compute, host, server) {
        Some(REQUEST_INTERVAL) if sharing().any(|host_id| host_id == host) => {
            sharing().filter(|other| rank(*other) < rank(host)).count() < SHARING_COPY_HOLDERS
        }
        other => other.is_some(),
    }
}
