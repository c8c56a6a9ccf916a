//! Datagrams between connected hosts, for urgent messages that may be lost. TCP resends a lost
//! segment after a fifth of a second at the earliest, and everything behind it waits.
//!
//! Each datagram is sealed with a key that both hosts derive from their connection, one for each
//! direction. So other hosts can neither send nor read datagrams, and recorded ones cannot be
//! replayed.
//!
//! | bytes | |
//! |---|---|
//! | 8 | the sender's id, little-endian |
//! | 8 | its number, little-endian: higher than that of every datagram before it |
//! | the rest | the payload, sealed with ChaCha20-Poly1305, whose nonce is the number |

use std::net::UdpSocket;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use log_format::ids::HostId;
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use tokio::time::sleep;

use super::{ACCEPT_PAUSE, PeerSender, Shared};

/// Maximum size of a payload. With its headers (40 bytes for IPv6, 8 for UDP) and the 16-byte
/// authentication tag, it fits the smallest packet that IPv6 never fragments (RFC 8200, section 5).
pub const MAX_DATAGRAM: usize = 1_280 - 40 - 8 - HEADER_BYTES - 16;

/// The size of the header: the sender's id and the datagram's number.
const HEADER_BYTES: usize = 16;
/// Each use of a connection's secret needs its own label (RFC 5705, section 4).
const EXPORTER: &[u8] = b"EXPORTER-palisade-datagrams";

/// Receives datagrams of other members.
pub trait TakeDatagrams: Send + Sync + 'static {
    /// Handles one datagram. Must not block, since the next datagram waits.
    fn take(&self, from: HostId, payload: &[u8]);
}

/// The keys for the datagrams of one connection.
pub(super) struct DatagramKeys {
    outgoing: LessSafeKey,
    sent: AtomicU64,
    incoming: LessSafeKey,
    opened: AtomicU64,
}

impl DatagramKeys {
    /// Derives matching keys for both ends of a connection.
    pub(super) fn of<D>(
        connection: &rustls::ConnectionCommon<D>,
        ours: HostId,
        theirs: HostId,
    ) -> Option<Self> {
        let key = |sender: HostId| {
            let context = sender.get().to_le_bytes();
            let secret = connection
                .export_keying_material([0_u8; 32], EXPORTER, Some(&context))
                .ok()?;
            UnboundKey::new(&CHACHA20_POLY1305, &secret)
                .ok()
                .map(LessSafeKey::new)
        };
        Some(Self {
            outgoing: key(ours)?,
            sent: AtomicU64::new(0),
            incoming: key(theirs)?,
            opened: AtomicU64::new(0),
        })
    }

    fn encrypt(&self, sender: HostId, payload: &[u8]) -> Option<Vec<u8>> {
        let number = self.sent.fetch_add(1, Ordering::Relaxed) + 1;
        let mut sealed = payload.to_vec();
        self.outgoing
            .seal_in_place_append_tag(nonce(number), Aad::empty(), &mut sealed)
            .ok()?;
        Some(
            [
                &sender.get().to_le_bytes(),
                &number.to_le_bytes(),
                sealed.as_slice(),
            ]
            .concat(),
        )
    }

    /// Decrypts a datagram; `None` unless the other end encrypted it and its number is higher than
    /// all before.
    fn decrypt<'a>(&self, number: u64, sealed: &'a mut [u8]) -> Option<&'a [u8]> {
        if number <= self.opened.load(Ordering::Relaxed) {
            return None;
        }
        let payload = self
            .incoming
            .open_in_place(nonce(number), Aad::empty(), sealed)
            .ok()?;
        self.opened.fetch_max(number, Ordering::Relaxed);
        Some(payload)
    }
}

fn nonce(number: u64) -> Nonce {
    let mut nonce = [0; NONCE_LEN];
    for (to, from) in nonce.iter_mut().zip(number.to_le_bytes()) {
        *to = from;
    }
    Nonce::assume_unique_for_key(nonce)
}

impl PeerSender {
    /// Sends a payload of at most [`MAX_DATAGRAM`] bytes to every connected host at once. There is
    /// no confirmation.
    pub fn broadcast(&self, payload: &[u8]) {
        let Some(socket) = &self.shared.datagrams else {
            return;
        };
        let links: Vec<_> = self
            .shared
            .lock_links()
            .iter()
            .map(|(host, link)| (*host, Arc::clone(link)))
            .collect();
        for (host, link) in links {
            let address = self
                .shared
                .peers
                .borrow()
                .get(&host)
                .map(|peer| peer.address);
            let sealed = link.datagram_keys().and_then(|datagram_keys| {
                datagram_keys.encrypt(self.shared.identity.host, payload)
            });
            if let (Some(address), Some(sealed)) = (address, sealed) {
                let _ = socket.send_to(&sealed, address); // Losing one is what datagrams are for.
            }
        }
    }
}

/// Passes on the datagrams of members until the transport stops.
pub(super) async fn receive(
    shared: Arc<Shared>,
    socket: UdpSocket,
    handler: Arc<dyn TakeDatagrams>,
) {
    let socket = match tokio::net::UdpSocket::from_std(socket) {
        Ok(socket) => socket,
        Err(error) => return tracing::warn!(%error, "cannot receive datagrams of other hosts"),
    };
    let mut buffer = [0; HEADER_BYTES + MAX_DATAGRAM + 16];
    loop {
        let received = tokio::select! {
            () = shared.stopped() => return,
            received = socket.recv(&mut buffer) => received,
        };
        match received {
            Ok(length) => drop(decrypt_and_deliver(
                &shared,
                buffer.get_mut(..length).unwrap_or_default(),
                &*handler,
            )),
            Err(error) => {
                // This is an ICMP error about an earlier datagram: no service listens on that port.
                tracing::debug!(%error, "receive a datagram");
                sleep(ACCEPT_PAUSE).await;
            }
        }
    }
}

fn decrypt_and_deliver(
    shared: &Shared,
    datagram: &mut [u8],
    handler: &dyn TakeDatagrams,
) -> Option<()> {
    let (sender, rest) = datagram.split_first_chunk_mut::<8>()?;
    let (number, sealed) = rest.split_first_chunk_mut::<8>()?;
    let sender = HostId::new(u64::from_le_bytes(*sender));
    let link = shared.lock_links().get(&sender).cloned()?;
    let payload = link
        .datagram_keys()?
        .decrypt(u64::from_le_bytes(*number), sealed)?;
    handler.take(sender, payload);
    Some(())
}
