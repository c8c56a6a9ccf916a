//! What a host knows of a server's phones, calls and trunks. It lies in memory, and every host that
//! could get the server asks for it. Once the server has come, that host asks a last time.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use data_encoding::BASE64;
use log_format::ids::{HostId, VpsId};
use projections::decide::{Compute, Vps};

use super::keepers::{interval, source};
use crate::runtime::handle::HostHandle;
use crate::runtime::health::phones::addresses_of;
use crate::runtime::sensing::sensor::SensorState;

/// How long a server that has come waits for the last answer of its former host.
const LAST_ANSWER_TAKES: Duration = Duration::from_secs(2);
/// The same after a move, whose source is alive but may be busy: the time limits of two questions.
const LAST_ANSWER_OF_A_MOVE_TAKES: Duration = Duration::from_secs(12);
/// The most bytes of knowledge in one answer. With its encoding, it fits into a message.
const MAX_ANSWER_BYTES: usize = 700_000;
/// The most bytes that a host keeps for the servers of others.
const MAX_KEPT_BYTES: usize = 64 << 20;

/// A server, and what is known of it in Base64; empty if that is nothing, or too much.
pub(crate) type Exported = (VpsId, String);

/// What this host knows of the first of these servers.
pub(crate) fn export(host: &HostHandle, sensors: &SensorState, servers: &[VpsId]) -> Vec<Exported> {
    let (mut room, mut answer) = (MAX_ANSWER_BYTES, Vec::new());
    for id in servers {
        let own = host.views().compute.vps(*id).map(addresses_of);
        let bytes = own
            .and_then(|addresses| sensors.export(&addresses))
            .filter(|bytes| bytes.len() <= MAX_ANSWER_BYTES);
        let Some(left) = room.checked_sub(bytes.as_ref().map_or(0, Vec::len)) else { break };
        room = left;
        answer.push((*id, BASE64.encode(&bytes.unwrap_or_default())));
    }
    answer
}

#[derive(Default)]
struct Kept {
    /// When the question was asked that its host last answered, by the monotonic clock.
    asked_at: Option<Duration>,
    /// When it came to this host.
    arrived_at: Option<Duration>,
    bytes: Vec<u8>,
}

/// What other hosts have told of the servers that could come here.
#[derive(Default)]
pub(crate) struct Knowledge {
    kept: BTreeMap<VpsId, Kept>,
    /// This host's servers at the last look; `None` before the first.
    own: Option<BTreeSet<VpsId>>,
}

impl Knowledge {
    /// Notes the servers that have come, and forgets those that cannot come any more.
    pub(super) fn look(&mut self, compute: &Compute, this: HostId, now: Duration) {
        let here = || compute.servers().filter(|vps| vps.place.host == this);
        let is_new = |vps: &&Vps| self.own.as_ref().is_some_and(|own| !own.contains(&vps.id));
        for vps in Vec::from_iter(here().filter(is_new).filter(|vps| vps.former_place.is_some())) {
            self.kept.entry(vps.id).or_default().arrived_at = Some(now);
        }
        self.own = Some(here().map(|vps| vps.id).collect());
        self.kept.retain(|id, kept| {
            let vps = compute.vps(*id);
            kept.arrived_at = kept.arrived_at.filter(|_| vps.is_some_and(|vps| vps.place.host == this));
            kept.arrived_at.is_some() || vps.is_some_and(|vps| interval(compute, this, vps).is_some())
        });
    }

    /// What is known of the servers that have come.
    pub(crate) fn take_arrived(
        &mut self,
        compute: &Compute,
        this: HostId,
        now: Duration,
    ) -> Vec<(VpsId, Vec<u8>)> {
        self.look(compute, this, now);
        let is_complete = |id: &VpsId, kept: &mut Kept| {
            kept.arrived_at
                .is_some_and(|at| Some(at) <= kept.asked_at || at + patience(compute, this, *id) <= now)
        };
        self.kept.extract_if(.., is_complete).map(|(id, kept)| (id, kept.bytes)).collect()
    }

    /// Whether a server has come, and what is known of it has not.
    pub(crate) fn awaits(&self, id: VpsId) -> bool {
        self.kept.get(&id).is_some_and(|kept| kept.arrived_at.is_some())
    }

    /// The servers to ask for now, by the hosts to ask, with the oldest knowledge first.
    pub(super) fn due(&self, compute: &Compute, this: HostId, now: Duration) -> BTreeMap<HostId, Vec<VpsId>> {
        let asked_at = |vps: &Vps| self.kept.get(&vps.id).and_then(|kept| kept.asked_at);
        let is_due = |vps: &&Vps| {
            let is_old = |pause| asked_at(vps).is_none_or(|at| at + pause <= now);
            self.awaits(vps.id) || (vps.is_on && interval(compute, this, vps).is_some_and(is_old))
        };
        let (mut due, mut by_host) =
            (Vec::from_iter(compute.servers().filter(is_due)), BTreeMap::<_, Vec<_>>::new());
        due.sort_by_key(|vps| (!self.awaits(vps.id), asked_at(vps)));
        for (host, vps) in due.into_iter().filter_map(|vps| Some((source(compute, this, vps)?, vps))) {
            by_host.entry(host).or_default().push(vps.id);
        }
        by_host
    }

    /// Keeps the answer to a question of this time. An empty one replaces nothing: its host may just
    /// have restarted.
    pub(super) fn keep(&mut self, answer: Vec<Exported>, asked_at: Duration) {
        let mut held: usize = self.kept.values().map(|kept| kept.bytes.len()).sum();
        for (id, text) in answer {
            let (kept, bytes) =
                (self.kept.entry(id).or_default(), BASE64.decode(text.as_bytes()).unwrap_or_default());
            kept.asked_at = Some(asked_at);
            let after = held - kept.bytes.len() + bytes.len();
            if !bytes.is_empty() && after <= MAX_KEPT_BYTES {
                (held, kept.bytes) = (after, bytes);
            }
        }
    }
}

/// How long a server that has come waits for the last answer.
fn patience(compute: &Compute, this: HostId, id: VpsId) -> Duration {
    let arrival = compute.last_move_of(id);
    match compute.vps(id).and_then(|vps| source(compute, this, vps)) {
        None => Duration::ZERO,
        Some(_) if arrival.is_some_and(|job| job.has_switched()) => LAST_ANSWER_OF_A_MOVE_TAKES,
        Some(_) => LAST_ANSWER_TAKES,
    }
}
