//! A pool of Ceph, with the claims and fences of the product's `stores/rbd/claims.rs`.

use std::collections::{BTreeMap, BTreeSet};

use engine_protocol::EpochToken;
use log_format::event::{Problem, ProblemCode};
use log_format::ids::{Epoch, HostId, ServerId};

use super::{Store, problem};

/// The name of the shared pool on every host.
pub(in crate::servers) const SHARED: &str = "shared";

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Client {
    Mount,
    /// The QEMU of a machine that has arrived live. It writes before its host has the image.
    Arrival,
}

#[derive(Clone, Default)]
pub(in crate::servers) struct Ceph {
    pub(in crate::servers) store: Store,
    /// Each image, with the host that has last mounted it.
    pub(in crate::servers) images: BTreeMap<ServerId, HostId>,
    /// The hosts whose requests Ceph does not complete.
    pub(in crate::servers) stalled: BTreeSet<HostId>,
    /// A planted defect for the control run: no client is ever refused.
    pub(in crate::servers) has_no_fence: bool,
    /// A guest that has written into a volume which had changed without its knowledge.
    pub(in crate::servers) foreign_write: Option<(ServerId, HostId)>,
    /// The clients that may write.
    pub(super) clients: BTreeSet<(ServerId, HostId, Client)>,
    claims: BTreeMap<ServerId, (HostId, Epoch)>,
}

impl Ceph {
    pub(super) fn check_reachable(&self, host: HostId) -> Result<(), Problem> {
        if self.stalled.contains(&host) {
            Err(problem(ProblemCode::TargetUnreachable))
        } else {
            Ok(())
        }
    }

    /// Whether another host has claimed the server in this epoch or a later one.
    pub(super) fn is_claimed_by_other(
        &self,
        host: HostId,
        EpochToken { server, epoch }: EpochToken,
    ) -> bool {
        self.claims
            .get(&server)
            .is_some_and(|(owner, since)| *owner != host && epoch <= *since)
    }

    pub(super) fn check_not_fenced(
        &self,
        host: HostId,
        epoch_token: EpochToken,
    ) -> Result<(), Problem> {
        self.check_reachable(host)?;
        if self.is_claimed_by_other(host, epoch_token) {
            Err(problem(ProblemCode::Fenced))
        } else {
            Ok(())
        }
    }

    /// Claims an image, and returns the clients of other hosts, which are fenced.
    pub(super) fn claim(
        &mut self,
        host: HostId,
        epoch_token: EpochToken,
    ) -> Result<Vec<String>, Problem> {
        self.check_not_fenced(host, epoch_token)?;
        let claim = self
            .claims
            .entry(epoch_token.server)
            .or_insert((host, epoch_token.epoch));
        *claim = (host, claim.1.max(epoch_token.epoch));
        let fenced_clients = self.clients.extract_if(.., |client| {
            client.0 == epoch_token.server && client.1 != host && !self.has_no_fence
        });
        Ok(fenced_clients
            .map(|(_, host, client)| format!("h{host}/{client:?}"))
            .collect())
    }

    /// Gives a host the newest claim, and returns its epoch.
    pub(super) fn inherit(&mut self, host: HostId, latest: EpochToken) -> Result<Epoch, Problem> {
        self.check_reachable(host)?;
        let epoch = self
            .claims
            .get(&latest.server)
            .map(|(_, epoch)| *epoch)
            .unwrap_or_default();
        if latest.epoch < epoch {
            return Err(problem(ProblemCode::Fenced));
        }
        self.claims.remove(&latest.server);
        self.claim(host, EpochToken { epoch, ..latest })
            .map(|_| epoch)
    }

    pub(super) fn accepts_writes(&self, server: ServerId, host: HostId) -> bool {
        !self.stalled.contains(&host)
            && self
                .clients
                .iter()
                .any(|client| (client.0, client.1) == (server, host))
    }

    pub(in crate::servers) fn remove(&mut self, server: ServerId) {
        self.images.remove(&server);
        self.claims.remove(&server);
        self.clients.retain(|client| client.0 != server);
        self.store.forget(server);
    }
}
