//! Gives each counted stream its leg. The system's own port decides, since behind NAT a phone's
//! SDP is wrong.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use engine_protocol::audio::{ServerAudio, Strain, StreamCounts, StreamId};
use log_format::time::Timestamp;

use super::Ledger;
use crate::leg::Leg;

/// The clocks of messages and of audio may differ, and a phone may go on sending, for so long.
const SLACK: Duration = Duration::from_secs(2);
/// The most legs that are tried for one port: the newest.
const MAX_LEGS_OF_A_PORT: usize = 16;
/// Audio from an address that nothing names counts after so many packets, if no other comes.
const UNNAMED_PACKETS: u32 = 50;
/// The fewest peers whose bad audio blames the uplink. They must be two thirds of all, too.
const UPLINK_PEERS: usize = 3;

/// The number of a call, and the position of its leg.
type Place = (u64, usize);

/// The last reading.
#[derive(Default)]
pub(super) struct Readings {
    at: Timestamp,
    /// The streams that have found their leg. The others count whole, once they have.
    counts: BTreeMap<StreamId, StreamCounts>,
    strain: Option<Strain>,
}

/// The legs by the ports in their SDP, and the addresses of the system.
struct Ports<'a>(BTreeMap<u16, Vec<Place>>, &'a [IpAddr]);

impl Ledger {
    /// Takes a reading of the audio of the system with these addresses.
    pub fn hear(&mut self, audio: &ServerAudio, addresses: &[IpAddr], now: Timestamp) {
        let ports = self.begin_reading(addresses);
        let time = |micros| now.before(Duration::from_micros(audio.now.saturating_sub(micros)));
        let former = std::mem::take(&mut self.readings.counts);
        // What the system sends shows where its peers really are, so that comes first.
        for is_inbound in [false, true] {
            for (id, counts) in &audio.streams {
                let before =
                    former.get(id).filter(|before| before.first == counts.first).copied().unwrap_or_default();
                let span = (time(counts.first.max(before.last)), time(counts.last));
                let place =
                    (before.packets < counts.packets).then(|| self.place_of(&ports, (id, is_inbound), span));
                let leg = place.flatten().and_then(|place| self.leg(place, span.1)).filter(|leg| {
                    !is_inbound
                        || leg.is_peer(id.source)
                        || (UNNAMED_PACKETS <= counts.packets && leg.tally(true).packets == 0)
                });
                if leg.map(|leg| leg.count(*id, is_inbound, [&before, counts])).is_some() {
                    self.readings.counts.insert(*id, *counts);
                } else if 0 < before.packets {
                    self.readings.counts.entry(*id).or_insert(before);
                }
            }
        }
        for is_inbound in [false, true] {
            self.hear_reports(audio, &ports, is_inbound, now);
        }
        self.end_reading(audio, now);
    }

    fn hear_reports(&mut self, audio: &ServerAudio, ports: &Ports<'_>, is_inbound: bool, now: Timestamp) {
        for (id, head) in &audio.reports {
            let at = now.before(Duration::from_micros(audio.now.saturating_sub(head.at)));
            // RTCP has the ports of its audio, or the next ones.
            let below = |end: SocketAddr| SocketAddr::new(end.ip(), end.port().wrapping_sub(1));
            let ways =
                [*id, StreamId { source: below(id.source), destination: below(id.destination), ..*id }];
            let place = ways.iter().find_map(|way| self.place_of(ports, (way, is_inbound), (at, at)));
            let Some(leg) = place.and_then(|place| self.leg(place, at)) else { continue };
            let is_ours = |ssrc| leg.streams.iter().any(|own| !own.is_inbound && own.id.ssrc == ssrc);
            if !is_inbound {
                leg.reports.sent(head);
            } else if leg.is_peer(id.source)
                && leg.reports.received(head, is_ours)
                && 0 < leg.tally(true).packets
            {
                leg.hearing.only_leaving = Duration::ZERO;
            }
        }
    }

    fn begin_reading<'a>(&mut self, addresses: &'a [IpAddr]) -> Ports<'a> {
        let mut ports = BTreeMap::<u16, Vec<Place>>::new();
        for (number, call) in self.calls.iter_mut().rev() {
            for (position, leg) in call.legs.iter_mut().enumerate() {
                (leg.hearing.has_arrived, leg.hearing.has_left) = (false, false);
                leg.own
                    .addresses
                    .iter()
                    .for_each(|own| ports.entry(own.port()).or_default().push((*number, position)));
            }
        }
        Ports(ports, addresses)
    }

    /// The leg that has had this way between two times.
    fn place_of(
        &self,
        Ports(ports, addresses): &Ports<'_>,
        (id, is_inbound): (&StreamId, bool),
        (from, until): (Timestamp, Timestamp),
    ) -> Option<Place> {
        let (own, far) = if is_inbound { (id.destination, id.source) } else { (id.source, id.destination) };
        let fitting = ports.get(&own.port())?.iter().take(MAX_LEGS_OF_A_PORT).filter_map(|place| {
            let leg = self.calls.get(&place.0)?.legs.get(place.1)?;
            let is_in_time = leg.ended.is_none_or(|(end, _)| from <= end.after(SLACK));
            // A phone that has missed or refused the BYE goes on with its stream.
            let fits = (addresses.contains(&own.ip()) || leg.own.addresses.contains(&own))
                && leg.hop.at <= until.after(SLACK)
                && (is_in_time || leg.streams.iter().any(|known| known.id == *id));
            fits.then(|| {
                (
                    (is_in_time, leg.hop.at <= until),
                    leg.far.addresses.contains(&far),
                    leg.answered.is_some(),
                    *place,
                )
            })
        });
        Some(fitting.max()?.3)
    }

    /// A leg, whose call has been active at this time.
    fn leg(&mut self, (number, position): Place, at: Timestamp) -> Option<&mut Leg> {
        let call = self.calls.get_mut(&number)?;
        call.active = call.active.max(at);
        call.legs.get_mut(position)
    }

    fn end_reading(&mut self, audio: &ServerAudio, now: Timestamp) {
        let since = std::mem::replace(&mut self.readings.at, now);
        let strains = std::mem::replace(&mut self.readings.strain, audio.strain).zip(audio.strain);
        let troubled = self.calls.values().filter(|call| call.legs.iter().any(Leg::arrives_troubled)).count();
        for call in self.calls.values_mut() {
            let is_held =
                call.legs.iter().any(|leg| leg.ended.is_none() && (leg.answered.is_none() || leg.is_held()));
            for leg in &mut call.legs {
                let begin = leg
                    .answered
                    .filter(|_| !is_held && !leg.is_held() && !audio.is_partial)
                    .map(|at| at.max(since));
                leg.listen(
                    begin.map_or(Duration::ZERO, |begin| leg.ended.map_or(now, |(at, _)| at).since(begin)),
                );
            }
            if call.legs.iter().any(|leg| leg.hearing.has_arrived || leg.hearing.has_left) {
                call.has_troubled_neighbours |=
                    usize::from(call.legs.iter().any(Leg::arrives_troubled)) < troubled;
                call.strain = strains
                    .map(|(before, after)| grown(call.strain.unwrap_or_default(), before, after))
                    .or(call.strain);
            }
        }
    }
}

fn grown(sum: Strain, before: Strain, after: Strain) -> Strain {
    let add = |of: fn(&Strain) -> u64| of(&sum).saturating_add(of(&after).saturating_sub(of(&before)));
    Strain {
        throttled: add(|strain| strain.throttled),
        cpu_pressure: add(|strain| strain.cpu_pressure),
        memory_pressure: add(|strain| strain.memory_pressure),
        steal: add(|strain| strain.steal),
        buffer_drops: add(|strain| strain.buffer_drops),
    }
}

/// Notes it on the calls of a host if most audio has arrived bad at the last reading. Where several
/// systems have calls, most must show it, since a customer chooses his peers.
pub fn mark_bad_uplink<'a>(ledgers: impl Iterator<Item = &'a mut Ledger>) {
    let ([mut peers, mut bad_peers], [mut systems, mut bad_systems]): (
        [BTreeSet<IpAddr>; 2],
        [BTreeSet<usize>; 2],
    ) = Default::default();
    let mut troubled = Vec::new();
    for (system, ledger) in ledgers.enumerate() {
        for leg in
            ledger.calls.values_mut().flat_map(|call| &mut call.legs).filter(|leg| leg.hearing.has_arrived)
        {
            peers.insert(leg.hop.peer.ip());
            systems.insert(system);
            if leg.arrives_troubled() {
                bad_peers.insert(leg.hop.peer.ip());
                bad_systems.insert(system);
                troubled.push(leg);
            }
        }
    }
    if UPLINK_PEERS <= bad_peers.len()
        && 2 * peers.len() <= 3 * bad_peers.len()
        && systems.len() < 2 * bad_systems.len()
    {
        troubled.into_iter().for_each(|leg| leg.hearing.troubled_with_others += 1);
    }
}
