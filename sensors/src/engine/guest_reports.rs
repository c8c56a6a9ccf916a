//! Reports of servers about their own TLS traffic.
//!
//! A server's root is a customer and may lie, while a verdict blocks an address for the whole
//! cluster. So a report counts only if the wire has shown that the client which it names has
//! connected to a TLS port of that very server. The server's own end is taken from the wire too,
//! since reporters give 0.0.0.0, an earlier address or a wrong port for it.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use log_format::time::Timestamp;

use super::coverage::FIRST_EPHEMERAL_PORT;
use super::prepared::Origin;
use super::{Engine, PacketContext};
use crate::hep::Report;
use crate::keyed::Key;
use crate::observation::Finding;
use crate::packet::Datagram;
use crate::signalling::recorder::Trust;
use crate::signalling::{Hop, Transport};
use crate::streams::Segment;
use crate::table::{Fill, Table};

/// A client's address and port.
type ClientEnd = (IpAddr, u16);

/// The maximum number of connections that are remembered, closed ones included. They take about 3
/// MiB.
const MAX_CLIENTS: usize = 32_768;
/// How long after a client's last segment a report about the client counts. A phone may ring for
/// three minutes before the server responds.
const REPORT_VALID_FOR: Duration = Duration::from_secs(200);

/// A server's address, and a client's address and port.
type ConnectionKey = (IpAddr, IpAddr, u16);

/// The clients that have connected to TLS ports of our own systems. An entry outlasts its
/// connection, since a guesser may close the connection before the reports about it arrive.
pub(super) struct TlsClients(Table<ConnectionKey, TlsClient>);

struct TlsClient {
    server_port: u16,
    last_segment: Timestamp,
}

impl TlsClients {
    pub(super) fn new(key: Key) -> Self {
        Self(Table::new(MAX_CLIENTS, key))
    }

    pub(super) fn fill(&self) -> Fill {
        self.0.fill()
    }

    /// The address and port to which this client has lately been connected, if the address is one
    /// of `addresses`. The address that the server has reported is tried first.
    fn server_of(
        &self,
        client_end: ClientEnd,
        reported: IpAddr,
        addresses: &[IpAddr],
        now: Timestamp,
    ) -> Option<SocketAddr> {
        let (client, port) = client_end;
        let preferred = addresses.iter().filter(|address| **address == reported);
        preferred.chain(addresses).find_map(|&server| {
            let known = self.0.get(&(server, client, port))?;
            (now.since(known.last_segment) < REPORT_VALID_FOR)
                .then_some((server, known.server_port).into())
        })
    }
}

impl Engine {
    /// Handles a message that the server with these addresses reports over HEP, at `at` by this
    /// host's clock. Call it after the frames that were captured before the report arrived.
    /// Messages over UDP and plain TCP are ignored, since the wire shows them.
    pub fn process_guest_report(
        &mut self,
        report: &Report<'_>,
        addresses: &[IpAddr],
        at: Timestamp,
        findings: &mut Vec<Finding>,
    ) {
        // Only frames advance the engine's clock. Alternating between two clocks would stretch its
        // time.
        let now = self.timeline.now();
        let Report {
            source,
            source_port,
            destination,
            destination_port,
            payload,
            ..
        } = *report;
        if !report.transport.is_connection() {
            return;
        }
        let mut datagram = Datagram {
            source,
            source_port,
            destination,
            destination_port,
            payload,
        };
        let packet = self.statistics.packets;
        // Reporters split long messages and drop what does not fit.
        let seen = PacketContext {
            now,
            at,
            packet,
            is_tunnelled: false,
            is_truncated: true,
            leaves_guest: false,
            nic: None,
        };
        let server_of =
            |client, reported| self.tls_clients.server_of(client, reported, addresses, now);
        if let Some(server) = server_of((source, source_port), destination) {
            datagram.destination = server.ip();
            datagram.destination_port = server.port();
        } else if let Some(server) = server_of((destination, destination_port), source) {
            datagram.source = server.ip();
            datagram.source_port = server.port();
        } else {
            return self.record_outgoing_tls_message(&datagram, addresses, seen);
        }
        self.message(
            &datagram,
            Origin::Report { is_proven: true },
            seen,
            findings,
        );
    }

    /// Records a message on a TLS connection that the server has opened. It accuses no source.
    fn record_outgoing_tls_message(
        &mut self,
        datagram: &Datagram<'_>,
        addresses: &[IpAddr],
        seen: PacketContext,
    ) {
        let from = SocketAddr::new(datagram.source, datagram.source_port);
        let to = SocketAddr::new(datagram.destination, datagram.destination_port);
        let is_sent = from.ip().is_unspecified() || addresses.contains(&from.ip());
        let (mut system, peer) = if is_sent { (from, to) } else { (to, from) };
        let own_address = addresses
            .iter()
            .filter(|address| address.is_ipv4() == peer.is_ipv4())
            .min_by_key(|address| **address != system.ip());
        // The wire shows what is not encrypted.
        let is_plain = |port| {
            self.prepared.watched_tcp_ports.contains(port)
                && !self.prepared.tls_ports.contains(port)
        };
        let is_opened_by_server = !self.prepared.watched_tcp_ports.contains(system.port())
            || self.prepared.tls_ports.contains(peer.port());
        if let Some(address) = own_address.filter(|address| {
            is_opened_by_server && !is_plain(peer.port()) && self.service.follows(**address)
        }) && let Ok(message) = sip::parse(datagram.payload)
        {
            system.set_ip(*address);
            let hop = Hop {
                at: seen.at,
                system,
                peer,
                is_sent,
                transport: Transport::Reported,
            };
            let is_known = self.prepared.is_allowlisted_for(peer.ip(), *address);
            let is_own_number = |user: &[u8]| self.service.is_own_number(*address, user);
            self.recorder.record(
                &message,
                datagram.payload,
                hop,
                seen.now,
                Trust {
                    is_known,
                    is_own_number,
                },
            );
        }
    }

    /// Remembers the sender of a segment to a TLS port, which the stream reader has read.
    /// `has_hello`: the segment has completed the beginning of a ClientHello.
    pub(super) fn record_tls_client(
        &mut self,
        segment: &Segment<'_>,
        has_hello: bool,
        seen: PacketContext,
    ) {
        let Segment {
            source,
            source_port,
            destination,
            destination_port,
            ..
        } = *segment;
        let key = (destination, source, source_port);
        // A server can make a connection that it opened to a remote service look like one that
        // the other side opened. But a service sends no ClientHello, and seldom has a client's
        // port. The port is the only sign on a connection that is older than the sensor.
        let is_client = || {
            has_hello
                || source_port >= FIRST_EPHEMERAL_PORT
                || self.tls_clients.0.get(&key).is_some()
        };
        if !seen.is_tunnelled
            && !seen.leaves_guest
            && self.prepared.is_protected(destination)
            && is_client()
            && self.streams.is_proven_client(&segment.direction())
        {
            let client = TlsClient {
                server_port: destination_port,
                last_segment: seen.now,
            };
            self.tls_clients.0.insert(key, client);
        }
    }
}
