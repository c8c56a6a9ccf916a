//! What servers send. They are never blamed as sources of the outside are.
//!
//! ```text
//! frame of a server ─┬─ foreign source address ─> proves nothing; counted for the server
//!                    ├─ to another server ──────> the rules for unknown sources, in `neighbours`
//!                    └─ to the outside ─────────> the rules of `detect::outgoing`
//! ```

use log_format::event::{AttackKind, NoteKind, Sanction};
use log_format::time::Timestamp;
use sip::StartLine;

use super::detection::Detection;
use super::request::is_opening_request;
use super::{CapturedMessage, Engine, PacketContext, attack_kind_of_method};
use crate::detect::Answer;
use crate::detect::outgoing::{Origin, OutgoingAttack, Request, Sender};
use crate::detect::sources::GRACE;
use crate::frame::Frame;
use crate::observation::Finding;
use crate::packet::{self, Packet};
use crate::service::reader::is_relayed;
use crate::transaction::Path;

/// The maximum number of offences that wait for their check. One that does not fit is detected
/// again some seconds later.
const MAX_SUSPICIONS: usize = 256;

/// An offence of a server against the outside, which waits for its check.
pub(super) struct Suspicion {
    sender: Sender,
    offence: OutgoingAttack,
    flow: (Path, u16),
    detection: Detection,
    seen: PacketContext,
}

impl Engine {
    /// Handles a frame that a port filter has marked as forged, instead of [`Engine::frame`].
    pub fn process_marked_frame(&mut self, frame: &Frame<'_>, findings: &mut Vec<Finding>) {
        let seen = self.begin_frame(frame, findings);
        self.handle_forged_packet(&packet::decode(frame).0, seen);
    }

    /// Handles a packet that a server has sent with a foreign address. Neither the packet nor the
    /// responses to it count for or against that address.
    #[cold]
    pub(super) fn handle_forged_packet(&mut self, packet: &Packet<'_>, seen: PacketContext) {
        let Some(ends @ (source, destination)) = packet.addresses() else {
            return;
        };
        self.forged.record_request(source, destination, seen.now);
        self.note_forged_neighbour(ends, seen.now);
        let (path, source_port, payload) = match packet {
            Packet::Udp(datagram) => (datagram.path(), datagram.source_port, datagram.payload),
            Packet::Tcp(segment) => (segment.path(), segment.source_port, segment.payload),
            Packet::Fragment(_) | Packet::Unreachable(_) => return,
            Packet::OtherIp | Packet::NotIp | Packet::Unreadable => return,
        };
        // A marked frame may have the NIC and the address of a neighbour.
        let nic = seen.nic.filter(|nic| self.servers.is_forged(*nic, ends));
        if let Some(&address) = nic.and_then(|nic| self.servers.addresses_of(nic).first())
            && self.prepared.watched_tcp_ports.contains(path.victim_port)
            && let Ok(message) = &sip::parse(payload)
            && let StartLine::Request { method, .. } = message.start
        {
            let captured = CapturedMessage {
                message,
                path,
                source_port,
                is_proven: false,
                seen,
            };
            self.handle_outgoing_request(
                &captured,
                attack_kind_of_method(method),
                Sender {
                    address,
                    origin: Origin::NicOnly,
                },
            );
        }
    }

    /// Handles a request of an exempt source, which may be a server.
    pub(super) fn handle_server_request(
        &mut self,
        captured: &CapturedMessage<'_, '_>,
        kind: AttackKind,
        findings: &mut Vec<Finding>,
    ) {
        let CapturedMessage {
            message,
            path,
            seen,
            ..
        } = *captured;
        if !self.servers.has_address(path.source) {
            return;
        }
        if self.servers.has_address(path.victim) {
            return self.pass_to_engine_for_servers(
                captured,
                findings,
                |engine, captured, findings| {
                    engine.handle_request(captured, kind, findings);
                },
            );
        }
        // A server checks and calls its phones, and a proxy passes on what others send.
        if seen.is_tunnelled
            || self.protected.has(path.victim, path.source, seen.now)
            || is_relayed(message)
        {
            return;
        }
        let is_own = seen
            .nic
            .is_some_and(|nic| self.servers.addresses_of(nic).contains(&path.source));
        let origin = if is_own {
            Origin::Own
        } else {
            Origin::AddressOnly
        };
        self.handle_outgoing_request(
            captured,
            kind,
            Sender {
                address: path.source,
                origin,
            },
        );
    }

    /// Handles a final response to an exempt source, or to one whose address a server has forged.
    pub(super) fn handle_response_to_server(
        &mut self,
        captured: &CapturedMessage<'_, '_>,
        answer: Answer,
        findings: &mut Vec<Finding>,
    ) {
        let CapturedMessage {
            message,
            path,
            seen,
            ..
        } = *captured;
        if self.neighbours.is_none() {
            return;
        }
        self.pass_to_engine_for_servers(captured, findings, |engine, captured, findings| {
            engine.handle_response(captured, answer.status, findings);
        });
        let branch = message.branch().unwrap_or_default();
        if let Some((request, offence)) = self
            .outgoing
            .record_response(path, branch, answer, seen.now)
        {
            self.queue_suspicion(captured, request, offence);
        }
    }

    fn handle_outgoing_request(
        &mut self,
        captured: &CapturedMessage<'_, '_>,
        kind: AttackKind,
        sender: Sender,
    ) {
        let CapturedMessage {
            message,
            path,
            seen,
            ..
        } = *captured;
        if !is_opening_request(message) {
            return;
        }
        let credentials = message.credentials();
        let user = credentials.and_then(|credentials| credentials.username);
        let user = self.user_name_hash(
            user.or_else(|| Some(message.to()?.user()))
                .unwrap_or_default(),
        );
        let agent = self.agents.intern(message.user_agents.first());
        let request = Request {
            sender,
            kind,
            user,
            has_credentials: credentials.is_some(),
            agent,
        };
        if self.outgoing.asked(
            path,
            message.branch().unwrap_or_default(),
            request,
            seen.now,
        ) {
            self.queue_suspicion(captured, request, OutgoingAttack::Scan);
        }
    }

    #[cold]
    fn queue_suspicion(
        &mut self,
        captured: &CapturedMessage<'_, '_>,
        request: Request,
        offence: OutgoingAttack,
    ) {
        let Request {
            sender,
            kind,
            agent,
            ..
        } = request;
        let CapturedMessage {
            path,
            source_port,
            seen,
            ..
        } = *captured;
        if self.suspicions.len() < MAX_SUSPICIONS
            && self.prepared.policy.is_on_for(offence.rule(), path.victim)
        {
            let detection = Detection::new(offence.rule(), kind, sender.origin == Origin::Own, 0)
                .with_message_details(captured);
            let detection = Detection {
                agent: self.agents.name(agent),
                ..detection
            };
            self.suspicions.push_back(Suspicion {
                sender,
                offence,
                flow: (path, source_port),
                detection,
                seen,
            });
        }
    }

    /// Reports the offences that are confirmed after their grace time, under the server's address.
    pub(super) fn check_suspicions(&mut self, now: Timestamp, findings: &mut Vec<Finding>) {
        while let Some(due) = self
            .suspicions
            .pop_front_if(|waiting| waiting.seen.now.after(GRACE) <= now)
        {
            let Suspicion {
                sender,
                offence,
                flow: (path, port),
                detection,
                seen,
            } = due;
            let Some(count) = self.outgoing.recheck_offence(sender, offence, path, now) else {
                continue;
            };
            let detection = Detection { count, ..detection };
            if sender.origin == Origin::NicOnly {
                let topic = (NoteKind::SpoofSuspected, detection.rule as u64);
                self.report_note((path, port), topic, &detection, seen, findings);
            }
            self.statistics.attacks += 1;
            let flow = (
                Path {
                    source: sender.address,
                    ..path
                },
                port,
            );
            findings.push(Finding::Attack(self.build_verdict(
                flow,
                detection,
                Sanction::Observe,
                0,
                seen,
            )));
        }
    }
}
