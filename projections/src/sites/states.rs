//! What a source and its site report to each other about their servers between two copies.
//!
//! A deleted server is reported as such, and is never merely missing. So a new cluster that is
//! paired in a lost source's place stops nothing at the site.

use log_format::event::{
    Event, PowerAtSiteSet, ServerPowerSet, ServerSpec, SettingsAtSource, SnapshotPurpose,
    SourceServerSet, SourceState, TaskKind,
};
use log_format::ids::ServerId;

use super::command::ReportedServer;
use super::state::ReportedState;
use super::{Fold, Rules, Sites};
use crate::access::Accounts;
use crate::inventory::{Decided, MAX_SERVERS, ServerPhase, Task, check_name};

/// The most servers that a source reports to one site, deleted ones included.
const MAX_REPORTED: usize = 2 * MAX_SERVERS;

/// The most servers whose state one log entry records.
const MAX_REPORTED_PER_ENTRY: usize = 64;

impl<'a> Sites<'a> {
    /// The servers that a site may have a copy of, including deleted ones.
    pub fn servers_sent_to(self, site: &str) -> &'a [ServerId] {
        self.site(site)
            .and_then(|state| self.state.sites.sent.get(&state.site.id))
            .map_or(&[], Vec::as_slice)
    }

    /// What this cluster reports to its sites about a server.
    pub fn report_for_sites(self, accounts: &Accounts, id: ServerId) -> ReportedServer {
        let Some(server) = self
            .inventory()
            .server(id)
            .filter(|server| self.inventory().state_of(server) != ServerPhase::Deleting)
        else {
            return ReportedServer {
                server: id,
                state: SourceState::Deleted,
                settings: None,
            };
        };
        let state = if accounts.suspension(&server.profile.customer).is_some() {
            SourceState::Suspended
        } else if self
            .taken_over_by(id)
            .map_or(server.is_on, |away| !away.is_off)
        {
            SourceState::Running
        } else {
            SourceState::Stopped
        };
        let settings = SettingsAtSource {
            name: server.profile.name.clone(),
            customer: server.profile.customer.clone(),
            nics: server.profile.nics.clone(),
            trunks: server.profile.trunks(),
            ancestor: server.history.ancestor,
        };
        ReportedServer {
            server: id,
            state,
            settings: Some(settings),
        }
    }

    /// The servers whose power state at a site differs from the log's, each with whether it is
    /// switched on there.
    pub fn unrecorded_from_site(
        self,
        site: &str,
        servers: &[(ServerId, bool)],
    ) -> Vec<(ServerId, bool)> {
        let is_unrecorded = |(id, is_on): &(ServerId, bool)| {
            self.taken_over_by(*id)
                .is_some_and(|away| away.site == site && away.is_off == *is_on)
        };
        servers
            .iter()
            .copied()
            .filter(is_unrecorded)
            .take(MAX_REPORTED_PER_ENTRY)
            .collect()
    }

    /// What a source has reported about its server; `None`: nothing, as with a source of version
    /// 0.1.0.
    pub fn reported_state_of(self, server: ServerId) -> Option<&'a ReportedState> {
        self.state.sites.reported.get(&server)
    }

    /// The reported state that excludes this server from a takeover of all its source's servers, if
    /// any.
    pub fn reason_to_leave_out(self, server: ServerId) -> Option<SourceState> {
        #[cfg(bug = "site_starts_all")]
        if log_format::planted::is_on("site_starts_all") {
            return None;
        }
        self.reported_state_of(server)
            .map(|reported| reported.state)
            .filter(|state| *state != SourceState::Running)
    }

    /// Whether a local user has switched off a server that this cluster runs for a source.
    pub(crate) fn is_off_here(self, id: ServerId) -> bool {
        match self
            .source_server(id)
            .filter(|server| server.returning.is_some())
        {
            Some(server) => server.was_off,
            None => {
                self.inventory()
                    .server(id)
                    .is_some_and(|server| !server.is_on)
                    && !self.is_stopped_for_source(id)
            }
        }
    }

    pub(crate) fn is_stopped_for_source(self, id: ServerId) -> bool {
        self.reported_state_of(id)
            .is_some_and(|reported| reported.is_stopped_here)
    }

    /// The servers that this cluster has taken over from a source, by their ids there. Each comes
    /// with whether it is switched on, counting only stops by local users.
    pub fn power_for_source(self, site: &str) -> Vec<(ServerId, bool)> {
        let Some(state) = self.site(site) else {
            return Vec::new();
        };
        let taken_over = self
            .servers_of_source(site)
            .filter_map(|(id, _)| self.inventory().server(id));
        let taken_over =
            taken_over.filter(|server| self.inventory().state_of(server) != ServerPhase::Deleting);
        taken_over
            .map(|server| {
                (
                    state.site.translate_server_id(server.id),
                    !self.is_off_here(server.id),
                )
            })
            .collect()
    }

    /// A source's reports that are not in the log yet, converted to this cluster's ids and split to
    /// fit log entries.
    pub fn unrecorded_from_source(
        self,
        site: &str,
        reported: Vec<ReportedServer>,
    ) -> Vec<Vec<ReportedServer>> {
        let Some(pairing) = self.site(site).map(|state| &state.site) else {
            return Vec::new();
        };
        let translated = reported.into_iter().take(MAX_REPORTED).map(
            |ReportedServer {
                 server,
                 state,
                 settings,
             }| {
                let settings = settings.filter(is_valid);
                let settings = settings.map(|source| SettingsAtSource {
                    ancestor: pairing.translate_server_id(source.ancestor),
                    ..source
                });
                ReportedServer {
                    server: pairing.translate_server_id(server),
                    state,
                    settings,
                }
            },
        );
        let unrecorded =
            Vec::from_iter(translated.filter(|reported| self.is_unrecorded(site, reported)));
        unrecorded
            .chunks(MAX_REPORTED_PER_ENTRY)
            .map(<[ReportedServer]>::to_vec)
            .collect()
    }

    /// Whether the log lacks a report. A source can report only its own servers, and those that it
    /// has yet to send.
    fn is_unrecorded(self, site: &str, reported: &ReportedServer) -> bool {
        match (
            self.reported_state_of(reported.server),
            self.source_server(reported.server),
        ) {
            (Some(known), _) => {
                let has_other_settings =
                    reported.settings.is_some() && reported.settings != known.settings;
                known.site == site && (known.state != reported.state || has_other_settings)
            }
            (None, Some(server)) => server.site == site,
            (None, None) => {
                reported.state != SourceState::Deleted
                    && self.inventory().server(reported.server).is_none()
                    && self.inventory().points_of(reported.server).is_empty()
            }
        }
    }

    /// What the sources have reported about their servers.
    pub(crate) fn reported_states(self) -> impl Iterator<Item = (&'a ServerId, &'a ReportedState)> {
        self.state.sites.reported.iter()
    }

    /// The servers of which sources have sent copies or reported the state. May contain duplicates.
    pub(crate) fn servers_known_from_sources(self) -> impl Iterator<Item = ServerId> {
        self.state
            .sites
            .servers
            .keys()
            .chain(self.state.sites.reported.keys())
            .copied()
    }
}

impl Fold<'_> {
    pub(crate) fn record_copy_to_site(&mut self, task: &Task) {
        let (
            TaskKind::Copy {
                purpose: SnapshotPurpose::SentToSite(site),
                ..
            },
            Some(id),
        ) = (&task.work, task.server())
        else {
            return;
        };
        let Some(pairing) = self.sites().site(site).map(|state| state.site.id) else {
            return;
        };
        let sent = self.state.sites.sent.entry(pairing).or_default();
        if !sent.contains(&id) {
            sent.push(id);
        }
        if sent.len() > MAX_REPORTED
            && let Some(oldest) = sent
                .iter()
                .position(|id| self.inventory.server(*id).is_none())
        {
            sent.remove(oldest);
        }
    }

    pub(crate) fn apply_source_server_set(&mut self, set: &SourceServerSet) {
        let SourceServerSet {
            site,
            server,
            state,
            settings,
            is_stopped_here,
        } = set.clone();
        let before = self.state.sites.reported.remove(&server);
        if state != SourceState::Deleted || self.sites().source_server(server).is_some() {
            let settings = settings.or(before.and_then(|reported| reported.settings));
            self.state.sites.reported.insert(
                server,
                ReportedState {
                    site,
                    state,
                    settings,
                    is_stopped_here,
                },
            );
        }
    }

    /// Forgets why a server was stopped for another cluster, since it is being started here.
    pub(crate) fn forget_stop(&mut self, id: ServerId) {
        self.change_source_server(id, |server| server.returning = None);
        if let Some(reported) = self.state.sites.reported.get_mut(&id) {
            reported.is_stopped_here = false;
        }
        if let Some(server) = self.inventory_mut().server_mut(id) {
            server.was_stopped_at_site = false;
        }
    }
}

pub(crate) fn is_valid(settings: &SettingsAtSource) -> bool {
    let addresses = || settings.nics.iter().flat_map(|nic| &nic.addresses);
    [&settings.name, &settings.customer]
        .into_iter()
        .all(|name| check_name("name", name).is_ok())
        && settings.nics.len() <= ServerSpec::MAX_NICS
        && addresses().count() <= ServerSpec::MAX_ADDRESSES
        && addresses()
            .all(|address| check_name("network", &address.network.to_ascii_lowercase()).is_ok())
}

impl Rules<'_> {
    pub(crate) fn record_reported_servers(
        self,
        site: &str,
        mut servers: Vec<ReportedServer>,
    ) -> Decided {
        self.source_site(site)?;
        let is_below_limit = self
            .sites()
            .state
            .sites
            .reported
            .values()
            .filter(|reported| reported.site == site)
            .count()
            < MAX_REPORTED;
        servers.truncate(MAX_REPORTED_PER_ENTRY);
        servers.retain(|reported| {
            self.sites().is_unrecorded(site, reported)
                && (is_below_limit || self.sites().reported_state_of(reported.server).is_some())
        });
        Ok(servers
            .into_iter()
            .flat_map(|reported| self.events_for_source_report(site, reported))
            .collect())
    }

    /// Applies a source's report to a server that runs here. The server stops when its source
    /// deletes it or suspends its customer, and starts again when that suspension ends. A stop at
    /// the source concerns only the copy there.
    fn events_for_source_report(
        self,
        site: &str,
        ReportedServer {
            server: id,
            state,
            settings,
        }: ReportedServer,
    ) -> Vec<Event> {
        let is_barred = matches!(state, SourceState::Suspended | SourceState::Deleted);
        let has_changed = self
            .sites()
            .reported_state_of(id)
            .is_none_or(|known| known.state != state);
        let is_returning = self
            .sites()
            .source_server(id)
            .is_some_and(|server| server.returning.is_some());
        let was_stopped = self.sites().is_stopped_for_source(id);
        let server = self.inventory().server(id);
        let is_on = server
            .is_some_and(|server| server.is_on || (is_returning && !self.sites().is_off_here(id)));
        let is_stopped_here = is_barred && (was_stopped || (has_changed && is_on));
        let to_switch = if is_stopped_here != was_stopped && !is_returning {
            server
        } else {
            None
        };
        let power = to_switch.map(|server| {
            let subject = server.subject();
            let grace_seconds = server.profile.grace_seconds;
            ServerPowerSet {
                subject,
                is_on: !is_stopped_here,
                grace_seconds,
            }
            .into()
        });
        let set = SourceServerSet {
            site: site.to_owned(),
            server: id,
            state,
            settings,
            is_stopped_here,
        };
        [set.into()].into_iter().chain(power).collect()
    }

    pub(crate) fn record_power_at_site(
        self,
        site: &str,
        servers: &[(ServerId, bool)],
    ) -> Vec<Event> {
        let power_event = |(id, is_on)| {
            Some(
                PowerAtSiteSet {
                    site: site.to_owned(),
                    subject: self.inventory().server(id)?.subject(),
                    is_on,
                }
                .into(),
            )
        };
        self.sites()
            .unrecorded_from_site(site, servers)
            .into_iter()
            .filter_map(power_event)
            .collect()
    }
}
