//! Admits the settings of servers that come from outside the cluster, and imports archives. Such
//! settings may come from anyone, so they are checked like a user's.

use log_format::event::{
    HealthCheckSetting, OwnRules, Privilege, ServerImported, ServerOption, ServerSpec, Subject,
    TaskKind,
};
use log_format::ids::ServerId;

use super::command::{IncomingServer, NewImport};
use super::reachability::Origin;
use super::{Rules, Servers};
use crate::access::SYSTEM;
use crate::common::{RefusalText, Refused};
use crate::inventory::{
    Decided, Requirements, check_name, check_option, check_path, checked_grace, checked_memory,
    checked_rules,
};
use crate::networks::{NicRequest, OldAddresses};

impl Servers<'_> {
    /// The id in this cluster of the server that a manifest names. A paired cluster has other ids.
    fn own_id_of(self, id: ServerId) -> ServerId {
        let is_known = |server: &ServerId| {
            self.copies().history_of(*server).is_some()
                || self.sites().source_server(*server).is_some()
        };
        self.sites()
            .all()
            .map(|state| state.site.translate_server_id(id))
            .find(is_known)
            .unwrap_or(id)
    }

    /// Assigns each address of another cluster's server to the local network that contains it, if
    /// any.
    pub(super) fn with_own_networks(self, mut spec: ServerSpec) -> ServerSpec {
        let customer = spec.customer.clone();
        for address in spec.nics.iter_mut().flat_map(|nic| &mut nic.addresses) {
            let contains_address = |network: &&log_format::event::ServerNetwork| {
                network.range.contains(&address.address)
                    && [customer.as_str(), SYSTEM].contains(&network.customer.as_str())
            };
            if let Some(network) = self
                .networks()
                .network(&address.network)
                .filter(contains_address)
                .or(self.networks().all().find(contains_address))
            {
                address.network.clone_from(&network.name);
            }
        }
        spec
    }
}

impl<'a> Rules<'a> {
    /// Validates settings that come from outside. They keep their networks' names.
    pub(crate) fn checked_foreign_spec(
        self,
        foreign: &ServerSpec,
        customer: &str,
    ) -> Result<ServerSpec, Refused> {
        check_name("name", &foreign.name)?;
        check_path("origin", &foreign.origin)?;
        if foreign.nics.len() > ServerSpec::MAX_NICS
            || foreign.addresses().count() > ServerSpec::MAX_ADDRESSES
        {
            let advice = "has more interfaces or addresses than a server can have: 8 and 32";
            return Err(Refused::invalid("name", &foreign.name, advice));
        }
        foreign
            .addresses()
            .try_for_each(|address| check_name("network", &address.network.to_ascii_lowercase()))?;
        let mut spec = ServerSpec {
            customer: customer.to_owned(),
            memory_bytes: checked_memory(foreign.memory_bytes)?,
            grace_seconds: checked_grace(foreign.grace_seconds)?,
            rules: checked_rules(foreign.rules.clone())?,
            options: Vec::new(),
            ..foreign.clone()
        };
        spec.nics.retain(|nic| !nic.addresses.is_empty());
        spec.nics.sort_by_key(|nic| nic.number);
        spec.nics.dedup_by_key(|nic| nic.number);
        for option in &foreign.options {
            check_option(option, spec.engine)?;
            spec.set(option.clone());
        }
        Ok(spec)
    }

    /// What the cluster has granted to the server that a manifest names. A customer gets only what
    /// that server has now, since the provider may have taken something back after a backup.
    fn granted_to_original(self, original: Option<ServerId>) -> Option<&'a ServerSpec> {
        let original = original
            .filter(|id| self.base.is_provider() || self.inventory().server(*id).is_some())?;
        self.copies()
            .settings_granted_to(original)
            .filter(|spec| self.base.rights.has_access_to(&spec.customer))
    }

    /// The customer of an incoming server if the caller names none. The manifest's customer is used
    /// only if it is one of the caller's own, or if the provider vouches for the manifest.
    fn customer_for(self, manifest_customer: &'a str, granted: Option<&'a ServerSpec>) -> &'a str {
        let may_choose = self.base.keeps_settings || !self.base.is_provider();
        let manifest_customer = may_choose.then_some(manifest_customer);
        let mut candidates = granted
            .map(|spec| spec.customer.as_str())
            .into_iter()
            .chain(manifest_customer);
        candidates
            .find(|name| self.base.check_customer(name).is_ok())
            .unwrap_or_else(|| self.default_customer())
    }

    /// A manifest's settings, reduced to what the new server may have.
    pub(super) fn admitted_spec(
        self,
        foreign: &ServerSpec,
        original: Option<ServerId>,
    ) -> Result<ServerSpec, Refused> {
        let spec = if self.base.keeps_settings {
            foreign.clone()
        } else {
            self.servers()
                .without_loosened_guards(foreign, self.granted_to_original(original))
        };
        if self.base.keeps_settings && spec.rules != OwnRules::default() {
            self.base.rights.require(Privilege::SettingsEdit)?;
        }
        Ok(spec)
    }

    /// The settings of an incoming server. It keeps its IP and MAC addresses if they are free.
    pub(super) fn incoming_spec(
        self,
        new: IncomingServer,
        original: Option<ServerId>,
    ) -> Result<ServerSpec, Refused> {
        let IncomingServer {
            spec: given,
            name,
            customer,
            nic,
            is_on: _,
        } = new;
        let granted = self.granted_to_original(original);
        let customer =
            customer.unwrap_or_else(|| self.customer_for(&given.customer, granted).to_owned());
        self.base.check_customer(&customer)?;
        let renamed_spec = ServerSpec {
            name: name.unwrap_or_else(|| given.name.clone()),
            ..given
        };
        self.check_name_is_free(&renamed_spec.name)?;
        if matches!(
            ServerOption::check(&renamed_spec.options),
            Some(HealthCheckSetting::Command(_))
        ) {
            self.base.rights.require(Privilege::ServerEnter)?;
        }
        let old = self.admitted_spec(
            &self.checked_foreign_spec(&renamed_spec, &customer)?,
            original,
        )?;
        let old = self.servers().with_own_networks(old);
        let Some(nic) = nic else {
            return Ok(ServerSpec {
                nics: Vec::new(),
                ..old
            });
        };
        let is_unknown = |network: &str| {
            self.network_rules()
                .former_network(network, &customer)
                .is_none()
        };
        if let Some(first) = old.addresses().next()
            && is_unknown(&first.network)
            && nic == NicRequest::default()
        {
            let name = &old.name;
            let address = first.address;
            let network = &first.network;
            let detail = RefusalText::advised(
                format!(
                    "{name} had the address {address} in the network {network}, which this cluster \
                     lacks"
                ),
                "add it with `palisade network add`, choose another with --network, or use --isolated",
            );
            return Err(Refused::conflict("network_missing", detail));
        }
        // A customer must not use a manifest to choose an address in a network that it does not
        // own.
        let may_keep = self.base.is_provider()
            || self
                .networks()
                .networks_of(&old)
                .all(|network| self.network_rules().owns_link(network));
        let addresses = if may_keep {
            OldAddresses::KeptIfFree
        } else {
            OldAddresses::Replaced
        };
        if !self.base.is_provider() {
            for address in old
                .addresses()
                .filter(|address| !is_unknown(&address.network))
                .skip(1)
            {
                let wanted = NicRequest {
                    network: Some(address.network.clone()),
                    ..NicRequest::default()
                };
                self.network_rules().network_for(&wanted, &customer, None)?;
            }
            self.network_rules().network_for(&nic, &customer, None)?;
        }
        self.copy_rules()
            .spec_with_copied_nics(&old, &nic, addresses)
    }

    pub(crate) fn import(self, import: NewImport) -> Decided {
        let NewImport {
            new,
            host,
            pool,
            original,
            with_trunks,
        } = import;
        self.base.rights.require(Privilege::ServerEdit)?;
        let is_on = new.is_on;
        let original = original.map(|id| self.servers().own_id_of(id));
        let manifest_spec = new.spec.clone();
        let mut spec = self.incoming_spec(new, original)?;
        self.customer_rules().refuse_second_unsized_import(&spec)?;
        // A migrated machine has no manifest, and is switched off before its server starts.
        if let Some(original) = original {
            self.servers()
                .disable_trunks_if_original_may_run(&mut spec, original);
        }
        self.servers().avoid_conflicts_with_original(
            &mut spec,
            original.unwrap_or(self.new_server_id()),
            with_trunks,
        );
        let needs = Requirements {
            pool: pool.as_deref(),
            ..Requirements::with_capacity(&spec)
        };
        let place = match (host, &pool) {
            (None, None) => self.network_rules().place_near(self.base.origin, needs),
            _ => self
                .network_rules()
                .place_on(host.unwrap_or(self.base.origin), needs),
        }?;
        self.customer_rules().check_imported_limits(&place, &spec)?;
        // A customer's manifest must not mark the new server as a copy of another customer's
        // server.
        let is_own = |original: &ServerId| {
            let ancestor = self.copies().ancestor_of(*original);
            let mut related = self
                .inventory()
                .servers()
                .filter(|server| server.history.ancestor == ancestor);
            let mut copies = self.inventory().points_of(*original).iter();
            related.all(|server| self.base.rights.has_access_to(&server.profile.customer))
                && copies.all(|point| self.base.rights.has_access_to(&point.profile.customer))
        };
        let subject = Subject {
            id: self.new_server_id(),
            name: spec.name.clone(),
            customer: spec.customer.clone(),
        };
        let original = original.filter(is_own);
        self.customer_rules()
            .add_customers_limits(&mut spec, &place, original);
        let reachability_events = self.restore_reachability_events(
            subject.id,
            &spec,
            &manifest_spec,
            Origin::Manifest(original),
        );
        let mut events = self.add_server(spec, place, is_on, TaskKind::Import)?;
        events.extend(reachability_events);
        events.extend(original.map(|original| ServerImported { subject, original }.into()));
        Ok(events)
    }
}
