//! Finds the phones and the SIP ports that the inbound filters of this host's servers admit.

use std::net::IpAddr;

use engine_protocol::{Inbound, Reach};
use log_format::time::Timestamp;
use projections::protection::inbound::{SeenPhones, inbound};

use super::host::EngineHost;

impl EngineHost {
    /// What the filters of these servers admit now.
    pub(super) fn admitted_inbound(&self, servers: &[Reach]) -> Inbound {
        let now = self.host.clocks.now().wall;
        let views = self.host.views();
        let servers = Vec::from_iter(
            servers
                .iter()
                .filter_map(|reach| views.compute.inventory().server(reach.server)),
        );
        let sip_ports = [
            views.settings.current().sip_ports.as_slice(),
            &self.own_sip_ports,
        ]
        .concat();
        inbound(
            &servers,
            sip_ports,
            views.known_sources.pairs(now),
            |addresses| self.seen_phones(addresses, now),
        )
    }

    fn seen_phones(&self, server_addresses: &[IpAddr], now: Timestamp) -> SeenPhones {
        let Some(sensors) = self.sensors.get() else {
            return SeenPhones::default();
        };
        let registered = sensors
            .phones(server_addresses, now)
            .into_iter()
            .filter(|phone| now < phone.until);
        SeenPhones {
            addresses: registered.map(|phone| phone.address.ip()).collect(),
            is_complete: sensors.summary(server_addresses, now).phones.is_some(),
        }
    }
}
