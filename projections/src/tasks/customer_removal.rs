//! The rules that remove a customer step by step, and that bring it back while its data is kept.

use log_format::event::{
    AccountEvent, ApiTokensRevoked, CustomerKept, CustomerPurged, CustomerRemoved,
    CustomerSuspended, CustomerUndeleted, Event, KeptUser, NetworkFenceSet, NetworkReachSet,
    Privilege, Profile, PurgeCause, RecoveryPoint, Role, RoleDefined, RoleRemoved, Schedule,
    Selection, ServerNetwork, UserChanged, UserCreated, UserRemoved,
};
use log_format::ids::UserId;
use log_format::time::Timestamp;

use super::Rules;
use crate::access::{Accounts, Caller, User};
use crate::common::{RefusalText, Refused, Rejection};
use crate::copies::ScheduleDefinition;
use crate::customers::{
    Contents, CustomerStage, Customers, KeptCustomer, KeptNetwork, KeptSchedule,
};
use crate::inventory::{Decided, snapshot_leftover};
use crate::servers::KEPT_FOR;

/// The most copies that one step of a removal deletes.
const MAX_REMOVED_COPIES: usize = 256;

/// The most removed customers that are kept.
const MAX_KEPT_CUSTOMERS: usize = 1_024;

/// The event that keeps a customer's data so that its removal can be undone, unless the data is
/// already kept.
pub(crate) fn customer_kept_event(
    customers: Customers<'_>,
    accounts: &Accounts,
    customer: &str,
    now: Timestamp,
) -> Result<Option<Event>, Refused> {
    if customers.removal_of(customer).is_some() {
        return Ok(None);
    }
    if customers.kept_customers().count() >= MAX_KEPT_CUSTOMERS {
        let detail = RefusalText::advised(
            format!("{MAX_KEPT_CUSTOMERS} removed customers are kept already"),
            "erase one of them, or this one, with `palisade customer remove NAME --purge`",
        );
        return Err(Refused::conflict("list_full", detail));
    }
    let members = accounts
        .users()
        .filter(|user| user.profile.customers.iter().any(|name| name == customer));
    let users = members.map(|user| KeptUser {
        user: user.id,
        profile: user.profile.clone(),
    });
    let users = users.take(CustomerKept::MAX_USERS).collect();
    Ok(Some(
        CustomerKept {
            customer: customer.to_owned(),
            until: now.after(KEPT_FOR),
            users,
        }
        .into(),
    ))
}

impl<'a> Rules<'a> {
    fn require_removal_privileges(self) -> Result<(), Refused> {
        use Privilege::{
            CustomerEdit, ReplicationEdit, RoleEdit, ServerEdit, StorageEdit, TokenAdmin, UserEdit,
        };
        let needed = [
            CustomerEdit,
            ServerEdit,
            ReplicationEdit,
            StorageEdit,
            UserEdit,
            RoleEdit,
            TokenAdmin,
        ];
        needed
            .into_iter()
            .try_for_each(|privilege| self.base.rights.require(privilege))
    }

    pub(crate) fn begin_removal(self, customer: String, is_purged: bool) -> Decided {
        self.customer_rules().require_right_to_manage(&customer)?;
        self.require_removal_privileges()?;
        let mut sources = self.sites().all().filter_map(|state| state.site.policy());
        if sources.any(|policy| policy.customer == customer) {
            return Err(Refused::InUse(customer, "sites"));
        }
        let keep_or_purge = match (is_purged, self.customers().removal_of(&customer)) {
            (true, kept) => kept.map(|kept| purged_event(kept, PurgeCause::Asked)),
            // A removal that erases data has begun, so it cannot be made undoable any more.
            (false, _) if self.customers().is_in_removal(&customer) => None,
            (false, _) => customer_kept_event(
                self.customers(),
                self.base.accounts,
                &customer,
                self.base.now.clock,
            )?,
        };
        Ok(keep_or_purge
            .into_iter()
            .chain(self.customer_rules().suspend(customer, None)?)
            .collect())
    }

    /// The next step in the removal of a customer.
    pub(super) fn advance_removals(self) -> Option<Vec<Event>> {
        self.customers()
            .customers_in_removal()
            .find_map(|customer| {
                let Contents {
                    servers,
                    copies,
                    schedules,
                    networks,
                    users,
                    roles,
                    tokens,
                } = self.customers().customer_contents(
                    self.base.accounts,
                    customer,
                    self.base.now.clock,
                );
                let is_purged = self.customers().removal_of(customer).is_none();
                if !schedules.is_empty() {
                    return schedules.iter().find_map(|plan| {
                        self.copy_rules().remove_schedule(&plan.schedule.name).ok()
                    });
                }
                if !servers.is_empty() {
                    return servers
                        .iter()
                        .find_map(|server| self.server_rules().delete(server.id, is_purged).ok());
                }
                let mut kept = self
                    .customers()
                    .kept_servers()
                    .filter(|kept| kept.server.profile.customer == *customer);
                if is_purged && let Some(kept) = kept.next() {
                    return self.server_rules().purge(kept, PurgeCause::Asked).ok();
                }
                if !copies.is_empty() && is_purged {
                    return self.remove_copies(copies.into_iter());
                }
                if let Some(network) = networks.first() {
                    return self.network_rules().remove_network(&network.name).ok();
                }
                let account_change: AccountEvent = if let Some(user) = users.first() {
                    without_customer(user, customer)
                } else if let Some(token) = tokens.first() {
                    let user = self.base.accounts.user(token.user)?.person();
                    ApiTokensRevoked {
                        user,
                        tokens: vec![token.id],
                    }
                    .into()
                } else if let Some(role) = roles.first() {
                    RoleRemoved {
                        role: Role::clone(role),
                    }
                    .into()
                } else {
                    CustomerRemoved {
                        customer: customer.clone(),
                    }
                    .into()
                };
                self.change_accounts(account_change).ok()
            })
    }

    fn change_accounts(self, event: impl Into<AccountEvent>) -> Result<Vec<Event>, Rejection> {
        self.base.accounts.decide(
            self.base.sessions,
            &Caller::SYSTEM,
            event.into(),
            self.base.now.clock,
        )
    }

    fn remove_copies(self, copies: impl Iterator<Item = &'a RecoveryPoint>) -> Option<Vec<Event>> {
        let unused = copies.filter(|point| !self.base.is_used_by_open_task(point));
        let leftovers = unused
            .take(MAX_REMOVED_COPIES)
            .map(snapshot_leftover)
            .collect();
        Some(self.base.mark_for_removal(None, leftovers)).filter(|events| !events.is_empty())
    }

    pub(crate) fn removed_customer(
        self,
        name: &str,
        removed_at: Timestamp,
    ) -> Result<&'a KeptCustomer, Refused> {
        self.require_removal_privileges()?;
        self.site_rules().require_all_customers()?;
        let is_meant = |customer: &&KeptCustomer| {
            customer.name == name
                && customer.removed_at == removed_at
                && customer.stage != CustomerStage::Purging
        };
        let found = self.customers().kept_customers().find(is_meant);
        let found = found.ok_or_else(|| Refused::NotFound("removed customer", name.to_owned()))?;
        let detail = || format!("the cluster is still at work on {name}; try again in a moment");
        (found.stage == CustomerStage::Removed)
            .then_some(found)
            .ok_or_else(|| Refused::conflict("still_in_use", detail()))
    }

    pub(crate) fn purge_customer(self, name: &str, removed_at: Timestamp) -> Decided {
        Ok(vec![purged_event(
            self.removed_customer(name, removed_at)?,
            PurgeCause::Asked,
        )])
    }

    /// Begins to undelete a removed customer under this name. The protection adds its unblocks.
    pub(crate) fn undelete_customer(
        self,
        customer: &KeptCustomer,
        customer_name: String,
    ) -> Decided {
        if self.base.accounts.has_customer(&customer_name) {
            let detail = RefusalText::advised(
                format!("there is another customer {customer_name} now"),
                "bring this one back with `--as NEW-NAME`",
            );
            return Err(Refused::conflict("already_exists", detail));
        }
        let created = self.base.accounts.new_customer(
            self.base.sessions,
            customer_name.clone(),
            self.base.now.clock,
        )?;
        let suspended = customer.suspension.clone().map(|reason| {
            let running = customer
                .servers
                .iter()
                .filter(|(_, was_running)| **was_running)
                .map(|(id, _)| *id)
                .collect();
            CustomerSuspended {
                customer: customer_name.clone(),
                reason,
                running,
                is_removed: false,
            }
            .into()
        });
        let undeleted = CustomerUndeleted {
            customer: customer_name,
            removed_at: customer.removed_at,
            is_complete: false,
        }
        .into();
        Ok(created
            .into_iter()
            .chain([undeleted])
            .chain(suspended)
            .collect())
    }

    /// The next step in undeleting a removed customer, or in erasing its data.
    pub(super) fn advance_kept_customers(self) -> Option<Vec<Event>> {
        self.customers()
            .kept_customers()
            .find_map(|customer| match customer.stage {
                CustomerStage::Returning => Some(self.next_undelete_step(customer)),
                CustomerStage::Removed if customer.until <= self.base.now.clock => {
                    Some(vec![purged_event(customer, PurgeCause::Expired)])
                }
                CustomerStage::Purging => {
                    let deleted_servers = customer
                        .owned
                        .iter()
                        .filter(|id| self.inventory().server(**id).is_none());
                    self.remove_copies(
                        deleted_servers.flat_map(|id| self.inventory().points_of(*id)),
                    )
                }
                CustomerStage::Removing | CustomerStage::Removed => None,
            })
    }

    /// The next step in undeleting a customer. Items that are already restored, or that another
    /// customer has taken meanwhile, are refused and so skipped. A refused server stays deleted.
    fn next_undelete_step(self, customer: &KeptCustomer) -> Vec<Event> {
        let customer_name = &customer.customer;
        let removed_at = customer.removed_at;
        let network = |kept: &KeptNetwork| {
            let KeptNetwork {
                network,
                services,
                mut policy,
                routing,
                fence,
                reaches,
            } = kept.clone();
            policy
                .open_to
                .retain(|other| self.base.accounts.customer_since(other) < removed_at);
            policy
                .open_to
                .retain(|other| self.base.accounts.has_customer(other));
            let fenced = fence.map(|fence| {
                NetworkFenceSet {
                    name: network.name.clone(),
                    fence,
                }
                .into()
            });
            let name = network.name.clone();
            let opened = (!reaches.is_empty()).then(|| NetworkReachSet { name, reaches }.into());
            let network = ServerNetwork {
                customer: customer_name.clone(),
                ..network
            };
            let mut events = self
                .network_rules()
                .define_network(network, services, policy, routing)
                .ok()?;
            events.extend(fenced);
            events.extend(opened);
            Some(events)
        };
        let role = |role: &Role| {
            self.base
                .accounts
                .role(&role.name)
                .is_none()
                .then_some(())?;
            let role = Role {
                customer: customer_name.clone(),
                ..role.clone()
            };
            self.change_accounts(RoleDefined { role, before: None })
                .ok()
        };
        let is_suspended = self.base.accounts.suspension(customer_name).is_some();
        let server = |(id, is_on): (&_, &bool)| {
            self.copies()
                .kept_server(*id)
                .filter(|kept| !kept.is_of_two_clusters)?;
            self.server_rules()
                .undelete(*id, None, Some(*is_on && !is_suspended))
                .ok()
        };
        (customer.networks.iter().find_map(network))
            .or_else(|| customer.servers.iter().find_map(server))
            .or_else(|| {
                customer
                    .schedules
                    .iter()
                    .find_map(|schedule| self.restore_schedule(schedule, customer))
            })
            .or_else(|| customer.roles.iter().find_map(role))
            .or_else(|| {
                customer
                    .users
                    .iter()
                    .find_map(|user| self.restore_user(user, customer_name))
            })
            .unwrap_or_else(|| {
                vec![
                    CustomerUndeleted {
                        customer: customer_name.clone(),
                        removed_at,
                        is_complete: true,
                    }
                    .into(),
                ]
            })
    }

    fn restore_schedule(
        self,
        kept_schedule: &KeptSchedule,
        KeptCustomer { name, customer, .. }: &KeptCustomer,
    ) -> Option<Vec<Event>> {
        let old = &kept_schedule.schedule.name;
        let name = old
            .strip_prefix(name.as_str())
            .map_or_else(|| old.clone(), |rest| format!("{customer}{rest}"));
        let schedule = Schedule {
            name,
            selection: Selection::Customer(customer.clone()),
            ..kept_schedule.schedule.clone()
        };
        if kept_schedule.follows_defaults {
            return self.copy_rules().add_following_schedule(schedule).ok();
        }
        let failover = Some(kept_schedule.failover).filter(|policy| *policy != Default::default());
        self.copy_rules()
            .define_schedule(ScheduleDefinition {
                schedule,
                is_new: true,
                awaits_start_time: false,
                failover,
            })
            .ok()
    }

    /// Adds a user again. A user who was removed with the customer has lost the password and the
    /// second factor.
    fn restore_user(
        self,
        KeptUser { user, profile }: &KeptUser,
        customer: &String,
    ) -> Option<Vec<Event>> {
        let accounts = self.base.accounts;
        let Some(existing_user) = accounts.user(*user) else {
            accounts
                .user_by_email(&profile.email)
                .is_none()
                .then_some(())?;
            (profile.customers.len() == 1).then_some(())?;
            let profile = Profile {
                customers: vec![customer.clone()],
                ..profile.clone()
            };
            let user = UserId::new(self.base.unique_bytes(b"user"));
            return self
                .change_accounts(UserCreated {
                    user,
                    profile,
                    password: None,
                    link: None,
                })
                .ok();
        };
        let before = Box::new(existing_user.profile.clone());
        let mut after = Box::new(existing_user.profile.clone());
        (!after.customers.is_empty() && !after.customers.contains(customer)).then_some(())?;
        after.customers.push(customer.clone());
        self.change_accounts(UserChanged {
            user: *user,
            before,
            after,
        })
        .ok()
        .filter(|events| !events.is_empty())
    }
}

fn purged_event(customer: &KeptCustomer, cause: PurgeCause) -> Event {
    CustomerPurged {
        former: customer.name.clone(),
        removed_at: customer.removed_at,
        cause,
    }
    .into()
}

/// Removes this customer from a user, or removes the user if it has no other customer.
fn without_customer(user: &User, customer: &str) -> AccountEvent {
    let mut after = Box::new(user.profile.clone());
    after.customers.retain(|name| name != customer);
    if after.customers.is_empty() {
        return UserRemoved {
            user: user.person(),
        }
        .into();
    }
    UserChanged {
        user: user.id,
        before: Box::new(user.profile.clone()),
        after,
    }
    .into()
}
