//! What a source and its site tell each other of their servers between two copies.
//!
//! A deleted server is named as such, and is never merely missing. So a new cluster that is paired
//! in a lost source's place stops nothing at the site.

use log_format::event::{
    Event, JobKind, PowerAtSiteSet, SettingsAtSource, SnapshotPurpose, SourceServerSet, SourceState,
    VpsPowerSet, VpsSpec,
};
use log_format::ids::VpsId;

use crate::decide::Accounts;
use crate::decide::compute::command::ToldServer;
use crate::decide::compute::rules::{Decided, Rules};
use crate::decide::compute::servers::lifecycle::MAX_SERVERS;
use crate::decide::compute::state::job::Job;
use crate::decide::compute::state::sites::ToldState;
use crate::decide::compute::state::{Compute, VpsState};
use crate::decide::compute::values::check_name;

/// The most servers of which a source tells one site, deleted ones included.
const MAX_TOLD: usize = 2 * MAX_SERVERS;
/// The most servers whose state one log entry records.
const MAX_TOLD_PER_ENTRY: usize = 64;

/// The source's side.
impl Compute {
    pub(in crate::decide::compute) fn note_copy_to_site(&mut self, job: &Job) {
        let (JobKind::Copy { purpose: SnapshotPurpose::SentToSite(site), .. }, Some(id)) =
            (&job.work, job.vps())
        else {
            return;
        };
        let Some(pairing) = self.site(site).map(|state| state.site.id) else { return };
        let sent = self.sites.sent.entry(pairing).or_default();
        sent.extend((!sent.contains(&id)).then_some(id));
        if MAX_TOLD < sent.len()
            && let Some(oldest) = sent.iter().position(|id| !self.servers.contains_key(id))
        {
            sent.remove(oldest);
        }
    }

    /// The servers that a site may have a copy of, deleted ones too.
    pub fn sent_to(&self, site: &str) -> &[VpsId] {
        self.site(site).and_then(|state| self.sites.sent.get(&state.site.id)).map_or(&[], Vec::as_slice)
    }

    /// What this cluster tells its sites of a server.
    pub fn tell_of(&self, accounts: &Accounts, id: VpsId) -> ToldServer {
        let Some(vps) = self.vps(id).filter(|vps| self.state_of(vps) != VpsState::Deleting) else {
            return ToldServer { vps: id, state: SourceState::Deleted, settings: None };
        };
        let state = if accounts.suspension(&vps.profile.partition).is_some() {
            SourceState::Suspended
        } else if self.taken_over_by(id).map_or(vps.is_on, |away| !away.is_off) {
            SourceState::Running
        } else {
            SourceState::Stopped
        };
        let settings = SettingsAtSource {
            name: vps.profile.name.clone(),
            customer: vps.profile.partition.clone(),
            nics: vps.profile.nics.clone(),
            trunks: vps.profile.trunks(),
            ancestor: vps.history.ancestor,
        };
        ToldServer { vps: id, state, settings: Some(settings) }
    }

    /// Those of a site's servers, each with whether it is switched on there, for which the log has
    /// the opposite.
    pub fn news_of_site(&self, site: &str, servers: &[(VpsId, bool)]) -> Vec<(VpsId, bool)> {
        let is_news = |(id, is_on): &(VpsId, bool)| {
            self.taken_over_by(*id).is_some_and(|away| away.site == site && away.is_off == *is_on)
        };
        servers.iter().copied().filter(is_news).take(MAX_TOLD_PER_ENTRY).collect()
    }
}

/// The site's side.
impl Compute {
    /// What a source has told of its server; `None`: nothing, as a source of version 0.1.0.
    pub fn told_of(&self, vps: VpsId) -> Option<&ToldState> {
        self.sites.told.get(&vps)
    }

    /// The state because of which a takeover of all servers of a source leaves this one out.
    pub fn reason_to_leave_out(&self, vps: VpsId) -> Option<SourceState> {
        #[cfg(bug = "site_starts_all")]
        if log_format::planted::is_on("site_starts_all") {
            return None;
        }
        self.told_of(vps).map(|told| told.state).filter(|state| *state != SourceState::Running)
    }

    /// Whether a person here has switched off a server that this cluster runs for a source.
    pub(super) fn is_off_here(&self, id: VpsId) -> bool {
        match self.source_server(id).filter(|own| own.returning.is_some()) {
            Some(own) => own.was_off,
            None => self.vps(id).is_some_and(|vps| !vps.is_on) && !self.is_stopped_for_source(id),
        }
    }

    pub(super) fn is_stopped_for_source(&self, id: VpsId) -> bool {
        self.told_of(id).is_some_and(|told| told.is_stopped_here)
    }

    /// The servers that this cluster has taken over from a source, by their ids there. Each comes
    /// with whether it is switched on, as far as people here are concerned.
    pub fn power_for_source(&self, site: &str) -> Vec<(VpsId, bool)> {
        let Some(state) = self.site(site) else { return Vec::new() };
        let taken = self.servers_of_source(site).filter_map(|(id, _)| self.vps(id));
        let taken = taken.filter(|vps| self.state_of(vps) != VpsState::Deleting);
        taken.map(|vps| (state.site.other_id(vps.id), !self.is_off_here(vps.id))).collect()
    }

    /// What a source has told and the log lacks, with the ids of this cluster, in parts that fit a
    /// log entry.
    pub fn news_of_source(&self, site: &str, told: Vec<ToldServer>) -> Vec<Vec<ToldServer>> {
        let Some(pairing) = self.site(site).map(|state| &state.site) else { return Vec::new() };
        let own = told.into_iter().take(MAX_TOLD).map(|ToldServer { vps, state, settings }| {
            let settings = settings.filter(is_valid);
            let settings =
                settings.map(|own| SettingsAtSource { ancestor: pairing.other_id(own.ancestor), ..own });
            ToldServer { vps: pairing.other_id(vps), state, settings }
        });
        let news = Vec::from_iter(own.filter(|told| self.is_news(site, told)));
        news.chunks(MAX_TOLD_PER_ENTRY).map(<[ToldServer]>::to_vec).collect()
    }

    /// A source can speak only of its own servers, and of those that it has yet to send.
    fn is_news(&self, site: &str, told: &ToldServer) -> bool {
        match (self.told_of(told.vps), self.source_server(told.vps)) {
            (Some(known), _) => {
                let has_other_settings = told.settings.is_some() && told.settings != known.settings;
                known.site == site && (known.state != told.state || has_other_settings)
            }
            (None, Some(own)) => own.site == site,
            (None, None) => {
                told.state != SourceState::Deleted
                    && self.vps(told.vps).is_none()
                    && self.points_of(told.vps).is_empty()
            }
        }
    }

    pub(in crate::decide::compute) fn apply_source_server_set(&mut self, set: &SourceServerSet) {
        let SourceServerSet { site, vps, state, settings, is_stopped_here } = set.clone();
        let before = self.sites.told.remove(&vps);
        if state != SourceState::Deleted || self.source_server(vps).is_some() {
            let settings = settings.or(before.and_then(|told| told.settings));
            self.sites.told.insert(vps, ToldState { site, state, settings, is_stopped_here });
        }
    }
}

fn is_valid(settings: &SettingsAtSource) -> bool {
    let addresses = || settings.nics.iter().flat_map(|card| &card.addresses);
    [&settings.name, &settings.customer].into_iter().all(|name| check_name("name", name).is_ok())
        && settings.nics.len() <= VpsSpec::MAX_NICS
        && addresses().count() <= VpsSpec::MAX_ADDRESSES
        && addresses().all(|own| check_name("network", &own.network.to_ascii_lowercase()).is_ok())
}

impl Rules<'_> {
    pub(in crate::decide::compute) fn record_told_servers(
        &self,
        site: &str,
        mut servers: Vec<ToldServer>,
    ) -> Decided {
        self.source(site)?;
        let has_room = self.compute.sites.told.values().filter(|told| told.site == site).count() < MAX_TOLD;
        servers.truncate(MAX_TOLD_PER_ENTRY);
        servers.retain(|told| {
            self.compute.is_news(site, told) && (has_room || self.compute.told_of(told.vps).is_some())
        });
        Ok(servers.into_iter().flat_map(|told| self.follow_source(site, told)).collect())
    }

    /// A server that runs here stops when its source deletes it or suspends its customer, and starts
    /// again with the end of that suspension. A stop at the source concerns only the copy there.
    fn follow_source(&self, site: &str, ToldServer { vps: id, state, settings }: ToldServer) -> Vec<Event> {
        let is_barred = matches!(state, SourceState::Suspended | SourceState::Deleted);
        let has_changed = self.compute.told_of(id).is_none_or(|known| known.state != state);
        let is_returning = self.compute.source_server(id).is_some_and(|own| own.returning.is_some());
        let (was_stopped, vps) = (self.compute.is_stopped_for_source(id), self.compute.vps(id));
        let is_on = vps.is_some_and(|vps| vps.is_on || (is_returning && !self.compute.is_off_here(id)));
        let is_stopped_here = is_barred && (was_stopped || (has_changed && is_on));
        let power = vps.filter(|_| is_stopped_here != was_stopped && !is_returning).map(|vps| {
            let (subject, grace_seconds) = (vps.subject(), vps.profile.grace_seconds);
            VpsPowerSet { subject, is_on: !is_stopped_here, grace_seconds }.into()
        });
        let set = SourceServerSet { site: site.to_owned(), vps: id, state, settings, is_stopped_here };
        [set.into()].into_iter().chain(power).collect()
    }

    pub(in crate::decide::compute) fn record_power_at_site(
        &self,
        site: &str,
        servers: &[(VpsId, bool)],
    ) -> Vec<Event> {
        let set = |(id, is_on)| {
            Some(
                PowerAtSiteSet { site: site.to_owned(), subject: self.compute.vps(id)?.subject(), is_on }
                    .into(),
            )
        };
        self.compute.news_of_site(site, servers).into_iter().filter_map(set).collect()
    }
}
