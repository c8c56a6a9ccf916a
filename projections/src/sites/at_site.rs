//! The servers of this cluster that a site has taken over, and the tasks that involve a site.

use log_format::event::{PowerAtSiteSet, SnapshotPurpose, TaskKind};
use log_format::ids::{RecoveryPointId, ServerId};

use super::state::ServerAtSite;
use super::{Fold, Rules, Sites};
use crate::common::{RefusalText, Refused};
use crate::inventory::{Server, Task};

impl<'a> Sites<'a> {
    /// The site that a new task may have to contact.
    pub(crate) fn site_used_by(self, task: &Task) -> Option<String> {
        if let TaskKind::Copy {
            purpose: SnapshotPurpose::SentToSite(site),
            ..
        } = &task.work
        {
            return Some(site.clone());
        }
        if !matches!(task.work, TaskKind::Rollback { .. }) {
            return None;
        }
        self.taken_over_by(task.server()?)
            .map(|away| away.site.clone())
    }

    /// The site that has taken over a server of this cluster. The server cannot start here
    /// meanwhile.
    pub fn taken_over_by(self, server: ServerId) -> Option<&'a ServerAtSite> {
        self.state
            .sites
            .away
            .get(&server)
            .filter(|away| away.returned.is_none())
    }

    /// The finished failbacks that have yet to be reported to a site.
    pub fn returned_from(self, site: &str) -> Vec<(ServerId, RecoveryPointId)> {
        let at_site = self
            .state
            .sites
            .away
            .iter()
            .filter(|(_, away)| away.site == site);
        at_site
            .filter_map(|(id, away)| Some((*id, away.returned?)))
            .collect()
    }

    /// Where a site has or had a server, including a failback that the site has yet to learn of.
    pub(crate) fn stay_at_site(self, server: ServerId) -> Option<&'a ServerAtSite> {
        self.state.sites.away.get(&server)
    }
}

impl Fold<'_> {
    /// Records that a site has taken over a server of this cluster.
    pub(crate) fn record_server_at_site(&mut self, id: ServerId, at_site: ServerAtSite) {
        self.state.sites.away.insert(id, at_site);
    }

    pub(crate) fn record_return_from_site(&mut self, id: ServerId) {
        self.state.sites.away.remove(&id);
    }

    pub(crate) fn apply_power_at_site(&mut self, set: &PowerAtSiteSet) {
        if let Some(away) = self.state.sites.away.get_mut(&set.subject.id) {
            away.is_off = !set.is_on;
        }
        if let Some(server) = self.inventory_mut().server_mut(set.subject.id) {
            server.was_stopped_at_site = !set.is_on;
        }
    }
}

impl Rules<'_> {
    /// Refuses to run a server while a site is running it.
    pub(crate) fn refuse_if_at_site(self, server: &Server) -> Result<(), Refused> {
        let Some(away) = self.sites().taken_over_by(server.id) else {
            return Ok(());
        };
        let name = &server.profile.name;
        let site = &away.site;
        let fault = format!("the site {site} has taken {name} over");
        let mut remedy = format!("fetch it back with `palisade site failback {site} {name}`");
        if self
            .sites()
            .site(site)
            .is_some_and(|state| state.problem.is_some())
        {
            remedy +=
                &format!(", or if that site is gone for good, run `palisade site remove {site}`");
        }
        Err(Refused::conflict(
            "taken_over",
            RefusalText::advised(fault, remedy),
        ))
    }
}
