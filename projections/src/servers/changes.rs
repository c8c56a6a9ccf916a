//! The rules that change a server's settings, options and addresses.

use log_format::event::{
    AllowedAddresses, EngineKind, HealthCheckSetting, Mac, Privilege, ServerChanged, ServerOption,
    ServerSpec, TollStop, Trunks,
};
use log_format::ids::ServerId;

use super::Rules;
use super::command::ServerChange;
use crate::common::Refused;
use crate::inventory::{
    Decided, Requirements, ServerPhase, check_option, checked_grace, checked_memory, checked_rules,
    is_looser, normalised,
};
use crate::networks::{NicRequest, name_all_endpoints};

impl Rules<'_> {
    pub(crate) fn change_server(
        self,
        id: ServerId,
        change: ServerChange,
        options: Vec<ServerOption>,
    ) -> Decided {
        let server = self.base.server(id, Privilege::ServerEdit)?;
        let before = server.profile.clone();
        let mut after = server.profile.clone();
        if let Some(name) = change.name.filter(|name| *name != before.name) {
            self.check_name_is_free(&name)?;
            after.name = name;
        }
        if let Some(mac) = change.mac {
            self.set_mac(&mut after, id, mac)?;
        }
        after.memory_bytes = change
            .memory_bytes
            .map_or(Ok(before.memory_bytes), checked_memory)?;
        self.base
            .require_memory(server.place.host, after.memory_bytes, before.memory_bytes)?;
        let limits_event = self.customer_rules().limits_imposed_event(
            id,
            &before.customer,
            &options,
            change.grace_seconds,
        );
        self.set_options(&mut after, options)?;
        self.complete_toll_options(server, &mut after)?;
        if Requirements::of(&after).cpu_model != Requirements::of(&before).cpu_model {
            self.base
                .require_cpu_model(server.place.host, Requirements::of(&after).cpu_model)?;
        }
        if after.apart_from().contains(&id) || after.together_with().contains(&id) {
            return Err(Refused::invalid(
                "vps",
                &before.name,
                "cannot name itself; choose another server",
            ));
        }
        self.network_rules()
            .check_allowed_addresses(Some(&before), &after)?;
        let new_options = after
            .options
            .iter()
            .filter(|option| !before.options.contains(option));
        self.base
            .check_limits_in_pool(&server.place, &Vec::from_iter(new_options.cloned()))?;
        after.grace_seconds = change
            .grace_seconds
            .map_or(Ok(before.grace_seconds), checked_grace)?;
        after.exclusion = change.exclusion.unwrap_or(before.exclusion);
        if let Some(rules) = change.rules {
            // An attack detected by these rules blocks its source in the whole cluster, so changing
            // them needs the cluster-wide privilege.
            self.base.rights.require(Privilege::SettingsEdit)?;
            after.rules = checked_rules(rules)?;
        }
        let state = self.inventory().state_of(server);
        let is_running = state == ServerPhase::Running;
        let is_live = change.is_live
            && change.mac.is_some()
            && is_running
            && before.engine == EngineKind::Lxc;
        if after == before && !is_live {
            return Ok(Vec::new());
        }
        // A server that is still being created has no named endpoints yet; its task names them at
        // its end.
        let is_renamed = after.name != before.name && state != ServerPhase::Creating;
        let naming_events = if is_renamed {
            name_all_endpoints(&after)
        } else {
            Vec::new()
        };
        Ok([ServerChanged {
            server: id,
            after,
            before,
            is_live,
        }
        .into()]
        .into_iter()
        .chain(naming_events)
        .chain(limits_event)
        .collect())
    }

    /// Gives the primary NIC a MAC address.
    fn set_mac(self, spec: &mut ServerSpec, id: ServerId, mac: Mac) -> Result<(), Refused> {
        let invalid = |advice: &str| Refused::invalid("mac", &mac.to_string(), advice);
        let network = self.networks().networks_of(spec).next();
        if let Some(network) = network
            && spec.nics.first().is_some_and(|nic| nic.mac != mac)
        {
            self.network_rules().check_may_choose_address(
                network,
                &NicRequest {
                    mac: Some(mac),
                    ..NicRequest::default()
                },
            )?;
        }
        let (primary, others) = spec
            .nics
            .split_first_mut()
            .ok_or_else(|| invalid("needs a network interface, and this server has none"))?;
        if others.iter().any(|nic| nic.mac == mac) {
            return Err(invalid(
                "belongs to another interface of this server; choose another",
            ));
        }
        primary.mac = self.network_rules().check_mac(mac, Some(id))?;
        Ok(())
    }

    /// Sets options, if the server can have them and the caller may set them.
    pub(super) fn set_options(
        self,
        spec: &mut ServerSpec,
        options: Vec<ServerOption>,
    ) -> Result<(), Refused> {
        for option in options.into_iter().map(normalised) {
            check_option(&option, spec.engine)?;
            self.base.check_disk_of_machine(spec, &option)?;
            self.customer_rules()
                .refuse_lifted_disk_limit(spec, &option)?;
            self.copy_rules().check_copy_option(spec, &option)?;
            if matches!(option, ServerOption::Check(HealthCheckSetting::Command(_)))
                && !spec.options.contains(&option)
            {
                self.base.rights.require(Privilege::ServerEnter)?;
            }
            if !self.base.is_provider() && self.loosens(spec, &option) {
                let name = option.name();
                return Err(Refused::Forbidden(format!(
                    "{name} protects the server's neighbours, so only the provider can loosen it"
                )));
            }
            if option == ServerOption::Trunks(Trunks::On) {
                spec.set(ServerOption::HomeOnly(false));
                spec.set(ServerOption::TollStop(TollStop::default()));
            }
            spec.set(option);
        }
        match spec
            .apart_from()
            .iter()
            .filter(|id| spec.together_with().contains(id))
            .find_map(|id| self.inventory().server(*id))
        {
            Some(other) => Err(Refused::invalid(
                "together_with",
                &other.profile.name,
                "is also to stay apart; choose one of the two",
            )),
            None => Ok(()),
        }
    }

    /// Whether an option loosens a restriction ([`is_looser`]). Allowing addresses of the caller's
    /// own networks does not count.
    fn loosens(self, spec: &ServerSpec, option: &ServerOption) -> bool {
        let ServerOption::AllowedAddresses(AllowedAddresses(addresses)) = option else {
            return is_looser(spec, option);
        };
        addresses.iter().any(|new| {
            !spec.allowed_addresses().contains(new) && !self.network_rules().owns_address(new)
        })
    }

    pub(crate) fn add_address(self, id: ServerId, request: NicRequest) -> Decided {
        let server = self.network_rules().server_free_for_address_change(id)?;
        let primary = server
            .profile
            .addresses()
            .next()
            .map(|address| address.network.as_str());
        let network = self
            .network_rules()
            .usable_network(server, &request, primary)?;
        self.network_rules()
            .check_may_choose_address(network, &request)?;
        let mut after = server.profile.clone();
        self.network_rules()
            .assign_address(&mut after, network, &request, 0)?;
        if server.profile.nics.is_empty() && self.servers().has_twin(server.id, Some(server.id)) {
            after.set(ServerOption::Trunks(Trunks::Off));
        }
        Ok(self.network_rules().address_change_events(server, after))
    }
}
