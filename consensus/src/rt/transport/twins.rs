//! Recognises a second machine with a member's identity, such as a cloned disk or a restored
//! snapshot. Its certificate and incarnation are right, since they were copied too.

use std::sync::atomic::Ordering;
use std::time::Duration;

use log_format::ids::HostId;

use super::link::Link;
use super::{Instance, Shared, TwinSign};

/// How long a connection is watched. A live peer sends a frame every second, so at least one
/// arrives in this time.
const WATCH_TIME: Duration = Duration::from_millis(1_500);
/// How many times within [`WATCH_TIME`] to check whether the connection has ended.
const POLLS: u32 = 30;
/// The maximum number of connections that are watched one after the other, since the original may
/// change its path meanwhile.
const MAX_WATCHED: usize = 3;

/// Returns evidence that the process that greets as `host` is a copy, if there is any. None of that
/// process's messages is read before this returns.
pub(super) async fn find_twin_evidence(
    shared: &Shared,
    host: HostId,
    presented: Instance,
) -> Option<TwinSign> {
    let known = shared.peers.borrow().get(&host).map(|peer| peer.address);
    if let (Some(known), Some(moved_to)) = (known, presented.moved_to)
        && known != moved_to
        && !shared.services.paths.is_configured_address(host, moved_to)
    {
        return Some(TwinSign::KnownAt(known));
    }
    for _ in 0..MAX_WATCHED {
        let link = shared.lock_links().get(&host).cloned()?;
        // After a restart, the last frames of the old process may still arrive. Only a twin keeps
        // sending, so the check runs twice.
        if link.remote.run != presented.run && is_sending(&link).await && is_sending(&link).await {
            return Some(TwinSign::ConnectedFrom(link.remote.address));
        }
        if !link.is_closed() {
            break;
        }
    }
    None
}

async fn is_sending(link: &Link) -> bool {
    let before = link.heard.load(Ordering::Relaxed);
    for _ in 0..POLLS {
        tokio::time::sleep(WATCH_TIME / POLLS).await;
        if link.is_closed() {
            return false;
        }
    }
    before < link.heard.load(Ordering::Relaxed)
}
