//! The rules for everything but readable SIP: malformed requests, other protocols, TLS, ICMP and
//! DNS.

use log_format::event::{AttackKind, NoteKind, Rule, Text};

use super::detection::{Detection, SourceFlow};
use super::prepared::Origin;
use super::{Engine, PacketContext};
use crate::detect::dns_flood::RateVerdict;
use crate::detect::sources::ViolationCounter;
use crate::observation::Finding;
use crate::packet::Datagram;
use crate::policy::{DNS, Limit};
use crate::streams::TlsEnded;
use crate::transaction::Path;

/// How a balancer begins a connection that it passes on, in versions 1 and 2 of the PROXY protocol.
/// Line ends in front are left out.
const PROXY_PROTOCOL: [&[u8]; 2] = [b"PROXY ", b"\0"];

impl Engine {
    /// Handles an unreadable request, or another protocol. In a HEP report this is the reporter's
    /// fault, not the caller's.
    #[cold]
    pub(super) fn handle_malformed(
        &mut self,
        datagram: &Datagram<'_>,
        origin: Origin,
        seen: PacketContext,
        findings: &mut Vec<Finding>,
    ) {
        let path = datagram.path();
        let limits = &self.prepared.policy.limits;
        let (count, limit) = match origin {
            Origin::Datagram => (ViolationCounter::Malformed, limits.malformed),
            Origin::Connection { .. } => (ViolationCounter::MalformedTcp, limits.malformed_tcp),
            Origin::Report { .. } => return,
        };
        if !self.prepared.ports(origin).contains(path.victim_port) || self.is_never_blamed(path) {
            return;
        }
        let detection = |count| {
            Detection::new(
                Rule::Malformed,
                AttackKind::Other,
                origin.is_proven(),
                count,
            )
        };
        self.count_violation(
            (path, datagram.source_port),
            count,
            limit,
            seen,
            detection,
            findings,
        );
    }

    /// Handles another protocol on a SIP port over TCP.
    #[cold]
    pub(super) fn handle_not_sip(
        &mut self,
        flow: SourceFlow,
        line: &[u8],
        is_proven: bool,
        seen: PacketContext,
        findings: &mut Vec<Finding>,
    ) {
        let (path, port) = flow;
        self.statistics.not_sip += 1;
        if self.is_never_blamed(path) {
            return;
        }
        if is_proven && PROXY_PROTOCOL.iter().any(|start| line.starts_with(start)) {
            self.protected.mark_as_balancer(path);
        }
        let limit = self.prepared.policy.limits.not_sip;
        let detection = |count| Detection {
            line: Text::new(line),
            ..Detection::new(Rule::NotSip, AttackKind::Other, is_proven, count)
        };
        self.count_violation(
            (path, port),
            ViolationCounter::NotSip,
            limit,
            seen,
            detection,
            findings,
        );
    }

    /// A router or the receiver's kernel reported that the receiver of a request cannot be reached.
    #[cold]
    pub(super) fn handle_unreachable(&mut self, path: Path, seen: PacketContext) {
        if !seen.is_tunnelled
            && !self
                .visibility
                .directions_seen(path.victim, seen.now)
                .answers
        {
            self.visibility.record_unreachable(path.victim, seen.now);
            let victim = self.sources.victim_hash(path.victim);
            if let Some(source) = self.sources.get(path.source) {
                source.clear_unreachable_victim(victim);
            }
        }
    }

    /// Handles the end of a TLS session. A session without data is a probe.
    pub(super) fn handle_tls_ended(
        &mut self,
        ended: &TlsEnded,
        seen: PacketContext,
        findings: &mut Vec<Finding>,
    ) {
        let TlsEnded {
            client: (source, port),
            server: (victim, victim_port),
            is_proven,
            ..
        } = *ended;
        let path = Path {
            source,
            victim,
            victim_port,
        };
        if ended.is_refused_by_client {
            // The certificate or the client's clock is wrong.
            if let Some(count) = self.visibility.record_refused_certificate(victim) {
                let detection =
                    Detection::new(Rule::TlsSessions, AttackKind::Other, is_proven, count);
                let topic = (NoteKind::CertificateRefused, 0);
                self.report_note((path, port), topic, &detection, seen, findings);
            }
            return;
        }
        let is_real_use = ended.has_data && !ended.has_failed;
        if is_real_use
            && let Some(source) = self.sources.entry_or_insert(source, seen.now)
            && is_proven
        {
            source.uses_tls = true;
        }
        let uses_tls = self
            .sources
            .get(source)
            .is_some_and(|source| source.uses_tls);
        if is_real_use
            || uses_tls
            || self.is_never_blamed(path)
            || self.has_relationship(path, seen)
        {
            return;
        }
        let limit = self.prepared.policy.limits.tls_sessions;
        let detection =
            |count| Detection::new(Rule::TlsSessions, AttackKind::Other, is_proven, count);
        self.count_violation(
            (path, port),
            ViolationCounter::TlsSessions,
            limit,
            seen,
            detection,
            findings,
        );
    }

    /// Counts an offence of a source, and raises a detection if it reaches the limit.
    pub(super) fn count_violation(
        &mut self,
        flow: SourceFlow,
        count: ViolationCounter,
        limit: Limit,
        seen: PacketContext,
        detection: impl FnOnce(u32) -> Detection,
        findings: &mut Vec<Finding>,
    ) {
        let (path, port) = flow;
        let source = self.sources.entry_or_insert(path.source, seen.now);
        if let Some(count) =
            source.and_then(|source| source.count_violation(count, 1, limit, seen.now))
        {
            self.handle_detection((path, port), detection(count), seen, findings);
        }
    }

    pub(super) fn handle_dns(
        &mut self,
        datagram: &Datagram<'_>,
        seen: PacketContext,
        findings: &mut Vec<Finding>,
    ) {
        let is_answer = datagram.source_port == DNS;
        let (path, port) = if is_answer {
            (datagram.path_back(), datagram.destination_port)
        } else {
            (datagram.path(), datagram.source_port)
        };
        if !self.prepared.policy.is_on_for(Rule::Dns, path.victim) || self.is_never_blamed(path) {
            return;
        }
        let limits = &self.prepared.policy.limits;
        match self
            .dns
            .count_datagram(path.source, is_answer, datagram.payload, limits, seen.now)
        {
            RateVerdict::Usual => {}
            RateVerdict::TooMuch => {
                let detection = Detection::new(Rule::Dns, AttackKind::Dns, false, limits.dns.burst);
                self.handle_detection((path, port), detection, seen, findings);
            }
            // The client sent no queries: it is the victim of abused name servers.
            RateVerdict::Unasked { answers } => {
                let detection = Detection::new(Rule::Reflection, AttackKind::Dns, false, answers);
                let reflected = Path {
                    victim_port: port,
                    ..datagram.path()
                };
                self.report_target_under_attack(
                    (reflected, datagram.source_port),
                    &detection,
                    seen,
                    findings,
                );
            }
        }
    }
}
