//! Keeps the forwards and certificate names of a server's copies in line with what the cluster has
//! granted, so that a restore brings back no more than that.

use std::collections::BTreeMap;

use log_format::event::{
    CertificateChange, CertificateChanged, CertificateNamesGiven, Feature, Reachability,
    RecoveryPoint, ServerOption, ServerSpec, Subject,
};
use log_format::ids::ServerId;

use super::{Copies, Fold, Rules};
use crate::common::Refused;
use crate::inventory::{Decided, Server, is_dns_name, is_of_source};
use crate::networks::{
    MAX_NAMES, MAX_WITHDRAWN, matches_any_name, name_addition, normalize_dns_name,
};

impl<'a> Copies<'a> {
    /// The settings that this cluster has granted to a server: its current ones, those of its
    /// newest copy, or those from a restored cluster state.
    pub(crate) fn settings_granted_to(self, id: ServerId) -> Option<&'a ServerSpec> {
        let is_own =
            |point: &&RecoveryPoint| self.facts(point).is_some_and(|facts| !facts.is_found);
        let spec_of_newest_copy = || {
            self.inventory()
                .points_of(id)
                .iter()
                .rfind(is_own)
                .map(|point| &point.profile)
        };
        self.inventory()
            .server(id)
            .map(|server| &server.profile)
            .or_else(spec_of_newest_copy)
            .or_else(|| self.state.remembered.specs.get(&id))
    }

    /// One event for each certificate name of each server, including servers that can be restored.
    fn certificate_additions(self) -> Vec<CertificateChanged> {
        let ids = self
            .inventory()
            .server_ids()
            .chain(self.inventory().servers_with_points())
            .chain(self.state.remembered.specs.keys().copied());
        let specs =
            BTreeMap::from_iter(ids.filter_map(|id| Some((id, self.last_granted_spec(id)?))));
        let additions = specs.into_iter().flat_map(|(id, spec)| {
            spec.reachability().names.iter().map(move |name| {
                name_addition(
                    Some(Subject {
                        id,
                        name: spec.name.clone(),
                        customer: spec.customer.clone(),
                    }),
                    name,
                )
            })
        });
        additions.collect()
    }

    /// The settings in which this cluster has last granted a server forwards and names.
    pub(crate) fn last_granted_spec(self, id: ServerId) -> Option<&'a ServerSpec> {
        let is_own = |point: &&RecoveryPoint| {
            !is_of_source(point) && self.facts(point).is_some_and(|facts| !facts.is_found)
        };
        let known = self
            .inventory()
            .server(id)
            .or_else(|| Some(&self.state.kept_servers.by_id.get(&id)?.server))
            .map(|server| &server.profile);
        (known.or_else(|| {
            self.inventory()
                .points_of(id)
                .iter()
                .rfind(is_own)
                .map(|point| &point.profile)
        }))
        .or_else(|| self.state.remembered.specs.get(&id))
    }
}

impl Fold<'_> {
    /// Passes a deleted server's names to the newest server restored from it, as versions up to
    /// 0.2.0 did.
    pub(crate) fn pass_certificate_on(&mut self, deleted: &ServerSpec, ancestor: ServerId) {
        let is_old = !self.inventory().has(Feature::Reachability);
        #[cfg(bug = "trial_takes_name")]
        let is_old = is_old || log_format::planted::is_on("trial_takes_name");
        if !is_old {
            return;
        }
        let former_names = deleted.reachability().names.iter();
        let names = Vec::from_iter(
            former_names
                .filter(|name| self.networks().certificate(name).is_none())
                .cloned(),
        );
        if names.is_empty() {
            return;
        }
        let is_successor = |server: &&Server| {
            server.history.ancestor == ancestor
                && server.profile.customer == deleted.customer
                && !server.profile.nics.is_empty()
        };
        let successor = self
            .inventory()
            .servers()
            .filter(is_successor)
            .max_by_key(|server| server.created_at)
            .map(|server| server.id);
        if let Some(successor) =
            successor.filter(|id| self.networks().certificate_of(*id).is_none())
        {
            self.change_reachability(successor, |reachability| reachability.names = names);
            self.networks_mut().reset_certificate_of(successor);
        }
    }

    /// Erases the key of a deleted server.
    pub(crate) fn forget_certificate(&mut self, deleted: &Server) {
        self.networks_mut().erase_certificate_of(deleted.id);
        self.pass_certificate_on(&deleted.profile, deleted.history.ancestor);
    }

    /// Changes the forwards and names of a server and its copies, so that a restore brings what was
    /// last granted.
    pub(crate) fn change_reachability(
        &mut self,
        id: ServerId,
        change: impl FnOnce(&mut Reachability),
    ) {
        let running = self
            .networks
            .inventory_mut()
            .server_mut(id)
            .map(|server| &mut server.profile);
        let Some(spec) = running.or_else(|| self.state.remembered.specs.get_mut(&id)) else {
            return;
        };
        spec.change_reachability(change);
        let option = ServerOption::Reachability(spec.reachability().clone());
        let copies = self
            .inventory_mut()
            .points_of_mut(id)
            .iter_mut()
            .filter(|point| !is_of_source(point));
        for point in copies {
            point.profile.set(option.clone());
        }
    }

    /// Withdraws forwards or names from deleted servers too, so that they do not come back with the
    /// server.
    pub(crate) fn withdraw_from_deleted(&mut self, withdraw: impl Fn(&mut Reachability)) {
        let points = self
            .networks
            .inventory_mut()
            .points_of_deleted_mut()
            .filter(|point| !is_of_source(point))
            .map(|point| &mut point.profile);
        let kept = self
            .state
            .kept_servers
            .by_id
            .values_mut()
            .map(|kept| &mut kept.server.profile);
        let specs = points
            .chain(kept)
            .chain(self.state.remembered.specs.values_mut());
        for spec in specs.filter(|spec| !spec.reachability().is_empty()) {
            spec.change_reachability(&withdraw);
        }
    }
}

impl Rules<'_> {
    pub(crate) fn assign_names(self, customer: String, requested_names: &[String]) -> Decided {
        self.network_rules()
            .require_right_to_all_names()
            .and_then(|()| self.base.check_customer(&customer))?;
        let mut names = Vec::from_iter(requested_names.iter().map(|name| normalize_dns_name(name)));
        names.sort();
        names.dedup();
        if let Some(bad) = names
            .iter()
            .find(|name| !is_dns_name(name.strip_prefix("*.").unwrap_or(name)))
        {
            return Err(Refused::invalid(
                "names",
                bad,
                "is no name such as pbx.example.com or *.bank.example.com",
            ));
        }
        if names.len() > MAX_NAMES {
            return Err(Refused::Full("names for one customer", MAX_NAMES));
        }
        let before = self.networks().certificate_names(&customer);
        let mut withdrawn = self.copies().certificate_additions();
        withdrawn.retain(|CertificateChanged { server, name, .. }| {
            server
                .as_ref()
                .is_some_and(|subject| subject.customer == customer)
                && matches_any_name(before, name)
                && !matches_any_name(&names, name)
        });
        if withdrawn.len() > MAX_WITHDRAWN {
            return Err(Refused::InUse(
                customer,
                "over 500 certificates for these names",
            ));
        }
        let removals = withdrawn.into_iter().map(|certificate_changed| {
            CertificateChanged {
                change: CertificateChange::Remove,
                ..certificate_changed
            }
            .into()
        });
        Ok(removals
            .chain((before != names).then(|| CertificateNamesGiven { customer, names }.into()))
            .collect())
    }
}
