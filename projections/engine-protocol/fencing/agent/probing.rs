//! One network: whether its gateway answers, and what else shows that the host is connected.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use log_format::event::{BridgeFilter, GuestPath, Mac};
use log_format::ids::HostId;

use super::{AgentAction, Frame, NoticeKind};
use crate::fencing::ProbedNetwork;

/// How often the gateway is probed, and a beacon is sent to the other hosts.
pub(super) const PROBE_INTERVAL: Duration = Duration::from_secs(1);
/// How long an answer of the gateway counts as fresh.
const FRESH_FOR: Duration = Duration::from_millis(1_500);
/// How long the gateway may take to answer.
const ANSWER_WITHIN: Duration = Duration::from_millis(500);
/// After this long without an answer, the host looks for other signs that its uplink works.
const DOUBT_AFTER: Duration = Duration::from_secs(2);
/// After this long without an answer, the gateway counts as silent, or the bridge as dropping IP
/// packets.
const LOST_AFTER: Duration = Duration::from_secs(10);
/// The number of unanswered probes that is required in addition to [`LOST_AFTER`].
const LOST_AFTER_PROBES: u32 = 3;
/// How long a host that reaches the other hosts may get nothing from its gateway. Phones register
/// every two minutes.
const TRAFFIC_PAUSE: Duration = Duration::from_secs(150);
/// How long a new port may pass nothing: spanning tree takes 30 s by default.
const PORT_SETTLES: Duration = Duration::from_secs(35);
/// A host counts as unreachable after this long without a beacon. The log learns of a dead host
/// sooner.
const PEER_LOST_AFTER: Duration = Duration::from_secs(20);
/// An agent that has not run for this long was frozen, and has observed nothing meanwhile.
const FROZEN_AFTER: Duration = Duration::from_secs(2);

/// What is known of the gateway of a network.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Gateway {
    pub(super) probed_at: Option<Duration>,
    /// When the gateway last answered, and with which MAC address.
    answer: Option<(Duration, Mac)>,
    /// The time of the first probe since that answer, and the number of such probes.
    unanswered_probes: Option<(Duration, u32)>,
    /// Since when the gateway has answered every probe.
    pub(super) steady_since: Option<Duration>,
}

impl Gateway {
    pub(super) fn is_fresh(&self, now: Duration) -> bool {
        self.answer.is_some_and(|(at, _)| now < at + FRESH_FOR)
    }

    /// Whether the gateway counts as reachable. With many networks the budget delays the probes,
    /// which must not count against a gateway.
    pub(super) fn is_reachable(&self, now: Duration) -> bool {
        let is_overdue = self
            .unanswered_probes
            .is_some_and(|(since, _)| since + ANSWER_WITHIN <= now);
        self.is_fresh(now) || (self.answer.is_some() && !is_overdue)
    }

    pub(super) fn has_mac(&self, mac: Mac) -> bool {
        self.answer.is_some_and(|(_, other_mac)| other_mac == mac)
    }

    /// Whether the gateway has missed a probe, but too few to count as silent.
    pub(super) fn is_undecided(&self) -> bool {
        self.unanswered_probes
            .is_some_and(|(_, count)| count < LOST_AFTER_PROBES)
    }
}

#[derive(Debug, Clone, Copy)]
struct Peer {
    expected_since: Duration,
    heard_at: Option<Duration>,
}

#[derive(Debug, Clone, Default)]
struct ConnectivitySigns {
    /// When a packet from the gateway last arrived for an address of the network.
    traffic_at: Option<Duration>,
    /// When another host last sent a beacon.
    beacon_at: Option<Duration>,
    /// When another host last replied to this host's `Doubt`, and when one that reaches the gateway
    /// did.
    reply_at: Option<Duration>,
    reached_by_peer_at: Option<Duration>,
}

#[derive(Debug, Clone)]
pub(super) struct Probe {
    pub(super) network: ProbedNetwork,
    pub(super) gateway: Gateway,
    began: Duration,
    /// Since when the agent has run without a pause, and when it last ran.
    awake_since: Duration,
    last_tick: Duration,
    next_beacon: Duration,
    /// When an IP packet last came back, and how many were sent since.
    looped_at: Option<Duration>,
    loops_unreturned: u32,
    /// Since when the port is known to pass frames.
    passes_since: Option<Duration>,
    peers: BTreeMap<HostId, Peer>,
    /// The hosts whose `Doubt` frames have arrived since the last beacon. Only hosts can sign such
    /// a frame.
    doubters: BTreeSet<HostId>,
    signs: ConnectivitySigns,
}

fn is_recent(at: Option<Duration>, now: Duration) -> bool {
    at.is_some_and(|at| now < at + LOST_AFTER)
}

impl Probe {
    pub(super) fn new(network: &ProbedNetwork, now: Duration) -> Self {
        Self {
            network: network.clone(),
            gateway: Gateway::default(),
            began: now,
            awake_since: now,
            last_tick: now,
            next_beacon: now,
            looped_at: None,
            loops_unreturned: 0,
            passes_since: None,
            peers: BTreeMap::new(),
            doubters: BTreeSet::new(),
            signs: ConnectivitySigns::default(),
        }
    }

    /// Whether the findings so far remain valid under these orders.
    pub(super) fn is_valid_for(&self, network: &ProbedNetwork) -> bool {
        let current = &self.network;
        current.bridge == network.bridge
            && current.vlan == network.vlan
            && current.gateway == network.gateway
            && current.is_unshared == network.is_unshared
    }

    pub(super) fn order(&mut self, network: &ProbedNetwork, now: Duration) {
        self.peers.retain(|host, _| network.peers.contains(host));
        for host in &network.peers {
            self.peers.entry(*host).or_insert(Peer {
                expected_since: now,
                heard_at: None,
            });
        }
        self.network.clone_from(network);
    }

    /// Sends what is due, except the gateway's probes, which need the budget.
    pub(super) fn tick(&mut self, host: HostId, now: Duration, actions: &mut Vec<AgentAction>) {
        if std::mem::replace(&mut self.last_tick, now) + FROZEN_AFTER <= now {
            self.awake_since = now;
        }
        if self.next_beacon <= now {
            self.next_beacon = now + PROBE_INTERVAL;
            self.loops_unreturned = self.loops_unreturned.saturating_add(1);
            let frames = self
                .take_due_broadcasts(host, now)
                .into_iter()
                .chain([Frame::Loop]);
            actions.extend(frames.map(|frame| AgentAction::Send(self.network.name.clone(), frame)));
        }
        // A host that has lost the network receives no beacons, which says nothing about its peers.
        if !self.gateway.is_reachable(now) && self.recently_answering_mac(now).is_none() {
            for peer in self
                .peers
                .values_mut()
                .filter(|peer| !is_recent(peer.heard_at, now))
            {
                *peer = Peer {
                    expected_since: now,
                    heard_at: None,
                };
            }
        }
    }

    fn take_due_broadcasts(&mut self, host: HostId, now: Duration) -> Vec<Frame> {
        if self.network.is_unshared {
            return Vec::new();
        }
        let mut frames = vec![Frame::Notice(NoticeKind::Beacon, host, Vec::new())];
        if self.is_in_doubt(now) {
            frames.push(Frame::Doubt(host));
        }
        let doubters = Vec::from_iter(std::mem::take(&mut self.doubters));
        if !doubters.is_empty() {
            let reaches_gateway =
                self.gateway.is_reachable(now) || is_recent(self.signs.traffic_at, now);
            frames.push(Frame::Reply {
                doubters,
                reaches_gateway,
            });
        }
        frames
    }

    /// Whether the gateway has been missing probes for so long that other signs of a working uplink
    /// are sought.
    pub(super) fn is_in_doubt(&self, now: Duration) -> bool {
        self.gateway
            .unanswered_probes
            .is_some_and(|(since, _)| since + DOUBT_AFTER <= now)
    }

    pub(super) fn probe_gateway(&mut self, now: Duration) -> AgentAction {
        let gateway = &mut self.gateway;
        let (since, missed) = gateway.unanswered_probes.unwrap_or((now, 0));
        if missed > 0 {
            gateway.steady_since = None;
        }
        gateway.unanswered_probes = Some((since, missed.saturating_add(1)));
        gateway.probed_at = Some(now);
        // A gateway that answers is probed by unicast, which spares the guests a broadcast. After a
        // miss, unicast and broadcast alternate: its MAC address may have changed, or a switch may
        // drop broadcasts.
        let is_unicast = missed.is_multiple_of(2);
        let unicast_mac = if is_unicast {
            gateway.answer.map(|(_, mac)| mac)
        } else {
            None
        };
        AgentAction::Send(
            self.network.name.clone(),
            Frame::WhoHas(self.network.gateway, unicast_mac),
        )
    }

    /// Records the gateway's answer, and returns when its probe was sent; `None`: no probe is open.
    pub(super) fn record_gateway_answer(&mut self, mac: Mac, now: Duration) -> Option<Duration> {
        self.gateway.unanswered_probes.take()?;
        self.gateway.answer = Some((now, mac));
        self.gateway.steady_since.get_or_insert(now);
        self.passes_since.get_or_insert(now);
        self.gateway.probed_at
    }

    pub(super) fn record_looped_packet(&mut self, now: Duration) {
        self.looped_at = Some(now);
        self.loops_unreturned = 0;
        self.passes_since.get_or_insert(now);
    }

    pub(super) fn record_beacon(&mut self, host: HostId, now: Duration) {
        self.signs.beacon_at = Some(now);
        self.peers
            .entry(host)
            .and_modify(|peer| peer.heard_at = Some(now));
    }

    pub(super) fn record_doubt(&mut self, host: HostId) {
        self.doubters.insert(host);
    }

    pub(super) const fn record_reply(&mut self, reaches_gateway: bool, now: Duration) {
        self.signs.reply_at = Some(now);
        if reaches_gateway {
            self.signs.reached_by_peer_at = Some(now);
        }
    }

    pub(super) const fn hear_traffic(&mut self, now: Duration) {
        self.signs.traffic_at = Some(now);
    }

    fn recently_answering_mac(&self, now: Duration) -> Option<Mac> {
        self.gateway
            .answer
            .filter(|(at, _)| now < *at + LOST_AFTER)
            .map(|(_, mac)| mac)
    }

    /// Since when the gateway has not answered, once that is long enough to count as silent.
    fn silent_since(&self, now: Duration) -> Option<Duration> {
        let (since, count) = self.gateway.unanswered_probes?;
        let has_waited = since.max(self.awake_since) + LOST_AFTER <= now + PROBE_INTERVAL;
        (has_waited && count >= LOST_AFTER_PROBES).then_some(since)
    }

    /// Whether the gateway's silence is no sign of a lost uplink, for example because traffic or
    /// other hosts show that the uplink works.
    pub(super) fn has_other_signs_of_uplink(&self, now: Duration) -> bool {
        #[cfg(bug = "probe_outvotes_traffic")]
        if log_format::planted::is_on("probe_outvotes_traffic") {
            return self.network.is_unshared;
        }
        let Some(silent_since) = self.silent_since(now) else {
            return self.network.is_unshared;
        };
        let ConnectivitySigns {
            traffic_at,
            beacon_at,
            reply_at,
            reached_by_peer_at,
        } = self.signs;
        // A host without servers expects no traffic, so a peer that reaches the gateway is enough.
        let proven_at = if self.network.is_unused {
            traffic_at.max(reached_by_peer_at)
        } else {
            traffic_at
        };
        let is_only_quiet = now < silent_since.max(proven_at.unwrap_or_default()) + TRAFFIC_PAUSE;
        let hears_all = is_recent(beacon_at, now)
            && self
                .peers
                .values()
                .all(|peer| is_recent(peer.heard_at, now));
        is_recent(traffic_at, now)
            || (is_recent(reply_at, now) && is_only_quiet)
            || (self.gateway.answer.is_none() && hears_all)
    }

    /// The state of this network; `None`: it has not been probed for long enough.
    pub(super) fn guest_path(&self, now: Duration) -> Option<GuestPath> {
        let gateway = self.recently_answering_mac(now);
        let passes_since = self
            .passes_since
            .unwrap_or(self.began + PORT_SETTLES - LOST_AFTER);
        let has_waited = passes_since + LOST_AFTER <= now;
        let is_looping = is_recent(self.looped_at, now);
        let is_filtered = !is_looping && has_waited && self.loops_unreturned >= LOST_AFTER_PROBES;
        // A port that passes nothing at all says nothing about the firewall.
        let is_connected = gateway.is_some() || self.has_other_signs_of_uplink(now);
        let is_known = match is_connected {
            true => is_filtered || (is_looping && (gateway.is_some() || has_waited)),
            false => has_waited && self.silent_since(now).is_some(),
        };
        let peer_status = |(host, peer): (&HostId, &Peer)| {
            let is_overdue = peer.heard_at.unwrap_or(peer.expected_since) + PEER_LOST_AFTER <= now;
            (is_overdue || peer.heard_at.is_some()).then_some((*host, !is_overdue))
        };
        (is_known && now < self.last_tick + FROZEN_AFTER).then(|| GuestPath {
            gateway,
            filter: (is_filtered && is_connected).then_some(BridgeFilter::Other),
            peers: if gateway.is_some() {
                self.peers.iter().filter_map(peer_status).collect()
            } else {
                Vec::new()
            },
            ..GuestPath::default()
        })
    }
}
