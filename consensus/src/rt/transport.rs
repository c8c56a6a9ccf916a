//! Messages between hosts. Each pair of hosts has one mutual TLS connection for both directions.
//! The host with the higher id opens it, because a newer host knows the older ones. The same port
//! serves other connections ([`Services`]).
//!
//! Messages may be lost, but sending never waits for a peer. Queues are limited, and the oldest
//! raft messages are dropped first.

mod connection;
mod datagrams;
mod dial;
mod link;
mod paths;
mod serve;
mod slots;
#[cfg(test)]
mod tests;
mod twins;

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr, TcpListener, UdpSocket};
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError, RwLock};
use std::time::Duration;

use log_format::ids::{HostId, Incarnation};
use log_format::wal::WalIdentity;
use tokio::runtime::Handle;
use tokio::sync::{Semaphore, mpsc, watch};
use tokio::task::{JoinHandle, JoinSet};

pub use self::datagrams::{MAX_DATAGRAM, TakeDatagrams};
use self::link::Link;
use self::paths::Listeners;
pub use self::paths::{AlternateAddresses, MAX_FALLBACK_ADDRESSES, Paths, is_routable};
use self::slots::{Origin, Slots};
use super::bulk::BulkSource;
use super::join::JoinHandler;
pub use super::message::{Instance, PeerMessage, TwinSign};
use super::tls::{PeerTls, TlsSetup, TlsSetupError};

/// Maximum number of connections for each of bulk transfers, joins and renewals, which cost disk
/// reads and signatures.
const MAX_SERVED: usize = 16;
/// Maximum number of raw streams: for transfers of snapshots, and for shells in servers.
const MAX_STREAMS: usize = 160;
/// Pause after a failed accept, so that a lack of file descriptors does not cause a busy loop.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// The time that connections get to close in an orderly way before they are aborted.
const SHUTDOWN_TIME: Duration = Duration::from_secs(2);

#[derive(Clone)]
pub struct TransportConfig {
    pub identity: WalIdentity,
    pub instance: Instance,
    /// The other members. Hosts that are not listed are rejected.
    pub peers: Peers,
    /// The certificates of this host.
    pub tls: PeerTls,
    /// Version of this program, for display.
    pub build: String,
    /// Other services of this host.
    pub services: Services,
}

/// The other members that this host knows.
pub type Peers = BTreeMap<HostId, Peer>;

/// What this host knows about another member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Peer {
    pub address: SocketAddr,
    /// The member's incarnation (the id of its data directory), if the log has it. A host that
    /// presents another one has lost acknowledged entries and perhaps a vote, and is rejected.
    pub incarnation: Option<Incarnation>,
}

/// The services on the cluster port besides raft. A service that is `None` is not offered.
#[derive(Clone, Default)]
pub struct Services {
    /// Provides old entries and chapters.
    pub bulk: Option<Arc<dyn BulkSource>>,
    /// Issues certificates.
    pub join_handler: Option<Arc<dyn JoinHandler>>,
    /// Receives datagrams on the UDP port with the same number.
    pub datagrams: Option<Arc<dyn TakeDatagrams>>,
    /// Serves paired clusters.
    pub pairings: Option<Arc<dyn super::pairing::PairingHandler>>,
    /// The further (fallback) addresses of this host and the others.
    pub paths: Arc<Paths>,
}

/// An input from a peer.
#[derive(Debug, Clone, PartialEq)]
pub enum PeerInput {
    /// The peer is connected. Repeated without [`PeerInput::Disconnected`] when a new connection
    /// replaces the old one.
    Connected {
        incarnation: Incarnation,
        /// The peer's program version, which is untrusted text.
        build: String,
    },
    Message(PeerMessage),
    /// The peer is disconnected.
    Disconnected,
    /// The peer reports that this host was removed from the cluster, and rejects it.
    Removed,
    /// The peer reports that the cluster has another incarnation of this host, and rejects it.
    IncarnationMismatch,
    /// The peer reports that another machine has this host's identity, and rejects this one.
    Twin(TwinSign),
    /// A second machine presented the peer's identity, and was rejected.
    TwinRefused {
        /// The source address of the rejected connection.
        source: IpAddr,
    },
}

/// An input from a peer whose certificate names `from`.
#[derive(Debug, Clone, PartialEq)]
pub struct PeerEvent {
    pub from: HostId,
    pub input: PeerInput,
}

/// Result of sending a message.
#[must_use = "a lost raft message is worth an Input::Unreachable"]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Delivery {
    /// The message is queued. It may still be lost with the connection.
    Queued,
    /// The message is queued, and the oldest raft message to the same host was dropped.
    DroppedOldest,
    /// The message is lost, because the host is not connected or its queue is full.
    Lost,
}

/// Why a transport cannot start.
#[derive(Debug, thiserror::Error)]
pub enum TransportError {
    #[error("set up peer TLS")]
    Tls {
        #[from]
        source: TlsSetupError,
    },
    #[error("use peer listener")]
    Listen { source: std::io::Error },
}

/// All connections of a host. Dropping the transport aborts them, and [`Transport::shutdown`]
/// closes them in an orderly way.
pub struct Transport {
    shared: Arc<Shared>,
    peers: Arc<watch::Sender<Peers>>,
    stop: watch::Sender<bool>,
    address: SocketAddr,
    supervisor: JoinHandle<()>,
}

/// The sending half, for use on any thread.
#[derive(Clone)]
pub struct PeerSender {
    shared: Arc<Shared>,
    peers: Arc<watch::Sender<Peers>>,
}

struct Shared {
    identity: WalIdentity,
    instance: Instance,
    build: String,
    tls: RwLock<TlsSetup>,
    services: Services,
    /// `None` if there is no port for datagrams.
    datagrams: Option<UdpSocket>,
    links: Mutex<BTreeMap<HostId, Arc<Link>>>,
    inbox: Arc<dyn Inbox>,
    fetching: Arc<Semaphore>,
    streaming: Arc<Semaphore>,
    joining: Arc<Semaphore>,
    renewing: Arc<Semaphore>,
    peers: watch::Receiver<Peers>,
    stop: watch::Receiver<bool>,
}

impl Transport {
    /// Starts listening and dialling on `runtime`. All inputs go to `inbox`. While the inbox is
    /// full, no more data is read. `listener` is already bound.
    pub fn start(
        runtime: &Handle,
        config: TransportConfig,
        listener: TcpListener,
        inbox: impl Inbox,
    ) -> Result<Self, TransportError> {
        let TransportConfig {
            identity,
            instance,
            peers,
            tls,
            build,
            services,
        } = config;
        let tls = TlsSetup::new(&tls, identity.cluster, identity.host)?;
        let listen = |source| TransportError::Listen { source };
        listener.set_nonblocking(true).map_err(listen)?;
        let address = listener.local_addr().map_err(listen)?;
        let _runtime_guard = runtime.enter();
        let listener = tokio::net::TcpListener::from_std(listener).map_err(listen)?;
        let (peers, peers_seen) = watch::channel(peers);
        let (stop, stop_seen) = watch::channel(false);
        let datagrams = services
            .datagrams
            .as_ref()
            .and_then(|_| bind_datagrams(address));
        let shared = Arc::new(Shared {
            identity,
            instance,
            build,
            tls: RwLock::new(tls),
            services,
            datagrams,
            links: Mutex::new(BTreeMap::new()),
            inbox: Arc::new(inbox),
            fetching: Arc::new(Semaphore::new(MAX_SERVED)),
            streaming: Arc::new(Semaphore::new(MAX_STREAMS)),
            joining: Arc::new(Semaphore::new(MAX_SERVED)),
            renewing: Arc::new(Semaphore::new(MAX_SERVED)),
            peers: peers_seen,
            stop: stop_seen,
        });
        let supervisor = runtime.spawn(supervise(Arc::clone(&shared), listener, address));
        let peers = Arc::new(peers);
        Ok(Self {
            shared,
            peers,
            stop,
            address,
            supervisor,
        })
    }

    pub fn address(&self) -> SocketAddr {
        self.address
    }

    pub fn sender(&self) -> PeerSender {
        PeerSender {
            shared: Arc::clone(&self.shared),
            peers: Arc::clone(&self.peers),
        }
    }

    /// Closes all connections and the listener; returns once they are closed.
    pub async fn shutdown(mut self) {
        self.stop.send_replace(true);
        if tokio::time::timeout(SHUTDOWN_TIME, &mut self.supervisor)
            .await
            .is_err()
        {
            tracing::warn!("peer connections did not close in time and were cut");
        }
    }
}

impl Drop for Transport {
    fn drop(&mut self) {
        self.supervisor.abort();
    }
}

impl PeerSender {
    /// Adds a message to the host's queue. Never waits.
    pub fn send(&self, to: HostId, message: PeerMessage) -> Delivery {
        let link = self.shared.lock_links().get(&to).cloned();
        link.map_or(Delivery::Lost, |link| link.push(message))
    }

    /// Uses other certificates from the next connection on. Existing connections stay.
    pub fn set_tls(&self, tls: &PeerTls) -> Result<(), TlsSetupError> {
        let identity = self.shared.identity;
        let setup = TlsSetup::new(tls, identity.cluster, identity.host)?;
        *self
            .shared
            .tls
            .write()
            .unwrap_or_else(PoisonError::into_inner) = setup;
        Ok(())
    }

    /// Closes all connections, which are reopened at once with the current certificates. Needed
    /// when a CA or a host is no longer trusted, since existing connections were checked earlier.
    pub fn reconnect(&self) {
        let links: Vec<_> = self.shared.lock_links().values().cloned().collect();
        for link in links.iter() {
            link.close();
        }
    }

    /// Sets the other members and their addresses. Connections of unlisted hosts are closed at
    /// once.
    pub fn set_peers(&self, peers: Peers) {
        self.peers.send_replace(peers);
    }

    #[cfg(test)]
    fn connected(&self) -> BTreeSet<HostId> {
        self.shared.lock_links().keys().copied().collect()
    }
}

impl Shared {
    fn lock_links(&self) -> std::sync::MutexGuard<'_, BTreeMap<HostId, Arc<Link>>> {
        // The map is consistent between any two statements, so a panic elsewhere does not affect
        // it.
        self.links.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn tls(&self) -> TlsSetup {
        self.tls
            .read()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }

    /// Returns once the transport stops or was dropped.
    async fn stopped(&self) {
        let mut stop = self.stop.clone();
        drop(stop.wait_for(|stop| *stop).await);
    }

    /// The members with a lower id, which this host dials.
    fn peers_to_dial(&self) -> Vec<HostId> {
        let peers = self.peers.borrow();
        let lower_ids = peers.keys().filter(|peer| **peer < self.identity.host);
        lower_ids.copied().collect()
    }

    /// The members that should dial this host and are not connected.
    fn peers_that_should_dial_us(&self) -> Vec<(HostId, SocketAddr)> {
        let links = self.lock_links();
        let peers = self.peers.borrow();
        let higher_ids = peers.iter().filter(|(peer, _)| self.identity.host < **peer);
        higher_ids
            .filter(|(peer, _)| !links.contains_key(peer))
            .map(|(peer, known)| (*peer, known.address))
            .collect()
    }

    /// Whether a member listens at this address. Most members also dial from there.
    fn origin(&self, address: IpAddr) -> Origin {
        let has_this_ip = |known: &SocketAddr| known.ip().to_canonical() == address.to_canonical();
        let peers = self.peers.borrow();
        let paths = &self.services.paths;
        let is_fallback_address = |(host, announced): (&HostId, &Vec<SocketAddr>)| {
            announced.iter().any(has_this_ip)
                && paths
                    .usable_fallback_addresses(*host, &peers)
                    .iter()
                    .any(has_this_ip)
        };
        let is_member = peers.values().any(|peer| has_this_ip(&peer.address))
            || paths.fallback_addresses().iter().any(is_fallback_address);
        if is_member {
            Origin::Member
        } else {
            Origin::Elsewhere
        }
    }

    /// The addresses at which a member may be reached, the configured one first.
    fn addresses_of(&self, host: HostId) -> Vec<SocketAddr> {
        let peers = self.peers.borrow();
        let paths = &self.services.paths;
        let configured = peers.get(&host).map(|peer| peer.address);
        let guesses = configured
            .into_iter()
            .flat_map(|known| paths.guesses(host, known));
        configured
            .into_iter()
            .chain(paths.usable_fallback_addresses(host, &peers))
            .chain(guesses)
            .collect()
    }

    /// Forgets the further addresses of removed hosts.
    fn forget_removed(&self) {
        let mut known_hosts: BTreeSet<HostId> = self.peers.borrow().keys().copied().collect();
        // A host that has just joined may be connected before it is a known member.
        known_hosts.extend(self.lock_links().keys());
        self.services
            .paths
            .retain_hosts(|host| known_hosts.contains(&host));
    }

    /// Whether this host knows that the other one was removed.
    fn was_removed(&self, host: HostId) -> bool {
        self.services
            .join_handler
            .as_ref()
            .is_some_and(|handler| handler.was_removed(host))
    }

    /// Whether the other host is a known member.
    fn is_known_member(&self, host: HostId) -> bool {
        self.peers.borrow().contains_key(&host)
    }

    /// Whether this host accepts the other one: a member, or one that may have joined since the
    /// last membership update. Otherwise a host that was offline could not learn of new members
    /// from a leader that joined meanwhile.
    fn is_member_or_may_be_new(&self, host: HostId) -> bool {
        self.is_accepted_given(&self.peers.borrow(), host)
    }

    /// Whether the log has an incarnation of the host that differs from `presented`.
    fn has_other_incarnation(&self, host: HostId, presented: Incarnation) -> bool {
        has_other_incarnation_in(&self.peers.borrow(), host, presented)
    }

    fn is_accepted_given(&self, peers: &Peers, host: HostId) -> bool {
        let may_be_new = || {
            self.services
                .join_handler
                .as_ref()
                .is_some_and(|handler| handler.may_be_new(host))
        };
        peers.contains_key(&host) || may_be_new()
    }

    /// Makes `link` the host's current connection, and closes an older one.
    fn register(&self, host: HostId, link: Link) -> Arc<Link> {
        let link = Arc::new(link);
        let mut links = self.lock_links();
        self.services
            .paths
            .set_detour(host, link.remote.is_detour.then_some(link.remote.address));
        if let Some(old) = links.insert(host, Arc::clone(&link)) {
            old.close();
        }
        link
    }

    /// Removes the connection. Returns whether it was still the host's current one.
    fn unregister(&self, host: HostId, link: &Arc<Link>) -> bool {
        let mut links = self.lock_links();
        let current = links
            .get(&host)
            .is_some_and(|current| Arc::ptr_eq(current, link));
        if current {
            links.remove(&host);
            self.services.paths.set_detour(host, None);
        }
        current
    }

    async fn deliver(&self, from: HostId, input: PeerInput) {
        self.inbox.deliver(PeerEvent { from, input }).await;
    }
}

/// Binds the UDP port for datagrams; `None` if that fails. Datagrams are optional, so the host
/// continues without them.
fn bind_datagrams(address: SocketAddr) -> Option<UdpSocket> {
    let bound = UdpSocket::bind(address).and_then(|socket| {
        socket.set_nonblocking(true)?;
        Ok(socket)
    });
    bound
        .inspect_err(|error| {
            tracing::warn!(%address, %error, "cannot use this UDP port for datagrams between hosts; free it to get earlier warnings");
        })
        .ok()
}

fn has_other_incarnation_in(peers: &Peers, host: HostId, presented: Incarnation) -> bool {
    let known = peers.get(&host).and_then(|peer| peer.incarnation);
    known.is_some_and(|known| known != presented)
}

/// Receives all inputs from peers.
pub trait Inbox: Send + Sync + 'static {
    /// Delivers an input. Waits while the inbox is full, and meanwhile nothing more is read from
    /// that peer. An inbox without a reader accepts and drops everything.
    fn deliver(&self, event: PeerEvent) -> Pin<Box<dyn Future<Output = ()> + Send + '_>>;
}

impl<T: From<PeerEvent> + Send + 'static> Inbox for mpsc::Sender<T> {
    fn deliver(&self, event: PeerEvent) -> Pin<Box<dyn Future<Output = ()> + Send + '_>> {
        // With a closed inbox, the driver has ended and the transport stops soon.
        Box::pin(async move { self.send(event.into()).await.unwrap_or(()) })
    }
}

async fn supervise(
    shared: Arc<Shared>,
    listener: tokio::net::TcpListener,
    main_address: SocketAddr,
) {
    let slots = Slots::new();
    let paths = &shared.services.paths;
    let mut further_listeners = Listeners::default();
    let mut offered = paths.offered.subscribe();
    further_listeners.update_from(paths, main_address);
    let mut peers = shared.peers.clone();
    let mut tasks = JoinSet::new();
    let mut dialled = BTreeSet::new();
    tasks.spawn(dial::keep_checking_membership(Arc::clone(&shared)));
    let socket = shared
        .datagrams
        .as_ref()
        .and_then(|socket| socket.try_clone().ok());
    if let (Some(socket), Some(handler)) = (socket, shared.services.datagrams.clone()) {
        tasks.spawn(datagrams::receive(Arc::clone(&shared), socket, handler));
    }
    loop {
        for peer in shared.peers_to_dial() {
            if dialled.insert(peer) {
                tasks.spawn(dial::keep_connected(Arc::clone(&shared), peer));
            }
        }
        let (accepted, is_main_listener) = tokio::select! {
            () = shared.stopped() => break,
            changed = peers.changed() => if changed.is_err() { break } else { continue },
            Ok(()) = offered.changed() => {
                further_listeners.update_from(paths, main_address);
                shared.forget_removed();
                continue;
            }
            Some(_) = tasks.join_next() => continue,
            accepted = listener.accept() => (accepted, true),
            accepted = further_listeners.accept() => (accepted, false),
        };
        let (stream, source) = match accepted {
            Ok((stream, address)) => (stream, address.ip()),
            Err(error) => {
                tracing::warn!(%error, "accept peer connection");
                tokio::time::sleep(ACCEPT_PAUSE).await;
                continue;
            }
        };
        let origin = shared.origin(source);
        // Phones and guests share the networks of the further addresses, so only connections from
        // members' addresses get a handshake there.
        if !is_main_listener && origin == Origin::Elsewhere {
            tracing::debug!(%source, "a stranger at a further address; closing its connection");
            continue;
        }
        match slots.take(source, origin) {
            Some(slot) => drop(tasks.spawn(connection::accept(
                Arc::clone(&shared),
                stream,
                source,
                slot,
            ))),
            None => tracing::debug!(%source, "too many unauthenticated connections; closing one"),
        }
    }
    drop((listener, further_listeners));
    while tasks.join_next().await.is_some() {}
}
