//! What a host knows of a server's phones and trunks follows that server. A host that could get a
//! server asks its present host every few seconds, outside the log, so a failover has it too.

use std::collections::BTreeMap;
use std::time::Duration;

use data_encoding::BASE64;
use log_format::ids::{HostId, VpsId};
use projections::decide::{Compute, Vps};

use super::phones::addresses_of;
use crate::runtime::handle::HostHandle;
use crate::runtime::sensing::sensor::SensorState;

/// The time between two questions about a server that is replicated to this host.
const ASK_INTERVAL: Duration = Duration::from_secs(10);
/// The same about a server that is on its way here.
const ASK_INTERVAL_DURING_MOVE: Duration = Duration::from_secs(1);
/// The most bytes of knowledge in one answer. With its encoding, it fits into a message.
const MAX_ANSWER_BYTES: usize = 700_000;
/// The most bytes that a host keeps for the servers of others.
const MAX_KEPT_BYTES: usize = 64 << 20;

/// A server, and what is known of it in Base64; empty if that is nothing, or too much.
pub(super) type Exported = (VpsId, String);

/// What this host knows of the first of these servers.
pub(super) fn export(host: &HostHandle, sensors: &SensorState, servers: &[VpsId]) -> Vec<Exported> {
    let (mut room, mut answer) = (MAX_ANSWER_BYTES, Vec::new());
    for id in servers {
        let own = host
            .views()
            .compute
            .vps(*id)
            .filter(|vps| vps.place.host == host.identity.host)
            .map(addresses_of);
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
    /// When its host last answered, by the monotonic clock.
    answered_at: Option<Duration>,
    bytes: Vec<u8>,
}

/// What other hosts have told of the servers that could come here.
#[derive(Default)]
pub(super) struct Handover(BTreeMap<VpsId, Kept>);

impl Handover {
    /// Forgets the servers that cannot come any more, and returns what is known of those that have.
    pub(super) fn take_arrived(&mut self, compute: &Compute, this: HostId) -> Vec<(VpsId, Vec<u8>)> {
        let is_here = |id: VpsId| compute.vps(id).is_some_and(|vps| vps.place.host == this);
        let arrived =
            self.0.extract_if(.., |id, _| is_here(*id)).map(|(id, kept)| (id, kept.bytes)).collect();
        self.0.retain(|id, _| compute.vps(*id).is_some_and(|vps| interval(compute, this, vps).is_some()));
        arrived
    }

    /// The servers to ask for now, by their hosts, with the oldest knowledge first.
    pub(super) fn due(&self, compute: &Compute, this: HostId, now: Duration) -> BTreeMap<HostId, Vec<VpsId>> {
        let answered_at = |vps: &Vps| self.0.get(&vps.id).and_then(|kept| kept.answered_at);
        let is_due = |vps: &&Vps| {
            vps.is_on
                && !compute.is_away(vps.place.host)
                && interval(compute, this, vps)
                    .is_some_and(|pause| answered_at(vps).is_none_or(|at| at + pause <= now))
        };
        let (mut due, mut by_host) =
            (Vec::from_iter(compute.servers().filter(is_due)), BTreeMap::<_, Vec<_>>::new());
        due.sort_by_key(|vps| answered_at(vps));
        due.into_iter().for_each(|vps| by_host.entry(vps.place.host).or_default().push(vps.id));
        by_host
    }

    /// Keeps an answer. An empty one replaces nothing: its host may just have lost the server.
    pub(super) fn keep(&mut self, answer: Vec<Exported>, now: Duration) {
        let mut held: usize = self.0.values().map(|kept| kept.bytes.len()).sum();
        for (id, text) in answer {
            let (kept, bytes) =
                (self.0.entry(id).or_default(), BASE64.decode(text.as_bytes()).unwrap_or_default());
            kept.answered_at = Some(now);
            let after = held - kept.bytes.len() + bytes.len();
            if !bytes.is_empty() && after <= MAX_KEPT_BYTES {
                (held, kept.bytes) = (after, bytes);
            }
        }
    }
}

/// How often this host asks about another's server; `None`: that server cannot come here.
fn interval(compute: &Compute, this: HostId, vps: &Vps) -> Option<Duration> {
    let mut moves = compute.open_jobs().filter(|job| job.vps() == Some(vps.id) && job.changes_host());
    if vps.place.host == this {
        None
    } else if moves.any(|job| job.work.target().is_some_and(|to| to.host == this)) {
        Some(ASK_INTERVAL_DURING_MOVE)
    } else {
        compute.replicas(vps).any(|point| point.place.host == this).then_some(ASK_INTERVAL)
    }
}
