//! Keeps the private link of each virtual machine that is asked for SIP.

use std::collections::BTreeMap;
use std::os::fd::OwnedFd;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use engine_protocol::NicConfig;
use log_format::ids::VpsId;

use crate::engine::InstanceDir;
use crate::network::ports;
use crate::network::sip::private_link;
use crate::records::held;
use crate::service::guest;
use crate::service::runs::LiveRun;

/// How long after a failure no link is made for the same card.
const RETRY_DELAY: Duration = Duration::from_secs(60);

/// It has at most one link for each running machine.
#[derive(Default)]
pub(in crate::service) struct PrivateLinks(Mutex<BTreeMap<VpsId, Link>>);

struct Link {
    /// The PID of QEMU, and the card that the link leads to.
    key: (u32, NicConfig),
    began: Instant,
    /// `None` while the link is being made, and after a failure.
    network: Option<Arc<OwnedFd>>,
}

pub(super) enum Found {
    /// The network namespace from which the machine is asked.
    Ready(Arc<OwnedFd>),
    /// The caller must call [`PrivateLinks::make`].
    Missing,
    Unavailable,
}

impl PrivateLinks {
    pub(super) fn find(&self, vps: VpsId, key: &(u32, NicConfig)) -> Found {
        let mut links = held(&self.0);
        match links.get(&vps).filter(|link| link.key == *key) {
            Some(Link { network: Some(network), .. }) => Found::Ready(Arc::clone(network)),
            Some(link) if link.began.elapsed() < RETRY_DELAY => Found::Unavailable,
            Some(_) | None => {
                links.insert(vps, Link { key: key.clone(), began: Instant::now(), network: None });
                Found::Missing
            }
        }
    }

    pub(super) fn make(&self, place: &InstanceDir, key: &(u32, NicConfig)) -> Option<Arc<OwnedFd>> {
        // A machine gets a new MAC address only at its next start.
        let mac = guest(place)?.state().mac.unwrap_or(key.1.mac);
        let made = private_link::make(&ports::tap_name(&place.name, 0), &key.1, mac);
        let warn = |problem: &_| tracing::warn!(vps = %place.vps, "cannot ask a machine for SIP: {problem}");
        let network = Arc::new(made.inspect_err(warn).ok()?);
        held(&self.0).get_mut(&place.vps).filter(|link| link.key == *key)?.network =
            Some(Arc::clone(&network));
        Some(network)
    }

    /// Removes the links of machines that have ended.
    pub(in crate::service) fn keep_only(&self, runs: &BTreeMap<VpsId, LiveRun>) {
        held(&self.0).retain(|vps, link| runs.get(vps).is_some_and(|run| run.id == link.key.0));
    }
}
