//! Keeps a server's forwards and certificate names up to date in its settings, and in those of its
//! copies.

use std::net::IpAddr;

use log_format::event::{
    CertificateChange, CertificateChanged, Feature, ForwardSet, Forwards, HostRenumbered,
    OutsideAddress, Reachability, ReachabilityLost, SubjectKind,
};
use log_format::ids::{HostId, ServerId};
use log_format::time::Timestamp;

use super::Fold;
use crate::common::AlertKind;
use crate::inventory::Server;

impl Fold<'_> {
    pub(crate) fn apply_forward(&mut self, set: &ForwardSet) {
        let ForwardSet {
            subject,
            at,
            host,
            forward,
            is_added,
        } = set;
        self.copies_mut()
            .change_reachability(subject.id, |reachability| {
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
            self.copies_mut().withdraw_from_deleted(|reachability| {
                reachability.retain_forwards(|address, other| (address, other) != (*at, forward))
            });
        } else if let Some(server) = self.inventory_mut().server_mut(subject.id) {
            server.lost.retain_forwards(|_, lost| {
                lost.protocol != forward.protocol || !lost.to_ports().overlaps(forward.to_ports())
            });
        }
        // A container is given its outside address, and the host confirms the change.
        if self
            .inventory()
            .server(subject.id)
            .is_some_and(|server| server.is_on)
        {
            self.inventory_mut()
                .change_desired_state(subject.id, |server| server.is_outdated = true);
        }
    }

    /// Changes the forwards that match, and returns their servers.
    pub(crate) fn change_forwards(
        &mut self,
        is_match: impl Fn(&Forwards) -> bool,
        change: impl Fn(&mut Forwards),
    ) -> Vec<ServerId> {
        let matching = self
            .inventory()
            .servers()
            .filter(|server| server.forwards().is_some_and(&is_match));
        let matching = Vec::from_iter(matching.map(|server| server.id));
        for id in &matching {
            self.copies_mut().change_reachability(*id, |reachability| {
                reachability.forwards.iter_mut().for_each(&change)
            });
        }
        matching
    }

    /// Moves the forwards at a removed host's address to the host that has that address now.
    pub(crate) fn adopt_forwards_at_addresses(&mut self, host: HostId, addresses: &[IpAddr]) {
        let uses_one_of_addresses = |forwards: &Forwards| {
            forwards.host.is_some() && addresses.contains(&forwards.outside.address)
        };
        self.change_forwards(uses_one_of_addresses, |forwards| forwards.host = Some(host));
    }

    /// Applies a host's new addresses. A container is given its new outside address, and the host
    /// confirms the change.
    pub(crate) fn apply_renumbered(&mut self, event: &HostRenumbered) {
        let new_address = |forwards: &Forwards| {
            let change = event
                .changed
                .iter()
                .find(|change| change.old == forwards.outside.address);
            if forwards.host == Some(event.host) {
                change.map(|change| change.new)
            } else {
                None
            }
        };
        let renumber = |forwards: &mut Forwards| {
            forwards.outside.address = new_address(forwards).unwrap_or(forwards.outside.address)
        };
        for id in self.change_forwards(|forwards| new_address(forwards).is_some(), renumber) {
            if let Some(server) = self
                .inventory_mut()
                .server_mut(id)
                .filter(|server| server.is_on)
            {
                server.generation += 1;
                server.is_reconciled = false;
                server.is_outdated = true;
            }
        }
        self.adopt_forwards_at_addresses(event.host, &event.addresses);
        // A hook may have given a router the old address.
        if event.peer.is_some() {
            self.networks_mut()
                .run_hooks_again(|_, holder| holder.host == event.host);
        }
    }

    pub(crate) fn apply_certificate_changed(
        &mut self,
        changed: &CertificateChanged,
        at: Timestamp,
    ) {
        self.apply_certificate_name(changed);
        self.networks_mut().record_certificate_change(changed, at);
    }

    fn apply_certificate_name(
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
            || (*change == CertificateChange::Add && !self.inventory().has(Feature::Reachability))
        {
            self.copies_mut().withdraw_from_deleted(withdraw);
        }
        if *change == CertificateChange::Renew {
            return;
        }
        let Some(id) = id else { return };
        self.copies_mut().change_reachability(id, |reachability| {
            withdraw(reachability);
            if *change == CertificateChange::Add {
                reachability.names.push(name.clone());
            }
        });
        if let Some(server) = self.inventory_mut().server_mut(id) {
            withdraw(&mut server.lost);
        }
    }

    pub(crate) fn apply_lost(&mut self, ReachabilityLost { subject, lost }: &ReachabilityLost) {
        let Some(all_lost) = self
            .inventory_mut()
            .server_mut(subject.id)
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
    pub(crate) fn give_up_lost(&mut self, kind: AlertKind, alert: &str) {
        let has_this_alert = |server: &&mut Server| {
            !server.lost.is_empty()
                && kind.id(
                    SubjectKind::Server,
                    HostId::default(),
                    &server.id.to_string(),
                ) == alert
        };
        match self.inventory_mut().servers_mut().find(has_this_alert) {
            Some(server) if kind == AlertKind::ForwardsLost => server.lost.forwards = None,
            Some(server) => server.lost.names.clear(),
            None => {}
        }
    }
}
