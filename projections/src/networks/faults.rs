//! Why a server cannot serve on a host, given that host's faults and its routes.

use log_format::event::{HostFault, Nic, PoolRef, ServerNetwork};
use log_format::time::Timestamp;

use super::Networks;
use crate::common::RefusalText;
use crate::inventory::{OutageReason, Server};

impl Networks<'_> {
    /// Why a server in this pool and with these NICs would not serve. The text continues a sentence
    /// that begins with the host's name.
    pub(crate) fn why_cannot_serve(self, place: &PoolRef, nics: &[Nic]) -> Option<RefusalText> {
        if self
            .inventory()
            .fault_since(place.host, &HostFault::Stalled)
            .is_some()
        {
            return Some("has stalled; look at the disk of its data directory".into());
        }
        if self.inventory().pool_broken_since(place).is_some() {
            return Some(RefusalText::advised(
                format!("cannot write to its pool {}", place.pool),
                "see `palisade alerts`",
            ));
        }
        if let Some(network) = self.missing_route(place.host, nics) {
            return Some(self.why_cannot_route(network).into());
        }
        let (network, _) =
            self.inventory()
                .lost_uplink(place.host, nics)
                .filter(|(_, since)| {
                    self.inventory().has_uplink_anywhere(nics)
                        || self.inventory().had_uplink_after(nics, *since)
                })?;
        let advice = self
            .network(network)
            .map(|network| self.uplink_advice(place.host, network));
        Some(
            format!(
                "does not reach the network {network}; {}",
                advice.unwrap_or_default()
            )
            .into(),
        )
    }

    /// Why a host cannot route a network. The text continues a sentence that begins with the host's
    /// name.
    pub fn why_cannot_route(self, network: &ServerNetwork) -> String {
        match self.routing_of(network).on_move {
            Some(hook) => format!(
                "lacks the hook {hook} of the network {}; as root, install it in /var/lib/palisade-engines/hooks there",
                network.name
            ),
            None => format!(
                "has no BGP session for the network {}; see `birdc show protocols` there",
                network.name
            ),
        }
    }

    /// The gravest reason for which a server cannot serve on its host, and since when. A fault of
    /// Ceph does not count, since it would follow the server to any host.
    pub fn outage_of(self, server: &Server) -> Option<(OutageReason, Timestamp)> {
        let host = server.place.host;
        // A server that phones can reach is in service, even if Palisade is down on its host.
        let is_served = self.is_answering(server.id);
        #[cfg(bug = "answering_server_fails_over")]
        let is_served = is_served && !log_format::planted::is_on("answering_server_fails_over");
        if !is_served && let Some(since) = self.inventory().down_since(host) {
            return Some((OutageReason::Host, since));
        }
        if let Some(since) = self.inventory().pool_broken_since(&server.place)
            && !self.inventory().is_shared(&server.place)
        {
            return Some((OutageReason::Pool, since));
        }
        let (_, since) = self.inventory().lost_uplink(host, &server.profile.nics)?;
        Some((OutageReason::Uplink, since))
    }
}
