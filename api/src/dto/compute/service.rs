//! API responses about whether a telephone system answers, and about its phones and trunks.

use api_types::compute::ServerState;
use projections::alerts::{OffNetwork, off_network_cause};
use projections::common::AlertKind;
use projections::inventory::ServerPhase;

use super::ComputeView;
use crate::ports::{ServerCondition, ServerHealth};

impl<'a> ComputeView<'a> {
    /// The latest health report on a server from its host.
    pub(crate) fn health_of(
        self,
        server: &projections::inventory::Server,
    ) -> Option<&'a ServerHealth> {
        let (_, report) = self
            .health
            .iter()
            .find(|(host, _)| *host == server.place.host)?;
        report.servers.get(&server.id.to_string())
    }

    /// Like [`Self::health_of`], but `None` for a server that is switched off.
    pub(crate) fn health_if_on(
        self,
        server: &projections::inventory::Server,
    ) -> Option<&'a ServerHealth> {
        if server.is_on {
            self.health_of(server)
        } else {
            None
        }
    }

    /// Why a server is off the network although it runs and its host is reachable.
    pub(crate) fn off_network(self, server: &projections::inventory::Server) -> Option<OffNetwork> {
        let health = self
            .health_of(server)
            .filter(|health| health.log_since == server.condition.1);
        off_network_cause(
            self.compute,
            server,
            health.and_then(|health| health.connection),
        )
    }

    /// The state of a server that does not serve, derived from its open alerts.
    fn state_from_alerts(self, server: &projections::inventory::Server) -> Option<ServerState> {
        let server_id = server.id.to_string();
        let open = self.views.mail.alerts.open().map(|open| &open.alert);
        open.filter(|alert| alert.subject.id == server_id)
            .find_map(|alert| match AlertKind::of(alert) {
                Some(AlertKind::ServerKeepsEnding) => Some(ServerState::KeepsEnding),
                Some(AlertKind::ServerPaused) => Some(ServerState::Paused),
                Some(AlertKind::ServerOffNetwork) => Some(ServerState::OffNetwork),
                kind => {
                    (kind == Some(AlertKind::ServerSilent)).then_some(ServerState::NotAnswering)
                }
            })
    }

    /// Whether this host has been without a leader for so long that a server's lease may have
    /// ended. A server that its gateway keeps on the network is shown as its host reports it.
    fn may_be_unplugged(self, server: &projections::inventory::Server) -> bool {
        let is_reported_by_host = || {
            self.compute.failover().is_kept_by_gateway(server) && self.health_of(server).is_some()
        };
        server.is_on
            && self.is_stale_for(server)
            && self.compute.failover().is_leased(server)
            && self.compute.failover().has_lease(server)
            && !is_reported_by_host()
    }

    fn is_stale_for(self, server: &projections::inventory::Server) -> bool {
        self.compute.failover().lease_length(server.place.host) < self.staleness
    }

    /// Whether a server answers on the phones' network, unless the log may be behind on that.
    pub(super) fn answers_standbys(self, server: &projections::inventory::Server) -> Option<bool> {
        let answer = self.compute.networks().probe_answer_of(server.id)?;
        if self.is_stale_for(server) {
            None
        } else {
            Some(answer.0)
        }
    }

    /// The state that users see: that of the log, unless the server's host sees that it does not
    /// serve.
    pub(crate) fn displayed_state(self, server: &projections::inventory::Server) -> ServerState {
        let state = self.compute.inventory().state_of(server);
        let host_answers = self.is_active(server.place.host)
            && self
                .compute
                .inventory()
                .capabilities_of(server.place.host)
                .is_ok();
        // The state is unknown while the host does not answer, unless a running task determines it,
        // or the server answers its standbys.
        if (!host_answers || self.may_be_unplugged(server))
            && !matches!(
                state,
                ServerPhase::Creating | ServerPhase::Moving | ServerPhase::Deleting
            )
        {
            let is_running = self.answers_standbys(server) == Some(true);
            return if is_running {
                ServerState::Running
            } else {
                ServerState::Unknown
            };
        }
        if self.is_past
            && server.is_on
            && let Some(state) = self.state_from_alerts(server)
        {
            return state;
        }
        let health = self.health_if_on(server);
        let is_current = health.is_some_and(|health| health.log_since == server.condition.1);
        match (state, health.and_then(|health| health.condition)) {
            (
                ServerPhase::Running | ServerPhase::Starting | ServerPhase::Failed,
                Some(ServerCondition::KeepsEnding),
            ) => ServerState::KeepsEnding,
            (ServerPhase::Running | ServerPhase::Failed, Some(ServerCondition::Paused))
                if is_current =>
            {
                ServerState::Paused
            }
            (ServerPhase::Running, _) if self.off_network(server).is_some() => {
                ServerState::OffNetwork
            }
            (ServerPhase::Running, Some(ServerCondition::Silent)) if is_current => {
                ServerState::NotAnswering
            }
            (ServerPhase::Running, Some(ServerCondition::Starting)) if is_current => {
                ServerState::Starting
            }
            // The host has not checked the server since this start.
            (ServerPhase::Running, Some(_))
                if !is_current && self.compute.inventory().required_check(server).is_some() =>
            {
                ServerState::Starting
            }
            _ => state.name().into(),
        }
    }
}
