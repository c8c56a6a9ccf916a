//! Finds this host's additional addresses for the transport, and saves those of the other hosts. A
//! host needs them if it starts while the network of the configured addresses is down.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use actuators::firewall::{Device, devices, tunnelled_bridges};
use anyhow::Context;
use config::{ClusterConfig, FurtherAddresses};
use consensus::rt::transport::{AlternateAddresses, is_routable};
use log_format::ids::HostId;

use crate::runtime::handle::HostHandle;
use crate::runtime::storage::data_dir::DataDirectory;

/// How often the machine's addresses are listed.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_secs(5);
/// The file in the data directory that has one line per host, with its id and its additional
/// addresses.
const FILE: &str = "further-addresses";

pub(crate) struct PathTracker {
    host: Arc<HostHandle>,
    allowed: FurtherAddresses,
    listen: SocketAddr,
    saved: AlternateAddresses,
    /// When to list the addresses again, by the monotonic clock.
    next_listing_at: Duration,
}

impl PathTracker {
    /// Gives the transport what it needs for its first connections.
    pub(crate) fn start(cluster: &ClusterConfig, host: Arc<HostHandle>) -> Self {
        // The peers announce their addresses again, so an unreadable file is no reason to stop.
        let saved = from_text(
            &DataDirectory::open(&host.data)
                .read_text(FILE)
                .unwrap_or_default(),
        );
        for (peer, addresses) in saved.iter() {
            host.paths
                .store_announced_addresses(*peer, addresses.clone());
        }
        host.paths
            .set_configured_addresses(host.addresses.configured.clone());
        let allowed = cluster.further_addresses;
        let listen = cluster.listen;
        let tracker = Self {
            host,
            allowed,
            listen,
            saved,
            next_listing_at: Duration::ZERO,
        };
        tracker
            .host
            .paths
            .set_own_fallback_addresses(tracker.further_addresses().unwrap_or_default());
        tracker
    }

    pub(crate) fn poll(&mut self) -> anyhow::Result<()> {
        let now = self.host.clocks.now().monotonic;
        if self.next_listing_at <= now {
            self.host.paths.set_own_fallback_addresses(
                self.further_addresses()
                    .context("list this machine's addresses")?,
            );
            self.next_listing_at = now + POLL_INTERVAL;
        }
        let additional_addresses = self.host.paths.fallback_addresses();
        if additional_addresses != self.saved {
            DataDirectory::open(&self.host.data).replace(FILE, &to_text(&additional_addresses))?;
            self.saved = additional_addresses;
        }
        Ok(())
    }

    fn further_addresses(&self) -> std::io::Result<Vec<SocketAddr>> {
        if self.allowed == FurtherAddresses::Off {
            return Ok(Vec::new());
        }
        // Leave out tunnels, which run over the configured addresses, and the gateway addresses of
        // the cluster's bridges, which all hosts share.
        let mut devices = devices()?;
        let tunnelled = tunnelled_bridges()?;
        devices.retain(|device| !tunnelled.contains(&device.name));
        let mut excluded: Vec<IpAddr> = self
            .host
            .views()
            .compute
            .networks()
            .all()
            .map(|network| network.gateway)
            .collect();
        excluded.push(self.listen.ip());
        excluded.extend(
            self.host
                .address_of(self.host.identity.host)
                .map(|address| address.ip()),
        );
        let chosen = addresses_to_announce(&devices, self.allowed, &excluded).into_iter();
        Ok(chosen
            .map(|address| SocketAddr::new(address, self.listen.port()))
            .collect())
    }
}

/// Selects the addresses to announce. The first address of each device comes first, since the
/// transport accepts only a few.
fn addresses_to_announce(
    devices: &[Device],
    allowed: FurtherAddresses,
    excluded: &[IpAddr],
) -> Vec<IpAddr> {
    let is_eligible = |address: &&IpAddr| {
        allowed.allows(**address) && is_routable(**address) && !excluded.contains(address)
    };
    let mut ranked: Vec<(usize, &IpAddr)> = devices
        .iter()
        .flat_map(|device| device.addresses.iter().filter(is_eligible).enumerate())
        .collect();
    ranked.sort_by_key(|(rank, _)| *rank);
    ranked.into_iter().map(|(_, address)| *address).collect()
}

fn to_text(additional_addresses: &AlternateAddresses) -> String {
    let line = |(host, addresses): (&HostId, &Vec<SocketAddr>)| {
        format!(
            "{host} {}\n",
            addresses
                .iter()
                .map(ToString::to_string)
                .collect::<Vec<_>>()
                .join(" ")
        )
    };
    additional_addresses.iter().map(line).collect()
}

fn from_text(text: &str) -> AlternateAddresses {
    let host = |line: &str| {
        let mut fields = line.split(' ');
        let host = HostId::new(fields.next()?.parse().ok()?);
        Some((host, fields.filter_map(|word| word.parse().ok()).collect()))
    };
    text.lines().filter_map(host).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse_addresses(text: &str) -> Vec<IpAddr> {
        text.split_whitespace()
            .map(|address| address.parse().unwrap())
            .collect()
    }

    #[test]
    fn public_addresses_are_used_only_on_request_and_gateways_never() {
        let devices = [
            "10.0.0.1",
            "10.1.0.1 fd00::1 192.0.2.1",
            "10.9.0.1 169.254.0.1 fe80::1",
            "10.2.0.1",
        ]
        .map(|addresses| Device {
            name: String::new(),
            addresses: parse_addresses(addresses),
            seen_on: Vec::new(),
        });
        let chosen = |allowed| {
            addresses_to_announce(&devices, allowed, &parse_addresses("10.0.0.1 10.9.0.1"))
        };
        assert_eq!(chosen(FurtherAddresses::Off), parse_addresses(""));
        assert_eq!(
            chosen(FurtherAddresses::Private),
            parse_addresses("10.1.0.1 10.2.0.1 fd00::1")
        );
        assert_eq!(
            chosen(FurtherAddresses::All),
            parse_addresses("10.1.0.1 10.2.0.1 fd00::1 192.0.2.1")
        );
    }

    #[test]
    fn saved_addresses_are_read_again_and_damaged_lines_are_skipped() {
        let text = "2 10.1.0.2:7100 [fd00::2]:7100\n3 10.1.0.3:7100\n";
        assert_eq!(to_text(&from_text(&format!("x y\n\n{text}"))), text);
    }
}
