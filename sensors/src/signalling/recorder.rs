//! Chooses the messages that the host gets: those of phones and trunks, within a budget for each
//! system. The messages of an unknown source are held back until the system's response shows that
//! it is not a scanner, or that the system has refused a call to one of its own numbers, which may
//! come from a carrier's new address.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use log_format::time::Timestamp;
use sip::Message;

use super::{Hop, Signal, Signals};
use crate::keyed::{Key, Purpose};
use crate::service::reader::is_relayed;
use crate::table::Table;

/// The addresses of a system and its peer, and the hash under which their messages are held.
type HeldKey = (Pair, u64);

/// The budgets of one system in messages per second: for calls, and for all others. A long message
/// counts as several.
const BUDGETS: [usize; 2] = [2_000, 1_000];
const BYTES_OF_A_MESSAGE: usize = 2_048;
/// The budget of all systems together. Beyond it, each still has [`GUARANTEED_BUDGET`] of either
/// kind.
const BUDGET_IN_ALL: usize = 10_000;
const GUARANTEED_BUDGET: usize = 100;
/// The maximum number of systems with a budget in one second, and the most messages that wait for
/// the host.
const MAX_SYSTEMS: usize = 8_192;
const MAX_WAITING: usize = 16_384;
/// The maximum number of exchanges of unknown sources that wait for their outcome, and the bytes of
/// each.
const MAX_HELD: usize = 2_048;
const MAX_HELD_BYTES: usize = 8 << 10;
/// The maximum number of peers that are remembered as accepted, and for how long after their last
/// message.
const MAX_PEERS: usize = 32_768;
const PEER_LASTS: Duration = Duration::from_secs(24 * 3_600);
/// How many failed registrations of unknown sources are kept in ten minutes: of one source, and at
/// one system. The same limits apply to their refused calls.
const FAILURE_LIMITS: [u8; 2] = [12, 120];
const FAILURES_WITHIN: Duration = Duration::from_secs(600);

/// A system and its peer.
type Pair = (IpAddr, IpAddr);

/// What the engine knows of a message's peer and system.
pub(crate) struct Trust<F> {
    /// The peer is a known source, or is on an allowlist.
    pub(crate) is_known: bool,
    /// Whether a user is one of the system's telephone numbers.
    pub(crate) is_own_number: F,
}

/// The budgets for failures of one kind: by unknown source, and by system, which is then both ends
/// of its pair.
struct FailureBudgets([Table<Pair, (Timestamp, u8)>; 2]);

impl FailureBudgets {
    fn new(key: Key) -> Self {
        Self([MAX_SYSTEMS; 2].map(|capacity| Table::new(capacity, key)))
    }

    fn count_and_is_within_limit(&mut self, pair @ (system, _): Pair, now: Timestamp) -> bool {
        self.0
            .iter_mut()
            .zip([pair, (system, system)])
            .zip(FAILURE_LIMITS)
            .all(|((table, key), limit)| {
                let known = table
                    .get(&key)
                    .filter(|(since, _)| now.since(*since) < FAILURES_WITHIN);
                let (since, count) = known.copied().unwrap_or((now, 0));
                table.insert(key, (since, count.saturating_add(1)));
                count < limit
            })
    }
}

#[derive(Default)]
struct HeldExchange {
    messages: Vec<(Hop, Box<[u8]>)>,
    bytes: usize,
    has_credentials: bool,
    challenges: u8,
}

pub(crate) struct Recorder {
    key: Key,
    /// Peers that a system has accepted or approached.
    peers: Table<Pair, Timestamp>,
    /// The held exchanges, by the hash of their Call-ID.
    held: Table<(Pair, u64), HeldExchange>,
    failed_registrations: FailureBudgets,
    refused_calls: FailureBudgets,
    second_started_at: Timestamp,
    spent: BTreeMap<IpAddr, [usize; 2]>,
    spent_in_all: usize,
    signals: Vec<Signal>,
    skipped: BTreeMap<IpAddr, u64>,
}

impl Recorder {
    pub(crate) fn new(key: Key) -> Self {
        Self {
            key,
            peers: Table::new(MAX_PEERS, key),
            held: Table::new(MAX_HELD, key),
            failed_registrations: FailureBudgets::new(key),
            refused_calls: FailureBudgets::new(key),
            second_started_at: Timestamp::ZERO,
            spent: BTreeMap::new(),
            spent_in_all: 0,
            signals: Vec::new(),
            skipped: BTreeMap::new(),
        }
    }

    /// Takes a message of a followed system. `now` never runs backwards.
    pub(crate) fn record(
        &mut self,
        message: &Message<'_>,
        bytes: &[u8],
        hop: Hop,
        now: Timestamp,
        Trust {
            is_known,
            is_own_number,
        }: Trust<impl Fn(&[u8]) -> bool>,
    ) {
        let (Some(cseq), pair) = (message.cseq(), (hop.system.ip(), hop.peer.ip())) else {
            return;
        };
        let is_invite_or_register = matches!(cseq.method, b"INVITE" | b"REGISTER");
        let accepts_peer = hop.is_sent
            && match message.status() {
                Some(status) => is_invite_or_register && (180..300).contains(&status),
                None => !is_known && (cseq.method == b"INVITE" || !is_relayed(message)),
            };
        let is_peer = || {
            self.peers
                .get(&pair)
                .is_some_and(|seen| now.since(*seen) < PEER_LASTS)
        };
        let is_peer = is_known || accepts_peer || is_peer();
        if is_peer && !is_known && hop.is_sent {
            self.peers.insert(pair, now);
        }
        if cseq.method == b"OPTIONS" || !(is_peer || is_invite_or_register || cseq.method == b"ACK")
        {
            return;
        }
        let id = (
            pair,
            self.key
                .hash(Purpose::Service)
                .bytes(message.call_id().unwrap_or_default())
                .finish(),
        );
        if !is_peer {
            self.hold(id, message, bytes, hop, now);
            let is_refusal =
                hop.is_sent && cseq.method == b"INVITE" && Some(400) <= message.status();
            if is_refusal
                && message.to().is_some_and(|to| is_own_number(to.user()))
                && self.held.get(&id).is_some()
                && self.refused_calls.count_and_is_within_limit(pair, now)
            {
                self.release(id, now, true);
            }
            return;
        }
        self.release(id, now, false);
        if self.consume_budget(hop, cseq.method, bytes, now) {
            self.signals.extend(Signal::of(message, bytes, hop));
        }
    }

    /// Holds back a message of an unknown source, and releases the exchange once the system's
    /// response decides it. A registration has failed after a refusal, after its second challenge
    /// if it had credentials, or after its third without.
    fn hold(&mut self, id: HeldKey, message: &Message<'_>, bytes: &[u8], hop: Hop, now: Timestamp) {
        if !hop.is_sent && message.method() != Some(b"ACK") && self.held.get(&id).is_none() {
            self.held.insert(id, HeldExchange::default());
        }
        let Some(held) = self.held.get_mut(&id) else {
            return;
        };
        if held.bytes + bytes.len() <= MAX_HELD_BYTES {
            held.bytes += bytes.len();
            held.messages.push((hop, bytes.into()));
        }
        held.has_credentials |= message.has_credentials();
        if !hop.is_sent {
            return;
        }
        let Some(status @ 300..) = message.status() else {
            return;
        };
        let is_challenge = matches!(status, 401 | 407);
        held.challenges = held.challenges.saturating_add(is_challenge.into());
        if message.cseq().is_some_and(|cseq| cseq.method == b"INVITE") {
            // Any other refusal after a challenge shows that the password was right.
            if held.has_credentials && held.challenges > 0 && !is_challenge && status != 403 {
                self.peers.insert(id.0, now);
                self.release(id, now, false);
            }
        } else if (!is_challenge || 2 - u8::from(held.has_credentials) < held.challenges)
            && self
                .failed_registrations
                .count_and_is_within_limit(id.0, now)
        {
            self.release(id, now, true);
        }
    }

    /// Passes the held messages of an exchange on to the host, as far as the budget allows.
    fn release(&mut self, id: HeldKey, now: Timestamp, is_unknown_source: bool) {
        for (hop, bytes) in self
            .held
            .remove(&id)
            .into_iter()
            .flat_map(|held| held.messages)
        {
            if let Some(signal) = Signal::read(&bytes, hop)
                && self.consume_budget(hop, signal.method.as_bytes(), &bytes, now)
            {
                self.signals.push(Signal {
                    is_unknown_source,
                    ..signal
                });
            }
        }
    }

    /// Counts a message against the budget. Returns whether it fits.
    fn consume_budget(&mut self, hop: Hop, method: &[u8], bytes: &[u8], now: Timestamp) -> bool {
        if now.since(self.second_started_at) >= Duration::from_secs(1)
            || self.spent.len() >= MAX_SYSTEMS
        {
            self.second_started_at = now;
            self.spent = BTreeMap::new();
            self.spent_in_all = 0;
        }
        let [spent_on_calls, spent_on_others] = self.spent.entry(hop.system.ip()).or_default();
        let (spent, budget) = match method {
            b"INVITE" | b"ACK" | b"BYE" | b"CANCEL" | b"UPDATE" | b"PRACK" => {
                (spent_on_calls, BUDGETS[0])
            }
            _ => (spent_on_others, BUDGETS[1]),
        };
        let budget = if self.spent_in_all < BUDGET_IN_ALL {
            budget
        } else {
            GUARANTEED_BUDGET
        };
        let has_room = *spent < budget && self.signals.len() < MAX_WAITING;
        if has_room {
            let cost = bytes.len().div_ceil(BYTES_OF_A_MESSAGE);
            *spent += cost;
            self.spent_in_all += cost;
        } else if self.skipped.len() < MAX_SYSTEMS {
            *self.skipped.entry(hop.system.ip()).or_default() += 1;
        }
        has_room
    }

    /// Takes the collected messages, if there are `at_least` this many.
    pub(crate) fn drain(&mut self, at_least: usize) -> Option<Signals> {
        let is_due =
            at_least <= self.signals.len() && !(self.signals.is_empty() && self.skipped.is_empty());
        is_due.then(|| Signals {
            signals: std::mem::take(&mut self.signals),
            skipped: std::mem::take(&mut self.skipped).into_iter().collect(),
        })
    }
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, SocketAddr};

    use super::super::Transport;
    use super::*;

    const NOW: Timestamp = Timestamp::from_seconds(1_000);
    /// The system that has the number which all requests ask for.
    const WITH_NUMBER: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::new(10, 0, 0, 99)), 5060);

    /// Requests of a peer with the system's responses. All but the first have credentials.
    fn exchange(recorder: &mut Recorder, system: u8, peer: u32, method: &str, statuses: &[u16]) {
        let system = ([10, 0, 0, system], 5060).into();
        let address = (peer.to_be_bytes(), 5060).into();
        for (cseq, status) in statuses.iter().enumerate() {
            let proof = if cseq == 0 {
                ""
            } else {
                "\r\nAuthorization: Digest username=\"1\""
            };
            for (is_sent, start) in [
                (false, format!("{method} sip:2@a SIP/2.0{proof}")),
                (true, format!("SIP/2.0 {status} X")),
            ] {
                let text = format!(
                    "{start}\r\nFrom: <sip:1@a>;tag=1\r\nTo: <sip:2@a>\r\nCall-ID: {peer}\r\nCSeq: {cseq} {method}\r\n\r\n"
                );
                let hop = Hop {
                    at: NOW,
                    system,
                    peer: address,
                    is_sent,
                    transport: Transport::Udp,
                };
                let trust = Trust {
                    is_known: false,
                    is_own_number: |_: &[u8]| system == WITH_NUMBER,
                };
                recorder.record(
                    &sip::parse(text.as_bytes()).unwrap(),
                    text.as_bytes(),
                    hop,
                    NOW,
                    trust,
                );
            }
        }
    }

    #[test]
    fn a_unknown_source_is_recorded_from_his_first_message_unless_he_scans() {
        for (method, statuses, kept) in [
            ("INVITE", &[401, 200][..], 4),
            ("INVITE", &[401, 404], 4),
            ("INVITE", &[401, 403], 0),
            ("INVITE", &[404], 0),
            ("OPTIONS", &[200], 0),
            ("REGISTER", &[401], 0),
            ("REGISTER", &[401, 401], 4),
            ("REGISTER", &[403; 100], 24),
        ] {
            let mut recorder = Recorder::new(Key::new([1; 16]));
            exchange(&mut recorder, 1, 7, method, statuses);
            assert_eq!(recorder.signals.len(), kept, "{method} {statuses:?}");
        }
    }

    #[test]
    fn a_few_refused_calls_to_an_own_number_are_kept_whatever_the_registrations_cost() {
        let mut recorder = Recorder::new(Key::new([1; 16]));
        for peer in 100..300 {
            exchange(&mut recorder, 99, peer, "REGISTER", &[403]);
        }
        recorder.drain(0);
        exchange(&mut recorder, 99, 7, "INVITE", &[404; 100]);
        assert_eq!(recorder.drain(0).unwrap().signals.len(), 24);
        for peer in 100..300 {
            exchange(&mut recorder, 99, peer, "INVITE", &[401]);
        }
        assert_eq!(recorder.drain(0).unwrap().signals.len(), 216);
    }

    #[test]
    fn floods_cost_another_system_nothing() {
        let mut recorder = Recorder::new(Key::new([1; 16]));
        for peer in 100..20_000 {
            exchange(&mut recorder, 2 + (peer % 8) as u8, peer, "INVITE", &[200]);
            exchange(&mut recorder, 1, peer, "INVITE", &[401, 403]);
        }
        let flood = recorder.drain(0).unwrap();
        assert_eq!(
            (flood.signals.len(), flood.skipped.len()),
            (BUDGET_IN_ALL, 8)
        );
        exchange(&mut recorder, 1, 7, "INVITE", &[401, 200]);
        assert_eq!(recorder.signals.len(), 4);
    }
}
