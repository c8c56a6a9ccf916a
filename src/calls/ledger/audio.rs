//! Assigns each counted RTP stream to its leg. The match is by the system's own port, since behind
//! NAT a phone's SDP is wrong.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use api_types::compute::AudioState;
use engine_protocol::audio::{ResourcePressure, ServerAudio, StreamCounts, StreamId};
use log_format::time::Timestamp;

use super::Ledger;
use crate::call::Call;
use crate::leg::Leg;
use crate::timeline::Span;

/// How much the clocks of messages and of audio may differ, and how long a phone may go on sending
/// after a call.
const CLOCK_SLACK: Duration = Duration::from_secs(2);
/// The maximum number of legs that are tried for one port, newest first.
const MAX_LEGS_OF_A_PORT: usize = 16;
/// Audio from an address that no SDP names counts after this many packets, if no other audio comes.
const MIN_PACKETS_FROM_UNNAMED_SOURCE: u32 = 50;
/// The uplink is blamed only if at least this many peers have bad audio, and they have two thirds
/// of all legs.
const MIN_PEERS_TO_BLAME_UPLINK: usize = 3;

/// The number of a call, and the position of its leg.
type LegIndex = (u64, usize);

/// The state from the last reading of the RTP counters.
#[derive(Default)]
pub(super) struct Readings {
    number: u64,
    at: Timestamp,
    /// The last counts of the streams that have a leg. The others are counted in full once they
    /// have one.
    counts: BTreeMap<StreamId, StreamCounts>,
    pressure: Option<ResourcePressure>,
}

/// The legs by the ports in their SDP, and the addresses of the system.
struct Ports<'a>(BTreeMap<u16, Vec<LegIndex>>, &'a [IpAddr]);

impl Ledger {
    /// Applies a reading of the RTP counters of the system with these addresses.
    pub fn record_audio(&mut self, audio: &ServerAudio, addresses: &[IpAddr], now: Timestamp) {
        let ports = self.begin_reading(addresses);
        let reading = self.readings.number;
        let time = |micros| now.before(Duration::from_micros(audio.now.saturating_sub(micros)));
        let former = std::mem::take(&mut self.readings.counts);
        // What the system sends shows where its peers really are, so that comes first.
        for is_inbound in [false, true] {
            for (id, counts) in &audio.streams {
                let before = former
                    .get(id)
                    .filter(|before| before.first == counts.first)
                    .copied()
                    .unwrap_or_default();
                let span = (time(counts.first.max(before.last)), time(counts.last));
                let leg_index = (before.packets < counts.packets)
                    .then(|| self.leg_index_of(&ports, id, is_inbound, span));
                let leg = leg_index
                    .flatten()
                    .and_then(|leg_index| self.touch_leg(leg_index, span.1))
                    .filter(|leg| {
                        !is_inbound
                            || leg.is_peer_address(id.source)
                            || (counts.packets >= MIN_PACKETS_FROM_UNNAMED_SOURCE
                                && leg.leg_audio.arriving.packets == 0)
                    });
                if let Some(leg) = leg {
                    leg.count_stream(*id, is_inbound, reading, [&before, counts]);
                    self.readings.counts.insert(*id, *counts);
                } else if before.packets > 0 {
                    self.readings.counts.entry(*id).or_insert(before);
                }
            }
        }
        for is_inbound in [false, true] {
            self.record_reports(audio, &ports, is_inbound, now);
        }
        self.end_reading(audio, addresses, now);
    }

    fn record_reports(
        &mut self,
        audio: &ServerAudio,
        ports: &Ports<'_>,
        is_inbound: bool,
        now: Timestamp,
    ) {
        for (id, head) in &audio.reports {
            let at = now.before(Duration::from_micros(audio.now.saturating_sub(head.at)));
            // RTCP uses the ports of its RTP stream, or the next higher ones.
            let rtp_address =
                |end: SocketAddr| SocketAddr::new(end.ip(), end.port().wrapping_sub(1));
            let stream_ids = [
                *id,
                StreamId {
                    source: rtp_address(id.source),
                    destination: rtp_address(id.destination),
                    ..*id
                },
            ];
            let leg_index = stream_ids
                .iter()
                .find_map(|stream_id| self.leg_index_of(ports, stream_id, is_inbound, (at, at)));
            let Some(leg) = leg_index.and_then(|leg_index| self.touch_leg(leg_index, at)) else {
                continue;
            };
            if !is_inbound {
                leg.leg_audio.reports.record_sent(head);
            } else if leg.is_peer_address(id.source) {
                let is_encrypted = leg.is_encrypted();
                leg.leg_audio.process_report(head, is_encrypted);
            }
        }
    }

    fn begin_reading<'a>(&mut self, addresses: &'a [IpAddr]) -> Ports<'a> {
        let mut ports = BTreeMap::<u16, Vec<LegIndex>>::new();
        self.readings.number += 1;
        for (number, call) in self.calls.iter_mut().rev() {
            let has_changed = call.legs.iter().any(|leg| leg.has_route_changed);
            for (position, leg) in call.legs.iter_mut().enumerate() {
                leg.has_route_changed = false;
                if has_changed {
                    leg.leg_audio.arriving.pause_rating();
                    leg.leg_audio.leaving.pause_rating();
                }
                for address in leg.system_sdp.addresses.iter() {
                    ports
                        .entry(address.port())
                        .or_default()
                        .push((*number, position));
                }
            }
        }
        Ports(ports, addresses)
    }

    /// The leg that has used this stream's addresses between two times.
    fn leg_index_of(
        &self,
        Ports(ports, addresses): &Ports<'_>,
        id: &StreamId,
        is_inbound: bool,
        span: Span,
    ) -> Option<LegIndex> {
        let (from, until) = span;
        let (system_end, peer_end) = if is_inbound {
            (id.destination, id.source)
        } else {
            (id.source, id.destination)
        };
        let fitting = ports
            .get(&system_end.port())?
            .iter()
            .take(MAX_LEGS_OF_A_PORT)
            .filter_map(|leg_index| {
                let leg = self.calls.get(&leg_index.0)?.legs.get(leg_index.1)?;
                let is_in_time = leg
                    .ended
                    .is_none_or(|(end, _)| from <= end.after(CLOCK_SLACK));
                // With direct media, SDP names a peer, whose last packets still come to the system.
                let is_named = leg.system_sdp.addresses.contains(&system_end)
                    && !addresses.contains(&peer_end.ip());
                // A phone that has missed or refused the BYE goes on with its stream.
                let fits = (addresses.contains(&system_end.ip()) || is_named)
                    && leg.hop.at <= until.after(CLOCK_SLACK)
                    && (is_in_time || leg.leg_audio.streams.iter().any(|known| known.id == *id));
                fits.then(|| {
                    (
                        (is_in_time, leg.hop.at <= until),
                        leg.peer_sdp.addresses.contains(&peer_end),
                        leg.answered.is_some(),
                        *leg_index,
                    )
                })
            });
        Some(fitting.max()?.3)
    }

    /// Returns a leg, and marks its call as active at this time.
    fn touch_leg(&mut self, leg_index: LegIndex, at: Timestamp) -> Option<&mut Leg> {
        let (number, position) = leg_index;
        let call = self.calls.get_mut(&number)?;
        call.last_active_at = call.last_active_at.max(at);
        call.legs.get_mut(position)
    }

    fn end_reading(&mut self, audio: &ServerAudio, addresses: &[IpAddr], now: Timestamp) {
        let since = std::mem::replace(&mut self.readings.at, now);
        let strains =
            std::mem::replace(&mut self.readings.pressure, audio.pressure).zip(audio.pressure);
        for call in self.calls.values_mut() {
            extend_timelines(call, (since, now), addresses, !audio.is_partial);
        }
        let is_troubled =
            |call: &Call| call.legs.iter().any(|leg| leg.leg_audio.arrives_troubled());
        let troubled = self.calls.values().filter(|call| is_troubled(call)).count();
        for call in self.calls.values_mut() {
            if call
                .legs
                .iter()
                .any(|leg| leg.leg_audio.arriving.has_flowed || leg.leg_audio.leaving.has_flowed)
            {
                call.has_troubled_neighbours |= usize::from(is_troubled(call)) < troubled;
                call.pressure = strains
                    .map(|(before, after)| {
                        add_pressure_since(call.pressure.unwrap_or_default(), before, after)
                    })
                    .or(call.pressure);
            }
        }
    }
}

/// Adds the time since the last reading to the timelines of a call.
fn extend_timelines(call: &mut Call, span: Span, addresses: &[IpAddr], is_complete_reading: bool) {
    let expected = Vec::from_iter(
        call.legs
            .iter()
            .map(|leg| leg.expected_audio(span, addresses, is_complete_reading)),
    );
    for (leg, (span, silence)) in call.legs.iter_mut().zip(&expected) {
        leg.leg_audio.end_arriving(*span, silence.clone());
    }
    let talking = expected.iter().zip(call.legs.iter().enumerate());
    let talking = Vec::from_iter(
        talking
            .filter(|((span, silence), _)| span.0 < span.1 && silence.is_some())
            .map(|((_, silence), (leg_index, leg))| {
                let arriving = &leg.leg_audio.arriving;
                let speaks = *silence == Some(AudioState::Missing) && arriving.has_speech;
                (leg_index, speaks, arriving.degradation())
            }),
    );
    let is_anchored = call
        .answered_legs()
        .map(|(_, leg)| leg.is_anchored(addresses))
        .max();
    call.is_bypassed = is_anchored == Some(false);
    if (call.is_bypassed || !is_complete_reading)
        && call
            .legs
            .iter()
            .all(|leg| !leg.leg_audio.arriving.has_flowed)
    {
        let talked = expected.iter().filter(|(_, silence)| silence.is_some());
        call.unmeasured += talked
            .map(|((from, until), _)| until.since(*from))
            .max()
            .unwrap_or_default();
    }
    for ((leg_index, leg), (span, silence)) in call.legs.iter_mut().enumerate().zip(expected) {
        // A leg that is alone may get its own audio back, or a prompt, and then just be listened
        // to.
        let sources = || {
            talking
                .iter()
                .filter(|(other, ..)| *other != leg_index || talking.len() == 1)
        };
        let expects_speech = sources().any(|(other, speaks, _)| {
            *speaks && (*other != leg_index || leg.leg_audio.leaving.packets == 0)
        });
        let silence = silence.map(|state| {
            if state == AudioState::Missing && !expects_speech {
                AudioState::Quiet
            } else {
                state
            }
        });
        let source = sources().max_by(|one, other| {
            one.2
                .effective_loss_percent()
                .total_cmp(&other.2.effective_loss_percent())
        });
        leg.leg_audio.end_leaving(
            span,
            silence,
            source.map(|(leg_index, _, degradation)| (*leg_index, *degradation)),
            leg.is_phone,
        );
    }
}

fn add_pressure_since(
    sum: ResourcePressure,
    before: ResourcePressure,
    after: ResourcePressure,
) -> ResourcePressure {
    let add = |field: fn(&ResourcePressure) -> u64| {
        field(&sum).saturating_add(field(&after).saturating_sub(field(&before)))
    };
    ResourcePressure {
        throttled: add(|pressure| pressure.throttled),
        cpu_pressure: add(|pressure| pressure.cpu_pressure),
        memory_pressure: add(|pressure| pressure.memory_pressure),
        steal: add(|pressure| pressure.steal),
        buffer_drops: add(|pressure| pressure.buffer_drops),
    }
}

/// Marks the calls of a host if most audio arrived degraded at the last reading, which blames the
/// uplink. Where several systems have calls, most must show it, since a customer chooses its own
/// peers.
pub fn mark_bad_uplink<'a>(ledgers: impl Iterator<Item = &'a mut Ledger>) {
    let (mut bad_peers, [mut systems, mut bad_systems]): (BTreeSet<IpAddr>, [BTreeSet<usize>; 2]) =
        Default::default();
    let mut legs = 0;
    let mut troubled = Vec::new();
    for (system, ledger) in ledgers.enumerate() {
        let legs_of_system = ledger.calls.values_mut().flat_map(|call| &mut call.legs);
        for leg in legs_of_system.filter(|leg| leg.leg_audio.arriving.has_flowed) {
            legs += 1;
            systems.insert(system);
            if leg.leg_audio.arrives_troubled() {
                bad_peers.insert(if leg.is_phone {
                    leg.hop.peer.ip()
                } else {
                    network_of(leg.hop.peer.ip())
                });
                bad_systems.insert(system);
                troubled.push(leg);
            }
        }
    }
    if bad_peers.len() >= MIN_PEERS_TO_BLAME_UPLINK
        && 2 * legs <= 3 * troubled.len()
        && systems.len() < 2 * bad_systems.len()
    {
        for leg in troubled {
            leg.leg_audio.jointly_troubled_readings += 1;
        }
    }
}

/// The /24 or /48 of an address. A carrier's addresses are mostly in one such network.
const fn network_of(address: IpAddr) -> IpAddr {
    match address {
        IpAddr::V4(address) => IpAddr::V4(Ipv4Addr::from_bits(address.to_bits() >> 8 << 8)),
        IpAddr::V6(address) => IpAddr::V6(Ipv6Addr::from_bits(address.to_bits() >> 80 << 80)),
    }
}
