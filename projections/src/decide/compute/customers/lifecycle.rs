//! The rules that suspend and resume a customer, and that transfer a server between customers.

use std::net::IpAddr;

use log_format::event::{
    AccountEvent, ComputeEvent, CustomerRemoved, CustomerResumed, CustomerSuspended, Event,
    Feature, Privilege, RecoveryPoint, Role, Selection, ServerChanged, ServerNetwork,
    ServerPowerSet, ServerSpec, SessionEnd, SessionsEnded, SnapshotPurpose, TaskKind,
};
use log_format::ids::ServerId;
use log_format::time::Timestamp;

use crate::decide::access::values::check_text;
use crate::decide::compute::command::CustomerCommand;
use crate::decide::compute::networks::addresses::name_all_endpoints;
use crate::decide::compute::rules::{Decided, Rules};
use crate::decide::compute::state::kept::CustomerStage;
use crate::decide::compute::state::{Compute, ScheduleState, Server, ServerPhase};
use crate::decide::{Accounts, ApiToken, RefusalText, Refused, SYSTEM, User};

/// The most servers that a suspension stops; a log entry holds 1,024 events.
const MAX_STOPPED: usize = 1_000;
/// The most sessions that a suspension ends. Further sessions grant no access while the suspension
/// lasts.
const MAX_ENDED_SESSIONS: usize = 2_048;

/// What is removed together with a customer.
#[derive(Debug, Clone)]
pub struct Contents<'a> {
    pub servers: Vec<&'a Server>,
    /// The snapshots, recovery points and backups of the customer's servers, including deleted
    /// servers.
    pub copies: Vec<&'a RecoveryPoint>,
    /// The replication and backup jobs that select the customer.
    pub schedules: Vec<&'a ScheduleState>,
    pub networks: Vec<&'a ServerNetwork>,
    /// A user who also belongs to other customers stays, and only loses access to this one.
    pub users: Vec<&'a User>,
    pub roles: Vec<&'a Role>,
    /// The API tokens that are restricted to the customer.
    pub tokens: Vec<&'a ApiToken>,
}

impl Compute {
    /// Collects what is removed together with a customer.
    pub fn customer_contents<'a>(
        &'a self,
        accounts: &'a Accounts,
        customer: &'a str,
        now: Timestamp,
    ) -> Contents<'a> {
        let selects_customer = |plan: &&ScheduleState| matches!(&plan.schedule.selection, Selection::Customer(name) if name == customer);
        let is_member = |user: &&User| user.profile.customers.iter().any(|name| name == customer);
        Contents {
            servers: self
                .servers()
                .filter(|server| server.profile.customer == customer)
                .collect(),
            copies: self
                .points()
                .filter(|point| point.profile.customer == customer)
                .collect(),
            schedules: self.plans().filter(selects_customer).collect(),
            networks: self
                .networks()
                .filter(|network| network.customer == customer)
                .collect(),
            users: accounts.users().filter(is_member).collect(),
            roles: accounts
                .roles()
                .filter(|role| role.customer == customer)
                .collect(),
            tokens: accounts.tokens_restricted_to(customer, now).collect(),
        }
    }

    /// The customer of the server that has an address, and since when the customer has it.
    pub(crate) fn holder_of_address(&self, address: IpAddr) -> Option<(&str, Timestamp)> {
        self.holders
            .get(&address)
            .map(|(customer, since)| (customer.as_str(), *since))
    }

    /// The address of every server, with its customer and since when the customer has it.
    pub(crate) fn held_addresses(&self) -> impl Iterator<Item = (IpAddr, (&str, Timestamp))> {
        self.holders
            .iter()
            .map(|(address, (customer, since))| (*address, (customer.as_str(), *since)))
    }

    /// Tracks which customer has each of a server's addresses. Call it before the server changes;
    /// `after` is `None` for a server that is removed.
    pub(in crate::decide::compute) fn update_address_holders(
        &mut self,
        id: ServerId,
        after: Option<&ServerSpec>,
        at: Timestamp,
    ) {
        if let Some(before) = self.servers.get(&id).map(|server| &server.profile) {
            let with_same_customer = after.filter(|after| after.customer == before.customer);
            for address in before.addresses().filter(|address| {
                with_same_customer.is_none_or(|after| !after.has_address(address.address))
            }) {
                self.holders.remove(&address.address);
            }
        }
        let Some(after) = after else { return };
        for address in after.addresses() {
            if self.holders.contains_key(&address.address) {
                continue;
            }
            self.holders
                .insert(address.address, (after.customer.clone(), at));
            // A deleted server that gets the address back must not see the attacks on this one.
            for (_, kept) in self
                .kept
                .servers
                .iter_mut()
                .filter(|(kept_id, _)| **kept_id != id)
            {
                kept.held_since.remove(&address.address);
            }
        }
    }

    /// Transfers a server's copies to its new customer.
    pub(in crate::decide::compute) fn hand_over_copies(
        &mut self,
        ServerChanged {
            server,
            before,
            after,
            ..
        }: &ServerChanged,
    ) {
        if before.customer != after.customer {
            for point in self.points.get_mut(server).into_iter().flatten() {
                point.profile.customer.clone_from(&after.customer);
            }
        }
        for (_, spec) in self.abandoned.values_mut().filter(|(id, _)| id == server) {
            spec.customer.clone_from(&after.customer);
        }
    }

    pub(in crate::decide::compute) fn evolve_customer(&mut self, event: &AccountEvent) {
        if let AccountEvent::CustomerCreated(created) = event {
            self.usage.add_customer(&created.customer);
            if self.has(Feature::CustomerLimits) {
                self.customer_limits
                    .with_share
                    .insert(created.customer.clone());
            }
        } else if let AccountEvent::CustomerRemoved(CustomerRemoved { customer }) = event {
            self.transfer_data_to_provider(customer);
            self.usage.remove_customer(customer);
            self.customer_limits.of_customers.remove(customer);
            self.customer_limits.of_deleted.remove(customer);
            self.customer_limits.with_share.remove(customer);
            self.customer_limits.suspended.remove(customer);
            self.customer_limits
                .remembered
                .retain(|_, spec| spec.customer != *customer);
            self.withdraw_offers(customer);
            self.quotas.remove(customer);
            self.descriptions.remove(customer);
            self.certificates.forget_customer(customer);
            self.call_records.remove(&Some(customer.clone()));
            self.toll_fraud_settings.remove(customer);
            self.homes.remove(&Some(customer.clone()));
            self.abandoned
                .retain(|_, (_, spec)| spec.customer != *customer);
            for policy in self.policies.values_mut() {
                policy.open_to.retain(|name| name != customer);
            }
            for offers in self.offers.values_mut() {
                offers.remove(&Some(customer.clone()));
            }
            self.lists.remove_customer(customer);
            self.removals.remove(customer);
        } else if let AccountEvent::CustomerSuspended(suspended) = event {
            if suspended.is_removed {
                self.removals.insert(suspended.customer.clone());
            }
            self.customer_limits
                .suspended
                .insert(suspended.customer.clone());
            // A removal suspends without a reason, so a suspension with a reason was ordered by a
            // user.
            let is_by_user = self.has(Feature::WholeUndo) && !suspended.reason.is_empty();
            let kept_records = self
                .kept
                .customers
                .iter_mut()
                .filter(|kept| kept.customer == suspended.customer);
            for customer in kept_records.filter(|kept| kept.stage == CustomerStage::Removing) {
                // A customer who was suspended before has no server that is switched on.
                for (id, is_on) in customer.servers.iter_mut() {
                    *is_on = suspended.running.contains(id);
                }
                if is_by_user {
                    customer.suspension = Some(suspended.reason.clone());
                }
            }
        } else if let AccountEvent::RoleRemoved(removed) = event {
            self.keep_role(&removed.role);
        } else if let AccountEvent::CustomerResumed(resumed) = event {
            self.removals.remove(&resumed.customer);
            self.drop_removal(&resumed.customer);
            self.customer_limits.suspended.remove(&resumed.customer);
        }
    }
}

impl Rules<'_> {
    pub(in crate::decide::compute) fn decide_for_customer(
        &self,
        customer: String,
        command: CustomerCommand,
    ) -> Decided {
        match command {
            CustomerCommand::Unblock(sources) => self.unblock_for_customer(&customer, sources),
            CustomerCommand::List {
                list,
                networks,
                seconds,
                note,
            } => self.add_to_customer_list(&customer, list, networks, seconds, note),
            CustomerCommand::Delist { list, networks } => {
                self.remove_from_customer_list(&customer, list, networks)
            }
            CustomerCommand::SetCountries(geo) => self.set_countries_for(&customer, geo),
            CustomerCommand::Suspend(reason) => self.suspend(customer, Some(reason)),
            CustomerCommand::Resume => self.resume(customer),
            CustomerCommand::SetLimits(limits) => self.set_limits(customer, limits),
            CustomerCommand::Describe(change) => self.set_description(customer, change),
            CustomerCommand::Remove => self.begin_removal(customer, false),
            CustomerCommand::Purge(None) => self.begin_removal(customer, true),
            CustomerCommand::Purge(Some(removed_at)) => self.purge_customer(&customer, removed_at),
            CustomerCommand::Undelete {
                removed_at,
                new_name: name,
            } => self.undelete_customer(&customer, removed_at, name),
            CustomerCommand::TakeServer(server) => self.transfer_server(customer, server),
            CustomerCommand::OfferNetwork(network) => self.offer_network_to(customer, &network),
            CustomerCommand::Equip {
                with_copies: wants_copies,
            } => self.set_up_first_server(&customer, wants_copies),
        }
    }

    /// Refuses a name that is not that of a real customer, or a caller who lacks the privilege for
    /// that customer.
    pub(super) fn require_customer(
        &self,
        customer: &str,
        privilege: Privilege,
    ) -> Result<(), Refused> {
        if !self.model.accounts.has_customer(customer) {
            return Err(Refused::NotFound("customer", customer.to_owned()));
        }
        self.rights.require_in(customer, privilege)?;
        if customer == SYSTEM {
            return Err(Refused::invalid(
                "partition",
                SYSTEM,
                "is the provider's; name a customer",
            ));
        }
        Ok(())
    }

    pub(super) fn require_right_to_manage(&self, customer: &str) -> Result<(), Refused> {
        self.rights.require(Privilege::CustomerEdit)?;
        self.require_customer(customer, Privilege::CustomerEdit)
    }

    /// Suspends a customer. Without a reason, this is the first step of a removal.
    pub(super) fn suspend(&self, customer: String, reason: Option<String>) -> Decided {
        self.require_right_to_manage(&customer)?;
        reason
            .iter()
            .try_for_each(|reason| check_text("reason", reason))?;
        let before = self.model.accounts.suspension(&customer);
        let is_removed = reason.is_none() || before.is_some_and(|before| before.is_removed);
        let reason = reason
            .filter(|reason| !reason.is_empty())
            .or(before.map(|before| before.reason.clone()));
        if before.is_some_and(|before| {
            Some(&before.reason) == reason.as_ref() && before.is_removed == is_removed
        }) {
            return Ok(Vec::new());
        }
        let runs_at_site = |server: &Server| {
            self.compute
                .taken_over_by(server.id)
                .is_some_and(|away| !away.is_off)
        };
        let servers = self
            .compute
            .servers()
            .filter(|server| server.profile.customer == customer);
        let running_servers =
            Vec::from_iter(servers.filter(|server| server.is_on || runs_at_site(server)));
        if running_servers.len() > MAX_STOPPED {
            let detail =
                format!("{customer} runs more than {MAX_STOPPED} servers; stop some first");
            return Err(Refused::conflict("list_full", detail));
        }
        let running = before.map_or_else(
            || running_servers.iter().map(|server| server.id).collect(),
            |before| before.running.clone(),
        );
        let sessions_ended = self.end_sessions_of(&customer);
        let suspended = CustomerSuspended {
            customer,
            reason: reason.unwrap_or_default(),
            running,
            is_removed,
        };
        Ok([suspended.into()]
            .into_iter()
            .chain(
                running_servers
                    .into_iter()
                    .filter(|server| server.is_on)
                    .map(|server| self.power_set_event(server, false)),
            )
            .chain(sessions_ended)
            .collect())
    }

    /// Ends the sessions of the users who have no other customer that they may use.
    fn end_sessions_of(&self, customer: &str) -> Option<Event> {
        let accounts = &self.model.accounts;
        let sessions = &self.model.sessions;
        let is_suspended = |name: &String| name == customer || accounts.suspension(name).is_some();
        let is_locked_out = |user: &User| {
            !user.profile.customers.is_empty() && user.profile.customers.iter().all(is_suspended)
        };
        let open = sessions.open_sessions().map(|sign_in| sign_in.session);
        let locked_out_sessions = open.filter(|id| {
            sessions
                .user_of(*id)
                .and_then(|id| accounts.user(id))
                .is_some_and(is_locked_out)
        });
        let sessions = Vec::from_iter(locked_out_sessions.take(MAX_ENDED_SESSIONS));
        (!sessions.is_empty()).then(|| {
            SessionsEnded {
                sessions,
                cause: SessionEnd::Revoked,
                by: self.actor(),
            }
            .into()
        })
    }

    fn resume(&self, customer: String) -> Decided {
        self.require_right_to_manage(&customer)?;
        let Some(suspension) = self.model.accounts.suspension(&customer) else {
            return Ok(Vec::new());
        };
        let may_start = |server: &&Server| {
            server.profile.customer == customer
                && self.compute.state_of(server) != ServerPhase::Deleting
                && self.refuse_if_at_site(server).is_ok()
                && !server.was_stopped_at_site
        };
        let servers_to_start = suspension
            .running
            .iter()
            .filter_map(|id| self.compute.server(*id))
            .filter(may_start);
        let started =
            Vec::from_iter(servers_to_start.map(|server| self.power_set_event(server, true)));
        Ok([vec![CustomerResumed { customer }.into()], started].concat())
    }

    pub(in crate::decide::compute) fn refuse_start_while_suspended(
        &self,
        events: &[Event],
    ) -> Result<(), Refused> {
        let Some(customer) = events
            .iter()
            .find_map(|event| self.suspended_customer_of_start(event))
        else {
            return Ok(());
        };
        let detail =
            format!("{customer} is suspended; run `palisade customer resume {customer}` first");
        Err(Refused::conflict("partition_suspended", detail))
    }

    /// The suspended customer for which an event would start a server.
    pub(in crate::decide::compute) fn suspended_customer_of_start<'e>(
        &self,
        event: &'e Event,
    ) -> Option<&'e String> {
        let Event::Compute(event) = event else {
            return None;
        };
        let customer = if let ComputeEvent::ServerPowerSet(set) = &**event {
            set.is_on.then_some(&set.subject.customer)
        } else if let ComputeEvent::ServerAdded(added) = &**event {
            added.is_on.then_some(&added.profile.customer)
        } else if let ComputeEvent::ServerChanged(changed) = &**event {
            let is_on = self
                .compute
                .server(changed.server)
                .is_some_and(|server| server.is_on);
            (is_on && changed.before.customer != changed.after.customer)
                .then_some(&changed.after.customer)
        } else {
            None
        };
        customer.filter(|customer| self.model.accounts.suspension(customer).is_some())
    }

    pub(in crate::decide::compute) fn require_right_to_hand_over(
        &self,
        to: &str,
    ) -> Result<(), Refused> {
        if self.rights.require(Privilege::CustomerEdit).is_err() {
            return Err(Refused::Forbidden(
                "only the provider moves a server to another customer".to_owned(),
            ));
        }
        self.check_customer(to)
    }

    /// Refuses a server with an address in the network of another customer.
    pub(in crate::decide::compute) fn refuse_foreign_network(
        &self,
        spec: &ServerSpec,
        remedy: &str,
    ) -> Result<(), Refused> {
        let is_foreign = |network: &&ServerNetwork| {
            ![SYSTEM, &spec.customer].contains(&network.customer.as_str())
        };
        self.compute.networks_of(spec).find(is_foreign).map_or(
            Ok(()),
            |ServerNetwork { name, customer, .. }| {
                let fault = format!(
                    "{} has an address in {name}, a network of {customer}",
                    spec.name
                );
                Err(Refused::conflict(
                    "still_in_use",
                    RefusalText::advised(fault, remedy),
                ))
            },
        )
    }

    fn transfer_server(&self, customer: String, id: ServerId) -> Decided {
        let server = self.server(id, Privilege::ServerEdit)?;
        self.require_right_to_hand_over(&customer)?;
        if server.profile.customer == customer {
            return Ok(Vec::new());
        }
        // A running copy records the server's settings only when it ends.
        self.refuse_if_busy(server, |task| {
            !matches!(
                task.work,
                TaskKind::Copy {
                    purpose: SnapshotPurpose::Replica(_),
                    ..
                }
            )
        })?;
        self.refuse_if_at_site(server)?;
        let mut after = ServerSpec {
            customer,
            ..server.profile.clone()
        };
        let advice =
            "first give it one in a network of the provider, with `palisade server address set`";
        self.refuse_foreign_network(&after, advice)?;
        self.compute.add_limits_for_quotas(&mut after);
        self.add_customers_limits(&mut after, &server.place, None);
        let naming_events = name_all_endpoints(&after);
        let (removals, lost) = self.leave_names_behind(server, &after.customer);
        let changed = ServerChanged {
            server: id,
            after,
            before: server.profile.clone(),
            is_live: false,
        };
        // The server's snapshots and backups are transferred too, and also contain its keys.
        let exposed = self
            .compute
            .keys_exposed_event(server.subject(), true, self.now.clock);
        Ok([
            removals,
            vec![changed.into()],
            naming_events,
            Vec::from_iter(lost),
            Vec::from_iter(exposed),
        ]
        .concat())
    }

    fn power_set_event(&self, server: &Server, is_on: bool) -> Event {
        ServerPowerSet {
            subject: server.subject(),
            is_on,
            grace_seconds: self.compute.provider_grace_seconds(server),
        }
        .into()
    }
}
