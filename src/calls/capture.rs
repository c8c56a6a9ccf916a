//! The calls in a capture file. A file does not say which end is the telephone system: it is the
//! one that gets a REGISTER or an INVITE first.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use api_types::compute::CallRecord;
use engine_protocol::audio::{ReportHead, ServerAudio, StreamId};
use log_format::time::Timestamp;
use sensors::signalling::{Hop, Signal, Tapped};

use crate::counter::{Counter, Header};
use crate::ledger::{Ledger, mark_bad_uplink};
use crate::timeline::MIN_PACKETS;
use crate::{micros, rtcp};

/// The maximum numbers of telephone systems and of simultaneous streams.
const MAX_SYSTEMS: usize = 1_024;
const MAX_STREAMS: usize = 262_144;
/// The interval, in capture time, at which the streams' counters are read.
const READING_INTERVAL: Duration = Duration::from_secs(1);
/// A stream is forgotten after this long without a packet, as in the kernel.
const IDLE_MICROS: u64 = 20_000_000;

/// Finds the calls in the datagrams and messages of a capture.
#[derive(Default)]
pub struct CapturedCalls {
    /// The systems, each with the port of the first request to it.
    systems: BTreeMap<IpAddr, (u16, Ledger)>,
    counters: BTreeMap<StreamId, Counter>,
    reports: Vec<(StreamId, ReportHead)>,
    read_at: Timestamp,
    now: Timestamp,
    /// Whether there was any RTP so far. Many captures have SIP alone.
    has_audio: bool,
    /// The number of packets that were skipped because a limit was reached.
    pub skipped: u64,
}

impl CapturedCalls {
    /// Processes a datagram or a message. Returns the calls that ended before it.
    pub fn process(&mut self, tapped: Tapped<'_>) -> Vec<CallRecord> {
        let (hop, bytes) = tapped;
        let is_due = hop.at.since(self.read_at).max(self.read_at.since(hop.at)) >= READING_INTERVAL;
        let mut ended = if is_due {
            self.take_reading(hop.at)
        } else {
            Vec::new()
        };
        // A pause in the capture gets a reading of its own.
        if hop.at.since(std::mem::replace(&mut self.now, hop.at)) >= READING_INTERVAL {
            ended.extend(self.take_reading(hop.at));
        }
        let id = |ssrc| StreamId {
            source: hop.peer,
            destination: hop.system,
            ssrc,
        };
        if let Some(header) = Header::read(bytes) {
            if self.counters.len() < MAX_STREAMS || self.counters.contains_key(&id(header.ssrc)) {
                let counter = self.counters.entry(id(header.ssrc)).or_default();
                counter.count(&header, micros(hop.at));
                self.has_audio |= u64::from(counter.counts.packets) >= MIN_PACKETS;
            } else {
                self.skipped += 1;
            }
        } else if let Some((ssrc, head)) = rtcp::read_report_head(bytes, micros(hop.at)) {
            if self.reports.len() < MAX_STREAMS {
                self.reports.push((id(ssrc), head));
            }
        } else {
            self.process_message(hop, bytes);
        }
        ended
    }

    fn process_message(&mut self, hop: Hop, bytes: &[u8]) {
        // Between two systems, both directions must go to the same one.
        let rank = |end: std::net::SocketAddr| {
            self.systems
                .get(&end.ip())
                .map(|(port, _)| (end.ip(), *port == end.port()))
        };
        let is_sent = rank(hop.system) < rank(hop.peer);
        let hop = if is_sent {
            Hop {
                system: hop.peer,
                peer: hop.system,
                is_sent,
                ..hop
            }
        } else {
            hop
        };
        let Some(signal) = Signal::read(bytes, hop) else {
            return;
        };
        // Phones may go on without their proxy.
        if !self.systems.contains_key(&hop.system.ip())
            && let Some((_, ledger)) = self
                .systems
                .values_mut()
                .find(|(_, ledger)| ledger.has_call(&signal.call_id))
        {
            return ledger.take(signal);
        }
        if signal.status.is_none() && matches!(signal.method.as_str(), "INVITE" | "REGISTER") {
            if self.systems.len() < MAX_SYSTEMS {
                self.systems
                    .entry(hop.system.ip())
                    .or_insert_with(|| (hop.system.port(), Ledger::for_assumed_system()));
            }
            self.skipped += u64::from(!self.systems.contains_key(&hop.system.ip()));
        }
        if let Some((_, ledger)) = self.systems.get_mut(&hop.system.ip()) {
            ledger.take(signal);
        }
    }

    fn take_reading(&mut self, next_packet_at: Timestamp) -> Vec<CallRecord> {
        let streams = self
            .counters
            .iter()
            .map(|(id, counter)| (*id, counter.counts))
            .collect();
        let now = self.now;
        let reports = std::mem::take(&mut self.reports);
        let audio = ServerAudio {
            now: micros(now),
            streams,
            reports,
            is_partial: !self.has_audio,
            ..ServerAudio::default()
        };
        for (address, (_, ledger)) in self
            .systems
            .iter_mut()
            .filter(|(_, (_, ledger))| ledger.open_calls(now).len() != 0)
        {
            ledger.record_audio(&audio, &[*address], now);
        }
        mark_bad_uplink(self.systems.values_mut().map(|(_, ledger)| ledger));
        self.counters.retain(|_, counter| {
            micros(next_packet_at).abs_diff(counter.counts.last) < IDLE_MICROS
        });
        self.read_at = next_packet_at;
        self.systems
            .values_mut()
            .flat_map(|(_, ledger)| ledger.pending_records(next_packet_at).ended)
            .collect()
    }

    /// The remaining calls, in their state at the end of the file.
    pub fn finish(&mut self) -> Vec<CallRecord> {
        let mut ended = self.take_reading(self.now);
        for (_, ledger) in self.systems.values_mut() {
            ledger.close_calls_begun_by(Timestamp::MAX);
            ended.extend(ledger.pending_records(self.now).ended);
        }
        ended
    }
}
