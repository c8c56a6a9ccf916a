//! The life of a customer: the rules that suspend and resume a partition, and that give it a
//! server of another one.

use std::net::IpAddr;

use log_format::event::{
    AccountEvent, ComputeEvent, Event, Feature, JobKind, PartitionRemoved, PartitionResumed,
    PartitionSuspended, RecoveryPoint, Privilege, Role, Selection, SessionEnd, SessionsEnded, SnapshotPurpose,
    ServerChanged, ServerNetwork, ServerPowerSet, ServerSpec,
};
use log_format::ids::ServerId;
use log_format::time::Timestamp;

use crate::decide::access::values::check_text;
use crate::decide::compute::command::PartitionCommand;
use crate::decide::compute::networks::addresses::name_all_endpoints;
use crate::decide::compute::rules::{Decided, Rules};
use crate::decide::compute::state::kept::CustomerStage;
use crate::decide::compute::state::{Compute, ScheduleState, Server, ServerPhase};
use crate::decide::{Accounts, ApiToken, Refused, SYSTEM, User};

/// The most servers that a suspension stops; a log entry holds 1,024 events.
const MAX_STOPPED: usize = 1_000;
/// The most sessions that a suspension ends. Further ones open nothing while it lasts.
const MAX_ENDED_SESSIONS: usize = 2_048;

/// What goes with a partition.
#[derive(Debug, Clone)]
pub struct Contents<'a> {
    /// Its virtual servers.
    pub servers: Vec<&'a Server>,
    /// The snapshots, recovery points and backups of its servers, also of deleted ones.
    pub copies: Vec<&'a RecoveryPoint>,
    /// The replication and backup jobs that select the partition.
    pub jobs: Vec<&'a ScheduleState>,
    /// Its own networks.
    pub networks: Vec<&'a ServerNetwork>,
    /// Its users. One who has further partitions stays, and loses this one.
    pub users: Vec<&'a User>,
    /// Its own roles.
    pub roles: Vec<&'a Role>,
    /// The API tokens that are narrowed to it.
    pub tokens: Vec<&'a ApiToken>,
}

impl Compute {
    /// What goes with a partition.
    pub fn contents<'a>(
        &'a self,
        accounts: &'a Accounts,
        partition: &'a str,
        now: Timestamp,
    ) -> Contents<'a> {
        let selects_it = |plan: &&ScheduleState| matches!(&plan.schedule.selection, Selection::Partition(own) if own == partition);
        let names_it = |user: &&User| user.profile.partitions.iter().any(|own| own == partition);
        Contents {
            servers: self.servers().filter(|server| server.profile.partition == partition).collect(),
            copies: self.points().filter(|point| point.profile.partition == partition).collect(),
            jobs: self.plans().filter(selects_it).collect(),
            networks: self.networks().filter(|network| network.partition == partition).collect(),
            users: accounts.users().filter(names_it).collect(),
            roles: accounts.roles().filter(|role| role.partition == partition).collect(),
            tokens: accounts.tokens_naming(partition, now).collect(),
        }
    }

    /// The partition of the server that has an address, and since when the partition has it.
    pub(crate) fn holder_of_address(&self, address: IpAddr) -> Option<(&str, Timestamp)> {
        self.holders.get(&address).map(|(partition, since)| (partition.as_str(), *since))
    }

    /// The same for the addresses of all servers.
    pub(crate) fn held_addresses(&self) -> impl Iterator<Item = (IpAddr, (&str, Timestamp))> {
        self.holders.iter().map(|(address, (partition, since))| (*address, (partition.as_str(), *since)))
    }

    /// Follows the addresses and the partition of a server. Call it before the server changes;
    /// `after` is `None` for one that is removed.
    pub(in crate::decide::compute) fn note_holder(
        &mut self,
        id: ServerId,
        after: Option<&ServerSpec>,
        at: Timestamp,
    ) {
        if let Some(before) = self.servers.get(&id).map(|server| &server.profile) {
            let same = after.filter(|after| after.partition == before.partition);
            for own in
                before.addresses().filter(|own| same.is_none_or(|after| !after.has_address(own.address)))
            {
                self.holders.remove(&own.address);
            }
        }
        let Some(after) = after else { return };
        for own in after.addresses() {
            if self.holders.contains_key(&own.address) {
                continue;
            }
            self.holders.insert(own.address, (after.partition.clone(), at));
            // A deleted server that gets the address back must not see the attacks on this one.
            for (_, kept) in self.kept.servers.iter_mut().filter(|(kept_id, _)| **kept_id != id) {
                kept.held_since.remove(&own.address);
            }
        }
    }

    /// The copies of a server go with it to another partition.
    pub(in crate::decide::compute) fn hand_over_copies(
        &mut self,
        ServerChanged { server, before, after, .. }: &ServerChanged,
    ) {
        let copies = self.points.get_mut(server).filter(|_| before.partition != after.partition);
        copies.into_iter().flatten().for_each(|point| point.profile.partition.clone_from(&after.partition));
        let abandoned = self.abandoned.values_mut().filter(|(id, _)| id == server);
        abandoned.for_each(|(_, spec)| spec.partition.clone_from(&after.partition));
    }

    pub(in crate::decide::compute) fn evolve_partition(&mut self, event: &AccountEvent) {
        if let AccountEvent::PartitionCreated(created) = event {
            self.usage.add_customer(&created.partition);
            self.customer_limits.with_share.extend(self.has(Feature::CustomerLimits).then(|| created.partition.clone()));
        } else if let AccountEvent::PartitionRemoved(PartitionRemoved { partition }) = event {
            self.set_data_aside(partition);
            self.usage.remove_customer(partition);
            self.customer_limits.of_partitions.remove(partition);
            self.customer_limits.of_deleted.remove(partition);
            self.customer_limits.with_share.remove(partition);
            self.customer_limits.suspended.remove(partition);
            self.customer_limits.remembered.retain(|_, spec| spec.partition != *partition);
            self.withdraw_offers(partition);
            self.quotas.remove(partition);
            self.descriptions.remove(partition);
            self.certificates.forget_partition(partition);
            self.call_records.remove(&Some(partition.clone()));
            self.tolls.remove(partition);
            self.homes.remove(&Some(partition.clone()));
            self.abandoned.retain(|_, (_, spec)| spec.partition != *partition);
            self.policies.values_mut().for_each(|policy| policy.open_to.retain(|name| name != partition));
            self.offers.values_mut().for_each(|offers| _ = offers.remove(&Some(partition.clone())));
            self.lists.take(partition);
            self.removals.remove(partition);
        } else if let AccountEvent::PartitionSuspended(suspended) = event {
            self.removals.extend(suspended.is_removed.then(|| suspended.partition.clone()));
            self.customer_limits.suspended.insert(suspended.partition.clone());
            // A removal suspends without a reason, so one with a reason is a person's.
            let is_persons = self.has(Feature::WholeUndo) && !suspended.reason.is_empty();
            let his = self.kept.customers.iter_mut().filter(|kept| kept.partition == suspended.partition);
            for customer in his.filter(|kept| kept.stage == CustomerStage::Removing) {
                // A customer who was suspended before has no server that is switched on.
                customer.servers.iter_mut().for_each(|(id, is_on)| *is_on = suspended.running.contains(id));
                if is_persons {
                    customer.suspension = Some(suspended.reason.clone());
                }
            }
        } else if let AccountEvent::RoleRemoved(removed) = event {
            self.keep_role(&removed.role);
        } else if let AccountEvent::PartitionResumed(resumed) = event {
            self.removals.remove(&resumed.partition);
            self.drop_removal(&resumed.partition);
            self.customer_limits.suspended.remove(&resumed.partition);
        }
    }
}

impl Rules<'_> {
    pub(in crate::decide::compute) fn decide_for_partition(
        &self,
        partition: String,
        asked: PartitionCommand,
    ) -> Decided {
        match asked {
            PartitionCommand::Unblock(sources) => self.unblock_for(&partition, sources),
            PartitionCommand::List { list, networks, seconds, note } => {
                self.list_for(&partition, list, networks, (seconds, note))
            }
            PartitionCommand::Delist(list, networks) => self.delist_for(&partition, list, networks),
            PartitionCommand::SetCountries(geo) => self.set_countries_for(&partition, geo),
            PartitionCommand::Suspend(reason) => self.suspend(partition, Some(reason)),
            PartitionCommand::Resume => self.resume(partition),
            PartitionCommand::SetLimits(limits) => self.set_limits(partition, limits),
            PartitionCommand::Describe(change) => self.describe(partition, change),
            PartitionCommand::Remove => self.begin_removal(partition, false),
            PartitionCommand::Purge(None) => self.begin_removal(partition, true),
            PartitionCommand::Purge(Some(removed_at)) => self.purge_customer(&partition, removed_at),
            PartitionCommand::Undelete(removed_at, name) => {
                self.undelete_customer(&partition, removed_at, name)
            }
            PartitionCommand::TakeServer(server) => self.give_server(partition, server),
            PartitionCommand::OfferNetwork(network) => self.offer_network_to(partition, &network),
            PartitionCommand::Equip(wants_copies) => self.equip_first_server(&partition, wants_copies),
        }
    }

    /// Refuses a partition that is no customer's, or in which the caller lacks a privilege.
    pub(super) fn require_customer(&self, partition: &str, privilege: Privilege) -> Result<(), Refused> {
        if !self.model.accounts.has_partition(partition) {
            return Err(Refused::NotFound("customer", partition.to_owned()));
        }
        self.rights.require_in(partition, privilege)?;
        if partition == SYSTEM {
            return Err(Refused::invalid("partition", SYSTEM, "is the provider's; name a customer"));
        }
        Ok(())
    }

    pub(super) fn require_right_to_manage(&self, partition: &str) -> Result<(), Refused> {
        self.rights.require(Privilege::PartitionEdit)?;
        self.require_customer(partition, Privilege::PartitionEdit)
    }

    /// Without a reason this is the first step of a removal.
    pub(super) fn suspend(&self, partition: String, reason: Option<String>) -> Decided {
        self.require_right_to_manage(&partition)?;
        reason.iter().try_for_each(|reason| check_text("reason", reason))?;
        let before = self.model.accounts.suspension(&partition);
        let is_removed = reason.is_none() || before.is_some_and(|before| before.is_removed);
        let reason =
            reason.filter(|reason| !reason.is_empty()).or(before.map(|before| before.reason.clone()));
        if before
            .is_some_and(|before| Some(&before.reason) == reason.as_ref() && before.is_removed == is_removed)
        {
            return Ok(Vec::new());
        }
        let runs_at_site = |server: &Server| self.compute.taken_over_by(server.id).is_some_and(|away| !away.is_off);
        let own = self.compute.servers().filter(|server| server.profile.partition == partition);
        let on = Vec::from_iter(own.filter(|server| server.is_on || runs_at_site(server)));
        if MAX_STOPPED < on.len() {
            let detail = format!("{partition} runs more than {MAX_STOPPED} servers; stop some first");
            return Err(Refused::Conflict("list_full", detail));
        }
        let running =
            before.map_or_else(|| on.iter().map(|server| server.id).collect(), |before| before.running.clone());
        let ended = self.end_sessions_of(&partition);
        let suspended =
            PartitionSuspended { partition, reason: reason.unwrap_or_default(), running, is_removed };
        Ok([suspended.into()]
            .into_iter()
            .chain(on.into_iter().filter(|server| server.is_on).map(|server| self.power(server, false)))
            .chain(ended)
            .collect())
    }

    /// Ends the sessions of the users who have no other partition that they may use.
    fn end_sessions_of(&self, partition: &str) -> Option<Event> {
        let (accounts, sessions) = (&self.model.accounts, &self.model.sessions);
        let is_shut = |name: &String| name == partition || accounts.suspension(name).is_some();
        let is_shut_out =
            |user: &User| !user.profile.partitions.is_empty() && user.profile.partitions.iter().all(is_shut);
        let open = sessions.open().map(|began| began.session);
        let own =
            open.filter(|id| sessions.user_of(*id).and_then(|id| accounts.user(id)).is_some_and(is_shut_out));
        let sessions = Vec::from_iter(own.take(MAX_ENDED_SESSIONS));
        (!sessions.is_empty())
            .then(|| SessionsEnded { sessions, cause: SessionEnd::Revoked, by: self.actor() }.into())
    }

    fn resume(&self, partition: String) -> Decided {
        self.require_right_to_manage(&partition)?;
        let Some(suspension) = self.model.accounts.suspension(&partition) else { return Ok(Vec::new()) };
        let may_start = |server: &&Server| {
            server.profile.partition == partition
                && self.compute.state_of(server) != ServerPhase::Deleting
                && self.refuse_if_at_site(server).is_ok()
                && !server.was_stopped_at_site
        };
        let ran = suspension.running.iter().filter_map(|id| self.compute.server(*id)).filter(may_start);
        let started = Vec::from_iter(ran.map(|server| self.power(server, true)));
        Ok([vec![PartitionResumed { partition }.into()], started].concat())
    }

    pub(in crate::decide::compute) fn refuse_start_while_suspended(
        &self,
        events: &[Event],
    ) -> Result<(), Refused> {
        let Some(partition) = events.iter().find_map(|event| self.suspension_against(event)) else {
            return Ok(());
        };
        let detail = format!("{partition} is suspended; run `palisade customer resume {partition}` first");
        Err(Refused::Conflict("partition_suspended", detail))
    }

    /// The suspended partition in which an event would start a server.
    pub(in crate::decide::compute) fn suspension_against<'e>(&self, event: &'e Event) -> Option<&'e String> {
        let Event::Compute(event) = event else { return None };
        let partition = if let ComputeEvent::ServerPowerSet(set) = &**event {
            set.is_on.then_some(&set.subject.partition)
        } else if let ComputeEvent::ServerAdded(added) = &**event {
            added.is_on.then_some(&added.profile.partition)
        } else if let ComputeEvent::ServerChanged(changed) = &**event {
            let is_on = self.compute.server(changed.server).is_some_and(|server| server.is_on);
            (is_on && changed.before.partition != changed.after.partition).then_some(&changed.after.partition)
        } else {
            None
        };
        partition.filter(|partition| self.model.accounts.suspension(partition).is_some())
    }

    pub(in crate::decide::compute) fn require_right_to_hand_over(&self, to: &str) -> Result<(), Refused> {
        if self.rights.require(Privilege::PartitionEdit).is_err() {
            return Err(Refused::Forbidden(
                "only the provider moves a server to another customer".to_owned(),
            ));
        }
        self.check_partition(to)
    }

    /// Refuses a server with an address in the network of another customer.
    pub(in crate::decide::compute) fn refuse_foreign_network(
        &self,
        spec: &ServerSpec,
        advice: &str,
    ) -> Result<(), Refused> {
        let is_foreign =
            |network: &&ServerNetwork| ![SYSTEM, &spec.partition].contains(&network.partition.as_str());
        self.compute.networks_of(spec).find(is_foreign).map_or(
            Ok(()),
            |ServerNetwork { name, partition, .. }| {
                let detail =
                    format!("{} has an address in {name}, a network of {partition}; {advice}", spec.name);
                Err(Refused::Conflict("still_in_use", detail))
            },
        )
    }

    fn give_server(&self, partition: String, id: ServerId) -> Decided {
        let server = self.server(id, Privilege::ServerEdit)?;
        self.require_right_to_hand_over(&partition)?;
        if server.profile.partition == partition {
            return Ok(Vec::new());
        }
        // A copy takes the settings that its server has when it ends.
        self.refuse_if_busy(server, |job| {
            !matches!(job.work, JobKind::Copy { purpose: SnapshotPurpose::Replica(_), .. })
        })?;
        self.refuse_if_at_site(server)?;
        let mut after = ServerSpec { partition, ..server.profile.clone() };
        let advice = "first give it one in a network of the provider, with `palisade server address set`";
        self.refuse_foreign_network(&after, advice)?;
        self.compute.add_limits_for_quotas(&mut after);
        self.add_customers_limits(&mut after, &server.place, None);
        let named = name_all_endpoints(&after);
        let (removals, lost) = self.leave_names_behind(server, &after.partition);
        let changed = ServerChanged { server: id, after, before: server.profile.clone(), is_live: false };
        // The server's snapshots and backups go with it, and have its keys too.
        let exposed = self.compute.keys_exposed(server.subject(), true, self.now.clock);
        Ok([removals, vec![changed.into()], named, Vec::from_iter(lost), Vec::from_iter(exposed)].concat())
    }

    fn power(&self, server: &Server, is_on: bool) -> Event {
        ServerPowerSet { subject: server.subject(), is_on, grace_seconds: self.compute.grace_for_provider(server) }
            .into()
    }
}
