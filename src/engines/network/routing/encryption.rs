//! Keeps the host's WireGuard keys, and decides by which lane each tunnel sends. A tunnel takes a
//! lane only after an answer through it. docs/internals/networks.md gives the reasons.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::path::PathBuf;
use std::time::{Duration, Instant, SystemTime};

use engine_protocol::{EncryptedPeer, Encryption};
use log_format::event::{EncryptionObstacle, HostEncryption, Lane, Problem, TunnelEnd, TunnelKey};
use log_format::ids::HostId;
use serde::{Deserialize, Serialize};

use super::tunnels::Underlay;
use super::wireguard::{self, Answer, KeyPair, Layout, Peer};
use crate::network::netlink::Link;
use crate::{program, records};

/// The age at which the newer key gets a successor.
const ROTATION_INTERVAL: Duration = Duration::from_secs(30 * 86_400);
/// How long a lane may be without an answer, as while its peers are set, until a tunnel leaves it.
const LANE_PATIENCE: Duration = Duration::from_secs(10);
/// How often a kernel without WireGuard is asked again.
const KERNEL_INTERVAL: Duration = Duration::from_secs(30);

/// What outlasts a boot, so that tunnels come back encrypted, also without the cluster.
#[derive(Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
struct Record {
    /// The newer one is last.
    keys: Vec<KeyPair>,
    /// When that was made, in seconds since 1970.
    made_at: u64,
    lanes: BTreeMap<HostId, Lane>,
}

/// The host's side of the encryption.
pub(super) struct Encryptor {
    path: PathBuf,
    record: Record,
    /// Whether the kernel has WireGuard, and when it said so.
    kernel: Option<(bool, Instant)>,
    unanswered_since: BTreeMap<HostId, Instant>,
    /// Why keys or lanes could not be renewed.
    pub(super) problem: Option<Problem>,
}

/// What a host knows of one lane to a peer.
#[derive(Clone, Copy)]
struct Way {
    lane: Lane,
    /// That of the older of the two hosts' keys.
    generation: u32,
    answer: Answer,
}

impl Encryptor {
    pub(super) fn open(path: PathBuf) -> Self {
        // A damaged record only costs new keys.
        let record = records::read(&path).ok().flatten().unwrap_or_default();
        Self { path, record, kernel: None, unanswered_since: BTreeMap::new(), problem: None }
    }

    /// What the kernel should have now, and what the host may report once it has.
    pub(super) fn plan(
        &mut self,
        wanted: Option<&Encryption>,
        underlay: &Underlay,
        links: &[Link],
    ) -> (Layout, HostEncryption) {
        let obstacle = wanted.and_then(|_| self.obstacle(underlay, links));
        let possible = wanted.filter(|_| obstacle.is_none());
        self.problem = self.advance(possible, underlay, links).err();
        let tunnelled = wanted.iter().flat_map(|wanted| &wanted.peers).map(|peer| peer.host);
        let tunnels = tunnelled.filter(|host| underlay.peers.contains_key(host));
        let mut seen = HostEncryption {
            obstacle,
            keys: Vec::new(),
            tunnels: tunnels
                .map(|peer| TunnelEnd { peer, lane: self.record.lanes.get(&peer).copied() })
                .collect(),
        };
        let Some(wanted) = possible else { return (Layout::default(), seen) };
        seen.keys = self.record.keys.iter().map(|pair| pair.key).collect();
        (self.layout(wanted, underlay), seen)
    }

    fn obstacle(&mut self, underlay: &Underlay, links: &[Link]) -> Option<EncryptionObstacle> {
        if !program::is_installed("wg") {
            return Some(EncryptionObstacle::Program);
        }
        if !self.kernel.is_some_and(|(has_it, at)| has_it || at.elapsed() < KERNEL_INTERVAL) {
            self.kernel = Some((wireguard::is_in_kernel(links), Instant::now()));
        }
        if matches!(self.kernel, Some((false, _))) {
            return Some(EncryptionObstacle::Kernel);
        }
        // An address that is gone for a moment must not end the encryption.
        (underlay.local.is_none() && self.record.lanes.is_empty()).then_some(EncryptionObstacle::Address)
    }

    /// A new key counts only once it is on the disk. A lane counts at once, since calls need it.
    fn advance(
        &mut self,
        wanted: Option<&Encryption>,
        underlay: &Underlay,
        links: &[Link],
    ) -> Result<(), Problem> {
        let lanes = match wanted {
            Some(wanted) => self.choose_lanes(wanted, underlay, links)?,
            None => BTreeMap::new(),
        };
        if lanes != self.record.lanes || self.problem.is_some() {
            self.record.lanes = lanes;
            records::write(&self.path, &self.record)?;
        }
        let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default().as_secs();
        let due = wanted.map(|wanted| self.record.due_generations(wanted, now)).unwrap_or_default();
        if due.is_empty() {
            return Ok(());
        }
        let mut record = Record { made_at: now, ..self.record.clone() };
        for generation in due {
            record.keys.retain(|pair| Lane::of(pair.key.generation) != Lane::of(generation));
            record.keys.push(KeyPair::generate(generation)?);
        }
        records::write(&self.path, &record)?;
        self.record = record;
        Ok(())
    }

    fn choose_lanes(
        &mut self,
        wanted: &Encryption,
        underlay: &Underlay,
        links: &[Link],
    ) -> Result<BTreeMap<HostId, Lane>, Problem> {
        let answers = wireguard::ask(&self.layout(wanted, underlay), underlay, links)?;
        let unanswered_before = std::mem::take(&mut self.unanswered_since);
        let mut lanes = BTreeMap::new();
        for peer in wanted.peers.iter().filter(|peer| !peer.keys.is_empty()) {
            let ways = self.record.ways_to(peer, &answers);
            let present = self.record.lanes.get(&peer.host).copied();
            let mut has_failed = false;
            // Without a network there is no tunnel to ask through, as at a shutdown.
            let is_asked = underlay.peers.contains_key(&peer.host);
            if is_asked && ways.iter().any(|way| Some(way.lane) == present && way.answer == Answer::Missing) {
                let since = unanswered_before.get(&peer.host).copied().unwrap_or_else(Instant::now);
                self.unanswered_since.insert(peer.host, since);
                has_failed = LANE_PATIENCE <= since.elapsed();
            }
            let chosen = choose_lane(present, has_failed, &ways, peer.lane.is_some());
            lanes.extend(chosen.map(|lane| (peer.host, lane)));
        }
        Ok(lanes)
    }

    fn layout(&self, wanted: &Encryption, underlay: &Underlay) -> Layout {
        let is_of_own_family =
            |address: &IpAddr| underlay.local.is_none_or(|local| local.is_ipv4() == address.is_ipv4());
        let peer = |peer: &EncryptedPeer| {
            Some(Peer {
                host: peer.host,
                address: underlay.peers.get(&peer.host).copied().filter(is_of_own_family)?,
                keys: peer.keys.clone(),
                lane: self.record.lanes.get(&peer.host).copied(),
                refuses_clear: peer.refuses_clear,
            })
        };
        let with_keys = wanted.peers.iter().filter(|peer| !peer.keys.is_empty());
        Layout { keys: self.record.keys.clone(), peers: with_keys.filter_map(peer).collect() }
    }
}

impl Record {
    /// The keys to make now. One that any tunnel still uses stays, however old it is.
    fn due_generations(&self, wanted: &Encryption, now: u64) -> Vec<u32> {
        let Some(newest) = self.keys.last().map(|pair| pair.key.generation) else {
            let first = wanted.generation.max(1);
            return vec![first - 1, first];
        };
        let next = newest.saturating_add(1);
        let is_old = ROTATION_INTERVAL.as_secs() <= now.abs_diff(self.made_at);
        let of_peers = wanted.peers.iter().filter_map(|peer| peer.lane);
        let used = BTreeSet::from_iter(self.lanes.values().copied().chain(of_peers));
        let is_due = (is_old || newest < wanted.generation) && !used.contains(&Lane::of(next));
        Vec::from_iter(is_due.then_some(next))
    }

    fn ways_to(&self, peer: &EncryptedPeer, answers: &BTreeMap<(HostId, Lane), Answer>) -> Vec<Way> {
        let way = |pair: &KeyPair| {
            let lane = Lane::of(pair.key.generation);
            let TunnelKey { generation, .. } =
                peer.keys.iter().find(|key| Lane::of(key.generation) == lane)?;
            let answer = answers.get(&(peer.host, lane)).copied().unwrap_or(Answer::Missing);
            Some(Way { lane, generation: pair.key.generation.min(*generation), answer })
        };
        self.keys.iter().filter_map(way).collect()
    }
}

/// The lane for a tunnel that has `present`; `None` stands for clear text.
fn choose_lane(present: Option<Lane>, has_failed: bool, ways: &[Way], peer_encrypts: bool) -> Option<Lane> {
    let best = ways.iter().filter(|way| way.answer == Answer::Fresh).max_by_key(|way| way.generation);
    let best_lane = best.map(|way| way.lane);
    let Some(used) = ways.iter().find(|way| Some(way.lane) == present) else {
        // With one of the two ports closed, no rotation would ever end.
        let are_both_open = ways.iter().all(|way| way.answer != Answer::Missing);
        return if are_both_open || peer_encrypts { best_lane } else { None };
    };
    if best.is_some_and(|best| has_failed || used.generation < best.generation) {
        return best_lane;
    }
    // Dropping WireGuard's packets on the way must not bring clear text back.
    if has_failed && !peer_encrypts { None } else { present }
}

#[cfg(test)]
mod tests {
    use super::Answer::{Fresh, Missing, Stale};
    use super::*;

    const EVEN: Option<Lane> = Some(Lane::Even);
    const ODD: Option<Lane> = Some(Lane::Odd);
    const PEER: HostId = HostId::new(2);

    /// The odd lane has the newer keys.
    fn ways(even: Answer, odd: Answer) -> [Way; 2] {
        [
            Way { lane: Lane::Even, generation: 4, answer: even },
            Way { lane: Lane::Odd, generation: 5, answer: odd },
        ]
    }

    #[test]
    fn a_tunnel_takes_a_lane_only_after_an_answer_through_it() {
        assert_eq!(choose_lane(None, false, &ways(Stale, Fresh), false), ODD);
        assert_eq!(choose_lane(None, false, &ways(Stale, Stale), false), None);
        assert_eq!(choose_lane(None, false, &ways(Missing, Fresh), false), None);
        assert_eq!(choose_lane(None, false, &ways(Missing, Fresh), true), ODD);
        assert_eq!(choose_lane(EVEN, false, &ways(Fresh, Stale), true), EVEN);
        assert_eq!(choose_lane(EVEN, false, &ways(Fresh, Fresh), true), ODD);
    }

    #[test]
    fn a_failed_lane_is_left_for_clear_text_only_if_the_peer_does_not_encrypt() {
        assert_eq!(choose_lane(ODD, false, &ways(Fresh, Missing), true), ODD);
        assert_eq!(choose_lane(ODD, true, &ways(Fresh, Missing), true), EVEN);
        assert_eq!(choose_lane(ODD, true, &ways(Missing, Missing), true), ODD);
        assert_eq!(choose_lane(ODD, true, &ways(Missing, Missing), false), None);
    }

    #[test]
    fn a_key_is_replaced_when_it_is_old_or_behind_and_no_tunnel_uses_it() {
        let pair = |generation| KeyPair { key: TunnelKey { generation, public: [1; 32] }, private: [2; 32] };
        let record =
            |lane| Record { keys: vec![pair(4), pair(5)], made_at: 0, lanes: BTreeMap::from([(PEER, lane)]) };
        let wanted = |generation, lane| Encryption {
            generation,
            peers: vec![EncryptedPeer { host: PEER, keys: Vec::new(), lane, refuses_clear: true }],
        };
        let month = ROTATION_INTERVAL.as_secs();
        assert_eq!(Record::default().due_generations(&wanted(0, None), 0), [0, 1]);
        assert_eq!(Record::default().due_generations(&wanted(5, None), 0), [4, 5]);
        assert!(record(Lane::Odd).due_generations(&wanted(5, ODD), month - 1).is_empty());
        assert_eq!(record(Lane::Odd).due_generations(&wanted(5, ODD), month), [6]);
        assert_eq!(record(Lane::Odd).due_generations(&wanted(7, ODD), 0), [6]);
        assert!(record(Lane::Odd).due_generations(&wanted(7, EVEN), month).is_empty());
        assert!(record(Lane::Even).due_generations(&wanted(7, ODD), month).is_empty());
    }
}
