//! The servers at one time, as both the API and the alerts need them.

use std::net::IpAddr;

use log_format::event::{self, Alert, HostRole, ServerNetwork};
use log_format::ids::HostId;
use log_format::time::Timestamp;

use crate::cluster::HostState;
use crate::copies::{ProtectionGap, gap_text, is_in_the_future};
use crate::failover::{DrainState, FailoverHold, MajorityReason};
use crate::inventory::{AlertContext, Server};
use crate::model::{Compute, ReadModels};
use crate::networks::{Dependence, MoveWarning, exposure_text, move_warning_text};
use crate::protection::{FraudFacts, fraud_origin_text};

/// The read models at one time.
#[derive(Debug, Clone, Copy)]
pub struct Hosting<'a> {
    pub views: &'a ReadModels,
    /// The state of the servers in `views`.
    pub compute: &'a Compute,
    pub now: Timestamp,
}

impl<'a> Hosting<'a> {
    pub fn new(views: &'a ReadModels, now: Timestamp) -> Self {
        Self {
            views,
            compute: &views.model.compute,
            now,
        }
    }

    /// What the subjects read when they look for problems.
    pub(crate) fn context(self) -> AlertContext<'a> {
        AlertContext {
            hosts: &self.views.hosts,
            inventory: self.compute.inventory(),
            alerts: &self.views.mail.alerts,
            now: self.now,
        }
    }

    /// What the alerts about toll fraud are made of.
    pub(crate) fn fraud_facts(self) -> FraudFacts<'a> {
        FraudFacts {
            servers: self.compute.servers(),
            notes: &self.views.notes,
            endpoints: &self.views.endpoints,
            settings: &self.views.settings,
        }
    }

    /// A host's name; empty if the log does not know it.
    pub fn host_name(self, host: HostId) -> String {
        self.context().host_name(host)
    }

    /// Whether the log lists a host as active.
    pub fn is_active(self, host: HostId) -> bool {
        self.context().is_active(host)
    }

    /// The end of the long lease that a host took at an orderly stop of Palisade.
    pub fn long_lease_until(self, host: HostId) -> Option<Timestamp> {
        self.compute.inventory().long_lease_until(host)
    }

    /// A server's backups, the oldest first.
    pub fn backups(
        self,
        server: &Server,
    ) -> impl DoubleEndedIterator<Item = &'a event::RecoveryPoint> + use<'a> {
        self.compute.copies().backups_of(server)
    }

    /// Whether a recovery point's timestamp is in the future, because a host's clock was ahead.
    pub fn is_in_the_future(self, point: &event::RecoveryPoint) -> bool {
        is_in_the_future(point, self.now)
    }

    /// Whether a server's newest recovery point is older than its jobs allow.
    pub fn has_late_recovery_point(self, server: &Server) -> bool {
        self.compute
            .copies()
            .has_late_recovery_point(server, self.now)
    }

    /// What a server's protection lacks.
    pub fn gap_text(self, gap: &ProtectionGap<'_>) -> String {
        gap_text(self.context(), gap)
    }

    /// Describes the consequences of starting a server on another host.
    pub fn move_warning_text(
        self,
        server: &Server,
        warning: MoveWarning,
        network: &ServerNetwork,
    ) -> String {
        move_warning_text(self.compute.networks(), server, warning, network)
    }

    /// The host to check, the cause and the remedy for a tunnel that should be encrypted.
    pub fn exposure_text(self, pair: [HostId; 2]) -> (HostId, String, &'static str) {
        exposure_text(self.context(), self.compute.networks(), pair)
    }

    /// Whether its gateway may keep a server on the network, and no standby has said if it answers.
    pub fn may_still_be_running(self, server: &Server) -> bool {
        self.compute.failover().may_still_be_running(server)
    }

    /// Whether a server is silent although its gateway would keep it on the network.
    pub fn has_fallen_silent(self, server: &Server) -> bool {
        self.compute.failover().has_fallen_silent(server)
    }

    /// Why a server leaves the network when its host loses the majority and its standbys.
    pub fn why_fenced_by_majority(self, server: &Server) -> Option<MajorityReason> {
        self.compute
            .failover()
            .why_fenced_by_majority(self.context(), server)
    }

    /// Why a server does not fail over by itself.
    pub fn hold_text(self, server: &Server, hold: FailoverHold) -> String {
        self.compute.failover().hold_text(server, hold)
    }

    /// Why phones depend on one host to reach a server of another host, and the remedy.
    pub fn dependence_text(
        self,
        host: HostId,
        server: &Server,
        address: IpAddr,
        dependence: Dependence,
    ) -> (String, String) {
        self.compute
            .failover()
            .dependence_text(self.context(), host, server, address, dependence)
    }

    /// Why a server does not leave a drained host, or does not return to it.
    pub fn drain_problem(self, host: HostId, state: DrainState<'_>) -> Option<String> {
        self.compute
            .failover()
            .drain_problem(self.context(), host, state)
    }

    /// A sentence on the origin of the calls, to append to an open alert about toll fraud.
    pub fn fraud_origin_text(self, alert: &Alert) -> Option<String> {
        fraud_origin_text(self.context(), self.fraud_facts(), alert)
    }

    /// The newest recovery point of each server of a source cluster.
    pub fn newest_points_of<'b>(
        self,
        source: &'b str,
    ) -> impl Iterator<Item = &'b event::RecoveryPoint>
    where
        'a: 'b,
    {
        let compute = self.compute;
        compute
            .sites()
            .servers_of_source(source)
            .filter_map(move |(id, _)| compute.sites().points_from_site(id).next_back())
    }
}

/// The hosts that may run servers: all except removed ones, sensor-only ones and a witness.
pub fn hosts_for_servers(views: &ReadModels) -> impl Iterator<Item = HostId> {
    let rows = views
        .hosts
        .rows()
        .filter(|row| row.state != HostState::Removed && row.role == HostRole::VoterCapable);
    rows.map(|row| row.host)
}
