//! The rules of the fence agent. It does no IO: the engine service's agent and the simulator carry
//! out its [`Act`]s. Its times are those of the boot clock.
//!
//! ```text
//! source:  asks the gateway ──> renews open leases; opens ended ones that nobody else wants
//! target:  asks for the server ──> silent ──> claims it for 7 s ──> it is off the network
//! ```

mod holding;
mod watching;

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use log_format::event::{BridgeFilter, GuestPath, Mac};
use log_format::ids::{Epoch, HostId, VpsId};

use self::holding::Holding;
use self::watching::Watching;
pub use self::watching::{CLAIM_INTERVAL, CLAIMS_LAST, SILENCE_LASTS};
use super::{Findings, Gate, Orders, ProbedNetwork};

/// How often the gateway is asked, and the other hosts get a beacon.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);
/// How often the gateway is asked while a server depends on its next answer.
const URGENT_INTERVAL: Duration = Duration::from_millis(200);
/// For so long after its last answer, the gateway counts as reached.
const REACHED_WITHIN: Duration = Duration::from_millis(1_500);
/// After so long without an answer, the gateway is silent, or the bridge drops IP packets.
const LOST_AFTER: Duration = Duration::from_secs(10);
/// It also takes so many probes without an answer: an agent that was frozen has sent none.
const LOST_AFTER_PROBES: u8 = 3;
/// How long a new port may pass nothing: spanning tree takes 30 s by default.
const PORT_SETTLES: Duration = Duration::from_secs(35);
/// After so long without a beacon, a host is not heard. The log knows of a dead host before that.
const UNHEARD_AFTER: Duration = Duration::from_secs(20);

/// The purpose of a frame between two agents.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Notice {
    /// The named host is on this network. It takes the way of a claim, and so tests that way.
    Beacon,
    /// Does the named host run these servers? They are still its own in these epochs.
    Ask,
    /// It does, and reaches the gateway.
    Here,
    /// Another host takes these servers over in these epochs.
    Claim,
    /// Another host has taken them over.
    Replaced,
}

/// What an agent sends and hears on a probe port.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Frame {
    /// An ARP request or a neighbour solicitation, for one MAC address or for all.
    WhoHas(IpAddr, Option<Mac>),
    /// Its answer.
    Has(IpAddr, Mac),
    /// An IP packet that the bridge forwards back to the port, through the host's firewall.
    Loop,
    /// A signed broadcast about the servers of a host.
    Notice(Notice, HostId, Vec<(VpsId, Epoch)>),
}

/// What an agent asks of its shell.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Act {
    /// Send a frame on the network with this name.
    Send(String, Frame),
    /// Let a server's lease count from this time.
    Renew(VpsId, Duration),
    /// Let the kernel ignore the claims up to this epoch.
    Confirm(VpsId, Epoch),
}

/// A server that runs on this host, and that its gateway fences.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Held {
    /// The server.
    pub vps: VpsId,
    /// The name of its network.
    pub network: String,
    /// Its address there.
    pub address: IpAddr,
    /// The kernel's state, which may be a moment old.
    pub gate: Gate,
}

/// What is known of the gateway of a network.
#[derive(Debug, Clone, Copy, Default)]
struct Gateway {
    /// When it was last asked, and whether it has answered that question.
    asked: Option<(Duration, bool)>,
    /// When it last answered, and with which MAC address.
    answer: Option<(Duration, Mac)>,
    /// Since when it has answered every question.
    steady_since: Option<Duration>,
}

impl Gateway {
    fn is_reached(&self, now: Duration) -> bool {
        self.answer.is_some_and(|(at, _)| now < at + REACHED_WITHIN)
    }
}

#[derive(Debug, Clone)]
struct Probe {
    network: ProbedNetwork,
    began: Duration,
    gateway: Gateway,
    next_beacon: Duration,
    /// When an IP packet last came back.
    looped_at: Option<Duration>,
    /// The probes that were sent since the gateway last answered, and since that packet came back.
    unanswered: u8,
    unlooped: u8,
    /// Since when the port is known to pass frames.
    passes_since: Option<Duration>,
    /// Since when each other host is expected, and when it was last heard.
    peers: BTreeMap<HostId, (Duration, Option<Duration>)>,
}

impl Probe {
    /// `None`: it is too early to say.
    fn path(&self, now: Duration) -> Option<GuestPath> {
        let gateway = self.gateway.answer.filter(|(at, _)| now < *at + LOST_AFTER).map(|(_, mac)| mac);
        let passes_since = self.passes_since.unwrap_or(self.began + PORT_SETTLES - LOST_AFTER);
        let has_waited = passes_since + LOST_AFTER <= now;
        let is_looping = self.looped_at.is_some_and(|at| now < at + LOST_AFTER);
        let is_heard = |(host, (expected, heard)): (&HostId, &(Duration, Option<Duration>))| {
            let is_overdue = heard.unwrap_or(*expected) + UNHEARD_AFTER <= now;
            (is_overdue || heard.is_some()).then_some((*host, !is_overdue))
        };
        let has_tried = match gateway {
            None => LOST_AFTER_PROBES <= self.unanswered,
            Some(_) => LOST_AFTER_PROBES <= self.unlooped,
        };
        ((has_waited && has_tried) || (gateway.is_some() && is_looping)).then(|| GuestPath {
            gateway,
            // A port that passes nothing at all says nothing about the firewall.
            filter: (!is_looping && gateway.is_some()).then_some(BridgeFilter::Other),
            peers: self.peers.iter().filter(|_| gateway.is_some()).filter_map(is_heard).collect(),
            ..GuestPath::default()
        })
    }

    fn tick(&mut self, (host, is_urgent): (HostId, bool), now: Duration, acts: &mut Vec<Act>) {
        let mut send = |frame| acts.push(Act::Send(self.network.name.clone(), frame));
        let interval = if is_urgent { URGENT_INTERVAL } else { PROBE_INTERVAL };
        if self.gateway.asked.is_none_or(|(at, _)| at + interval <= now) {
            let was_answered = self.gateway.asked.is_some_and(|(_, is_answered)| is_answered);
            self.gateway.steady_since.take_if(|_| !was_answered);
            self.gateway.asked = Some((now, false));
            // A gateway that answers is asked alone, which spares the guests a broadcast.
            let known = self.gateway.answer.filter(|_| was_answered).map(|(_, mac)| mac);
            send(Frame::WhoHas(self.network.gateway, known));
        }
        if self.next_beacon <= now {
            self.next_beacon = now + PROBE_INTERVAL;
            send(Frame::Notice(Notice::Beacon, host, Vec::new()));
            send(Frame::Loop);
            (self.unanswered, self.unlooped) =
                (self.unanswered.saturating_add(1), self.unlooped.saturating_add(1));
        }
        // A host that has lost the network itself hears nobody, and that is not their fault.
        if !self.gateway.is_reached(now) && self.gateway.answer.is_none_or(|(at, _)| at + LOST_AFTER <= now) {
            self.peers.values_mut().for_each(|peer| *peer = (now, None));
        }
    }
}

/// The agent of one host.
#[derive(Debug, Clone, Default)]
pub struct Agent {
    host: HostId,
    probes: BTreeMap<String, Probe>,
    holding: Holding,
    watching: Watching,
}

impl Agent {
    /// Takes new orders. They name only the networks whose probe port exists.
    pub fn order(&mut self, orders: &Orders, now: Duration) {
        self.host = orders.host;
        let mut before = std::mem::take(&mut self.probes);
        for network in &orders.networks {
            let is_same = |known: &Probe| {
                let ProbedNetwork { bridge, vlan, gateway, .. } = &known.network;
                (bridge, *vlan, *gateway) == (&network.bridge, network.vlan, network.gateway)
            };
            let mut probe = before.remove(&network.name).filter(is_same).unwrap_or_else(|| Probe {
                network: network.clone(),
                began: now,
                gateway: Gateway::default(),
                next_beacon: now,
                looped_at: None,
                unanswered: 0,
                unlooped: 0,
                passes_since: None,
                peers: BTreeMap::new(),
            });
            let known = |host: &HostId| (*host, probe.peers.get(host).copied().unwrap_or((now, None)));
            (probe.peers, probe.network) = (network.peers.iter().map(known).collect(), network.clone());
            self.probes.insert(network.name.clone(), probe);
        }
        self.watching.order(&orders.watched, now);
    }

    /// Does what is due, and returns when to call it again at the latest.
    pub fn tick(&mut self, held: &[Held], now: Duration, acts: &mut Vec<Act>) -> Duration {
        for (name, probe) in &mut self.probes {
            let is_at_risk = !probe.gateway.is_reached(now);
            let is_waiting = |own: &Held| own.network == *name && (is_at_risk || !own.gate.is_open(now));
            let is_urgent = self.watching.is_urgent(name, now)
                || held.iter().any(|own| is_waiting(own) && !self.holding.is_replaced(own));
            probe.tick((self.host, is_urgent), now, acts);
        }
        let gateway_of = |name: &str| self.probes.get(name).map(|probe| probe.gateway).unwrap_or_default();
        self.holding.tick(held, gateway_of, now, acts);
        let is_claiming = self.watching.tick(gateway_of, now, acts);
        now + if is_claiming { CLAIM_INTERVAL } else { URGENT_INTERVAL }
    }

    /// A frame has arrived on the network with this name. A notice has a valid signature.
    pub fn hear(&mut self, (name, frame): (&str, &Frame), held: &[Held], now: Duration, acts: &mut Vec<Act>) {
        let Some(probe) = self.probes.get_mut(name) else { return };
        let own = held.iter().filter(|own| own.network == name);
        match frame {
            Frame::WhoHas(..) => {}
            Frame::Loop => {
                (probe.looped_at, probe.unlooped) = (Some(now), 0);
                probe.passes_since.get_or_insert(now);
            }
            Frame::Has(address, mac) if *address == probe.network.gateway => {
                let Some((asked, is_answered @ false)) = &mut probe.gateway.asked else { return };
                (*is_answered, probe.gateway.answer) = (true, Some((now, *mac)));
                probe.gateway.steady_since.get_or_insert(now);
                probe.unanswered = 0;
                probe.passes_since.get_or_insert(now);
                // The lease counts from the question, so a late answer gives no extra time.
                let open = own.filter(|own| own.gate.is_open(now));
                acts.extend(open.map(|own| Act::Renew(own.vps, *asked)));
            }
            // A router with proxy ARP answers for any address.
            Frame::Has(_, mac) if probe.gateway.answer.is_some_and(|(_, own)| own == *mac) => {}
            Frame::Has(address, mac) => {
                own.filter(|own| own.address == *address).for_each(|own| self.holding.note_rival(own, now));
                self.watching.answered(|watched| (watched.address, watched.mac) == (*address, *mac), now);
            }
            Frame::Notice(Notice::Beacon, host, _) => {
                probe.peers.entry(*host).and_modify(|(_, heard)| *heard = Some(now));
            }
            Frame::Notice(Notice::Here, host, servers) => {
                let is_named = |vps| servers.iter().any(|(named, _)| *named == vps);
                self.watching.answered(|watched| watched.holder == *host && is_named(watched.vps), now);
            }
            Frame::Notice(notice @ (Notice::Ask | Notice::Claim | Notice::Replaced), host, servers) => {
                let named =
                    |own: &'_ Held| servers.iter().find(|(vps, _)| *vps == own.vps).map(|named| named.1);
                let is_reached = probe.gateway.is_reached(now);
                let is_here = |own: &&Held| {
                    named(own).filter(|_| *host == self.host).is_some_and(|epoch| {
                        self.holding.is_here(own, (*notice, epoch), (is_reached, now), acts)
                    })
                };
                let here = Vec::from_iter(own.filter(is_here).map(|own| (own.vps, own.gate.epoch)));
                if !here.is_empty() {
                    acts.push(Act::Send(name.to_owned(), Frame::Notice(Notice::Here, self.host, here)));
                }
            }
        }
    }

    /// What the agent knows now. Its shell adds what it knows of the host.
    pub fn findings(&self, now: Duration) -> Findings {
        let paths = self.probes.iter().filter_map(|(name, probe)| Some((name.clone(), probe.path(now)?)));
        Findings { paths: paths.collect(), sightings: self.watching.sightings(now) }
    }
}
