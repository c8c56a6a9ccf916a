//! Who may manage a customer, and the rules that suspend and resume it.

use log_format::event::{
    ComputeEvent, CustomerResumed, CustomerSuspended, Event, Privilege, ServerPowerSet, SessionEnd,
    SessionsEnded,
};

use super::Rules;
use crate::access::{SYSTEM, User};
use crate::common::{Refused, check_text};
use crate::inventory::{Decided, Server, ServerPhase};

/// The most servers that a suspension stops; a log entry holds 1,024 events.
const MAX_STOPPED: usize = 1_000;

/// The most sessions that a suspension ends. Further sessions grant no access while the suspension
/// lasts.
const MAX_ENDED_SESSIONS: usize = 2_048;

impl Rules<'_> {
    /// Refuses a name that is not that of a real customer, or a caller who lacks the privilege for
    /// that customer.
    pub(crate) fn require_customer(
        self,
        customer: &str,
        privilege: Privilege,
    ) -> Result<(), Refused> {
        if !self.base.accounts.has_customer(customer) {
            return Err(Refused::NotFound("customer", customer.to_owned()));
        }
        self.base.rights.require_in(customer, privilege)?;
        if customer == SYSTEM {
            return Err(Refused::invalid(
                "partition",
                SYSTEM,
                "is the provider's; name a customer",
            ));
        }
        Ok(())
    }

    pub(crate) fn require_right_to_manage(self, customer: &str) -> Result<(), Refused> {
        self.base.rights.require(Privilege::CustomerEdit)?;
        self.require_customer(customer, Privilege::CustomerEdit)
    }

    /// Suspends a customer. Without a reason, this is the first step of a removal.
    pub(crate) fn suspend(self, customer: String, reason: Option<String>) -> Decided {
        self.require_right_to_manage(&customer)?;
        reason
            .iter()
            .try_for_each(|reason| check_text("reason", reason))?;
        let before = self.base.accounts.suspension(&customer);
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
            self.sites()
                .taken_over_by(server.id)
                .is_some_and(|away| !away.is_off)
        };
        let servers = self
            .inventory()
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
    fn end_sessions_of(self, customer: &str) -> Option<Event> {
        let accounts = self.base.accounts;
        let sessions = self.base.sessions;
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
                by: self.base.actor(),
            }
            .into()
        })
    }

    pub(crate) fn resume(self, customer: String) -> Decided {
        self.require_right_to_manage(&customer)?;
        let Some(suspension) = self.base.accounts.suspension(&customer) else {
            return Ok(Vec::new());
        };
        let may_start = |server: &&Server| {
            server.profile.customer == customer
                && self.inventory().state_of(server) != ServerPhase::Deleting
                && self.site_rules().refuse_if_at_site(server).is_ok()
                && !server.was_stopped_at_site
        };
        let servers_to_start = suspension
            .running
            .iter()
            .filter_map(|id| self.inventory().server(*id))
            .filter(may_start);
        let started =
            Vec::from_iter(servers_to_start.map(|server| self.power_set_event(server, true)));
        Ok([vec![CustomerResumed { customer }.into()], started].concat())
    }

    pub(crate) fn refuse_start_while_suspended(self, events: &[Event]) -> Result<(), Refused> {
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
    pub(crate) fn suspended_customer_of_start(self, event: &Event) -> Option<&String> {
        let Event::Compute(event) = event else {
            return None;
        };
        let customer = if let ComputeEvent::ServerPowerSet(set) = &**event {
            set.is_on.then_some(&set.subject.customer)
        } else if let ComputeEvent::ServerAdded(added) = &**event {
            added.is_on.then_some(&added.profile.customer)
        } else if let ComputeEvent::ServerChanged(changed) = &**event {
            let is_on = self
                .inventory()
                .server(changed.server)
                .is_some_and(|server| server.is_on);
            (is_on && changed.before.customer != changed.after.customer)
                .then_some(&changed.after.customer)
        } else {
            None
        };
        customer.filter(|customer| self.base.accounts.suspension(customer).is_some())
    }

    fn power_set_event(self, server: &Server, is_on: bool) -> Event {
        ServerPowerSet {
            subject: server.subject(),
            is_on,
            grace_seconds: self.customers().provider_grace_seconds(server),
        }
        .into()
    }
}
