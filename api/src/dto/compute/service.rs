//! API responses about whether a telephone system answers, and about its phones and trunks.

use api_types::compute::ServerState;
use projections::alerts::{AlertKind, OffNetwork, off_network};
use projections::decide::{self, VpsState};

use super::ComputeView;
use crate::ports::{ServerCondition, ServerHealth};

impl<'a> ComputeView<'a> {
    /// What a server's host has last seen of it.
    pub(crate) fn health_of(self, vps: &decide::Vps) -> Option<&'a ServerHealth> {
        let (_, report) = self.health.iter().find(|(host, _)| *host == vps.place.host)?;
        report.servers.get(&vps.id.to_string())
    }

    /// Why a server that runs on a host which answers is off the network.
    pub(crate) fn off_network(self, vps: &decide::Vps) -> Option<OffNetwork> {
        let seen = self.health_of(vps).filter(|seen| seen.log_since == vps.condition.1);
        off_network(self.compute, vps, seen.and_then(|seen| seen.connection))
    }

    /// The state of a server that did not serve, by the alerts that the log has of it.
    fn alerted_state(self, vps: &decide::Vps) -> Option<ServerState> {
        let mut open = self.views.mail.alerts.open().map(|open| &open.alert);
        open.find_map(|alert| match AlertKind::of(alert).filter(|_| alert.subject.id == vps.id.to_string()) {
            Some(AlertKind::ServerKeepsEnding) => Some(ServerState::KeepsEnding),
            Some(AlertKind::ServerPaused) => Some(ServerState::Paused),
            Some(AlertKind::ServerOffNetwork) => Some(ServerState::OffNetwork),
            kind => (kind == Some(AlertKind::ServerSilent)).then_some(ServerState::NotAnswering),
        })
    }

    /// Whether this host has heard no leader for so long that a server's lease may have ended.
    /// One that its gateway keeps on the network is as its host reports it.
    fn may_be_unplugged(self, vps: &decide::Vps) -> bool {
        let is_seen = || self.compute.is_kept_by_gateway(vps) && self.health_of(vps).is_some();
        vps.is_on
            && self.is_stale_for(vps)
            && self.compute.is_leased(vps)
            && self.compute.has_lease(vps)
            && !is_seen()
    }

    fn is_stale_for(self, vps: &decide::Vps) -> bool {
        self.compute.lease_length(vps.place.host) < self.staleness
    }

    /// Whether a server answers on the phones' network, unless the log may be behind on that.
    pub(super) fn answers_standbys(self, vps: &decide::Vps) -> Option<bool> {
        Some(self.compute.answer_of(vps.id).filter(|_| !self.is_stale_for(vps))?.0)
    }

    /// The state that users see: that of the log, unless the server's host sees that it does not
    /// serve.
    pub(crate) fn true_state(self, vps: &decide::Vps) -> ServerState {
        let state = self.compute.state_of(vps);
        let answers = self.is_active(vps.place.host) && self.compute.capabilities_of(vps.place.host).is_ok();
        // The state is unknown while the host does not answer, unless a running task determines it,
        // or the server answers its standbys.
        if (!answers || self.may_be_unplugged(vps))
            && !matches!(state, VpsState::Creating | VpsState::Moving | VpsState::Deleting)
        {
            let is_running = self.answers_standbys(vps) == Some(true);
            return if is_running { ServerState::Running } else { ServerState::Unknown };
        }
        if self.is_past
            && vps.is_on
            && let Some(state) = self.alerted_state(vps)
        {
            return state;
        }
        let seen = self.health_of(vps).filter(|_| vps.is_on);
        let is_current = seen.is_some_and(|seen| seen.log_since == vps.condition.1);
        match (state, seen.and_then(|seen| seen.condition)) {
            (
                VpsState::Running | VpsState::Starting | VpsState::Failed,
                Some(ServerCondition::KeepsEnding),
            ) => ServerState::KeepsEnding,
            (VpsState::Running | VpsState::Failed, Some(ServerCondition::Paused)) if is_current => {
                ServerState::Paused
            }
            (VpsState::Running, _) if self.off_network(vps).is_some() => ServerState::OffNetwork,
            (VpsState::Running, Some(ServerCondition::Silent)) if is_current => ServerState::NotAnswering,
            (VpsState::Running, Some(ServerCondition::Starting)) if is_current => ServerState::Starting,
            // The host has not yet looked at this run.
            (VpsState::Running, Some(_)) if !is_current && self.compute.required_check(vps).is_some() => {
                ServerState::Starting
            }
            _ => state.name().into(),
        }
    }
}
