//! Starts servers without the cluster, as the real service does.

use std::time::Duration;

use engine_protocol::{Contents, EngineRequest, Exclusivity, GuestSetup, Startable};
use log_format::ids::ServerId;

use super::{Ceph, Engine};

/// How long the service waits for its host after a boot.
pub(in crate::servers) const HOST_WAIT: Duration = Duration::from_secs(20);

impl Engine {
    /// Starts the servers that no other host could have, unless the host has come up.
    pub(super) fn start_without_host(&mut self, ceph: &mut Ceph, now: Duration) {
        let waiting_since = self
            .awaits_host
            .as_mut()
            .map(|waiting_since| *waiting_since.get_or_insert(now));
        if waiting_since.is_some_and(|waiting_since| waiting_since + HOST_WAIT <= now) {
            self.awaits_host = None;
            for server in self
                .startable
                .clone()
                .into_iter()
                .filter(|startable| startable.exclusivity == Exclusivity::Sole)
            {
                let _start_result = self.finish_request(
                    ceph,
                    &EngineRequest::Start(server.epoch_token, server.definition),
                    now,
                );
            }
        }
    }

    /// Simulates `host run-alone`. Returns the servers that it has started.
    pub(in crate::servers) fn run_alone(
        &mut self,
        ceph: &mut Ceph,
        with_copies: bool,
        now: Duration,
    ) -> Vec<ServerId> {
        let is_wanted = |startable: &Startable| {
            with_copies || !matches!(startable.exclusivity, Exclusivity::Standby(..))
        };
        let is_not_borrowed = |startable: &Startable| {
            self.borrowed
                .iter()
                .all(|borrowed| borrowed.epoch_token.server != startable.epoch_token.server)
        };
        let servers = self
            .startable
            .iter()
            .filter(|startable| is_wanted(startable) && is_not_borrowed(startable))
            .chain(&self.borrowed);
        let servers = Vec::from_iter(servers.cloned());
        servers
            .into_iter()
            .filter_map(|server| self.start_alone(ceph, server, now))
            .collect()
    }

    fn start_alone(
        &mut self,
        ceph: &mut Ceph,
        server: Startable,
        now: Duration,
    ) -> Option<ServerId> {
        let Startable {
            epoch_token,
            definition,
            exclusivity,
        } = server.clone();
        if let (Exclusivity::Standby(_, point), false) =
            (exclusivity, self.borrowed.contains(&server))
        {
            self.find_volume(ceph, epoch_token.server)
                .ok()?
                .is_none()
                .then_some(())?;
            let pool = definition.pool.clone();
            let contents = Contents::Point {
                of: epoch_token.server,
                point,
            };
            let setup = GuestSetup::default();
            self.finish_request(
                ceph,
                &EngineRequest::MakeVolume {
                    epoch_token,
                    pool,
                    contents,
                    password: None,
                    setup,
                },
                now,
            )
            .ok()?;
            self.borrowed.push(server);
        }
        self.leases.remove(&epoch_token.server);
        self.gates.remove(&epoch_token.server);
        self.finish_request(ceph, &EngineRequest::Start(epoch_token, definition), now)
            .ok()
            .map(|_| epoch_token.server)
    }
}
