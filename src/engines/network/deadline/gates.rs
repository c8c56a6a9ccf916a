//! The classifier's maps for the servers that are fenced through their gateway. `palisade_lease.c`
//! has the layout of each entry.

use std::io;
use std::net::{IpAddr, Ipv6Addr};
use std::time::Duration;

use engine_protocol::fencing::{FenceKey, FencedServer, LeaseGate};
use log_format::event::Mac;
use log_format::ids::{Epoch, ServerId};

use super::{BPF_NOEXIST, Classifier};

/// The C `struct fence`, as 64-bit words.
pub(super) type FenceWords = [u64; 7];

/// The kernel's entry for a fenced port.
pub(crate) struct FencedPort {
    pub(crate) server: ServerId,
    pub(crate) network: u64,
    pub(crate) address: IpAddr,
    pub(crate) gate: LeaseGate,
}

/// The number under which the kernel knows the network with this name.
pub(crate) fn network_number(name: &str) -> u64 {
    let hash = blake3::hash(name.to_ascii_lowercase().as_bytes());
    hash.as_bytes()
        .first_chunk()
        .map_or(0, |first| u64::from_le_bytes(*first))
}

/// Converts bytes to words without reordering, since the kernel compares them with those of a
/// frame.
const fn to_words(bytes: [u8; 16]) -> [u64; 2] {
    let number = u128::from_le_bytes(bytes);
    [number as u64, (number >> 64) as u64]
}

const fn from_words([low, high]: [u64; 2]) -> [u8; 16] {
    ((high as u128) << 64 | low as u128).to_le_bytes()
}

impl Classifier {
    pub(super) fn set_fence(
        &mut self,
        port: u32,
        fenced_server: &FencedServer,
        flags: u64,
    ) -> io::Result<()> {
        let FencedServer {
            server,
            epoch,
            network,
            address,
            confirmed_at,
        } = fenced_server;
        let mapped = match address {
            IpAddr::V4(address) => address.to_ipv6_mapped(),
            IpAddr::V6(address) => *address,
        };
        let [server_low, server_high] = to_words(server.get());
        let [address_low, address_high] = to_words(mapped.octets());
        // Fails if the server has an entry already, which must stay.
        let _ = self
            .seen
            .insert([server_low, server_high], [0; 4], BPF_NOEXIST);
        let entry = [
            server_low,
            server_high,
            epoch.get(),
            self.kernel_time(*confirmed_at),
            network_number(network),
            address_low,
            address_high,
        ];
        self.fences
            .insert(port, entry, flags)
            .map_err(io::Error::other)
    }

    /// Removes the kernel's entries for the servers that `is_fenced` rejects.
    pub(crate) fn retain_fenced_servers(&mut self, is_fenced: impl Fn(ServerId) -> bool) {
        let servers = Vec::from_iter(self.seen.keys().map_while(Result::ok));
        for server in servers
            .into_iter()
            .filter(|server| !is_fenced(ServerId::new(from_words(*server))))
        {
            // These fail only if the server has no such entry.
            let _ = (self.seen.remove(&server), self.kept.remove(&server));
        }
    }

    /// The ports whose server is fenced through its gateway.
    pub(crate) fn fenced_ports(&self) -> Vec<u32> {
        self.fences.keys().map_while(Result::ok).collect()
    }

    pub(crate) fn fenced_port(&self, port: u32) -> Option<FencedPort> {
        let [
            server_low,
            server_high,
            epoch,
            confirmed_at,
            network,
            address_low,
            address_high,
        ] = self.fences.get(&port, 0).ok()?;
        let [seen_at, claimed_at, asked_since, asked_at] =
            self.seen.get(&[server_low, server_high], 0).ok()?;
        let [kept_at, kept_epoch] = self
            .kept
            .get(&[server_low, server_high], 0)
            .unwrap_or_default();
        let time = |nanos: u64| match nanos {
            0 => Duration::ZERO,
            _ => Duration::from_nanos(
                u64::try_from(i128::from(nanos) + self.clock_offset).unwrap_or_default(),
            ),
        };
        let gate = LeaseGate {
            epoch: Epoch::new(epoch.max(kept_epoch)),
            renewed_at: time(confirmed_at.max(seen_at).max(kept_at)),
            claimed_at: time(claimed_at),
            asked_since: time(asked_since),
            asked_at: time(asked_at),
        };
        let address = Ipv6Addr::from(from_words([address_low, address_high])).to_canonical();
        Some(FencedPort {
            server: ServerId::new(from_words([server_low, server_high])),
            network,
            address,
            gate,
        })
    }

    /// Advances the values that the fence agent sets for a server: the start of its lease, and its
    /// epoch.
    pub(crate) fn advance_lease(
        &mut self,
        server_id: ServerId,
        renewed_at: Option<Duration>,
        epoch: Epoch,
    ) -> io::Result<()> {
        let server = to_words(server_id.get());
        let [kept_at, kept_epoch] = self.kept.get(&server, 0).unwrap_or_default();
        let renewed_at = renewed_at.map_or(kept_at, |at| kept_at.max(self.kernel_time(at)));
        self.kept
            .insert(server, [renewed_at, kept_epoch.max(epoch.get())], 0)
            .map_err(io::Error::other)
    }

    /// Registers a network's gateway: frames from its MAC address renew leases, and claims made
    /// with `key` end them.
    pub(crate) fn set_gateway(
        &mut self,
        network: u64,
        key: FenceKey,
        Mac(mac): Mac,
    ) -> io::Result<()> {
        let [low, high] = to_words(key.0);
        let [a, b, c, d, e, f] = mac;
        let entry = [low, high, u64::from_le_bytes([a, b, c, d, e, f, 0, 0])];
        self.gateways
            .insert(network, entry, 0)
            .map_err(io::Error::other)
    }

    /// Removes the gateways of the networks that `is_kept` rejects.
    pub(crate) fn retain_gateways(&mut self, is_kept: impl Fn(u64) -> bool) {
        for network in Vec::from_iter(
            self.gateways
                .keys()
                .map_while(Result::ok)
                .filter(|network| !is_kept(*network)),
        ) {
            // Fails only if the entry is gone already.
            let _ = self.gateways.remove(&network);
        }
    }
}
