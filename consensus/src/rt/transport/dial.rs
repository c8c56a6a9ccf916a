//! Opens connections and reopens them when they end.

use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use log_format::ids::HostId;
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use super::Shared;
use super::connection::{self, Opened};
use crate::core::SplitMix64;

/// The first pause after a failure.
const MIN_PAUSE: Duration = Duration::from_millis(50);
/// The longest pause, and so the longest time until a returning host is connected.
const MAX_PAUSE: Duration = Duration::from_secs(2);
/// How long an address is tried before the next one is tried in parallel (RFC 8305, section 5).
const HEAD_START: Duration = Duration::from_millis(250);
/// The shortest time for which a further (fallback) address is used, and the pause between attempts
/// to return to the configured one.
const MIN_DETOUR: Duration = Duration::from_secs(2);
/// The time at a further address doubles up to this limit while connections to the configured
/// address stay short-lived. Each return to a network that flaps, or loses only large frames,
/// interrupts the traffic.
const MAX_DETOUR: Duration = Duration::from_secs(60);
/// How long to wait for the greeting on a new connection after the old one has closed. The peer
/// closes the old connection when it accepts the new one, and the close may arrive before the
/// greeting.
const HANDOVER_TIME: Duration = Duration::from_millis(500);

/// Interval for asking members that should dial this host and do not.
const ASK_EVERY: Duration = Duration::from_secs(3);

/// Asks members that should dial this host, and do not, whether this host still belongs to the
/// cluster. They would not inform it otherwise, since no member connects to a removed host.
pub(super) async fn keep_checking_membership(shared: Arc<Shared>) {
    loop {
        tokio::select! {
            () = shared.stopped() => return,
            () = tokio::time::sleep(ASK_EVERY) => {}
        }
        for (peer, address) in shared.peers_that_should_dial_us() {
            connection::ask_if_still_member(&shared, peer, address).await;
        }
    }
}

/// Dials `peer` as long as it is a member, until the transport stops.
pub(super) async fn keep_connected(shared: Arc<Shared>, peer: HostId) {
    let mut peers = shared.peers.clone();
    let mut pauses = Backoff::new(&shared, peer);
    let mut dialler = Dialler {
        shared: &shared,
        peer,
        first: 0,
        detour: Duration::ZERO,
    };
    loop {
        let is_member = peers.borrow_and_update().contains_key(&peer);
        if is_member && dialler.dial().await {
            pauses.reset();
        }
        let pause = pauses.next();
        tokio::select! {
            () = shared.stopped() => return,
            // The peer may have a new address, or be a member again.
            changed = peers.changed() => if changed.is_err() { return },
            () = tokio::time::sleep(pause), if is_member => {}
        }
    }
}

/// Chooses among the addresses of one peer.
struct Dialler<'a> {
    shared: &'a Arc<Shared>,
    peer: HostId,
    /// The index of the address that the next attempt begins with; 0 is the configured one.
    first: usize,
    /// How long to use a further address before the configured one is tried again.
    detour: Duration,
}

impl Dialler<'_> {
    /// Opens a connection and serves it. Returns whether it was established.
    async fn dial(&mut self) -> bool {
        let addresses = self.shared.addresses_of(self.peer);
        let first = self.first;
        let mut connected_index = None;
        let connecting = async {
            let (index, stream) = connect_to_any(&addresses, first).await?;
            connected_index = Some(index);
            Ok(stream)
        };
        let opened = connection::open(self.shared, self.peer, connecting).await;
        // An address that accepts connections and then fails must not keep the others from being
        // tried.
        self.first = connected_index.map_or(0, |index| index + 1);
        let Some(opened) = opened else { return false };
        if connected_index == Some(0) {
            self.serve_configured(opened).await;
            return true;
        }
        self.first = 0;
        let mut detour = pin!(opened.serve(self.shared, true));
        let (reopened, detour) = {
            let mut reopening = pin!(self.reopen_configured());
            tokio::select! {
                reopened = &mut reopening => (Ok(reopened), Some(detour)),
                () = &mut detour => (timeout(HANDOVER_TIME, reopening).await, None),
            }
        };
        let Ok(reopened) = reopened else { return true };
        tracing::info!(peer = %self.peer, "the configured address works again");
        let closing = async {
            if let Some(detour) = detour {
                detour.await;
            }
        };
        tokio::join!(self.serve_configured(reopened), closing);
        true
    }

    async fn serve_configured(&mut self, opened: Opened) {
        let began = Instant::now();
        opened.serve(self.shared, false).await;
        let has_lasted = began.elapsed() >= MAX_DETOUR;
        self.detour = if has_lasted {
            MIN_DETOUR
        } else {
            (self.detour * 2).clamp(MIN_DETOUR, MAX_DETOUR)
        };
        self.first = 1;
    }

    async fn reopen_configured(&self) -> Opened {
        sleep(self.detour.saturating_sub(MIN_DETOUR)).await;
        loop {
            sleep(MIN_DETOUR).await;
            let Some(address) = self.shared.addresses_of(self.peer).first().copied() else {
                continue;
            };
            if let Some(opened) =
                connection::open(self.shared, self.peer, TcpStream::connect(address)).await
            {
                return opened;
            }
        }
    }
}

/// Returns the first connection that succeeds, and the index of its address. Only this connection
/// is greeted, because each greeting replaces the connection before it.
async fn connect_to_any(addresses: &[SocketAddr], first: usize) -> io::Result<(usize, TcpStream)> {
    let mut attempts = JoinSet::new();
    let in_turn = addresses
        .iter()
        .copied()
        .enumerate()
        .cycle()
        .skip(first)
        .take(addresses.len());
    for (turn, (index, address)) in (0..).zip(in_turn) {
        attempts.spawn(async move {
            sleep(HEAD_START * turn).await;
            TcpStream::connect(address)
                .await
                .map(|stream| (index, stream))
        });
    }
    let mut failure = io::ErrorKind::AddrNotAvailable.into();
    while let Some(attempt) = attempts.join_next().await {
        match attempt? {
            Ok(connected) => return Ok(connected),
            Err(error) => failure = error,
        }
    }
    Err(failure)
}

/// Pauses that double, with a random deviation of a quarter so that hosts do not all retry at once.
struct Backoff {
    random: SplitMix64,
    next: Duration,
}

impl Backoff {
    fn new(shared: &Shared, peer: HostId) -> Self {
        let identity = shared.identity;
        let seed = identity.host.get()
            ^ peer.get().rotate_left(32)
            ^ u64::from(identity.incarnation.get()) << 16;
        Self {
            random: SplitMix64::new(seed),
            next: MIN_PAUSE,
        }
    }

    fn reset(&mut self) {
        self.next = MIN_PAUSE;
    }

    fn next(&mut self) -> Duration {
        let pause = self.next;
        self.next = (pause * 2).min(MAX_PAUSE);
        let percent = 75 + self.random.next() % 51;
        pause * u32::try_from(percent).unwrap_or(100) / 100
    }
}
