//! Keeps the host's WireGuard keys, and decides through which key slot each tunnel sends. A tunnel
//! switches to a key slot only after the peer has answered through it. docs/internals/networks.md
//! gives the reasons.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::path::PathBuf;
use std::time::{Duration, Instant, SystemTime};

use engine_protocol::{EncryptedPeer, Encryption};
use log_format::event::{
    EncryptionObstacle, HostEncryption, KeySlot, Problem, TunnelEnd, TunnelKey,
};
use log_format::ids::HostId;
use serde::{Deserialize, Serialize};

use super::tunnels::Underlay;
use super::wireguard::{self, Answer, KeyPair, Layout, Peer};
use crate::network::netlink::Link;
use crate::{program, records};

/// The age of the newer key at which the next key is generated.
const ROTATION_INTERVAL: Duration = Duration::from_secs(30 * 86_400);
/// How long a key slot may go unanswered, for example while its peers are set, before a tunnel
/// leaves it.
const KEY_SLOT_TIMEOUT: Duration = Duration::from_secs(10);
/// How often a kernel without WireGuard is tested again.
const KERNEL_TEST_INTERVAL: Duration = Duration::from_secs(30);

/// The state that survives a reboot, so that tunnels come back encrypted even without the cluster.
#[derive(Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
struct Record {
    /// The host's key pairs, with the newer one last.
    keys: Vec<KeyPair>,
    /// When the newer key was made, in seconds since 1970.
    made_at: u64,
    #[serde(rename = "lanes")]
    key_slots: BTreeMap<HostId, KeySlot>,
}

/// The host's side of the encryption.
pub(super) struct Encryptor {
    path: PathBuf,
    record: Record,
    /// Whether the kernel has WireGuard, and when that was tested.
    kernel_test: Option<(bool, Instant)>,
    unanswered_since: BTreeMap<HostId, Instant>,
    /// Why keys or key slots could not be renewed.
    pub(super) problem: Option<Problem>,
}

/// What a host knows of one key slot towards a peer.
#[derive(Clone, Copy)]
struct KeySlotState {
    key_slot: KeySlot,
    /// The generation of the older of the two hosts' keys.
    generation: u32,
    answer: Answer,
}

impl Encryptor {
    pub(super) fn open(path: PathBuf) -> Self {
        // Ignore a damaged record: the host then just generates new keys.
        let record = records::read(&path).ok().flatten().unwrap_or_default();
        Self {
            path,
            record,
            kernel_test: None,
            unanswered_since: BTreeMap::new(),
            problem: None,
        }
    }

    /// Returns the layout that the kernel should have now, and the state that the host may report
    /// once that layout is applied.
    pub(super) fn plan(
        &mut self,
        wanted: Option<&Encryption>,
        underlay: &Underlay,
        links: &[Link],
    ) -> (Layout, HostEncryption) {
        let obstacle = wanted.and_then(|_| self.obstacle(underlay, links));
        let feasible = if obstacle.is_none() { wanted } else { None };
        self.problem = self.renew_keys_and_slots(feasible, underlay, links).err();
        let tunnelled = wanted
            .iter()
            .flat_map(|wanted| &wanted.peers)
            .map(|peer| peer.host);
        let tunnels = tunnelled.filter(|host| underlay.peers.contains_key(host));
        let mut report = HostEncryption {
            obstacle,
            keys: Vec::new(),
            tunnels: tunnels
                .map(|peer| TunnelEnd {
                    peer,
                    key_slot: self.record.key_slots.get(&peer).copied(),
                })
                .collect(),
        };
        let Some(wanted) = feasible else {
            return (Layout::default(), report);
        };
        report.keys = self.record.keys.iter().map(|pair| pair.key).collect();
        (self.layout(wanted, underlay), report)
    }

    fn obstacle(&mut self, underlay: &Underlay, links: &[Link]) -> Option<EncryptionObstacle> {
        if !program::is_installed("wg") {
            return Some(EncryptionObstacle::Program);
        }
        if !self
            .kernel_test
            .is_some_and(|(has_wireguard, at)| has_wireguard || at.elapsed() < KERNEL_TEST_INTERVAL)
        {
            self.kernel_test = Some((wireguard::is_in_kernel(links), Instant::now()));
        }
        if matches!(self.kernel_test, Some((false, _))) {
            return Some(EncryptionObstacle::Kernel);
        }
        // An address that is gone for a moment must not end the encryption.
        (underlay.local.is_none() && self.record.key_slots.is_empty())
            .then_some(EncryptionObstacle::Address)
    }

    /// Renews keys and key slots. A new key is used only after it is saved to disk. A new choice of
    /// key slot takes effect at once, since calls depend on it.
    fn renew_keys_and_slots(
        &mut self,
        wanted: Option<&Encryption>,
        underlay: &Underlay,
        links: &[Link],
    ) -> Result<(), Problem> {
        let key_slots = match wanted {
            Some(wanted) => self.choose_key_slots(wanted, underlay, links)?,
            None => BTreeMap::new(),
        };
        if key_slots != self.record.key_slots || self.problem.is_some() {
            self.record.key_slots = key_slots;
            records::write(&self.path, &self.record)?;
        }
        let now = SystemTime::now()
            .duration_since(SystemTime::UNIX_EPOCH)
            .unwrap_or_default()
            .as_secs();
        let due = wanted
            .map(|wanted| self.record.due_generations(wanted, now))
            .unwrap_or_default();
        if due.is_empty() {
            return Ok(());
        }
        let mut record = Record {
            made_at: now,
            ..self.record.clone()
        };
        for generation in due {
            record
                .keys
                .retain(|pair| KeySlot::of(pair.key.generation) != KeySlot::of(generation));
            record.keys.push(KeyPair::generate(generation)?);
        }
        records::write(&self.path, &record)?;
        self.record = record;
        Ok(())
    }

    fn choose_key_slots(
        &mut self,
        wanted: &Encryption,
        underlay: &Underlay,
        links: &[Link],
    ) -> Result<BTreeMap<HostId, KeySlot>, Problem> {
        let answers = wireguard::probe_peers(&self.layout(wanted, underlay), underlay, links)?;
        let unanswered_before = std::mem::take(&mut self.unanswered_since);
        let mut key_slots = BTreeMap::new();
        for peer in wanted.peers.iter().filter(|peer| !peer.keys.is_empty()) {
            let states = self.record.slot_states(peer, &answers);
            let current_slot = self.record.key_slots.get(&peer.host).copied();
            let mut has_failed = false;
            // Without a network, as at a shutdown, there is no tunnel through which a peer could
            // answer.
            let is_probed = underlay.peers.contains_key(&peer.host);
            if is_probed
                && states.iter().any(|state| {
                    Some(state.key_slot) == current_slot && state.answer == Answer::Missing
                })
            {
                let since = unanswered_before
                    .get(&peer.host)
                    .copied()
                    .unwrap_or_else(Instant::now);
                self.unanswered_since.insert(peer.host, since);
                has_failed = since.elapsed() >= KEY_SLOT_TIMEOUT;
            }
            let chosen =
                choose_key_slot(current_slot, has_failed, &states, peer.key_slot.is_some());
            key_slots.extend(chosen.map(|key_slot| (peer.host, key_slot)));
        }
        Ok(key_slots)
    }

    fn layout(&self, wanted: &Encryption, underlay: &Underlay) -> Layout {
        let is_of_own_family = |address: &IpAddr| {
            underlay
                .local
                .is_none_or(|local| local.is_ipv4() == address.is_ipv4())
        };
        let peer = |peer: &EncryptedPeer| {
            Some(Peer {
                host: peer.host,
                address: underlay
                    .peers
                    .get(&peer.host)
                    .copied()
                    .filter(is_of_own_family)?,
                keys: peer.keys.clone(),
                key_slot: self.record.key_slots.get(&peer.host).copied(),
                refuses_clear: peer.refuses_clear,
            })
        };
        let with_keys = wanted.peers.iter().filter(|peer| !peer.keys.is_empty());
        Layout {
            keys: self.record.keys.clone(),
            peers: with_keys.filter_map(peer).collect(),
        }
    }
}

impl Record {
    /// The generations of the keys to make now. A key that any tunnel still uses stays, however old
    /// it is.
    fn due_generations(&self, wanted: &Encryption, now: u64) -> Vec<u32> {
        let Some(newest) = self.keys.last().map(|pair| pair.key.generation) else {
            let first = wanted.generation.max(1);
            return vec![first - 1, first];
        };
        let next = newest.saturating_add(1);
        let is_old = now.abs_diff(self.made_at) >= ROTATION_INTERVAL.as_secs();
        let peer_slots = wanted.peers.iter().filter_map(|peer| peer.key_slot);
        let used_slots = BTreeSet::from_iter(self.key_slots.values().copied().chain(peer_slots));
        let is_due =
            (is_old || newest < wanted.generation) && !used_slots.contains(&KeySlot::of(next));
        Vec::from_iter(is_due.then_some(next))
    }

    fn slot_states(
        &self,
        peer: &EncryptedPeer,
        answers: &BTreeMap<(HostId, KeySlot), Answer>,
    ) -> Vec<KeySlotState> {
        let state = |pair: &KeyPair| {
            let key_slot = KeySlot::of(pair.key.generation);
            let TunnelKey { generation, .. } = peer
                .keys
                .iter()
                .find(|key| KeySlot::of(key.generation) == key_slot)?;
            let answer = answers
                .get(&(peer.host, key_slot))
                .copied()
                .unwrap_or(Answer::Missing);
            Some(KeySlotState {
                key_slot,
                generation: pair.key.generation.min(*generation),
                answer,
            })
        };
        self.keys.iter().filter_map(state).collect()
    }
}

/// Chooses the key slot for a tunnel that now uses `current_slot`; `None` stands for clear text.
fn choose_key_slot(
    current_slot: Option<KeySlot>,
    has_failed: bool,
    states: &[KeySlotState],
    peer_encrypts: bool,
) -> Option<KeySlot> {
    let best = states
        .iter()
        .filter(|state| state.answer == Answer::Fresh)
        .max_by_key(|state| state.generation);
    let best_key_slot = best.map(|state| state.key_slot);
    let Some(current_state) = states
        .iter()
        .find(|state| Some(state.key_slot) == current_slot)
    else {
        // With one of the two ports closed, no rotation would ever end.
        let are_both_open = states.iter().all(|state| state.answer != Answer::Missing);
        return if are_both_open || peer_encrypts {
            best_key_slot
        } else {
            None
        };
    };
    if best.is_some_and(|best| has_failed || current_state.generation < best.generation) {
        return best_key_slot;
    }
    // An attacker who drops WireGuard's packets must not be able to force a return to clear text.
    if has_failed && !peer_encrypts {
        None
    } else {
        current_slot
    }
}

#[cfg(test)]
mod tests {
    use super::Answer::{Fresh, Missing, Stale};
    use super::*;

    const EVEN: Option<KeySlot> = Some(KeySlot::Even);
    const ODD: Option<KeySlot> = Some(KeySlot::Odd);
    const PEER: HostId = HostId::new(2);

    /// The odd key slot has the newer keys.
    fn states(even: Answer, odd: Answer) -> [KeySlotState; 2] {
        [
            KeySlotState {
                key_slot: KeySlot::Even,
                generation: 4,
                answer: even,
            },
            KeySlotState {
                key_slot: KeySlot::Odd,
                generation: 5,
                answer: odd,
            },
        ]
    }

    #[test]
    fn a_tunnel_takes_a_key_slot_only_after_an_answer_through_it() {
        assert_eq!(
            choose_key_slot(None, false, &states(Stale, Fresh), false),
            ODD
        );
        assert_eq!(
            choose_key_slot(None, false, &states(Stale, Stale), false),
            None
        );
        assert_eq!(
            choose_key_slot(None, false, &states(Missing, Fresh), false),
            None
        );
        assert_eq!(
            choose_key_slot(None, false, &states(Missing, Fresh), true),
            ODD
        );
        assert_eq!(
            choose_key_slot(EVEN, false, &states(Fresh, Stale), true),
            EVEN
        );
        assert_eq!(
            choose_key_slot(EVEN, false, &states(Fresh, Fresh), true),
            ODD
        );
    }

    #[test]
    fn a_failed_key_slot_is_left_for_clear_text_only_if_the_peer_does_not_encrypt() {
        assert_eq!(
            choose_key_slot(ODD, false, &states(Fresh, Missing), true),
            ODD
        );
        assert_eq!(
            choose_key_slot(ODD, true, &states(Fresh, Missing), true),
            EVEN
        );
        assert_eq!(
            choose_key_slot(ODD, true, &states(Missing, Missing), true),
            ODD
        );
        assert_eq!(
            choose_key_slot(ODD, true, &states(Missing, Missing), false),
            None
        );
    }

    #[test]
    fn a_key_is_replaced_when_it_is_old_or_behind_and_no_tunnel_uses_it() {
        let pair = |generation| KeyPair {
            key: TunnelKey {
                generation,
                public: [1; 32],
            },
            private: [2; 32],
        };
        let record = |key_slot| Record {
            keys: vec![pair(4), pair(5)],
            made_at: 0,
            key_slots: BTreeMap::from([(PEER, key_slot)]),
        };
        let wanted = |generation, key_slot| Encryption {
            generation,
            peers: vec![EncryptedPeer {
                host: PEER,
                keys: Vec::new(),
                key_slot,
                refuses_clear: true,
            }],
        };
        let month = ROTATION_INTERVAL.as_secs();
        assert_eq!(
            Record::default().due_generations(&wanted(0, None), 0),
            [0, 1]
        );
        assert_eq!(
            Record::default().due_generations(&wanted(5, None), 0),
            [4, 5]
        );
        assert!(
            record(KeySlot::Odd)
                .due_generations(&wanted(5, ODD), month - 1)
                .is_empty()
        );
        assert_eq!(
            record(KeySlot::Odd).due_generations(&wanted(5, ODD), month),
            [6]
        );
        assert_eq!(
            record(KeySlot::Odd).due_generations(&wanted(7, ODD), 0),
            [6]
        );
        assert!(
            record(KeySlot::Odd)
                .due_generations(&wanted(7, EVEN), month)
                .is_empty()
        );
        assert!(
            record(KeySlot::Even)
                .due_generations(&wanted(7, ODD), month)
                .is_empty()
        );
    }
}
