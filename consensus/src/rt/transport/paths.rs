//! Further addresses of the hosts: fallbacks that are used while a configured address does not
//! work.
//!
//! Each host announces to its peers where else it listens. An address is only a hint: the
//! certificate decides which host has answered.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::future::poll_fn;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::task::Poll;

use log_format::ids::HostId;
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::watch;

use super::Peers;

/// The maximum number of further addresses of one host.
pub const MAX_FALLBACK_ADDRESSES: usize = 8;
/// The maximum number of hosts whose addresses are remembered: twice as many as a cluster has.
const MAX_HOSTS: usize = 64;
/// The listen backlog at a further address.
const BACKLOG: u32 = 128;

/// The further addresses of each host.
pub type AlternateAddresses = BTreeMap<HostId, Vec<SocketAddr>>;

/// The further addresses of all hosts, shared between a transport and its owner. A host that has no
/// further address itself uses none of its peers'.
#[derive(Default)]
pub struct Paths {
    /// The further addresses at which this host should listen.
    pub(super) offered: watch::Sender<Vec<SocketAddr>>,
    /// The further addresses at which this host actually listens.
    pub(super) listening: watch::Sender<Vec<SocketAddr>>,
    others: Mutex<Others>,
}

#[derive(Default)]
struct Others {
    further: AlternateAddresses,
    /// The remote address of each connection that does not use the configured addresses.
    detours: BTreeMap<HostId, IpAddr>,
    /// The addresses in the start-up configuration, which may be newer than those in the log.
    named: BTreeMap<HostId, SocketAddr>,
    /// The addresses from which hosts that wait to be dialled have last connected.
    seen: BTreeMap<HostId, SocketAddr>,
}

impl Others {
    /// The addresses to which a host may have moved.
    fn guesses(&self, host: HostId) -> impl Iterator<Item = SocketAddr> {
        self.named
            .get(&host)
            .copied()
            .into_iter()
            .chain(self.seen.get(&host).copied())
    }
}

impl Paths {
    /// Listens at the first [`MAX_FALLBACK_ADDRESSES`] of these addresses, besides the configured
    /// one. An address that cannot be bound is tried again at the next call.
    pub fn set_own_fallback_addresses(&self, mut addresses: Vec<SocketAddr>) {
        addresses.truncate(MAX_FALLBACK_ADDRESSES);
        self.offered.send_replace(addresses);
    }

    /// Stores the further addresses that a host has announced, now or before this process started.
    pub fn store_announced_addresses(&self, host: HostId, mut addresses: Vec<SocketAddr>) {
        addresses.truncate(MAX_FALLBACK_ADDRESSES);
        addresses.shrink_to_fit();
        let further = &mut self.lock().further;
        further.remove(&host);
        if !addresses.is_empty() && further.len() < MAX_HOSTS {
            further.insert(host, addresses);
        }
    }

    /// Records the hosts' addresses from the start-up configuration.
    pub fn set_configured_addresses(&self, named: BTreeMap<HostId, SocketAddr>) {
        self.lock().named = named;
    }

    pub(super) fn is_configured_address(&self, host: HostId, address: SocketAddr) -> bool {
        self.lock().named.get(&host) == Some(&address)
    }

    pub(super) fn note_incoming_address(&self, host: HostId, from: SocketAddr) {
        self.lock().seen.insert(host, from);
    }

    /// The addresses other than `known` to which a host may have moved.
    pub(super) fn guesses(&self, host: HostId, known: SocketAddr) -> BTreeSet<SocketAddr> {
        self.lock()
            .guesses(host)
            .filter(|address| *address != known)
            .collect()
    }

    /// The further addresses that the other hosts have announced.
    pub fn fallback_addresses(&self) -> AlternateAddresses {
        self.lock().further.clone()
    }

    /// The address for an additional connection to `host`, which is the one that raft's connection
    /// uses.
    pub fn address_for(&self, host: HostId, configured: SocketAddr) -> SocketAddr {
        let others = self.lock();
        let mut addresses = others
            .further
            .get(&host)
            .into_iter()
            .flatten()
            .copied()
            .chain(others.guesses(host));
        addresses
            .find(|address| others.detours.get(&host) == Some(&address.ip()))
            .unwrap_or(configured)
    }

    /// Records the remote address of a connection over a fallback address; `None` forgets it.
    pub(super) fn set_detour(&self, host: HostId, far_end: Option<IpAddr>) {
        let detours = &mut self.lock().detours;
        match far_end {
            Some(address) => detours.insert(host, address.to_canonical()),
            None => detours.remove(&host),
        };
    }

    pub(super) fn retain_hosts(&self, is_kept: impl Fn(HostId) -> bool) {
        let mut others = self.lock();
        others.further.retain(|host, _| is_kept(*host));
        others.seen.retain(|host, _| is_kept(*host));
    }

    /// Whether this is one of this host's further addresses.
    pub(super) fn is_own(&self, address: IpAddr) -> bool {
        self.listening
            .borrow()
            .iter()
            .any(|own_address| own_address.ip() == address.to_canonical())
    }

    /// The further addresses of `host` that no other host has, in the address families (IPv4, IPv6)
    /// of this host's own further addresses.
    pub(super) fn usable_fallback_addresses(&self, host: HostId, peers: &Peers) -> Vec<SocketAddr> {
        let Some(configured) = peers.get(&host).map(|peer| peer.address.ip()) else {
            return Vec::new();
        };
        let own_addresses = self.listening.borrow().clone();
        let further = &self.lock().further;
        let is_usable = |address: &SocketAddr| {
            let others = further
                .iter()
                .filter(|(other, _)| **other != host)
                .flat_map(|(_, addresses)| addresses);
            let mut taken = others
                .chain(&own_addresses)
                .chain(peers.values().map(|peer| &peer.address));
            (is_routable(address.ip()) || address.ip().is_loopback() && configured.is_loopback())
                && own_addresses
                    .iter()
                    .any(|own_address| own_address.is_ipv4() == address.is_ipv4())
                && !taken.any(|other| other.ip() == address.ip())
        };
        further
            .get(&host)
            .into_iter()
            .flatten()
            .copied()
            .filter(is_usable)
            .collect()
    }

    fn lock(&self) -> MutexGuard<'_, Others> {
        // The maps are consistent between any two statements, so a panic elsewhere does not affect
        // them.
        self.others.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Whether an address means the same machine on every host.
pub fn is_routable(address: IpAddr) -> bool {
    let is_local = match address {
        IpAddr::V4(address) => address.is_link_local() || address.is_broadcast(),
        IpAddr::V6(address) => {
            address.is_unicast_link_local() || address.to_ipv4_mapped().is_some()
        }
    };
    !(is_local || address.is_loopback() || address.is_unspecified() || address.is_multicast())
}

/// The listeners at this host's further addresses.
#[derive(Default)]
pub(super) struct Listeners(BTreeMap<SocketAddr, TcpListener>);

impl Listeners {
    /// Listens at the addresses that `paths` offers, and announces them to the peers. `main` is the
    /// configured listener.
    pub(super) fn update_from(&mut self, paths: &Paths, main: SocketAddr) {
        let offered = paths.offered.borrow().clone();
        self.0.retain(|address, _| offered.contains(address));
        let is_covered = |address: SocketAddr| {
            main.ip().is_unspecified() && (main.is_ipv6() || address.is_ipv4())
        };
        let listen = |address: SocketAddr| {
            if is_covered(address) {
                return Some(address);
            }
            if let Entry::Vacant(vacant) = self.0.entry(address) {
                let failed = |error: &io::Error| tracing::debug!(%address, %error, "listen at a further address");
                vacant.insert(bind(address).inspect_err(failed).ok()?);
            }
            self.0.get(&address)?.local_addr().ok()
        };
        let bound: Vec<SocketAddr> = offered.into_iter().filter_map(listen).collect();
        if *paths.listening.borrow() != bound {
            tracing::info!(addresses = ?bound, "further addresses for the other hosts");
            paths.listening.send_replace(bound);
        }
    }

    /// Accepts the next connection at any of the listeners.
    pub(super) async fn accept(&self) -> io::Result<(TcpStream, SocketAddr)> {
        poll_fn(|context| {
            let mut polled = self
                .0
                .values()
                .map(|listener| listener.poll_accept(context));
            polled.find(Poll::is_ready).unwrap_or(Poll::Pending)
        })
        .await
    }
}

fn bind(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = if address.is_ipv4() {
        TcpSocket::new_v4()
    } else {
        TcpSocket::new_v6()
    }?;
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    socket.listen(BACKLOG)
}
