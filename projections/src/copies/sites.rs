//! The changes about sites that also affect copies: where a server runs, and the removal of a site
//! with its recovery points.

use log_format::event::{
    Destination, RecoveryPoint, ServerLocation, ServerLocationSet, Site, SiteDefined, SiteRemoved,
    SiteRole, SnapshotPurpose, SourcePolicy,
};
use log_format::time::Timestamp;

use super::{Fold, Rules};
use crate::common::Refused;
use crate::inventory::{Decided, snapshot_leftover};
use crate::sites::ServerAtSite;

impl Fold<'_> {
    pub(crate) fn apply_server_location(&mut self, set: &ServerLocationSet, at: Timestamp) {
        let id = set.subject.id;
        let site = set.site.clone();
        let returning = if let ServerLocation::Returning(point) = set.location {
            Some(point)
        } else {
            None
        };
        if self
            .sites()
            .site(&site)
            .is_some_and(|state| state.site.policy().is_some())
        {
            let was_off = self.sites().is_off_here(id);
            self.sites_mut().change_source_server(id, |server| {
                (server.returning, server.was_off) = (returning, was_off)
            });
        } else if self.copies().kept_server(id).is_some() {
            self.state
                .kept_servers
                .by_id
                .entry(id)
                .and_modify(|kept| kept.is_of_two_clusters = true);
        } else if set.location == ServerLocation::AtSource {
            self.sites_mut().record_return_from_site(id);
        } else {
            self.sites_mut().record_server_at_site(
                id,
                ServerAtSite {
                    site,
                    since: at,
                    returned: returning,
                    is_off: false,
                },
            );
        }
    }
}

impl Rules<'_> {
    pub(crate) fn remove_site(self, name: &str, with_points: bool) -> Decided {
        self.site_rules().require_right_to_pair()?;
        let site = self.site_rules().site(name)?;
        let is_own = |point: &&RecoveryPoint| matches!(&point.purpose, SnapshotPurpose::FromSite(site_name) | SnapshotPurpose::SentToSite(site_name) if site_name == name);
        let points = Vec::from_iter(self.inventory().points().filter(is_own));
        if !points.is_empty()
            && !with_points
            && let Some(policy) = site.policy()
        {
            let role = SiteRole::Source(SourcePolicy {
                invitation: None,
                ..policy.clone()
            });
            return Ok(vec![
                SiteDefined {
                    site: Site {
                        pin: None,
                        role,
                        ..site.clone()
                    },
                }
                .into(),
            ]);
        }
        let targets_site = |destination: &Destination| matches!(destination, Destination::Site(to, _) if to == name);
        if self
            .copies()
            .plans()
            .any(|plan| targets_site(&plan.schedule.destination))
        {
            return Err(Refused::InUse(name.to_owned(), "replication jobs"));
        }
        let is_busy = self
            .inventory()
            .open_tasks()
            .any(|task| task.site.as_deref() == Some(name));
        if is_busy
            || points
                .iter()
                .any(|point| self.base.is_used_by_open_task(point))
        {
            return Err(Refused::InUse(name.to_owned(), "tasks at work"));
        }
        let unfinished_points = self
            .sites()
            .servers_of_source(name)
            .filter_map(|(id, server)| server.unfinished_point(id));
        let mut events = vec![
            SiteRemoved {
                site: name.to_owned(),
            }
            .into(),
        ];
        events.extend(
            self.base.mark_for_removal(
                None,
                points
                    .into_iter()
                    .map(snapshot_leftover)
                    .chain(unfinished_points)
                    .collect(),
            ),
        );
        events.extend(self.site_rules().unsubscribe_site_feed(name));
        Ok(events)
    }
}
