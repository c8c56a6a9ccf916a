//! The removed customers that can still be undeleted: what is kept of them, and how it returns.

use std::collections::{BTreeMap, BTreeSet};

use log_format::event::{
    CallRecordsSet, CallRetention, CustomerDescribed, CustomerKept, CustomerTollFraudSet,
    CustomerUndeleted, DefaultsFollowed, Event, FailoverPolicy, FailoverSet, Feature, ImageOffer,
    KeptUser, NetworkFence, NetworkPolicy, NetworkServices, Resource, Role, Schedule,
    ScheduleDefined, Selection, ServerNetwork,
};
use log_format::ids::{ImageId, ServerId};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::lists::CustomerLists;
use super::owners::{CustomerIdentity, Ownership};
use super::{Customers, Fold};
use crate::access::SYSTEM;
use crate::inventory::Limits;
use crate::networks::{CustomerCertificates, NewRouting};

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
pub(crate) struct KeptNetwork {
    pub(crate) network: ServerNetwork,
    pub(crate) services: NetworkServices,
    pub(crate) policy: NetworkPolicy,
    pub(crate) routing: NewRouting,
    /// The network's fence, if a user had chosen one.
    #[serde(default)]
    pub(crate) fence: Option<NetworkFence>,
    #[serde(default)]
    pub(crate) reaches: Vec<log_format::event::ReachRule>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename = "KeptJob")]
pub(crate) struct KeptSchedule {
    pub(crate) schedule: Schedule,
    pub(crate) failover: FailoverPolicy,
    pub(crate) follows_defaults: bool,
}

/// The settings that are restored immediately when a customer is undeleted.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Settings {
    pub(super) quotas: Option<BTreeMap<Resource, u64>>,
    pub(super) limits: Option<Limits>,
    description: Option<CustomerDescribed>,
    pub(super) call_records: Option<CallRecordsSet>,
    #[serde(rename = "tolls")]
    pub(crate) toll_fraud_settings: Option<CustomerTollFraudSet>,
    #[serde(default)]
    pub(crate) home: Option<log_format::event::Country>,
    pub(super) lists: CustomerLists,
    /// The networks that were offered to the customer, and those that its servers could reach.
    offered: Vec<String>,
    open: Vec<String>,
    #[serde(default)]
    grants: Option<CustomerGrants>,
}

/// The further settings that the provider has granted to a customer.
#[derive(Debug, Clone, Serialize, Deserialize)]
struct CustomerGrants {
    pub(super) certificates: CustomerCertificates,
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
    pub(crate) customer: String,
    /// All servers of which the customer has data, including those deleted earlier.
    pub(crate) owned: BTreeSet<ServerId>,
    pub(crate) networks: Vec<KeptNetwork>,
    #[serde(rename = "jobs")]
    pub(crate) schedules: Vec<KeptSchedule>,
    pub(crate) roles: Vec<Role>,
    pub(crate) users: Vec<KeptUser>,
    pub(crate) settings: Settings,
    /// The reason of the suspension that the customer returns with, if any; it may be empty.
    #[serde(default)]
    pub suspension: Option<String>,
    #[serde(default)]
    pub(super) identity: Option<CustomerIdentity>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Kept {
    /// The oldest first.
    pub(super) customers: Vec<KeptCustomer>,
    #[serde(default)]
    pub(super) owners: Ownership,
}

impl KeptCustomer {
    /// The names of the jobs that the removed customer had, each with the events that define it.
    pub(crate) fn schedule_definitions(&self) -> impl Iterator<Item = (String, [Event; 3])> {
        self.schedules.iter().map(|schedule| {
            let name = &schedule.schedule.name;
            let events = [
                ScheduleDefined {
                    schedule: schedule.schedule.clone(),
                }
                .into(),
                FailoverSet {
                    schedule: name.clone(),
                    policy: schedule.failover,
                }
                .into(),
                DefaultsFollowed {
                    schedule: name.clone(),
                    is_following: schedule.follows_defaults,
                }
                .into(),
            ];
            (name.clone(), events)
        })
    }

    pub(super) fn description_mut(&mut self) -> Option<&mut CustomerDescribed> {
        self.settings.description.as_mut()
    }

    pub(crate) const fn lists(&self) -> &CustomerLists {
        &self.settings.lists
    }

    pub(super) fn call_retention(&self) -> Option<CallRetention> {
        self.settings.call_records.as_ref().map(|set| set.retention)
    }
}

impl<'a> Customers<'a> {
    /// The customers that are being removed.
    pub(crate) fn customers_in_removal(self) -> impl Iterator<Item = &'a String> {
        self.state.removals.iter()
    }

    /// The removed customers whose data is kept, the oldest first.
    pub fn kept_customers(self) -> impl DoubleEndedIterator<Item = &'a KeptCustomer> {
        self.state.kept.customers.iter()
    }

    /// The removed customer to which a server's data belongs.
    pub fn removed_owner_of(self, id: ServerId) -> Option<&'a KeptCustomer> {
        self.kept_customers().find(|customer| {
            customer.stage != CustomerStage::Returning && customer.owned.contains(&id)
        })
    }

    pub(crate) fn removal_of(self, customer: &str) -> Option<&'a KeptCustomer> {
        self.kept_customers().find(|kept_customer| {
            kept_customer.stage == CustomerStage::Removing && kept_customer.name == customer
        })
    }

    fn grants_of(self, customer: &String) -> CustomerGrants {
        let images = self.inventory().images().map(|added| &added.image);
        let offered = images.filter(
            |image| matches!(&image.offer, ImageOffer::Customers(to) if to.contains(customer)),
        );
        CustomerGrants {
            certificates: self.networks().certificates_of_customer(customer),
            images: offered.map(|image| image.id).collect(),
            limits_of_deleted: self.state.customer_limits.of_deleted.get(customer).cloned(),
            has_memory_share: self.state.customer_limits.with_share.contains(customer),
        }
    }

    /// Whether a customer's removal has begun, be it one that keeps its data or not.
    pub(crate) fn is_in_removal(self, customer: &str) -> bool {
        self.state.removals.contains(customer)
    }

    /// The removal times of the customers whose data is still kept.
    pub(crate) fn removal_times(self) -> impl Iterator<Item = Timestamp> {
        self.state
            .kept
            .customers
            .iter()
            .map(|customer| customer.removed_at)
    }
}

impl Fold<'_> {
    pub(crate) fn apply_customer_kept(&mut self, event: &CustomerKept, at: Timestamp) {
        let name = &event.customer;
        let network = |network: &ServerNetwork| {
            let routing = self.networks().routing_of(network);
            let fence = if self.inventory().has(Feature::WholeUndo) {
                self.networks().chosen_fence(network)
            } else {
                None
            };
            KeptNetwork {
                fence,
                network: network.clone(),
                services: self.networks().services_of(network),
                policy: self.networks().policy_of(network),
                reaches: self.networks().reach_rules_of_network(network).to_vec(),
                routing: NewRouting {
                    is_routed: routing.is_routed,
                    on_move: routing.on_move,
                },
            }
        };
        let schedules = self
            .copies()
            .plans()
            .filter(|plan| plan.schedule.selection == Selection::Customer(name.clone()));

        let servers = self
            .inventory()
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
                .all()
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
                quotas: self.state.quotas.get(name).cloned(),
                limits: self.state.customer_limits.of_customers.get(name).cloned(),
                description: self.state.descriptions.get(name).cloned(),
                call_records: self.state.call_records.get(&Some(name.clone())).cloned(),
                toll_fraud_settings: self.state.toll_fraud_settings.get(name).cloned(),
                home: self.inventory().configured_home_country(Some(name)),
                lists: self
                    .state
                    .lists
                    .by_customer
                    .get(name)
                    .cloned()
                    .unwrap_or_default(),
                offered: self.networks().networks_offered_to(name),
                open: self.networks().networks_open_to(name),
                grants: self
                    .inventory()
                    .has(Feature::WholeUndo)
                    .then(|| self.customers().grants_of(name)),
            },
            suspension: None,
            identity: None,
        };
        self.state.kept.customers.push(kept);
    }

    fn grant_again(&mut self, customer: &str, grants: CustomerGrants) {
        let CustomerGrants {
            certificates,
            images,
            limits_of_deleted,
            has_memory_share,
        } = grants;
        self.networks_mut()
            .restore_certificates(customer, certificates);
        self.inventory_mut().offer_images_again(customer, &images);
        self.state
            .customer_limits
            .of_deleted
            .extend(limits_of_deleted.map(|limits| (customer.to_owned(), limits)));
        if !has_memory_share {
            self.state.customer_limits.with_share.remove(customer);
        }
    }

    pub(super) fn keep_role(&mut self, role: &Role) {
        let is_being_removed = |customer: &&mut KeptCustomer| {
            customer.stage == CustomerStage::Removing && customer.name == role.customer
        };
        for customer in self
            .state
            .kept
            .customers
            .iter_mut()
            .filter(is_being_removed)
        {
            customer.roles.push(role.clone());
        }
    }

    /// Forgets a customer's removal because it has ended, was cancelled, or supersedes an undelete
    /// of that customer.
    pub(super) fn drop_removal(&mut self, customer: &str) {
        self.state.kept.customers.retain(|kept_customer| {
            kept_customer.customer != customer
                || matches!(
                    kept_customer.stage,
                    CustomerStage::Removed | CustomerStage::Purging
                )
        });
    }

    /// Transfers a removed customer's remaining data to the provider, so that no later customer of
    /// that name sees it.
    pub(super) fn transfer_data_to_provider(&mut self, customer: &str) {
        let owned = self.copies().servers_with_data_of(customer);
        let is_being_removed = |kept_customer: &&mut KeptCustomer| {
            kept_customer.stage == CustomerStage::Removing && kept_customer.name == customer
        };
        if let Some(customer) = self.state.kept.customers.iter_mut().find(is_being_removed) {
            customer.stage = CustomerStage::Removed;
            customer.owned = owned.clone();
            self.copies_mut().transfer_data(&owned, SYSTEM);
        }
        self.drop_removal(customer);
    }

    pub(crate) fn apply_customer_undeleted(&mut self, event: &CustomerUndeleted) {
        let name = &event.customer;
        if event.is_complete {
            return self.drop_removal(name);
        }
        let mut customers = self.state.kept.customers.iter_mut();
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
        self.copies_mut().transfer_data(&owned, name);
        self.state
            .quotas
            .extend(quotas.map(|quota| (name.clone(), quota)));
        self.state
            .customer_limits
            .of_customers
            .extend(limits.map(|limits| (name.clone(), limits)));
        let description = description.map(|customer_described| CustomerDescribed {
            customer: name.clone(),
            ..customer_described
        });
        self.state
            .descriptions
            .extend(description.map(|customer_described| (name.clone(), customer_described)));
        let call_records = call_records.map(|records_set| CallRecordsSet {
            customer: Some(name.clone()),
            ..records_set
        });
        self.state
            .call_records
            .extend(call_records.map(|records_set| (Some(name.clone()), records_set)));
        self.state
            .toll_fraud_settings
            .extend(toll_fraud_settings.map(|fraud_set| {
                (
                    name.clone(),
                    CustomerTollFraudSet {
                        customer: name.clone(),
                        ..fraud_set
                    },
                )
            }));
        if home.is_some() {
            self.inventory_mut().set_home_country(Some(name), home);
        }
        self.state.lists.give_back(name, lists);
        self.networks_mut().restore_access(name, &offered, &open);
    }

    pub(crate) fn apply_customer_purged(&mut self, removed_at: Timestamp) {
        self.state.kept.customers.retain(|customer| {
            customer.removed_at != removed_at || customer.stage != CustomerStage::Removing
        });
        for customer in self
            .state
            .kept
            .customers
            .iter_mut()
            .filter(|kept_customer| kept_customer.removed_at == removed_at)
        {
            self.copies.forget_data(&customer.owned);
            customer.stage = CustomerStage::Purging;
        }
        self.forget_purged_customers();
    }

    /// Drops the records of the customers whose data is erased completely.
    pub(super) fn forget_purged_customers(&mut self) {
        let inventory = self.copies.inventory();
        let has_data = |id: &ServerId| inventory.has_points(*id) && inventory.server(*id).is_none();
        self.state.kept.customers.retain(|customer| {
            customer.stage != CustomerStage::Purging || customer.owned.iter().any(has_data)
        });
    }
}
