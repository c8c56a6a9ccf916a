//! The audio of one leg: its streams, its reports, and the timelines of both directions.

use std::net::{IpAddr, SocketAddr};

use api_types::compute::{AudioState as State, AudioStream, AudioStretch};
use engine_protocol::audio::{ReportHead, StreamCounts, StreamId};
use log_format::time::Timestamp;
use sensors::signalling::Codec;

use crate::rating::{CodecGrade, Degradation};
use crate::rtcp::Reports;
use crate::seconds_between;
use crate::stream::Stream;
use crate::timeline::{MIN_PACKETS, ReadingContext, Span, Timeline};

/// The maximum number of streams of one direction.
const MAX_STREAMS: usize = 6;
/// Arriving audio counts as troubled from this loss, or from the jitter in the next constant. Both
/// are well below the threshold for bad audio.
const TROUBLE_PERCENT: f64 = 1.0;
const TROUBLE_JITTER_MS: f64 = 7.5;

#[derive(Default)]
pub(crate) struct LegAudio {
    pub(crate) streams: Vec<Stream>,
    pub(crate) reports: Reports,
    pub(crate) arriving: Timeline,
    pub(crate) leaving: Timeline,
    /// The SSRC and the clock rate of the audio that the system sent last.
    last_sent_stream: Option<(u32, u32)>,
    /// The number of packets that the peer's last report claims to have sent, and the number that
    /// had arrived.
    claimed: Option<(u32, u64)>,
    /// The last address at which the peer both sent and received (symmetric RTP).
    symmetric_peer: Option<SocketAddr>,
    /// The last misdirected audio: the address to which it was sent, and the one from which the
    /// peer's audio came.
    pub(crate) misdirected: Option<[SocketAddr; 2]>,
    /// The number of readings at which the audio arrived troubled, and of those at which most audio
    /// of the host did.
    pub(crate) troubled_readings: u32,
    pub(crate) jointly_troubled_readings: u32,
}

impl LegAudio {
    /// Adds what the reading with this number has counted of a stream.
    pub(crate) fn count(
        &mut self,
        id: StreamId,
        is_inbound: bool,
        reading: u64,
        [before, now]: [&StreamCounts; 2],
        codec: Option<&Codec>,
    ) {
        let is_same_stream = |stream: &Stream| stream.id == id && stream.is_inbound == is_inbound;
        let in_direction = self
            .streams
            .iter()
            .filter(|stream| stream.is_inbound == is_inbound)
            .count();
        if !self.streams.iter().any(is_same_stream) && in_direction < MAX_STREAMS {
            self.streams.push(Stream::new(id, is_inbound));
        }
        // Streams beyond the bound count towards the last one of their direction.
        let of_direction = self
            .streams
            .iter_mut()
            .filter(|stream| stream.is_inbound == is_inbound);
        let Some(stream) = of_direction.max_by_key(|stream| is_same_stream(stream)) else {
            return;
        };
        let delta = stream.add_reading(id, reading, [before, now], codec);
        if !Stream::is_audio(now.payload_type, codec) {
            return stream.total = stream.total.plus(delta.tally);
        }
        let (timeline, peer) = if is_inbound {
            (&mut self.arriving, id.source)
        } else {
            (&mut self.leaving, id.destination)
        };
        let stream_mark = id.ssrc ^ u32::from(peer.port());
        stream.total = stream.total.plus(timeline.count(stream_mark, peer, delta));
        timeline.grade = CodecGrade::of(&stream.codec);
        timeline.is_in_silence = now.is_in_silence;
        self.last_sent_stream = if is_inbound {
            self.last_sent_stream
        } else {
            Some((id.ssrc, stream.clock_rate))
        };
    }

    /// Processes the peer's RTCP report. A peer that sends reports but no audio is muted.
    pub(crate) fn process_report(&mut self, head: &ReportHead, is_encrypted: bool) {
        let Some(report) = self.reports.process_received(head, self.last_sent_stream) else {
            return;
        };
        self.leaving.set_report(report);
        let packets = if is_encrypted { None } else { report.packets };
        let claimed = packets.map(|packets| (packets, self.arriving.packets));
        let are_packets_lost = std::mem::replace(&mut self.claimed, claimed)
            .zip(claimed)
            .is_some_and(|(last, now)| {
                now.1 - last.1 + MIN_PACKETS <= u64::from(now.0.saturating_sub(last.0))
            });
        if self.arriving.packets != 0 && !are_packets_lost && !self.arriving.is_flowing() {
            self.arriving.excuse_silence();
        }
    }

    /// Ends a reading for the inbound audio. `silence` is the state that missing packets indicate.
    pub(crate) fn end_arriving(&mut self, span: Span, silence: Option<State>) {
        self.arriving.end_reading(
            ReadingContext {
                span,
                silence,
                is_misdirected: false,
                source: None,
            },
            true,
        );
        self.troubled_readings += u32::from(self.arrives_troubled());
    }

    /// Ends a reading for the leaving audio, once all legs know what has arrived.
    pub(crate) fn end_leaving(
        &mut self,
        span: Span,
        silence: Option<State>,
        source: Option<(usize, Degradation)>,
        is_phone: bool,
    ) {
        let ends = if self.leaving.is_flowing() {
            self.leaving.peer.zip(self.arriving.peer)
        } else {
            None
        };
        self.symmetric_peer = ends
            .filter(|(to, from)| to == from)
            .map(|(to, _)| to)
            .or(self.symmetric_peer);
        // A carrier may receive at another address than it sends from.
        let misdirected = ends.filter(|(to, from)| {
            let is_behind_nat = is_private(to.ip()) && !is_private(from.ip());
            to != from
                && !self.leaving.is_heard
                && (is_phone || is_behind_nat || self.symmetric_peer == Some(*to))
        });
        // Without packets from the peer, nothing says where it is now.
        let is_still_misdirected = self
            .leaving
            .stretches
            .last()
            .is_some_and(|last| last.state == State::Misdirected);
        let is_peer_located =
            self.arriving.has_flowed || (is_still_misdirected && self.arriving.is_in_silence);
        let misdirected = if is_peer_located { misdirected } else { None };
        self.misdirected = misdirected.map(<[_; 2]>::from).or(self.misdirected);
        self.leaving.end_reading(
            ReadingContext {
                span,
                silence,
                is_misdirected: misdirected.is_some(),
                source,
            },
            false,
        );
    }

    pub(crate) fn arrives_troubled(&self) -> bool {
        let is_troubled = |degradation: Degradation| {
            degradation.missed_percent() >= TROUBLE_PERCENT
                || degradation.jitter_ms >= TROUBLE_JITTER_MS
        };
        self.arriving.has_flowed && is_troubled(self.arriving.degradation())
    }

    /// Both timelines, each with whether it is inbound.
    pub(crate) const fn directions(&self) -> [(&Timeline, bool); 2] {
        [(&self.arriving, true), (&self.leaving, false)]
    }

    /// Builds the audio part of a call record. `round_trip_ms` is that of the whole call.
    pub(crate) fn to_record_parts(
        &self,
        began: Timestamp,
        round_trip_ms: f64,
    ) -> (Vec<AudioStream>, Vec<AudioStretch>) {
        let streams = self.streams.iter().map(|stream| {
            let timeline = if stream.is_inbound {
                &self.arriving
            } else {
                &self.leaving
            };
            stream.to_audio_stream(
                timeline
                    .grade
                    .mos(timeline.worst_degradation(), round_trip_ms),
                round_trip_ms,
            )
        });
        let stretches = self
            .directions()
            .into_iter()
            .flat_map(|(timeline, inbound)| {
                timeline.stretches.iter().map(move |stretch| AudioStretch {
                    inbound,
                    from_second: seconds_between(began, stretch.span.0),
                    until_second: seconds_between(began, stretch.span.1),
                    state: stretch.state.clone(),
                    peer: stretch.peer.map(|peer| peer.to_string()),
                })
            });
        // Audio begins and ends between two readings, so a silence of one second says nothing.
        let is_long_enough = |stretch: &AudioStretch| {
            let min_seconds = if matches!(stretch.state, State::Missing | State::Misdirected) {
                2
            } else {
                1
            };
            stretch.from_second + min_seconds <= stretch.until_second
        };
        (
            streams.collect(),
            stretches.filter(is_long_enough).collect(),
        )
    }
}

/// Whether an address is private, and so may be behind NAT.
const fn is_private(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(address) => {
            address.is_private()
                || address.is_link_local()
                || matches!(address.octets(), [100, 64..128, ..])
        }
        IpAddr::V6(address) => address.is_unique_local() || address.is_unicast_link_local(),
    }
}
