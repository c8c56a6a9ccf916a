//! Which servers are expected to answer SIP, and the restart of one that stays silent.

use std::time::Duration;

use engine_protocol::TELEPHONE_TEMPLATES;
use log_format::event::{
    Actor, Event, Feature, HealthCheckSetting, ServerOption, ServerSpec, SipAnswered, TaskKind,
    TaskStarted,
};
use log_format::ids::ServerId;
use log_format::time::Timestamp;

use super::{Fold, Rules, Servers};
use crate::inventory::{Server, ServerPhase};

/// The most restarts of a silent server within [`RESTART_PERIOD`]. A user's restart resets the
/// count.
pub const MAX_RESTARTS_WHEN_SILENT: usize = 3;

const RESTART_PERIOD: Duration = Duration::from_secs(86_400);

impl Servers<'_> {
    /// Enables the restart after a failed health check for a new telephone system from a template,
    /// whose health check is known to be suitable.
    pub(super) fn enable_restart_for_template(self, profile: &mut ServerSpec) {
        if self.inventory().has(Feature::CallsSpared)
            && TELEPHONE_TEMPLATES.contains(&profile.origin.as_str())
        {
            profile.set(ServerOption::RestartWhenSilent(true));
        }
    }

    /// Whether a server has to pass a check, and is known to have SIP.
    pub fn is_telephone_system(self, server: &Server) -> bool {
        self.inventory()
            .required_check(server)
            .is_some_and(|check| {
                matches!(check, HealthCheckSetting::Sip(_))
                    || self.inventory().sip_port(server.id).is_some()
            })
    }

    /// Whether the cluster would restart this server now if it were silent.
    pub fn may_restart_when_silent(self, server: &Server, now: Timestamp) -> bool {
        let restarts = self
            .inventory()
            .service_facts(server.id)
            .into_iter()
            .flat_map(|facts| &facts.restarts);
        ServerOption::restart_when_silent(&server.profile.options) == Some(&true)
            && self.inventory().required_check(server).is_some()
            && self.inventory().state_of(server) == ServerPhase::Running
            && restarts
                .filter(|at| now.since(**at) < RESTART_PERIOD)
                .count()
                < MAX_RESTARTS_WHEN_SILENT
    }
}

impl Fold<'_> {
    pub(crate) fn apply_sip_answered(&mut self, answered: &SipAnswered) {
        self.inventory_mut()
            .service_facts_mut(answered.subject.id)
            .sip_port = Some(answered.port);
    }

    pub(crate) fn count_restart(&mut self, started: &TaskStarted, at: Timestamp) {
        let (TaskKind::Restart, Some(subject)) = (&started.work, &started.subject) else {
            return;
        };
        if started.by == Actor::System {
            let restarts = &mut self.inventory_mut().service_facts_mut(subject.id).restarts;
            restarts.push(at);
            restarts.drain(..restarts.len().saturating_sub(MAX_RESTARTS_WHEN_SILENT));
        } else if self.inventory().service_facts(subject.id).is_some() {
            self.inventory_mut()
                .service_facts_mut(subject.id)
                .restarts
                .clear();
        }
    }
}

impl<'a> Rules<'a> {
    pub(crate) fn record_sip_answer(self, id: ServerId, port: u16) -> Option<Vec<Event>> {
        let server = self.server_of_reporter(id)?;
        if self.inventory().sip_port(id) == Some(port) {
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
    pub(crate) fn restart_silent_server(
        self,
        id: ServerId,
        since: Timestamp,
    ) -> Option<Vec<Event>> {
        let server = self
            .server_of_reporter(id)
            .filter(|server| server.condition.1 == since)?;
        // The server only waits for Ceph, and its calls go on.
        if self.inventory().is_shared(&server.place)
            && self.inventory().pool_broken_since(&server.place).is_some()
        {
            return None;
        }
        // A restart would cancel a stop that a user requested, or interrupt the command of an
        // update.
        if self.inventory().waiting_stops(id).next().is_some() || self.inventory().is_in_update(id)
        {
            return None;
        }
        self.servers()
            .may_restart_when_silent(server, self.base.now.log)
            .then(|| self.restart(id).ok())?
    }

    /// Finds a server, if it is on the host that has sent this command.
    pub(crate) fn server_of_reporter(self, id: ServerId) -> Option<&'a Server> {
        self.inventory()
            .server(id)
            .filter(|server| server.place.host == self.base.origin)
    }
}
