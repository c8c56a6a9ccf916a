//! Notices traffic of our own telephone systems that the rules cannot judge: TLS, and SIP on ports
//! that are not watched. The host compares it with the reports that arrive, and warns.
//!
//! Only traffic between one of our systems and an outside address counts. A packet that is forged
//! outside is addressed to us, so it causes no warning.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};

use ipnet::IpNet;
use serde::{Deserialize, Serialize};

use super::{Engine, PacketContext};
use crate::hep::Report;
use crate::packet::Datagram;
use crate::streams::Segment;
use crate::tls;

/// The first port that Linux gives to outgoing connections. A system answers requests over those,
/// too, but does not listen there.
pub(super) const FIRST_EPHEMERAL_PORT: u16 = 32_768;

/// A hint about how much of a telephone system's traffic the rules see.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Coverage {
    /// A client sent data in a TLS session to this port of one of our systems.
    Encrypted(SocketAddr),
    /// One of our systems sent a SIP response over UDP from this port, which is not watched.
    UnwatchedUdp(SocketAddr),
    /// One of our systems sent a SIP response over TCP from this port, which is not watched.
    UnwatchedTcp(SocketAddr),
    /// A HEP report contains a request that reached this address over a connection. The address is
    /// unspecified if the reporter does not know its own.
    Reported(IpAddr),
    /// A telephone system has answered a blocked source from this port.
    AnswersBlocked(SocketAddr),
}

impl Coverage {
    /// Maximum number of hints between two calls of [`Engine::drain_coverage`]. Traffic repeats, so
    /// further ones come later.
    pub const MAX_PER_DRAIN: usize = 256;
}

/// The addresses and networks of the machine on which the sensor runs.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct LocalNetworks {
    pub addresses: Vec<IpAddr>,
    /// The networks that the machine reaches without a gateway. A telephone system with several
    /// clients there is ours; one elsewhere may be a carrier.
    pub networks: Vec<IpNet>,
}

/// The hints since the last drain.
#[derive(Default)]
pub(super) struct CoverageHints(BTreeSet<Coverage>);

impl CoverageHints {
    pub(super) fn insert(&mut self, coverage_hint: Coverage) {
        if self.0.len() < Coverage::MAX_PER_DRAIN {
            self.0.insert(coverage_hint);
        }
    }
}

impl Engine {
    /// The hints since the last call, each once.
    pub fn drain_coverage(&mut self) -> Vec<Coverage> {
        std::mem::take(&mut self.coverage_hints.0)
            .into_iter()
            .collect()
    }

    /// Examines a datagram that does not come from a SIP port.
    #[inline(never)]
    pub(super) fn check_datagram_coverage(&mut self, datagram: &Datagram<'_>, seen: PacketContext) {
        let Datagram {
            source,
            source_port,
            destination,
            payload,
            ..
        } = *datagram;
        if is_response(payload) && self.talks_to_outside(source, destination, seen) {
            self.coverage_hints
                .insert(Coverage::UnwatchedUdp((source, source_port).into()));
        }
    }

    /// Examines a segment on any port. For TLS, the stream reader must have read it.
    pub(super) fn check_segment_coverage(&mut self, segment: &Segment<'_>, seen: PacketContext) {
        let Segment {
            source,
            source_port,
            destination,
            destination_port,
            payload,
            ..
        } = *segment;
        if is_response(payload) {
            let is_unwatched = source_port < FIRST_EPHEMERAL_PORT
                && !self.prepared.watched_tcp_ports.contains(source_port);
            if is_unwatched && self.talks_to_outside(source, destination, seen) {
                self.coverage_hints
                    .insert(Coverage::UnwatchedTcp((source, source_port).into()));
            }
        } else if !payload.is_empty()
            && self.prepared.tls_ports.contains(destination_port)
            && self.streams.has_tls_data(&segment.direction())
            && self.talks_to_outside(destination, source, seen)
        {
            self.coverage_hints
                .insert(Coverage::Encrypted((destination, destination_port).into()));
            if self.service.follows(destination) && !tls::may_be_alert(payload) {
                self.service
                    .note_tls_visit(destination, (source, source_port).into(), seen.now);
            }
        }
    }

    /// Examines a HEP report. Reporters label TLS as TCP, so any connection counts.
    pub(super) fn check_report_coverage(&mut self, report: &Report<'_>) {
        if report.transport.is_connection()
            && !is_response(report.payload)
            && self
                .prepared
                .watched_tcp_ports
                .contains(report.destination_port)
        {
            self.coverage_hints
                .insert(Coverage::Reported(report.destination.to_canonical()));
        }
    }

    /// Whether one of our systems talks to an outside address. A port that only our own proxy uses
    /// needs no watching.
    fn talks_to_outside(&self, system: IpAddr, peer: IpAddr, seen: PacketContext) -> bool {
        !seen.is_tunnelled
            && !system.is_loopback()
            && self.is_our_system(system)
            && !self.is_our_system(peer)
    }

    fn is_our_system(&self, address: IpAddr) -> bool {
        let LocalNetworks {
            addresses,
            networks,
        } = &self.prepared.policy.local_networks;
        let is_near = || networks.iter().any(|network| network.contains(&address));
        addresses.contains(&address)
            || self.prepared.is_protected(address)
            || (is_near() && self.visibility.is_system(address))
    }
}

fn is_response(payload: &[u8]) -> bool {
    payload.starts_with(b"SIP/2.0 ")
}
