//! Applies the events that add, change, switch and remove a server, in all subjects below this one.

use log_format::event::{
    Condition, ServerAdded, ServerChanged, ServerOption, ServerPowerSet, ServerSpec,
};
use log_format::ids::{Epoch, ServerId};
use log_format::time::Timestamp;

use super::Fold;
use crate::inventory::{EffectiveDefaults, History, Server};

impl Fold<'_> {
    pub(crate) fn apply_power_set(&mut self, set: &ServerPowerSet) {
        let id = set.subject.id;
        self.inventory_mut().overrule_batches(&[id], set.is_on);
        if set.is_on {
            self.sites_mut().forget_stop(id);
        }
        self.inventory_mut().record_power_in_tasks(id, set.is_on);
        self.inventory_mut().change_desired_state(id, |server| {
            server.is_on = set.is_on;
            server.stop_grace = set.grace_seconds;
            server.longest_grace = server.longest_grace.max(set.grace_seconds);
        });
    }

    pub(crate) fn apply_server_added(
        &mut self,
        ServerAdded {
            server: id,
            profile,
            place,
            is_on,
        }: &ServerAdded,
        at: Timestamp,
    ) {
        let mut server = Server {
            id: *id,
            profile: profile.clone(),
            place: place.clone(),
            epoch: self
                .sites()
                .source_server(*id)
                .map_or(Epoch::new(1), |source_server| source_server.epoch),
            former_place: None,
            created_at: at,
            is_on: *is_on,
            stop_grace: profile.grace_seconds,
            longest_grace: profile.grace_seconds,
            is_mac_live: false,
            is_outdated: false,
            generation: 0,
            is_reconciled: !is_on,
            condition: (Condition::Stopped(None), at),
            last_stop: None,
            replica_tested_at: None,
            backup_tests: Default::default(),
            history: History {
                ancestor: self.copies().ancestor_of(*id),
                ..History::new(*id)
            },
            waived_at: None,
            was_stopped_at_site: false,
            failovers: Vec::new(),
            former_addresses: Vec::new(),
            safety: EffectiveDefaults::default(),
            schedules: Vec::new(),
            lost: Default::default(),
        };
        server.history.had_schedule = self
            .copies()
            .plans()
            .any(|plan| plan.copies_to_destination(&server));
        self.networks_mut().reuse_addresses(profile);
        self.copies_mut().forget_absence(*id);
        self.customers_mut()
            .update_address_holders(*id, Some(profile), at);
        self.customers_mut()
            .record_ownership(&profile.customer, *id, at);
        self.inventory_mut().add_server(server);
    }

    pub(crate) fn apply_server_changed(&mut self, changed: &ServerChanged, at: Timestamp) {
        let id = changed.server;
        self.customers_mut()
            .update_address_holders(id, Some(&changed.after), at);
        self.copies_mut().hand_over_copies(changed);
        self.replace_settings(changed);
        if changed.before.customer != changed.after.customer {
            self.customers_mut()
                .record_ownership(&changed.after.customer, id, at);
            self.customers_mut().treat_limits_as_imposed(id);
        }
    }

    fn replace_settings(
        &mut self,
        ServerChanged {
            server: id,
            after,
            before,
            is_live,
        }: &ServerChanged,
    ) {
        let applies_at_once = self.inventory().applies_while_running(before, after);
        let Some(server) = self.inventory_mut().server_mut(*id) else {
            return;
        };
        let primary_mac = |spec: &ServerSpec| spec.nics.first().map(|nic| nic.mac);
        server.remember_former_addresses(after);
        let granted = ServerOption::Reachability(server.profile.reachability().clone());
        server.profile = after.clone();
        server.profile.set(granted);
        server.longest_grace = server.longest_grace.max(after.grace_seconds);
        server.is_mac_live =
            *is_live || (server.is_mac_live && primary_mac(after) == primary_mac(before));
        server.is_outdated |= applies_at_once;
        if *is_live || (applies_at_once && server.is_on) {
            self.inventory_mut().change_desired_state(*id, |_| {});
        }
        self.networks_mut().reuse_addresses(after);
        self.networks_mut()
            .retire_addresses(before.addresses_not_in(after));
    }

    pub(crate) fn apply_server_removed(&mut self, id: ServerId, at: Timestamp) {
        self.customers_mut().forget_server(id, at);
        self.copies_mut().remember_deleted(id);
        self.networks_mut().forget_server(id);
        let removed_server = self.inventory_mut().remove_server(id);
        if let Some(server) = &removed_server {
            self.copies_mut().forget_certificate(server);
            self.copies_mut().pass_image_on(id, &server.place);
            self.sites_mut().forget_server_in_sites(id, server.epoch);
        }
        self.networks_mut().retire_addresses(
            removed_server
                .iter()
                .flat_map(|server| server.profile.addresses())
                .map(|address| address.address),
        );
        self.copies_mut().remove_server_from_schedules(id, at);
    }
}
