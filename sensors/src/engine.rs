//! The engine: from frames to findings. [`Engine`] owns the counters of all rules, and the files of
//! this folder each handle one kind of input.
//!
//! A rule that reaches its limit raises a *detection*. What is known about the source then decides
//! whether it becomes a *verdict* with a sanction, a *note* without one, or nothing.
//!
//! ```text
//! frame ─decode─> packet ─┬─ fragments, streams ─> message ─┬─ request ─┐
//!                         ├─ TFTP, DNS ─────────────┐       └─ answer ──┤
//!                         └─ other ─────────────────┤                   v
//!                                                   └────────────────> detection ─> verdict or note
//! ```

mod answer;
mod auth_failure;
mod blocked;
pub(crate) mod coverage;
mod credentials;
mod delayed_checks;
mod detection;
pub(crate) mod effects;
mod guest_reports;
mod mitigation;
mod neighbours;
mod other_traffic;
mod prepared;
mod reports;
mod request;
mod servers;
mod service;
mod silence;
mod tables;
mod waiting;

use std::collections::{HashSet, VecDeque};
use std::net::IpAddr;
use std::time::Duration;

use log_format::event::{AttackKind, Protocol};
use log_format::time::Timestamp;
use sip::{Defect, ErrorKind, Message, Shape, StartLine};

use crate::detect::Subject;
use crate::detect::accounts::Accounts;
use crate::detect::agents::Agents;
use crate::detect::bad_registrations::BadRegistrations;
use crate::detect::challenged::Challenged;
use crate::detect::dns_flood::DnsFlood;
use crate::detect::guests::{self, Outbound};
use crate::detect::leak::Leaks;
use crate::detect::one_way::OneWay;
use crate::detect::outgoing::Outgoing;
use crate::detect::partners::Partners;
use crate::detect::prefix_walk::PrefixWalk;
use crate::detect::probes::MONITORING_RETURN_SECONDS;
use crate::detect::protected::Protected;
use crate::detect::reports::Reports;
use crate::detect::sources::{GRACE, Sources};
use crate::detect::targets::Targets;
use crate::detect::tftp::TftpRule;
use crate::detect::user_agents::UserAgents;
use crate::detect::visibility::Visibility;
use crate::detect::walks::Walks;
use crate::fragments::Fragments;
use crate::frame::Frame;
use crate::hep::Report;
use crate::keyed::Key;
use crate::observation::{Finding, Verdict};
use crate::packet::{self, AddressPair, Datagram, Packet};
use crate::policy::{DNS, Policy};
use crate::prefetch;
use crate::proof::{FilterSize, NonceEcho};
use crate::servers::{NicId, ServerLookup};
use crate::service::reader::Reader;
use crate::signalling::recorder::Recorder;
use crate::statistics::Statistics;
use crate::streams::{Segment, StreamItem, Streams};
use crate::timeline::Timeline;
use crate::transaction::{Path, Transactions};
use blocked::{BlockCheck, BlockedSources};
use delayed_checks::DelayedCheck;
use effects::Effects;
use guest_reports::TlsClients;
use neighbours::Neighbours;
use prepared::{Origin, PreparedPolicy};
use servers::Suspicion;
use silence::Silence;
use waiting::Waiting;

/// Shortest payload that counts as an attempt at SIP. Shorter ones, such as "jaK", "hello" or
/// zeros, keep a NAT binding open.
const MIN_SIP_PAYLOAD: usize = 32;
/// Maximum number of sources that the statistics count exactly.
const MAX_COUNTED_SOURCES: usize = 65_536;

/// Detects attacks in a stream of frames. Takes at most about 175 MiB when every table is full, and
/// a few MiB when idle.
pub struct Engine {
    key: Key,
    prepared: PreparedPolicy,
    timeline: Timeline,
    fragments: Fragments,
    streams: Streams,
    tls_clients: TlsClients,
    transactions: Transactions,
    proofs: NonceEcho,
    challenged: Challenged,
    bad_registrations: BadRegistrations,
    user_agents: UserAgents,
    agents: Agents,
    sources: Sources,
    protected: Protected,
    partners: Partners,
    targets: Targets,
    accounts: Accounts,
    prefix_walk: PrefixWalk,
    walks: Walks,
    outbound: Outbound,
    servers: ServerLookup,
    /// The packets that servers have lately sent with foreign addresses.
    forged: Outbound,
    outgoing: Outgoing,
    /// Offences of servers against the outside that wait for their check, soonest first.
    suspicions: VecDeque<Suspicion>,
    /// The engine for messages between servers; `None` without servers.
    neighbours: Option<Box<Neighbours>>,
    /// Whether this engine is the one for messages between servers. In that engine any source may
    /// be a business partner, and no source counts as one of our systems.
    is_between_servers: bool,
    tftp: TftpRule,
    dns: DnsFlood,
    one_way: OneWay,
    leaks: Leaks,
    visibility: Visibility,
    reports: Reports,
    blocked: BlockedSources,
    effects: Effects,
    /// Checks that wait until the grace time of a source is over, soonest first.
    checks: VecDeque<DelayedCheck>,
    waiting: Waiting,
    silence: Silence,
    counted_sources: HashSet<Subject, Key>,
    statistics: Statistics,
    has_source_near_limit: bool,
    coverage_hints: coverage::CoverageHints,
    service: Reader,
    recorder: Recorder,
    /// The MAC address that sent the current frame, as a number; 0 if it is not known.
    sender_mac: u64,
}

/// A message with its path and transport.
#[derive(Clone, Copy)]
struct CapturedMessage<'m, 'b> {
    message: &'m Message<'b>,
    path: Path,
    source_port: u16,
    /// The connection proves the sender's address.
    is_proven: bool,
    seen: PacketContext,
}

/// When and where a packet was seen.
#[derive(Clone, Copy)]
struct PacketContext {
    /// The engine's clock.
    now: Timestamp,
    /// The frame's timestamp.
    at: Timestamp,
    /// The frame's number.
    packet: u64,
    /// The packet came through a tunnel. An attacker can forge both sides of such a conversation,
    /// so it neither proves nor exempts anything.
    is_tunnelled: bool,
    /// The capture holds only the beginning of the frame.
    is_truncated: bool,
    /// A guest of the watched bridge sends the packet to another machine.
    leaves_guest: bool,
    /// The server's NIC whose MAC address the frame has as its source.
    nic: Option<NicId>,
}

impl PacketContext {
    /// The context of work that has no frame of its own, such as a delayed check or a HEP report.
    const fn without_frame(now: Timestamp, at: Timestamp, packet: u64) -> Self {
        Self {
            now,
            at,
            packet,
            is_tunnelled: false,
            is_truncated: false,
            leaves_guest: false,
            nic: None,
        }
    }
}

impl CapturedMessage<'_, '_> {
    /// Whether the capture may have cut off some headers.
    fn may_lack_headers(&self) -> bool {
        self.seen.is_truncated && self.message.defects.has(Defect::Unfinished)
    }
}

impl Engine {
    /// Creates an engine. `secret` keys its hashes: hosts with the same secret share proofs, and
    /// senders must not know it.
    pub fn new(policy: Policy, secret: [u8; 16]) -> Self {
        Self::with_filter(policy, secret, FilterSize::default())
    }

    /// Creates an engine whose proof filter has this size.
    pub fn with_filter(policy: Policy, secret: [u8; 16], size: FilterSize) -> Self {
        let mut engine = Self::with_key(policy, Key::new(secret), size);
        engine.update_engine_for_servers();
        engine
    }

    fn with_key(policy: Policy, key: Key, size: FilterSize) -> Self {
        Self {
            key,
            timeline: Timeline::default(),
            fragments: Fragments::new(key),
            streams: streams(&policy, key),
            tls_clients: TlsClients::new(key),
            transactions: Transactions::new(key),
            proofs: NonceEcho::new(size, key),
            challenged: Challenged::new(),
            bad_registrations: BadRegistrations::new(&policy, key),
            user_agents: UserAgents::new(policy.blocked_user_agents.clone()),
            agents: Agents::new(key),
            sources: Sources::new(key),
            protected: Protected::new(key),
            partners: Partners::new(key),
            targets: Targets::new(key),
            accounts: Accounts::new(),
            prefix_walk: PrefixWalk::new(key),
            walks: Walks::new(key),
            outbound: Outbound::new(key),
            servers: ServerLookup::new(&policy.servers, key),
            forged: Outbound::new(key),
            outgoing: Outgoing::new(key),
            suspicions: VecDeque::new(),
            neighbours: None,
            is_between_servers: false,
            tftp: TftpRule::new(key),
            dns: DnsFlood::new(key),
            one_way: OneWay::new(key),
            leaks: Leaks::new(key),
            visibility: Visibility::new(key),
            reports: Reports::new(key),
            blocked: BlockedSources::new(key),
            effects: Effects::new(key),
            checks: VecDeque::new(),
            waiting: Waiting::default(),
            silence: Silence::default(),
            counted_sources: HashSet::with_hasher(key),
            statistics: Statistics::default(),
            has_source_near_limit: false,
            coverage_hints: coverage::CoverageHints::default(),
            service: Reader::new(&policy.followed, key),
            recorder: Recorder::new(key),
            sender_mac: 0,
            prepared: PreparedPolicy::new(policy),
        }
    }

    /// Replaces the policy and keeps all counters.
    pub fn set_policy(&mut self, policy: Policy) {
        self.bad_registrations.set_policy(&policy);
        self.user_agents
            .set_blocked(policy.blocked_user_agents.clone());
        self.streams
            .set_websocket_ports(policy.websocket_ports.clone());
        self.servers = ServerLookup::new(&policy.servers, self.key);
        self.service.set_followed(&policy.followed);
        self.prepared = PreparedPolicy::new(policy);
        self.update_engine_for_servers();
    }

    /// Analyses a frame and appends its findings.
    pub fn process_frame(&mut self, frame: &Frame<'_>, findings: &mut Vec<Finding>) {
        let seen = self.begin_frame(frame, findings);
        if let Some(datagram) = &packet::decode_plain_udp(frame)
            && !self.is_forged((datagram.source, datagram.destination), seen)
        {
            if !self.skip_if_blocked((datagram.source, datagram.destination), seen, findings) {
                self.handle_datagram(datagram, seen, findings);
            }
            return;
        }
        let (packet, tunnel) = packet::decode(frame);
        self.packet(
            packet,
            PacketContext {
                is_tunnelled: tunnel.is_some(),
                ..seen
            },
            findings,
        );
    }

    /// Counts a frame, and runs the checks that are due at its time.
    #[inline(always)]
    fn begin_frame(&mut self, frame: &Frame<'_>, findings: &mut Vec<Finding>) -> PacketContext {
        let now = self.timeline.advance(frame.at);
        self.statistics.packets += 1;
        self.run_due_checks(now, findings);
        let is_cut = frame.bytes.len() < frame.original_length as usize;
        let leaves_guest = !self.prepared.guests.is_empty()
            && guests::is_outbound_from_guest(frame, &self.prepared.guests);
        let nic = self.servers.nic_of(frame);
        if self.service.is_on() {
            self.sender_mac = crate::servers::source_mac_of(frame).unwrap_or(0);
        }
        PacketContext {
            now,
            at: frame.at,
            packet: frame.number,
            is_tunnelled: false,
            is_truncated: is_cut,
            leaves_guest,
            nic,
        }
    }

    /// Whether a server's NIC has sent a packet between these addresses although it may not use the
    /// source address.
    #[inline(always)]
    fn is_forged(&self, ends: AddressPair, seen: PacketContext) -> bool {
        seen.nic
            .is_some_and(|nic| self.servers.is_forged(nic, ends))
    }

    /// Sets whether the kernel carries out blocks. If it does, packets of blocked sources are only
    /// counted, and sources that go on sending are reported again.
    pub fn set_enforcing(&mut self, is_enforced: bool) {
        self.blocked.set_enforcing(is_enforced);
    }

    /// Records that the kernel drops all packets of the source until `until`, by a clock that shows
    /// `at` now.
    pub fn mark_blocked(&mut self, source: IpAddr, at: Timestamp, until: Timestamp) {
        let now = self.timeline.engine_time_at(at);
        self.blocked
            .block(source.to_canonical(), now, now.after(until.since(at)));
    }

    /// Records that the source's block ended or was removed. The source starts again with clean
    /// counters.
    #[cold]
    pub fn mark_unblocked(&mut self, source: IpAddr) {
        let source = source.to_canonical();
        let now = self.timeline.now();
        self.blocked.unblock(source);
        self.reports.forget_unblocked(Subject::of(source), now);
        self.bad_registrations.forget(source);
        self.sources.forget(source);
        self.tftp.forget(source);
        self.prefix_walk.forget(source, now);
        self.walks.forget(source);
        self.waiting.forget(source);
        self.forget_neighbour(source);
        self.checks.retain(|check| !check.is_about(source));
    }

    /// Records that the kernel drops only part of what the source sends, such as SIP. The rest is
    /// analysed, and the source keeps its counters.
    pub fn mark_partly_blocked(&mut self, source: IpAddr) {
        self.blocked.unblock(source.to_canonical());
    }

    /// Forgets the blocked sources that are not in the kernel's sets.
    pub fn retain_blocked(&mut self, is_in_kernel: impl Fn(IpAddr) -> bool) {
        self.blocked.retain(is_in_kernel);
    }

    /// Analyses all packets again. Call it when it is unknown what the kernel drops.
    pub fn mark_all_unblocked(&mut self) {
        self.blocked.unblock_all();
    }

    /// Appends the findings that are due without a new frame. `at` is the time by the frames'
    /// clock.
    pub fn on_idle(&mut self, at: Timestamp, findings: &mut Vec<Finding>) {
        let now = self.timeline.engine_time_at(at);
        self.run_due_checks(now, findings);
        self.check_suspicions(now, findings);
        self.confirm_failed_blocks(now);
        self.run_engine_for_servers(now, findings, |engine, findings| {
            engine.run_due_checks(now, findings)
        });
    }

    /// Appends the findings that are still open when a recording ends. A challenge without time for
    /// an answer counts for nothing. A source that asked several protected addresses is judged as
    /// if it sent nothing more.
    pub fn finish_recording(&mut self, findings: &mut Vec<Finding>) {
        let now = self.timeline.now();
        while let Some(check) = self.checks.pop_front() {
            self.run_last_check(check, now, findings);
        }
        self.judge_deferred_detections(
            now.after(Duration::from_secs(MONITORING_RETURN_SECONDS.into())),
            now,
            findings,
        );
        self.check_suspicions(now.after(GRACE), findings);
        self.run_engine_for_servers(now, findings, Self::finish_recording);
    }

    /// Returns whether the kernel drops the packets of this source. If so, the packet is only
    /// counted, and a source that goes on sending is reported again.
    #[inline(always)]
    fn skip_if_blocked(
        &mut self,
        ends: AddressPair,
        seen: PacketContext,
        findings: &mut Vec<Finding>,
    ) -> bool {
        let (source, to) = ends;
        let arrives_despite_block = || {
            self.prepared.policy.customers.lets_through(source, to)
                || self.effects.answers_blocked_sources(to)
        };
        match self.blocked.check(source, seen.now, arrives_despite_block) {
            BlockCheck::NotBlocked => false,
            BlockCheck::Expired => {
                self.mark_unblocked(source);
                false
            }
            BlockCheck::Blocked => {
                // The sensor skips a source from its verdict on, a moment before the kernel drops
                // it.
                self.effects.count_request(source);
                true
            }
            BlockCheck::StillSending(verdict) => {
                self.statistics.attacks += 1;
                findings.push(Finding::Attack(Verdict {
                    packet: seen.packet,
                    at: seen.at,
                    ..*verdict
                }));
                true
            }
        }
    }

    /// Handles a packet of a frame, or one reassembled from fragments.
    fn packet(&mut self, packet: Packet<'_>, seen: PacketContext, findings: &mut Vec<Finding>) {
        if packet
            .addresses()
            .is_some_and(|ends| self.is_forged(ends, seen))
        {
            return self.handle_forged_packet(&packet, seen);
        }
        if !seen.is_tunnelled
            && packet
                .addresses()
                .is_some_and(|ends| self.skip_if_blocked(ends, seen, findings))
        {
            return;
        }
        match packet {
            Packet::Udp(datagram) => self.handle_datagram(&datagram, seen, findings),
            Packet::Tcp(segment) => self.handle_segment(&segment, seen, findings),
            Packet::Fragment(fragment) => {
                self.statistics.fragments += 1;
                if fragment.offset == 0 && self.statistics.reassembled == 0 && !seen.is_tunnelled {
                    self.handle_first_fragment(&fragment);
                }
                if let Some(whole) = self.fragments.add(&fragment, seen.now) {
                    self.statistics.reassembled += 1;
                    let (packet, tunnel) = packet::decode_reassembled(&whole);
                    let is_tunnelled = seen.is_tunnelled || tunnel.is_some();
                    self.packet(
                        packet,
                        PacketContext {
                            is_tunnelled,
                            ..seen
                        },
                        findings,
                    );
                }
            }
            Packet::Unreachable(path) => self.handle_unreachable(path, seen),
            Packet::Unreadable => self.statistics.unreadable += 1,
            Packet::OtherIp | Packet::NotIp => {}
        }
    }

    #[inline(always)]
    fn handle_datagram(
        &mut self,
        datagram: &Datagram<'_>,
        seen: PacketContext,
        findings: &mut Vec<Finding>,
    ) {
        let ends = || {
            [
                (datagram.source, datagram.source_port),
                (datagram.destination, datagram.destination_port),
            ]
        };
        if self.prepared.is_forwarded(Protocol::Udp, ends) {
            return;
        }
        let ports = &self.prepared.sip_udp_ports;
        let is_sip =
            ports.contains(datagram.destination_port) || ports.contains(datagram.source_port);
        // Abused name servers answer to any port that the forged query names, 5060 included.
        if is_sip && (datagram.source_port != DNS || reads_as_sip(datagram.payload)) {
            self.statistics.datagrams += 1;
            prefetch::packet(datagram.payload);
            let is_response = datagram.payload.starts_with(b"SIP/");
            self.sources.prefetch(if is_response {
                datagram.destination
            } else {
                datagram.source
            });
            return self.message(datagram, Origin::Datagram, seen, findings);
        }
        self.check_datagram_coverage(datagram, seen);
        match (datagram.source_port, datagram.destination_port) {
            (DNS, _) | (_, DNS) => self.handle_dns(datagram, seen, findings),
            _ => self.handle_tftp(datagram, seen, findings),
        }
    }

    fn handle_segment(
        &mut self,
        segment: &Segment<'_>,
        seen: PacketContext,
        findings: &mut Vec<Finding>,
    ) {
        let Segment {
            source,
            source_port,
            destination,
            destination_port,
            ..
        } = *segment;
        if self.prepared.is_forwarded(Protocol::Tcp, || {
            [(source, source_port), (destination, destination_port)]
        }) {
            return;
        }
        let ports = &self.prepared.watched_tcp_ports;
        if !ports.contains(destination_port) && !ports.contains(source_port) {
            return self.check_segment_coverage(segment, seen);
        }
        self.statistics.tcp_segments += 1;
        if segment.is_closing() && ports.contains(destination_port) && !seen.is_tunnelled {
            self.protected
                .hang_up(segment.path(), source_port, seen.now);
        }
        // The stream reader returns whole messages only.
        let seen = PacketContext {
            is_truncated: false,
            ..seen
        };
        self.streams.add(segment);
        let mut has_hello = false;
        while let Some(item) = self.streams.next_item(&segment.direction()) {
            match item {
                StreamItem::Message {
                    bytes,
                    is_proven,
                    transport: _,
                } => {
                    let payload = &bytes;
                    let datagram = Datagram {
                        source,
                        source_port,
                        destination,
                        destination_port,
                        payload,
                    };
                    self.message(&datagram, Origin::Connection { is_proven }, seen, findings);
                }
                StreamItem::NotSip { line, is_proven } => {
                    let client = (segment.path(), source_port);
                    self.handle_not_sip(client, &line, is_proven, seen, findings);
                }
                StreamItem::TlsClientHello { is_proven }
                    if !self.prepared.tls_ports.contains(destination_port) =>
                {
                    let client = (segment.path(), source_port);
                    self.handle_not_sip(client, b"(TLS)", is_proven, seen, findings);
                }
                StreamItem::TlsClientHello { is_proven } => has_hello = is_proven,
                StreamItem::UpgradeRefused {
                    status: _,
                    is_proven,
                } => {
                    let client = (segment.path_back(), destination_port);
                    self.handle_not_sip(
                        client,
                        b"(refused as WebSocket)",
                        is_proven,
                        seen,
                        findings,
                    );
                }
                StreamItem::TlsEnded(ended) => self.handle_tls_ended(&ended, seen, findings),
            }
        }
        if self.service.is_on() {
            self.pass_segment_to_service(segment, seen);
        }
        if self.prepared.tls_ports.contains(destination_port) {
            self.record_tls_client(segment, has_hello, seen);
        }
        self.check_segment_coverage(segment, seen);
    }

    /// Handles a message that a telephone system reports over HEP, received at `at` by this host's
    /// clock. This is the only view into TLS. A reporter can accuse any address, so listeners
    /// accept their own systems only.
    pub fn process_hep_report(
        &mut self,
        report: &Report<'_>,
        at: Timestamp,
        findings: &mut Vec<Finding>,
    ) {
        let now = self.timeline.advance(at);
        self.statistics.packets += 1;
        self.run_due_checks(now, findings);
        let datagram = Datagram {
            source: report.source.to_canonical(),
            source_port: report.source_port,
            destination: report.destination.to_canonical(),
            destination_port: report.destination_port,
            payload: report.payload,
        };
        self.check_report_coverage(report);
        let is_proven = report.transport.is_connection();
        // Reporters split long messages and drop what does not fit.
        let seen = PacketContext {
            is_truncated: true,
            ..PacketContext::without_frame(now, at, self.statistics.packets)
        };
        self.message(&datagram, Origin::Report { is_proven }, seen, findings);
    }

    #[inline]
    fn message(
        &mut self,
        datagram: &Datagram<'_>,
        origin: Origin,
        seen: PacketContext,
        findings: &mut Vec<Finding>,
    ) {
        let is_short = datagram.payload.len() < MIN_SIP_PAYLOAD;
        let counter = match sip::shape(datagram.payload) {
            Shape::Keepalive => return self.statistics.keepalives += 1,
            Shape::Stun => return self.statistics.not_sip += 1,
            Shape::Other if is_short => return self.statistics.not_sip += 1,
            Shape::Other => &mut self.statistics.not_sip,
            Shape::Text if is_provisional(datagram.payload) => {
                if self.service.is_on() {
                    self.pass_provisional_to_service(datagram, origin, seen);
                }
                self.note_provisional(datagram, seen);
                return self.statistics.sip_messages += 1;
            }
            // Matched by reference because a message is large.
            Shape::Text => match &sip::parse(datagram.payload) {
                Ok(message) => {
                    self.statistics.sip_messages += 1;
                    let mut method = message.method().unwrap_or_default();
                    if is_clearly_malformed(message) {
                        self.handle_malformed(datagram, origin, seen, findings);
                        // A guess is recognised by its response, and that carries the method of
                        // CSeq.
                        method = message.cseq().map_or(method, |cseq| cseq.method);
                    } else if self.service.is_on() {
                        self.pass_message_to_service(message, datagram, origin, seen);
                    }
                    return self
                        .dispatch_sip_message(message, method, datagram, origin, seen, findings);
                }
                Err(error) => match error.kind {
                    ErrorKind::Empty => return self.statistics.keepalives += 1,
                    ErrorKind::NotSip if is_short => return self.statistics.not_sip += 1,
                    ErrorKind::NotSip => &mut self.statistics.not_sip,
                    ErrorKind::Method | ErrorKind::StatusCode => &mut self.statistics.malformed,
                },
            },
        };
        *counter += 1;
        self.handle_malformed(datagram, origin, seen, findings);
    }

    /// Handles a message if the SIP port is on the right side: requests go to it, responses come
    /// from it.
    fn dispatch_sip_message(
        &mut self,
        message: &Message<'_>,
        method: &[u8],
        datagram: &Datagram<'_>,
        origin: Origin,
        seen: PacketContext,
        findings: &mut Vec<Finding>,
    ) {
        let ports = self.prepared.ports(origin);
        let is_to_sip = ports.contains(datagram.destination_port);
        let is_from_sip = ports.contains(datagram.source_port);
        let is_proven = origin.is_proven();
        let captured = |path, source_port| CapturedMessage {
            message,
            path,
            source_port,
            is_proven,
            seen,
        };
        match message.start {
            StartLine::Request { .. } => {
                let captured = captured(datagram.path(), datagram.source_port);
                if is_from_sip && method == b"BYE" {
                    self.note_bye(&captured);
                }
                if is_to_sip {
                    self.effects.count_request(datagram.source);
                    self.handle_request(&captured, attack_kind_of_method(method), findings);
                }
            }
            StartLine::Response { status, .. } => {
                if is_to_sip && matches!(status, 401 | 407) {
                    self.handle_peer_challenge(
                        &captured(datagram.path(), datagram.source_port),
                        findings,
                    );
                }
                if is_from_sip && status >= 200 {
                    let captured = captured(datagram.path_back(), datagram.destination_port);
                    if self.effects.may_be_blocked(datagram.destination) {
                        self.check_block_effect(&captured, status, origin);
                    }
                    self.handle_response(&captured, status, findings);
                } else if !is_from_sip && origin == Origin::Datagram {
                    self.check_datagram_coverage(datagram, seen);
                }
            }
        }
    }

    fn note_bye(&mut self, captured: &CapturedMessage<'_, '_>) {
        let CapturedMessage {
            message,
            path,
            seen,
            ..
        } = *captured;
        if let Some(branch) = message.branch() {
            self.leaks
                .record_bye(path.source, path.victim, branch, seen.now);
        }
    }

    /// Whether the source is never blamed: our own addresses, guests that send requests to the
    /// outside, and addresses that no packet from outside can have.
    #[inline(always)]
    fn is_never_blamed(&self, path: Path) -> bool {
        let source = path.source;
        let is_local = source == path.victim || source.is_loopback() || source.is_unspecified();
        let is_group = match source {
            IpAddr::V4(v4) => v4.is_multicast() || v4.is_broadcast(),
            IpAddr::V6(v6) => v6.is_multicast(),
        };
        is_local
            || is_group
            || self.prepared.is_never_blamed(source)
            || self
                .outbound
                .has_recent_request(source, path.victim, self.timeline.now())
    }

    /// Counts the source for the statistics. Returns whether it is new.
    fn count_source(&mut self, source: IpAddr) -> bool {
        let known = self.sources.get(source).inspect(|known| known.prefetch());
        let is_known = known.is_some();
        let was_counted = known.is_some_and(|known| std::mem::replace(&mut known.is_counted, true));
        if was_counted {
            false
        } else if self.counted_sources.len() < MAX_COUNTED_SOURCES {
            self.counted_sources.insert(Subject::of(source))
        } else {
            !is_known
        }
    }
}

fn streams(policy: &Policy, key: Key) -> Streams {
    let mut streams = Streams::new(key);
    streams.set_websocket_ports(policy.websocket_ports.clone());
    streams
}

/// Whether no legitimate stack writes such a message (RFC 3261, 8.1.1). The valid messages of RFC
/// 4475 and truncated messages are not fatal. A message with more header bytes than any server
/// reads is fatal.
fn is_clearly_malformed(message: &Message<'_>) -> bool {
    let StartLine::Request { method, .. } = message.start else {
        return false;
    };
    let defects = message.defects;
    if defects.has(Defect::TooLong) {
        return true;
    }
    if defects.has(Defect::Unfinished) {
        return false;
    }
    let is_mismatched = || message.cseq().is_some_and(|cseq| cseq.method != method);
    defects.has(Defect::MissingHeader) || defects.has(Defect::ContentLength) || is_mismatched()
}

/// Whether a datagram from the DNS port is SIP after all. A sender can choose any source port.
#[cold]
fn reads_as_sip(payload: &[u8]) -> bool {
    sip::parse(payload).is_ok()
}

/// Whether this is a provisional response in the usual form. It says nothing about the caller (RFC
/// 3261, 7.2).
fn is_provisional(payload: &[u8]) -> bool {
    payload
        .strip_prefix(b"SIP/2.0 1")
        .is_some_and(|rest| matches!(rest, [b'0'..=b'9', b'0'..=b'9', b' ', ..]))
}

/// Methods are case-sensitive (RFC 3261, 7.1).
#[inline]
fn attack_kind_of_method(method: &[u8]) -> AttackKind {
    match method {
        b"REGISTER" => AttackKind::Register,
        b"OPTIONS" => AttackKind::Options,
        b"INVITE" => AttackKind::Invite,
        _ => AttackKind::Other,
    }
}
