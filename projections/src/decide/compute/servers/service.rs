//! Which servers are expected to answer SIP, and the restart of one that stays silent.

use std::time::Duration;

use engine_protocol::TELEPHONE_TEMPLATES;
use log_format::event::{
    Actor, DEFAULT_SIP_PORT, EngineKind, Event, Feature, HealthCheckSetting, ServerOption,
    ServerSpec, SipAnswered, TaskKind, TaskStarted,
};
use log_format::ids::ServerId;
use log_format::time::Timestamp;

use crate::decide::compute::rules::Rules;
use crate::decide::compute::state::{Compute, Server, ServerPhase};

/// The most restarts of a silent server within [`RESTART_PERIOD`]. A user's restart resets the
/// count.
pub const MAX_RESTARTS_WHEN_SILENT: usize = 3;
const RESTART_PERIOD: Duration = Duration::from_secs(86_400);
/// How long a container and a virtual machine, respectively, may take until their first answer.
const BOOT_LIMITS: (Duration, Duration) = (Duration::from_secs(120), Duration::from_secs(300));

impl Server {
    /// How long the server may take from its start to its first answer.
    pub fn boot_limit(&self) -> Duration {
        if self.profile.engine == EngineKind::Lxc {
            BOOT_LIMITS.0
        } else {
            BOOT_LIMITS.1
        }
    }

    /// Whether the server is a telephone system from a template that is not restarted when it
    /// hangs.
    pub(in crate::decide::compute) fn is_template_without_restart(&self) -> bool {
        TELEPHONE_TEMPLATES.contains(&self.profile.origin.as_str())
            && ServerOption::restart_when_silent(&self.profile.options) != Some(&true)
    }
}

impl Compute {
    /// Enables the restart after a failed health check for a new telephone system from a template,
    /// whose health check is known to be suitable.
    pub(super) fn enable_restart_for_template(&self, profile: &mut ServerSpec) {
        if self.has(Feature::CallsSpared) && TELEPHONE_TEMPLATES.contains(&profile.origin.as_str())
        {
            profile.set(ServerOption::RestartWhenSilent(true));
        }
    }

    /// The health check that a server has to pass; `None`: its silence is no fault.
    pub fn required_check(&self, server: &Server) -> Option<HealthCheckSetting> {
        match ServerOption::check(&server.profile.options)
            .cloned()
            .unwrap_or_default()
        {
            HealthCheckSetting::Auto => {
                let is_telephone_system =
                    TELEPHONE_TEMPLATES.contains(&server.profile.origin.as_str());
                let port = self
                    .sip_port(server.id)
                    .or(is_telephone_system.then_some(DEFAULT_SIP_PORT));
                port.map(HealthCheckSetting::Sip)
            }
            HealthCheckSetting::Off => None,
            chosen @ (HealthCheckSetting::Sip(_) | HealthCheckSetting::Command(_)) => Some(chosen),
        }
    }

    /// Whether a server has to pass a check, and is known to have SIP.
    pub fn is_telephone_system(&self, server: &Server) -> bool {
        self.required_check(server).is_some_and(|check| {
            matches!(check, HealthCheckSetting::Sip(_)) || self.sip_port(server.id).is_some()
        })
    }

    /// The port on which a server has answered its host's OPTIONS.
    pub fn sip_port(&self, server: ServerId) -> Option<u16> {
        self.service_facts.get(&server)?.sip_port
    }

    /// Whether the cluster would restart this server now if it were silent.
    pub fn may_restart_when_silent(&self, server: &Server, now: Timestamp) -> bool {
        let restarts = self
            .service_facts
            .get(&server.id)
            .into_iter()
            .flat_map(|facts| &facts.restarts);
        ServerOption::restart_when_silent(&server.profile.options) == Some(&true)
            && self.required_check(server).is_some()
            && self.state_of(server) == ServerPhase::Running
            && restarts
                .filter(|at| now.since(**at) < RESTART_PERIOD)
                .count()
                < MAX_RESTARTS_WHEN_SILENT
    }

    pub(in crate::decide::compute) fn apply_sip_answered(&mut self, answered: &SipAnswered) {
        self.service_facts
            .entry(answered.subject.id)
            .or_default()
            .sip_port = Some(answered.port);
    }

    pub(in crate::decide::compute) fn count_restart(
        &mut self,
        started: &TaskStarted,
        at: Timestamp,
    ) {
        let (TaskKind::Restart, Some(subject)) = (&started.work, &started.subject) else {
            return;
        };
        if started.by == Actor::System {
            let restarts = &mut self.service_facts.entry(subject.id).or_default().restarts;
            restarts.push(at);
            restarts.drain(..restarts.len().saturating_sub(MAX_RESTARTS_WHEN_SILENT));
        } else if let Some(facts) = self.service_facts.get_mut(&subject.id) {
            facts.restarts.clear();
        }
    }
}

impl<'a> Rules<'a> {
    pub(in crate::decide::compute) fn record_sip_answer(
        &self,
        id: ServerId,
        port: u16,
    ) -> Option<Vec<Event>> {
        let server = self.server_of_reporter(id)?;
        if self.compute.sip_port(id) == Some(port) {
            return None;
        }
        Some(vec![
            SipAnswered {
                subject: server.subject(),
                port,
            }
            .into(),
        ])
    }

    /// Restarts a server that does not answer. `since` is the time of its last start, so that a
    /// late report does not restart it again.
    pub(in crate::decide::compute) fn restart_silent_server(
        &self,
        id: ServerId,
        since: Timestamp,
    ) -> Option<Vec<Event>> {
        let server = self
            .server_of_reporter(id)
            .filter(|server| server.condition.1 == since)?;
        // The server only waits for Ceph, and its calls go on.
        if self.compute.is_shared(&server.place)
            && self.compute.pool_broken_since(&server.place).is_some()
        {
            return None;
        }
        // A restart would cancel a stop that a user requested, or interrupt the command of an
        // update.
        if self.compute.waiting_stops(id).next().is_some() || self.compute.is_in_update(id) {
            return None;
        }
        self.compute
            .may_restart_when_silent(server, self.now.log)
            .then(|| self.restart(id).ok())?
    }

    /// Finds a server, if it is on the host that has sent this command.
    pub(in crate::decide::compute) fn server_of_reporter(
        &self,
        id: ServerId,
    ) -> Option<&'a Server> {
        self.compute
            .server(id)
            .filter(|server| server.place.host == self.command.origin.host)
    }
}
