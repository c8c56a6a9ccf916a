//! Chooses a pool for a server, on a host that has the server's networks.

use std::cmp::Reverse;

use log_format::event::{Nic, PoolRef, ServerNetwork};
use log_format::ids::HostId;

use super::{Networks, Rules};
use crate::common::{RefusalText, Refused};
use crate::inventory::Requirements;

impl Networks<'_> {
    /// The pool in which a host that answers could run a server now.
    pub(crate) fn usable_pool(self, host: HostId, needs: Requirements<'_>) -> Option<PoolRef> {
        let can_run = needs.suits_processor(self.inventory().capabilities_of(host).ok()?);
        let addresses = needs.nics.iter().flat_map(|nic| &nic.addresses);
        let mut networks = addresses.filter_map(|address| self.network(&address.network));
        let has_bridges = networks.all(|network| self.bridge_trouble(network, host).is_none());
        let place = PoolRef {
            host,
            pool: self.inventory().pool_for(host, needs).ok()?.name.clone(),
        };
        let fits = needs.must_fit.is_none_or(|spec| {
            self.inventory().has_room(&place, spec) && !self.inventory().is_draining(host)
        });
        let can_serve =
            !self.inventory().is_away(host) && self.why_cannot_serve(&place, needs.nics).is_none();
        let is_exposed = needs.must_fit.is_some() && self.exposed_peer(host, needs.nics).is_some();
        (can_run && has_bridges && fits && can_serve && !is_exposed).then_some(place)
    }

    /// Whether one of these NICs' networks is local to each host, and has servers only on other
    /// hosts.
    pub(crate) fn would_be_isolated_on(self, nics: &[Nic], host: HostId) -> bool {
        let networks = nics
            .iter()
            .flat_map(|nic| &nic.addresses)
            .filter_map(|nic| self.network(&nic.network));
        networks
            .filter(|network| self.is_host_local(network))
            .any(|network| {
                self.servers_on(network)
                    .map(|server| server.place.host == host)
                    .max()
                    == Some(false)
            })
    }
}

impl Rules<'_> {
    /// Chooses the pool for a server on this host, or says why the host cannot take it.
    pub(crate) fn place_on(
        self,
        host: HostId,
        needs: Requirements<'_>,
    ) -> Result<PoolRef, Refused> {
        let capabilities = self.base.capabilities_of_active_host(host)?;
        if needs.must_fit.is_some() && self.inventory().is_draining(host) {
            let name = self.base.host_name(host);
            let detail = format!(
                "host {name} is drained and takes no server; run `palisade host undrain {name}`"
            );
            return Err(Refused::conflict("host_draining", detail));
        }
        if needs.lacks_virtualization(capabilities) {
            let name = self.base.host_name(host);
            let reason = &capabilities.virtualization;
            return Err(Refused::conflict(
                "no_virtualization",
                RefusalText::advised(
                    format!(
                        "Hardware-assisted virtualization is not active on host {name}: {reason}. \
                         The KVM engine is disabled for VPSs on this host."
                    ),
                    "--allow-emulation runs one without it, many times slower",
                ),
            ));
        }
        self.base.require_cpu_model(host, needs.cpu_model)?;
        let pool = self
            .inventory()
            .pool_for(host, needs)
            .map_err(|missing| self.base.host_not_ready_error(host, &missing))?;
        let addresses = needs.nics.iter().flat_map(|nic| &nic.addresses);
        let mut networks =
            addresses.filter_map(|address| self.networks().network(&address.network));
        networks.try_for_each(|network| self.require_bridge(network, host))?;
        // For a takeover, calls in clear text are better than none.
        if needs.must_fit.is_some() {
            self.require_encrypted_tunnels(host, needs.nics)?;
        }
        let place = PoolRef {
            host,
            pool: pool.name.clone(),
        };
        if let Some(obstacle) = self.networks().why_cannot_serve(&place, needs.nics) {
            return Err(Refused::conflict(
                "host_not_ready",
                obstacle
                    .map_text(|obstacle| format!("host {} {obstacle}", self.base.host_name(host))),
            ));
        }
        needs
            .must_fit
            .map_or(Ok(()), |spec| self.base.require_capacity(&place, spec))
            .map(|()| place)
    }

    pub(super) fn require_bridge(
        self,
        network: &ServerNetwork,
        host: HostId,
    ) -> Result<(), Refused> {
        self.networks()
            .bridge_trouble(network, host)
            .map_or(Ok(()), |trouble| {
                let detail = trouble
                    .map_text(|trouble| format!("host {} {trouble}", self.base.host_name(host)));
                Err(Refused::conflict("bridge_missing", detail))
            })
    }

    /// Chooses a pool on `host` while that has memory and space to spare, or else on the best host.
    pub(crate) fn place_near(
        self,
        host: HostId,
        needs: Requirements<'_>,
    ) -> Result<PoolRef, Refused> {
        let memory = needs
            .must_fit
            .map_or(0, |spec| i128::from(spec.memory_bytes));
        let has_spare = |place: &PoolRef| {
            !self.inventory().is_nearly_full(place)
                && !self.networks().would_be_isolated_on(needs.nics, host)
                && self
                    .inventory()
                    .unbooked_memory(host)
                    .is_none_or(|unbooked| memory <= unbooked)
        };
        match self.place_on(host, needs) {
            Ok(place) if has_spare(&place) => Ok(place),
            near_result => self.place_anywhere(needs, |_| true).map_or(near_result, Ok),
        }
    }

    /// Chooses among the suitable hosts: first by free space in the pool, then by unbooked memory,
    /// then by the fewest servers.
    pub(crate) fn place_anywhere(
        self,
        needs: Requirements<'_>,
        suits: impl Fn(HostId) -> bool,
    ) -> Option<PoolRef> {
        let hosts = self.inventory().engine_hosts().filter(|host| suits(*host));
        let places = hosts.filter_map(|host| self.place_on(host, needs).ok());
        places.min_by_key(|place| {
            let servers = self
                .inventory()
                .servers()
                .filter(|server| server.place.host == place.host)
                .count();
            (
                self.networks().would_be_isolated_on(needs.nics, place.host),
                self.inventory().is_nearly_full(place),
                Reverse(self.inventory().unbooked_memory(place.host)),
                servers,
            )
        })
    }
}
