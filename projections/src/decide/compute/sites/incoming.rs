//! The rules for servers that come from outside the cluster: in an archive, or in the pool of
//! another cluster. Their settings may come from anyone, so they are checked like a user's.

use log_format::event::{
    Dataset, DatasetDefined, HealthCheckSetting, OwnRules, PoolRef, Privilege, RecoveryPointKept,
    Retention, ServerAdded, ServerAdopted, ServerImported, ServerOption, ServerSpec,
    SnapshotPurpose, Subject, TaskKind,
};
use log_format::ids::{Epoch, ServerId};

use crate::decide::compute::command::{FoundRecoveryPoint, IncomingServer, NewImport, NicRequest};
use crate::decide::compute::copies::schedules::{MAX_KEPT_POINTS, MAX_SCHEDULES};
use crate::decide::compute::networks::addresses::name_all_endpoints;
use crate::decide::compute::networks::nics::OldAddresses;
use crate::decide::compute::rules::{Decided, Rules};
use crate::decide::compute::servers::options::check_option;
use crate::decide::compute::servers::placement::Requirements;
use crate::decide::compute::servers::reachability::Origin;
use crate::decide::compute::state::Compute;
use crate::decide::compute::values::{
    LONGEST_NAME, check_name, check_path, checked_grace, checked_memory, checked_rules,
};
use crate::decide::{RefusalText, Refused, SYSTEM};

/// The most snapshots and backups of one server that the cluster takes from outside.
pub(super) const MAX_FOUND_POINTS: usize = 1_024;
/// The highest epoch of an adopted server. No engine service has counted this far, and enough
/// epochs remain above it.
const MAX_ADOPTED_EPOCH: Epoch = Epoch::new(1 << 48);

impl Compute {
    /// The name of the dataset that lists the snapshots of an adopted pool.
    /// The 12 leaves room for "from-" and for a suffix of "-" and six characters.
    pub fn adopted_dataset_name(&self, place: &PoolRef) -> String {
        let base_name = format!("from-{:.1$}", place.pool, LONGEST_NAME - 12);
        let is_taken = self
            .dataset(&base_name)
            .is_some_and(|other| other.place != *place)
            || self.repository(&base_name).is_some();
        if is_taken {
            format!("{base_name}-{:.6}", place.host.to_string())
        } else {
            base_name
        }
    }

    /// The id in this cluster of the server that a manifest names. A paired cluster has other ids.
    fn own_id_of(&self, id: ServerId) -> ServerId {
        let is_known = |server: &ServerId| {
            self.history_of(*server).is_some() || self.source_server(*server).is_some()
        };
        self.sites()
            .map(|state| state.site.translate_server_id(id))
            .find(is_known)
            .unwrap_or(id)
    }

    /// Assigns each address of another cluster's server to the local network that contains it, if
    /// any.
    pub(in crate::decide::compute) fn with_own_networks(&self, mut spec: ServerSpec) -> ServerSpec {
        let customer = spec.customer.clone();
        for address in spec.nics.iter_mut().flat_map(|nic| &mut nic.addresses) {
            let contains_address = |network: &&log_format::event::ServerNetwork| {
                network.range.contains(&address.address)
                    && [customer.as_str(), SYSTEM].contains(&network.customer.as_str())
            };
            if let Some(network) = self
                .network(&address.network)
                .filter(contains_address)
                .or(self.networks().find(contains_address))
            {
                address.network.clone_from(&network.name);
            }
        }
        spec
    }
}

impl Rules<'_> {
    /// Validates settings that come from outside. They keep their networks' names.
    pub(in crate::decide::compute) fn checked_foreign_spec(
        &self,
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

    /// Validates the settings of a source's server, which may loosen no guard here.
    pub(super) fn checked_spec_of_source(
        &self,
        foreign: &ServerSpec,
        customer: &str,
    ) -> Result<ServerSpec, Refused> {
        Ok(self
            .compute
            .without_loosened_guards(&self.checked_foreign_spec(foreign, customer)?, None))
    }

    /// What the cluster has granted to the server that a manifest names. A customer gets only what
    /// that server has now, since the provider may have taken something back after a backup.
    fn granted_to_original(&self, original: Option<ServerId>) -> Option<&ServerSpec> {
        let original =
            original.filter(|id| self.is_provider() || self.compute.server(*id).is_some())?;
        self.compute
            .settings_granted_to(original)
            .filter(|spec| self.rights.has_access_to(&spec.customer))
    }

    /// The customer of an incoming server if the caller names none. The manifest's customer is used
    /// only if it is one of the caller's own, or if the provider vouches for the manifest.
    fn customer_for<'b>(
        &'b self,
        manifest_customer: &'b str,
        granted: Option<&'b ServerSpec>,
    ) -> &'b str {
        let may_choose = self.keeps_settings || !self.is_provider();
        let manifest_customer = may_choose.then_some(manifest_customer);
        let mut candidates = granted
            .map(|spec| spec.customer.as_str())
            .into_iter()
            .chain(manifest_customer);
        candidates
            .find(|name| self.check_customer(name).is_ok())
            .unwrap_or_else(|| self.default_customer())
    }

    /// A manifest's settings, reduced to what the new server may have.
    pub(in crate::decide::compute) fn admitted_spec(
        &self,
        foreign: &ServerSpec,
        original: Option<ServerId>,
    ) -> Result<ServerSpec, Refused> {
        let spec = if self.keeps_settings {
            foreign.clone()
        } else {
            self.compute
                .without_loosened_guards(foreign, self.granted_to_original(original))
        };
        if self.keeps_settings && spec.rules != OwnRules::default() {
            self.rights.require(Privilege::SettingsEdit)?;
        }
        Ok(spec)
    }

    /// The settings of an incoming server. It keeps its IP and MAC addresses if they are free.
    fn incoming_spec(
        &self,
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
        self.check_customer(&customer)?;
        let renamed_spec = ServerSpec {
            name: name.unwrap_or_else(|| given.name.clone()),
            ..given
        };
        self.check_name_is_free(&renamed_spec.name)?;
        if matches!(
            ServerOption::check(&renamed_spec.options),
            Some(HealthCheckSetting::Command(_))
        ) {
            self.rights.require(Privilege::ServerEnter)?;
        }
        let old = self.admitted_spec(
            &self.checked_foreign_spec(&renamed_spec, &customer)?,
            original,
        )?;
        let old = self.compute.with_own_networks(old);
        let Some(nic) = nic else {
            return Ok(ServerSpec {
                nics: Vec::new(),
                ..old
            });
        };
        let is_unknown = |network: &str| self.former_network(network, &customer).is_none();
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
        let may_keep = self.is_provider()
            || self
                .compute
                .networks_of(&old)
                .all(|network| self.owns_link(network));
        let addresses = if may_keep {
            OldAddresses::KeptIfFree
        } else {
            OldAddresses::Replaced
        };
        if !self.is_provider() {
            for address in old
                .addresses()
                .filter(|address| !is_unknown(&address.network))
                .skip(1)
            {
                let wanted = NicRequest {
                    network: Some(address.network.clone()),
                    ..NicRequest::default()
                };
                self.network_for(&wanted, &customer, None)?;
            }
            self.network_for(&nic, &customer, None)?;
        }
        self.spec_with_copied_nics(&old, &nic, addresses)
    }

    pub(in crate::decide::compute) fn import(&self, import: NewImport) -> Decided {
        let NewImport {
            new,
            host,
            pool,
            original,
            with_trunks,
        } = import;
        self.rights.require(Privilege::ServerEdit)?;
        let is_on = new.is_on;
        let original = original.map(|id| self.compute.own_id_of(id));
        let manifest_spec = new.spec.clone();
        let mut spec = self.incoming_spec(new, original)?;
        self.refuse_second_unsized_import(&spec)?;
        // A migrated machine has no manifest, and is switched off before its server starts.
        if let Some(original) = original {
            self.compute
                .disable_trunks_if_original_may_run(&mut spec, original);
        }
        self.compute.avoid_conflicts_with_original(
            &mut spec,
            original.unwrap_or(self.new_server_id()),
            with_trunks,
        );
        let needs = Requirements {
            pool: pool.as_deref(),
            ..Requirements::with_capacity(&spec)
        };
        let place = match (host, &pool) {
            (None, None) => self.place_near(self.command.origin.host, needs),
            _ => self.place_on(host.unwrap_or(self.command.origin.host), needs),
        }?;
        self.check_imported_limits(&place, &spec)?;
        // A customer's manifest must not mark the new server as a copy of another customer's
        // server.
        let is_own = |original: &ServerId| {
            let ancestor = self.compute.ancestor_of(*original);
            let mut related = self
                .compute
                .servers()
                .filter(|server| server.history.ancestor == ancestor);
            let mut copies = self.compute.points_of(*original).iter();
            related.all(|server| self.rights.has_access_to(&server.profile.customer))
                && copies.all(|point| self.rights.has_access_to(&point.profile.customer))
        };
        let subject = Subject {
            id: self.new_server_id(),
            name: spec.name.clone(),
            customer: spec.customer.clone(),
        };
        let original = original.filter(is_own);
        self.add_customers_limits(&mut spec, &place, original);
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

    pub(in crate::decide::compute) fn adopt_pool(&self, place: PoolRef, path: String) -> Decided {
        check_path("path", &path)?;
        self.check_new_pool(&place)?;
        self.start_task(None, place, TaskKind::AdoptPool(path))
    }

    /// Refuses a caller who may not adopt, and a pool that the cluster lacks.
    pub(in crate::decide::compute) fn require_adopted_pool(
        &self,
        place: &PoolRef,
    ) -> Result<(), Refused> {
        self.rights.require(Privilege::StorageEdit)?;
        self.require_all_customers()?;
        self.require_pool(place)
    }

    pub(in crate::decide::compute) fn adopt_server(
        &self,
        place: PoolRef,
        id: ServerId,
        epoch: Epoch,
        new: IncomingServer,
    ) -> Decided {
        self.require_adopted_pool(&place)?;
        self.rights.require(Privilege::ServerEdit)?;
        let has_leftover = self
            .compute
            .leftovers()
            .any(|(leftover, _)| leftover.server == id);
        if self.compute.server(id).is_some() || has_leftover || epoch > MAX_ADOPTED_EPOCH {
            let name = self
                .compute
                .server(id)
                .map_or(&new.spec.name, |server| &server.profile.name);
            let detail =
                format!("the cluster has {name} already, so this volume is an older one of it");
            return Err(Refused::conflict("already_exists", detail));
        }
        let is_on = new.is_on;
        let manifest_spec = new.spec.clone();
        let mut profile = self.incoming_spec(new, Some(id))?;
        self.compute
            .avoid_conflicts_with_original(&mut profile, id, false);
        self.place_on(
            place.host,
            Requirements {
                pool: Some(&place.pool),
                ..Requirements::of(&profile)
            },
        )?;
        self.require_room_for_server()?;
        self.compute.add_limits_for_quotas(&mut profile);
        self.add_customers_limits(&mut profile, &place, None);
        let subject = Subject {
            id,
            name: profile.name.clone(),
            customer: profile.customer.clone(),
        };
        let naming_events = name_all_endpoints(&profile);
        let reachability_events = self.restore_reachability_events(
            id,
            &profile,
            &manifest_spec,
            Origin::Manifest(Some(id)),
        );
        let added = ServerAdded {
            server: id,
            profile,
            place,
            is_on,
        };
        let adopted = ServerAdopted {
            subject,
            epoch: epoch.max(Epoch::new(1)),
        };
        Ok([added.into(), adopted.into()]
            .into_iter()
            .chain(naming_events)
            .chain(reachability_events)
            .collect())
    }

    pub(in crate::decide::compute) fn adopt_points(
        &self,
        place: &PoolRef,
        mut found: Vec<FoundRecoveryPoint>,
    ) -> Decided {
        self.require_adopted_pool(place)?;
        found.retain(|copy| self.compute.point(copy.server, copy.point, place).is_none());
        let name = self.compute.adopted_dataset_name(place);
        let mut events = Vec::new();
        let mut labels = Vec::new();
        for copy in self.checked_copies(found)? {
            let is_in_servers_pool = self
                .compute
                .server(copy.server)
                .is_some_and(|server| server.place == *place);
            let label = copy.label.clone().filter(|label| {
                is_in_servers_pool
                    && check_name("label", label).is_ok()
                    && self.compute.snapshot_by_label(copy.server, label).is_none()
                    && !labels.contains(&(copy.server, label.clone()))
            });
            // A snapshot in a shared pool's image moves with its server, unlike a backup.
            let is_in_image = self.compute.is_shared(place);
            if is_in_image && !is_in_servers_pool {
                continue;
            }
            let label = label
                .or_else(|| is_in_image.then(|| format!("adopted-{:.8}", copy.point.to_string())));
            labels.extend(label.clone().map(|label| (copy.server, label)));
            let purpose = label.map_or_else(
                || SnapshotPurpose::Backup(name.clone()),
                SnapshotPurpose::Labelled,
            );
            events.push(
                RecoveryPointKept {
                    point: copy.into_point(place.clone(), purpose),
                }
                .into(),
            );
        }
        if labels.len() < events.len() && self.compute.dataset(&name).is_none() {
            if self.compute.datasets.len() >= MAX_SCHEDULES {
                return Err(Refused::Full("datasets", MAX_SCHEDULES));
            }
            let max_kept = u16::try_from(MAX_KEPT_POINTS).unwrap_or(u16::MAX);
            let retention = Retention {
                last: max_kept,
                daily: max_kept,
                weekly: max_kept,
                monthly: max_kept,
            };
            let dataset = Dataset {
                name,
                place: place.clone(),
                retention,
                tests_each_backup: false,
            };
            events.insert(0, DatasetDefined { dataset }.into());
        }
        Ok(events)
    }

    /// Validates found copies, and sorts them by age.
    pub(in crate::decide::compute) fn checked_copies(
        &self,
        mut found: Vec<FoundRecoveryPoint>,
    ) -> Result<Vec<FoundRecoveryPoint>, Refused> {
        if found.len() > FoundRecoveryPoint::MAX {
            return Err(Refused::Full(
                "copies in one request",
                FoundRecoveryPoint::MAX,
            ));
        }
        found.sort_by_key(|copy| (copy.taken_at, copy.point));
        found.dedup_by_key(|copy| copy.point);
        found
            .into_iter()
            .map(|copy| self.checked_copy(copy))
            .collect()
    }

    pub(in crate::decide::compute) fn checked_copy(
        &self,
        copy: FoundRecoveryPoint,
    ) -> Result<FoundRecoveryPoint, Refused> {
        if self.compute.points_of(copy.server).len() >= MAX_FOUND_POINTS {
            return Err(Refused::Full("copies of one server", MAX_FOUND_POINTS));
        }
        if self.compute.is_point_of_another(copy.point, copy.server) {
            return Err(Refused::Exists("recovery point", copy.point.to_string()));
        }
        // A manifest must not hand the copies of a known server to another customer. And a copy
        // that is older than its customer belongs to a removed customer of the same name.
        let accounts = &self.model.accounts;
        let manifest_customer = &copy.spec.customer;
        let belongs_to_manifest_customer = accounts.has_customer(manifest_customer)
            && accounts.customer_since(manifest_customer) <= copy.taken_at;
        let known_customer = self
            .compute
            .settings_granted_to(copy.server)
            .map(|spec| &spec.customer);
        let customer = known_customer
            .or(belongs_to_manifest_customer.then_some(manifest_customer))
            .map_or(SYSTEM, String::as_str);
        let spec = self.checked_foreign_spec(&copy.spec, customer)?;
        Ok(FoundRecoveryPoint {
            spec,
            taken_at: copy.taken_at.min(self.now.clock),
            ..copy
        })
    }
}
