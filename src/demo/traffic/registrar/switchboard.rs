//! Connects calls between registered phones, and carries their audio as a telephone system does.
//!
//! ```text
//! caller ─SIP─> the registrar's port ─SIP─> callee      with the registrar as Contact
//!        <─RTP─> a port ──── a port <─RTP─>
//! ```
//! It keeps no transactions: the phones repeat what is lost.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::sync::Arc;
use std::thread::{self, JoinHandle};

use sip::{HeaderName, Message, StartLine};

use super::super::stop::Stop;
use super::super::wire::text;
use super::super::{clock, sdp};
use super::core::Arrival;

/// The maximum number of simultaneous calls; each has two threads.
const MAX_CALLS: usize = 16;
/// A call is forgotten after a minute without audio, counted in [`clock::STOP_CHECK_INTERVAL`]s.
const MAX_SILENT_WAITS: u32 = 1_200;
/// The maximum size of a relayed audio packet.
const PACKET_BYTES: usize = 1_500;

/// The calls in progress, by their Call-ID.
#[derive(Debug, Default)]
pub(super) struct Switchboard(BTreeMap<Vec<u8>, Call>);

#[derive(Debug)]
struct Call {
    /// The caller's leg is the first.
    legs: [Leg; 2],
    relay_threads: [JoinHandle<()>; 2],
    stop: Stop,
}

#[derive(Debug)]
struct Leg {
    phone: SocketAddr,
    audio: Arc<UdpSocket>,
}

impl Switchboard {
    /// Sets up the call of an INVITE, which [`Self::route_message`] then forwards. Returns `None`
    /// if that fails, for example because there are too many calls or the call already exists.
    pub(super) fn connect(
        &mut self,
        invite: &[u8],
        caller: SocketAddr,
        callee: SocketAddr,
    ) -> Option<()> {
        self.0.retain(|_, call| {
            !call.stop.is_requested() && !call.relay_threads.iter().all(JoinHandle::is_finished)
        });
        let id = sip::parse(invite).ok()?.call_id()?;
        if self.0.len() >= MAX_CALLS || self.0.contains_key(id) {
            return None;
        }
        self.0.insert(id.to_vec(), Call::open(caller, callee).ok()?);
        Some(())
    }

    /// The message to forward and its destination, if the datagram is from a phone in a call.
    pub(super) fn route_message(
        &self,
        arrival: Arrival,
        datagram: &[u8],
    ) -> Option<(Vec<u8>, SocketAddr)> {
        if self.0.is_empty() {
            return None;
        }
        let message = sip::parse(datagram).ok()?;
        let call = self.0.get(message.call_id()?)?;
        let [caller, callee] = &call.legs;
        let (from, to) = [(caller, callee), (callee, caller)]
            .into_iter()
            .find(|(from, _)| from.phone == arrival.source)?;
        if let Some(port) = sdp::audio_port(&message) {
            from.audio.connect((from.phone.ip(), port)).ok()?;
        }
        let is_refused = message.cseq()?.method == b"INVITE" && Some(300) <= message.status();
        if is_refused || message.method() == Some(b"BYE") {
            call.stop.end();
        }
        Some((
            to.rewrite(&message, arrival.local.port())?.into_bytes(),
            to.phone,
        ))
    }
}

impl Call {
    fn open(caller: SocketAddr, callee: SocketAddr) -> io::Result<Self> {
        let caller = Leg::open(caller)?;
        let callee = Leg::open(callee)?;
        let stop = Stop::new();
        let start = |from: &Leg, to: &Leg| {
            let from = Arc::clone(&from.audio);
            let to = Arc::clone(&to.audio);
            let stop = stop.clone();
            thread::Builder::new().spawn(move || relay_audio(&from, &to, &stop))
        };
        let relay_threads = [start(&caller, &callee)?, start(&callee, &caller)?];
        Ok(Self {
            legs: [caller, callee],
            relay_threads,
            stop,
        })
    }
}

impl Drop for Call {
    fn drop(&mut self) {
        self.stop.end();
    }
}

impl Leg {
    fn open(phone: SocketAddr) -> io::Result<Self> {
        // A registrar that listens everywhere learns its address from the route to the phone.
        let any: IpAddr = if phone.is_ipv4() {
            Ipv4Addr::UNSPECIFIED.into()
        } else {
            Ipv6Addr::UNSPECIFIED.into()
        };
        let route = UdpSocket::bind((any, 0))?;
        route.connect(phone)?;
        Ok(Self {
            phone,
            audio: Arc::new(clock::bind_udp((route.local_addr()?.ip(), 0).into())?),
        })
    }

    /// Rewrites a message of the other phone for this one.
    fn rewrite(&self, message: &Message<'_>, sip_port: u16) -> Option<String> {
        let audio = self.audio.local_addr().ok()?;
        let own_address = SocketAddr::new(audio.ip(), sip_port);
        let mut lines = match message.start {
            StartLine::Request { method, .. } => vec![
                format!(
                    "{} sip:{}@{} SIP/2.0",
                    text(Some(method)),
                    text(Some(message.to()?.user())),
                    self.phone
                ),
                format!(
                    "Via: SIP/2.0/UDP {own_address};branch={}.1",
                    text(message.branch())
                ),
            ],
            StartLine::Response { status, reason, .. } => {
                vec![format!("SIP/2.0 {status} {}", text(Some(reason)))]
            }
        };
        let mut has_own_via = message.status().is_some();
        for header in message.headers() {
            let name = HeaderName::read(header.name);
            let value = text(Some(header.value));
            if name == HeaderName::Via && std::mem::take(&mut has_own_via) {
                lines.extend(
                    value
                        .split_once(',')
                        .map(|(_, others)| format!("Via: {others}")),
                );
            } else if name == HeaderName::Contact {
                lines.push(format!("Contact: <sip:{own_address}>"));
            } else if !matches!(
                name,
                HeaderName::ContentLength
                    | HeaderName::Authorization
                    | HeaderName::ProxyAuthorization
            ) {
                lines.push(format!("{}: {value}", text(Some(header.name))));
            }
        }
        let body = sdp::audio_port(message)
            .map_or_else(|| text(Some(message.body())), |_| sdp::describe(audio));
        Some(format!(
            "{}\r\nContent-Length: {}\r\n\r\n{body}",
            lines.join("\r\n"),
            body.len()
        ))
    }
}

/// Relays one direction of a call's audio.
fn relay_audio(from: &UdpSocket, to: &UdpSocket, stop: &Stop) {
    let mut packet = [0; PACKET_BYTES];
    let mut silent_waits = 0;
    while !stop.is_requested() && silent_waits < MAX_SILENT_WAITS {
        silent_waits += 1;
        if let Ok(length) = from.recv(&mut packet) {
            silent_waits = 0;
            // This fails until the other phone has named its port.
            let _ = to.send(packet.get(..length).unwrap_or_default());
        }
    }
}
