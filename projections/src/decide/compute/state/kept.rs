//! The deleted servers and removed customers that can still be undeleted.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use log_format::event::{
    CallRecordsSet, CallRetention, CustomerDescribed, CustomerKept, CustomerTollFraudSet,
    CustomerUndeleted, FailoverPolicy, Feature, ImageOffer, KeptUser, NetworkFence, NetworkPolicy,
    NetworkServices, RecoveryPoint, Resource, Role, Schedule, Selection, ServerKept, ServerNetwork,
    ServerUndeleted, SnapshotPurpose, TaskKind,
};
use log_format::ids::{Epoch, ImageId, RecoveryPointId, ServerId};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::certificates::CustomerCertificates;
use super::customer_limits::{Imposed, Limits};
use super::customer_lists::CustomerLists;
use super::owners::{CustomerIdentity, Ownership};
use super::servers::ServiceFacts;
use super::task::Task;
use super::{Compute, Server};
use crate::decide::SYSTEM;
use crate::decide::compute::command::NewRouting;

/// A deleted server whose data is kept.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct KeptServer {
    /// The server at its deletion.
    #[serde(rename = "vps")]
    pub server: Server,
    pub deleted_at: Timestamp,
    /// When its data is erased at the latest.
    pub until: Timestamp,
    /// The snapshot with its newest data. A host that was away has yet to take it.
    pub(in crate::decide::compute) point: RecoveryPointId,
    /// Whether a site may still run the server, or it belonged to a source.
    pub(in crate::decide::compute) is_of_two_clusters: bool,
    imposed: Option<Imposed>,
    /// Since when the owner had each address that no other server has used since.
    #[serde(default)]
    pub(in crate::decide::compute) held_since: BTreeMap<IpAddr, Timestamp>,
    #[serde(default)]
    service: Option<ServiceFacts>,
}

/// How far the removal of a customer has come. The record is dropped when the return or the erasure
/// is complete, and also when the removal is cancelled or the customer is purged during `Removing`.
///
/// ```text
/// Removing ──> Removed ──undelete──> Returning
///                 └─────purge─────> Purging
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum CustomerStage {
    /// The customer's servers and other objects are being removed.
    Removing,
    /// The customer is gone, and the provider holds the data.
    Removed,
    /// The customer exists again, and is getting everything back.
    Returning,
    /// The customer's data is being erased.
    Purging,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(in crate::decide::compute) struct KeptNetwork {
    pub(in crate::decide::compute) network: ServerNetwork,
    pub(in crate::decide::compute) services: NetworkServices,
    pub(in crate::decide::compute) policy: NetworkPolicy,
    pub(in crate::decide::compute) routing: NewRouting,
    /// The network's fence, if a user had chosen one.
    #[serde(default)]
    pub(in crate::decide::compute) fence: Option<NetworkFence>,
    #[serde(default)]
    pub(in crate::decide::compute) reaches: Vec<log_format::event::ReachRule>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename = "KeptJob")]
pub(in crate::decide::compute) struct KeptSchedule {
    pub(in crate::decide::compute) schedule: Schedule,
    pub(in crate::decide::compute) failover: FailoverPolicy,
    pub(in crate::decide::compute) follows_defaults: bool,
}

/// The settings that are restored immediately when a customer is undeleted.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
struct Settings {
    quotas: Option<BTreeMap<Resource, u64>>,
    limits: Option<Limits>,
    description: Option<CustomerDescribed>,
    call_records: Option<CallRecordsSet>,
    #[serde(rename = "tolls")]
    toll_fraud_settings: Option<CustomerTollFraudSet>,
    #[serde(default)]
    home: Option<log_format::event::Country>,
    lists: CustomerLists,
    /// The networks that were offered to the customer, and those that its servers could reach.
    offered: Vec<String>,
    open: Vec<String>,
    #[serde(default)]
    grants: Option<CustomerGrants>,
}

/// The further settings that the provider has granted to a customer.
#[derive(Debug, Clone, Serialize, Deserialize)]
struct CustomerGrants {
    certificates: CustomerCertificates,
    images: Vec<ImageId>,
    limits_of_deleted: Option<Limits>,
    has_memory_share: bool,
}

/// A removed customer whose data is kept.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct KeptCustomer {
    /// The customer's name before the removal.
    pub name: String,
    /// When the removal began. This distinguishes customers of the same name.
    pub removed_at: Timestamp,
    /// When the data is erased at the latest.
    pub until: Timestamp,
    pub stage: CustomerStage,
    /// The servers at the time of the removal that have yet to come back, and whether each ran.
    pub servers: BTreeMap<ServerId, bool>,
    /// The name under which the customer returns.
    #[serde(rename = "partition")]
    pub(in crate::decide::compute) customer: String,
    /// All servers of which the customer has data, including those deleted earlier.
    pub(in crate::decide::compute) owned: BTreeSet<ServerId>,
    pub(in crate::decide::compute) networks: Vec<KeptNetwork>,
    #[serde(rename = "jobs")]
    pub(in crate::decide::compute) schedules: Vec<KeptSchedule>,
    pub(in crate::decide::compute) roles: Vec<Role>,
    pub(in crate::decide::compute) users: Vec<KeptUser>,
    settings: Settings,
    /// The reason of the suspension that the customer returns with, if any; it may be empty.
    #[serde(default)]
    pub suspension: Option<String>,
    #[serde(default)]
    pub(super) identity: Option<CustomerIdentity>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(in crate::decide::compute) struct Kept {
    pub(in crate::decide::compute) servers: BTreeMap<ServerId, KeptServer>,
    /// The oldest first.
    pub(in crate::decide::compute) customers: Vec<KeptCustomer>,
    #[serde(default)]
    pub(super) owners: Ownership,
}

impl KeptCustomer {
    pub(in crate::decide::compute) fn description_mut(&mut self) -> Option<&mut CustomerDescribed> {
        self.settings.description.as_mut()
    }

    pub(in crate::decide::compute) const fn lists(&self) -> &CustomerLists {
        &self.settings.lists
    }

    pub(super) fn call_retention(&self) -> Option<CallRetention> {
        self.settings.call_records.as_ref().map(|set| set.retention)
    }
}

impl Compute {
    /// The deleted servers that can be undeleted.
    pub fn kept_servers(&self) -> impl Iterator<Item = &KeptServer> {
        self.kept
            .servers
            .values()
            .filter(|server| self.server(server.server.id).is_none())
    }

    /// A deleted server that can be undeleted.
    pub fn kept_server(&self, id: ServerId) -> Option<&KeptServer> {
        if self.server(id).is_some() {
            return None;
        }
        self.kept.servers.get(&id)
    }

    /// Whether a deleted server would come back under its id, since no site is known to run it.
    pub fn keeps_id_on_undelete(&self, id: ServerId) -> bool {
        self.kept_server(id)
            .is_some_and(|kept| !kept.is_of_two_clusters)
    }

    /// The snapshot from which a deleted server would come back.
    pub fn point_of_kept(&self, kept: &KeptServer) -> Option<&RecoveryPoint> {
        let points = || self.points_of(kept.server.id).iter();
        let fallback = || points().rfind(|point| point.purpose == SnapshotPurpose::Deleted);
        points()
            .find(|point| point.id == kept.point)
            .or_else(fallback)
    }

    /// The removed customers whose data is kept, the oldest first.
    pub fn kept_customers(&self) -> impl DoubleEndedIterator<Item = &KeptCustomer> {
        self.kept.customers.iter()
    }

    /// The removed customer to which a server's data belongs.
    pub fn removed_owner_of(&self, id: ServerId) -> Option<&KeptCustomer> {
        self.kept_customers().find(|customer| {
            customer.stage != CustomerStage::Returning && customer.owned.contains(&id)
        })
    }

    /// Whether a snapshot is there only so that a deletion can be undone.
    pub fn is_kept_for_undelete(&self, point: &RecoveryPoint) -> bool {
        point.purpose == SnapshotPurpose::Deleted
            || (matches!(point.purpose, SnapshotPurpose::Labelled(_))
                && !self.is_unexamined(point)
                && self.kept_server(point.server).is_some())
    }

    pub(in crate::decide::compute) fn removal_of(&self, customer: &str) -> Option<&KeptCustomer> {
        self.kept_customers().find(|kept_customer| {
            kept_customer.stage == CustomerStage::Removing && kept_customer.name == customer
        })
    }

    pub(super) fn apply_server_kept(
        &mut self,
        ServerKept {
            subject,
            point,
            until,
        }: &ServerKept,
        at: Timestamp,
    ) {
        let (id, Some(server)) = (subject.id, self.server(subject.id).cloned()) else {
            return;
        };
        let mut kept = KeptServer {
            server,
            deleted_at: at,
            until: *until,
            point: *point,
            is_of_two_clusters: self.taken_over_by(id).is_some()
                || self.source_server(id).is_some(),
            imposed: self.customer_limits.of_servers.get(&id).cloned(),
            held_since: BTreeMap::new(),
            service: None,
        };
        if self.has(Feature::WholeUndo) {
            let addresses = kept
                .server
                .profile
                .addresses()
                .map(|assigned| assigned.address);
            let held_addresses =
                addresses.filter_map(|address| Some((address, self.holder_of_address(address)?.1)));
            kept.held_since = held_addresses.collect();
            kept.service = self.service_facts.get(&id).cloned();
        }
        self.kept.servers.insert(id, kept);
    }

    /// The keys that encrypt the passwords for test calls, including those of servers that can be
    /// undeleted.
    pub(super) fn keys_of_test_accounts(&self) -> impl Iterator<Item = log_format::ids::SecretId> {
        let of_deleted = self
            .kept
            .servers
            .values()
            .filter_map(|kept| kept.service.as_ref());
        self.service_facts
            .values()
            .chain(of_deleted)
            .filter_map(|facts| facts.test_calls.key())
    }

    pub(super) fn apply_server_undeleted(
        &mut self,
        ServerUndeleted { subject, epoch }: &ServerUndeleted,
    ) {
        let id = subject.id;
        for customer in &mut self.kept.customers {
            customer.servers.remove(&id);
        }
        let Some((kept, server)) = self
            .kept
            .servers
            .get_mut(&id)
            .zip(self.servers.get_mut(&id))
        else {
            return;
        };
        // Even a failed attempt uses up its epoch.
        kept.server.epoch = *epoch;
        server.epoch = *epoch;
        server.created_at = kept.server.created_at;
        server.history.original = kept.server.history.original;
        server.history.restored_from = kept.server.history.restored_from;
        self.customer_limits
            .of_servers
            .extend(kept.imposed.clone().map(|imposed| (id, imposed)));
        self.service_facts
            .extend(kept.service.clone().map(|facts| (id, facts)));
        // The owner sees the attacks on an address from this time on.
        for (address, held_since) in &kept.held_since {
            self.holders
                .entry(*address)
                .and_modify(|(_, since)| *since = *held_since);
        }
    }

    /// Whether a task brings a deleted server back under its id. A site's takeover looks the same.
    pub(in crate::decide::compute) fn is_undelete(&self, task: &Task) -> bool {
        matches!(task.work, TaskKind::Restore { of, .. }
            if task.server() == Some(of) && self.kept.servers.get(&of).is_some_and(|kept| !kept.is_of_two_clusters))
    }

    /// Drops an undeleted server from the kept servers.
    pub(super) fn forget_kept_after_undelete(&mut self, task: &Task) {
        if self.is_undelete(task)
            && let Some(id) = task.server()
        {
            self.kept.servers.remove(&id);
        }
    }

    /// The epoch of a deleted server's last volume; the highest one if it cannot come back.
    pub(in crate::decide::compute) fn epoch_of_deleted(&self, id: ServerId) -> Epoch {
        self.kept_server(id)
            .map_or(Epoch::new(u64::MAX), |kept| kept.server.epoch)
    }

    pub(super) fn apply_customer_kept(&mut self, event: &CustomerKept, at: Timestamp) {
        let name = &event.customer;
        let network = |network: &ServerNetwork| {
            let routing = self.routing_of(network);
            let fencing = self
                .fencing
                .networks
                .get(&network.name.to_ascii_lowercase());
            let chosen =
                fencing.filter(|fencing| fencing.is_chosen && self.has(Feature::WholeUndo));
            KeptNetwork {
                fence: chosen.map(|fencing| fencing.fence),
                network: network.clone(),
                services: self.services_of(network),
                policy: self.policy_of(network),
                reaches: self.reach_rules_of_network(network).to_vec(),
                routing: NewRouting {
                    is_routed: routing.is_routed,
                    on_move: routing.on_move,
                },
            }
        };
        let schedules = self
            .plans()
            .filter(|plan| plan.schedule.selection == Selection::Customer(name.clone()));
        let offered = self
            .offers
            .iter()
            .filter(|(_, to)| to.contains(&Some(name.clone())));
        let open = self
            .policies
            .iter()
            .filter(|(_, policy)| policy.open_to.contains(name));
        let servers = self
            .servers()
            .filter(|server| server.profile.customer == *name);
        let kept = KeptCustomer {
            name: name.clone(),
            removed_at: at,
            until: event.until,
            stage: CustomerStage::Removing,
            servers: servers.map(|server| (server.id, server.is_on)).collect(),
            customer: name.clone(),
            owned: BTreeSet::new(),
            networks: self
                .networks()
                .filter(|server_network| server_network.customer == *name)
                .map(network)
                .collect(),
            schedules: Vec::from_iter(schedules.map(|plan| KeptSchedule {
                schedule: plan.schedule.clone(),
                failover: plan.failover,
                follows_defaults: plan.follows_defaults,
            })),
            roles: Vec::new(),
            users: event.users.clone(),
            settings: Settings {
                quotas: self.quotas.get(name).cloned(),
                limits: self.customer_limits.of_customers.get(name).cloned(),
                description: self.descriptions.get(name).cloned(),
                call_records: self.call_records.get(&Some(name.clone())).cloned(),
                toll_fraud_settings: self.toll_fraud_settings.get(name).cloned(),
                home: self.configured_home_country(Some(name)),
                lists: self
                    .lists
                    .by_customer
                    .get(name)
                    .cloned()
                    .unwrap_or_default(),
                offered: offered.map(|(network, _)| network.clone()).collect(),
                open: open.map(|(network, _)| network.clone()).collect(),
                grants: self.has(Feature::WholeUndo).then(|| self.grants_of(name)),
            },
            suspension: None,
            identity: None,
        };
        self.kept.customers.push(kept);
    }

    fn grants_of(&self, customer: &String) -> CustomerGrants {
        let images = self.images.values().map(|added| &added.image);
        let offered = images.filter(
            |image| matches!(&image.offer, ImageOffer::Customers(to) if to.contains(customer)),
        );
        CustomerGrants {
            certificates: self.certificates.of_customer(customer),
            images: offered.map(|image| image.id).collect(),
            limits_of_deleted: self.customer_limits.of_deleted.get(customer).cloned(),
            has_memory_share: self.customer_limits.with_share.contains(customer),
        }
    }

    fn grant_again(&mut self, customer: &str, grants: CustomerGrants) {
        let CustomerGrants {
            certificates,
            images,
            limits_of_deleted,
            has_memory_share,
        } = grants;
        self.certificates.restore_customer(customer, certificates);
        for added in self
            .images
            .values_mut()
            .filter(|added| images.contains(&added.image.id))
        {
            if let ImageOffer::Customers(to) = &mut added.image.offer {
                to.push(customer.to_owned());
                to.sort();
            }
        }
        self.customer_limits
            .of_deleted
            .extend(limits_of_deleted.map(|limits| (customer.to_owned(), limits)));
        if !has_memory_share {
            self.customer_limits.with_share.remove(customer);
        }
    }

    pub(in crate::decide::compute) fn keep_role(&mut self, role: &Role) {
        let is_being_removed = |customer: &&mut KeptCustomer| {
            customer.stage == CustomerStage::Removing && customer.name == role.customer
        };
        for customer in self.kept.customers.iter_mut().filter(is_being_removed) {
            customer.roles.push(role.clone());
        }
    }

    /// Forgets a customer's removal because it has ended, was cancelled, or supersedes an undelete
    /// of that customer.
    pub(in crate::decide::compute) fn drop_removal(&mut self, customer: &str) {
        self.kept.customers.retain(|kept_customer| {
            kept_customer.customer != customer
                || matches!(
                    kept_customer.stage,
                    CustomerStage::Removed | CustomerStage::Purging
                )
        });
    }

    /// Transfers a removed customer's remaining data to the provider, so that no later customer of
    /// that name sees it.
    pub(in crate::decide::compute) fn transfer_data_to_provider(&mut self, customer: &str) {
        let copies = self.points().map(|point| (point.server, &point.profile));
        let kept = self
            .kept_servers()
            .map(|kept| (kept.server.id, &kept.server.profile));
        let abandoned = self.abandoned.values().map(|(id, spec)| (*id, spec));
        let specs = copies.chain(kept).chain(abandoned);
        let owned = BTreeSet::from_iter(
            specs
                .filter(|(_, spec)| spec.customer == customer)
                .map(|entry| entry.0),
        );
        let is_being_removed = |kept_customer: &&mut KeptCustomer| {
            kept_customer.stage == CustomerStage::Removing && kept_customer.name == customer
        };
        if let Some(customer) = self.kept.customers.iter_mut().find(is_being_removed) {
            customer.stage = CustomerStage::Removed;
            customer.owned = owned.clone();
            self.transfer_data(&owned, SYSTEM);
        }
        self.drop_removal(customer);
    }

    fn transfer_data(&mut self, servers: &BTreeSet<ServerId>, customer: &str) {
        let is_affected = |id: &ServerId| servers.contains(id) && !self.servers.contains_key(id);
        let copies = self
            .points
            .iter_mut()
            .filter(|(id, _)| is_affected(id))
            .flat_map(|(_, points)| points);
        let kept = self
            .kept
            .servers
            .iter_mut()
            .filter(|(id, _)| is_affected(id));
        let abandoned = self
            .abandoned
            .values_mut()
            .filter(|(id, _)| is_affected(id));
        for spec in (copies.map(|point| &mut point.profile))
            .chain(kept.map(|(_, kept)| &mut kept.server.profile))
            .chain(abandoned.map(|(_, spec)| spec))
        {
            customer.clone_into(&mut spec.customer);
        }
    }

    pub(super) fn apply_customer_undeleted(&mut self, event: &CustomerUndeleted) {
        let name = &event.customer;
        if event.is_complete {
            return self.drop_removal(name);
        }
        let mut customers = self.kept.customers.iter_mut();
        let Some(customer) =
            customers.find(|kept_customer| kept_customer.removed_at == event.removed_at)
        else {
            return;
        };
        customer.stage = CustomerStage::Returning;
        customer.customer = name.clone();
        let owned = customer.owned.clone();
        let settings = std::mem::take(&mut customer.settings);
        let Settings {
            quotas,
            limits,
            description,
            call_records,
            toll_fraud_settings,
            home,
            lists,
            offered,
            open,
            grants,
        } = settings;
        if let Some(grants) = grants {
            self.grant_again(name, grants);
        }
        self.transfer_data(&owned, name);
        self.quotas
            .extend(quotas.map(|quota| (name.clone(), quota)));
        self.customer_limits
            .of_customers
            .extend(limits.map(|limits| (name.clone(), limits)));
        let description = description.map(|customer_described| CustomerDescribed {
            customer: name.clone(),
            ..customer_described
        });
        self.descriptions
            .extend(description.map(|customer_described| (name.clone(), customer_described)));
        let call_records = call_records.map(|records_set| CallRecordsSet {
            customer: Some(name.clone()),
            ..records_set
        });
        self.call_records
            .extend(call_records.map(|records_set| (Some(name.clone()), records_set)));
        self.toll_fraud_settings
            .extend(toll_fraud_settings.map(|fraud_set| {
                (
                    name.clone(),
                    CustomerTollFraudSet {
                        customer: name.clone(),
                        ..fraud_set
                    },
                )
            }));
        self.homes
            .extend(home.map(|country| (Some(name.clone()), country)));
        self.lists.give_back(name, lists);
        // Another customer's network may have got one of these names.
        let is_providers = |key: &String| {
            self.networks
                .get(key)
                .is_some_and(|network| network.customer == SYSTEM)
        };
        for key in offered.into_iter().filter(is_providers) {
            if let Some(offers) = self.offers.get_mut(&key) {
                offers.insert(Some(name.clone()));
            }
        }
        for key in open.into_iter().filter(is_providers) {
            self.policies
                .entry(key)
                .and_modify(|policy| policy.open_to.push(name.clone()));
        }
    }

    pub(super) fn apply_customer_purged(&mut self, removed_at: Timestamp) {
        self.kept.customers.retain(|customer| {
            customer.removed_at != removed_at || customer.stage != CustomerStage::Removing
        });
        for customer in self
            .kept
            .customers
            .iter_mut()
            .filter(|kept_customer| kept_customer.removed_at == removed_at)
        {
            let owned = std::mem::take(&mut customer.owned);
            self.abandoned
                .retain(|_, (id, _)| !owned.contains(id) || self.servers.contains_key(id));
            self.kept
                .servers
                .retain(|id, _| !owned.contains(id) || self.servers.contains_key(id));
            customer.stage = CustomerStage::Purging;
            customer.owned = owned;
        }
        self.forget_purged_customers();
    }

    pub(in crate::decide::compute) fn forget_purged_customers(&mut self) {
        let has_data =
            |id: &ServerId| self.points.contains_key(id) && !self.servers.contains_key(id);
        self.kept.customers.retain(|customer| {
            customer.stage != CustomerStage::Purging || customer.owned.iter().any(has_data)
        });
    }
}
