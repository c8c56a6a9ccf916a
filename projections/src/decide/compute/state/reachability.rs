//! Keeps a server's forwards and certificate names up to date in its settings, and in those of its
//! copies.

use log_format::event::{
    CertificateChange, CertificateChanged, ComputeEvent, Event, Feature, ForwardSet, Forwards,
    OutsideAddress, Reachability, ReachabilityLost, RecoveryPoint, ServerOption, ServerSpec,
    SnapshotPurpose, SubjectKind,
};
use log_format::ids::{HostId, ServerId};

use super::{Compute, Server};
use crate::alert_kinds::AlertKind;

/// Whether a point belongs to a source's server. This cluster neither changes its forwards and
/// names nor vouches for them.
const fn is_of_source(point: &RecoveryPoint) -> bool {
    matches!(point.purpose, SnapshotPurpose::FromSite(_))
}

impl Server {
    pub fn forwards(&self) -> Option<&Forwards> {
        self.profile.reachability().forwards.as_ref()
    }
}

impl Compute {
    /// The settings in which this cluster has last granted a server forwards and names.
    pub(in crate::decide::compute) fn last_granted_spec(
        &self,
        id: ServerId,
    ) -> Option<&ServerSpec> {
        let is_own = |point: &&RecoveryPoint| {
            !is_of_source(point) && self.facts(point).is_some_and(|facts| !facts.is_found)
        };
        let known = self
            .server(id)
            .or_else(|| Some(&self.kept.servers.get(&id)?.server))
            .map(|server| &server.profile);
        (known.or_else(|| {
            self.points_of(id)
                .iter()
                .rfind(is_own)
                .map(|point| &point.profile)
        }))
        .or_else(|| self.customer_limits.remembered.get(&id))
    }

    /// Removes forwards and names from the settings in an event, so that copying settings cannot
    /// grant them. Applying the event adds back those that the server has.
    #[expect(clippy::wildcard_enum_match_arm, reason = "few events hold settings")]
    pub(in crate::decide::compute) fn strip_reachability(&self, event: &mut Event) {
        let Event::Compute(event) = event else { return };
        match &mut **event {
            ComputeEvent::ServerAdded(added) => added.profile.drop_reachability(),
            ComputeEvent::ServerChanged(changed) => {
                changed.before.drop_reachability();
                changed.after.drop_reachability();
            }
            ComputeEvent::RecoveryPointKept(kept)
                if self.reachability_of_point(&kept.point).is_some() =>
            {
                kept.point.profile.drop_reachability();
            }
            _ => {}
        }
    }

    fn reachability_of_point(&self, point: &RecoveryPoint) -> Option<&Reachability> {
        if is_of_source(point) {
            return None;
        }
        self.server(point.server)
            .map(|server| server.profile.reachability())
    }

    /// A new snapshot, with the forwards and names that its server has.
    pub(in crate::decide::compute) fn with_reachability(
        &self,
        point: &RecoveryPoint,
    ) -> RecoveryPoint {
        let mut point = point.clone();
        if let Some(reachability) = self.reachability_of_point(&point) {
            point
                .profile
                .set(ServerOption::Reachability(reachability.clone()));
        }
        point
    }

    /// Changes the forwards and names of a server and its copies, so that a restore brings what was
    /// last granted.
    pub(in crate::decide::compute) fn change_reachability(
        &mut self,
        id: ServerId,
        change: impl FnOnce(&mut Reachability),
    ) {
        let running = self.servers.get_mut(&id).map(|server| &mut server.profile);
        let Some(spec) = running.or_else(|| self.customer_limits.remembered.get_mut(&id)) else {
            return;
        };
        spec.change_reachability(change);
        let option = ServerOption::Reachability(spec.reachability().clone());
        let copies = self
            .points
            .get_mut(&id)
            .into_iter()
            .flatten()
            .filter(|point| !is_of_source(point));
        for point in copies {
            point.profile.set(option.clone());
        }
    }

    /// Withdraws forwards or names from deleted servers too, so that they do not come back with the
    /// server.
    fn withdraw_from_deleted(&mut self, withdraw: impl Fn(&mut Reachability)) {
        let of_deleted_servers = self
            .points
            .iter_mut()
            .filter(|(id, _)| !self.servers.contains_key(id));
        let copies = of_deleted_servers
            .flat_map(|(_, points)| points)
            .filter(|point| !is_of_source(point));
        for spec in (copies.map(|point| &mut point.profile))
            .chain(
                self.kept
                    .servers
                    .values_mut()
                    .map(|kept| &mut kept.server.profile),
            )
            .chain(self.customer_limits.remembered.values_mut())
            .filter(|spec| !spec.reachability().is_empty())
        {
            spec.change_reachability(&withdraw);
        }
    }

    pub(super) fn apply_forward(&mut self, set: &ForwardSet) {
        let ForwardSet {
            subject,
            at,
            host,
            forward,
            is_added,
        } = set;
        self.change_reachability(subject.id, |reachability| {
            let mut forwards = reachability
                .forwards
                .take()
                .map(|current| current.outside.forwards)
                .unwrap_or_default();
            forwards.retain(|other| other != forward);
            if *is_added {
                forwards.push(*forward);
            }
            forwards.sort();
            let outside = OutsideAddress {
                address: *at,
                forwards,
            };
            reachability.forwards = (!outside.forwards.is_empty()).then_some(Forwards {
                outside,
                host: *host,
            });
        });
        if !is_added {
            self.withdraw_from_deleted(|reachability| {
                reachability.retain_forwards(|address, other| (address, other) != (*at, forward))
            });
        } else if let Some(server) = self.servers.get_mut(&subject.id) {
            server.lost.retain_forwards(|_, lost| {
                lost.protocol != forward.protocol || !lost.to_ports().overlaps(forward.to_ports())
            });
        }
        // A container is given its outside address, and the host confirms the change.
        if self.server(subject.id).is_some_and(|server| server.is_on) {
            self.change_desired_state(subject.id, |server| server.is_outdated = true);
        }
    }

    /// Changes the forwards that match, and returns their servers.
    pub(in crate::decide::compute) fn change_forwards(
        &mut self,
        is_match: impl Fn(&Forwards) -> bool,
        change: impl Fn(&mut Forwards),
    ) -> Vec<ServerId> {
        let matching = self
            .servers()
            .filter(|server| server.forwards().is_some_and(&is_match));
        let matching = Vec::from_iter(matching.map(|server| server.id));
        for id in &matching {
            self.change_reachability(*id, |reachability| {
                reachability.forwards.iter_mut().for_each(&change)
            });
        }
        matching
    }

    pub(super) fn apply_certificate_name(
        &mut self,
        CertificateChanged {
            server,
            name,
            change,
            ..
        }: &CertificateChanged,
    ) {
        let withdraw =
            |reachability: &mut Reachability| reachability.names.retain(|other| other != name);
        let id = server.as_ref().map(|server| server.id);
        // From this log level on, a failed restore leaves the name for the next attempt.
        if *change == CertificateChange::Remove
            || (*change == CertificateChange::Add && !self.has(Feature::Reachability))
        {
            self.withdraw_from_deleted(withdraw);
        }
        if *change == CertificateChange::Renew {
            return;
        }
        let Some(id) = id else { return };
        self.change_reachability(id, |reachability| {
            withdraw(reachability);
            if *change == CertificateChange::Add {
                reachability.names.push(name.clone());
            }
        });
        self.servers
            .entry(id)
            .and_modify(|server| withdraw(&mut server.lost));
    }

    pub(super) fn apply_lost(&mut self, ReachabilityLost { subject, lost }: &ReachabilityLost) {
        let Some(all_lost) = self
            .servers
            .get_mut(&subject.id)
            .map(|server| &mut server.lost)
        else {
            return;
        };
        all_lost.forwards = lost.forwards.clone().or(all_lost.forwards.take());
        all_lost.names.retain(|name| !lost.names.contains(name));
        all_lost.names.splice(..0, lost.names.iter().cloned());
        all_lost.names.truncate(Reachability::MAX_NAMES);
    }

    /// Forgets the lost forwards and names of this alert, after a user has given them up.
    pub(super) fn give_up_lost(&mut self, kind: AlertKind, alert: &str) {
        let has_this_alert = |server: &&mut Server| {
            !server.lost.is_empty()
                && kind.id(
                    SubjectKind::Server,
                    HostId::default(),
                    &server.id.to_string(),
                ) == alert
        };
        match self.servers.values_mut().find(has_this_alert) {
            Some(server) if kind == AlertKind::ForwardsLost => server.lost.forwards = None,
            Some(server) => server.lost.names.clear(),
            None => {}
        }
    }
}
