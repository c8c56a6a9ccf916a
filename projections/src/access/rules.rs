//! Dispatches a change of users, roles, customers or tokens to its rule. The command contains the
//! requested event; the rule checks the caller's rights, and completes the event.

use log_format::event::{
    AccountEvent, AuditRetentionSet, Event, OldEventsExpire, Privilege, SessionEnd, SessionsEnded,
};
use log_format::ids::{CredentialId, UserId};
use log_format::time::Timestamp;

use super::accounts::{Accounts, User};
use super::caller::Caller;
use super::reach::{Rights, forbid_unless};
use super::sessions::Sessions;
use crate::common::{Refused, Rejection};

/// The shortest time for which audit records are kept.
const MIN_AUDIT_DAYS: u32 = 90;

pub(super) type Decided = Result<Vec<Event>, Refused>;

/// The inputs of the rules.
pub(super) struct Rules<'a> {
    pub(super) accounts: &'a Accounts,
    sessions: &'a Sessions,
    pub(super) caller: &'a Caller,
    pub(super) rights: Rights,
    /// The leader's clock. Tokens, links and codes use it because the log's time may be ahead.
    pub(super) now: Timestamp,
}

impl Accounts {
    /// The events that add a customer. The caller's right to do so must already be checked.
    pub(crate) fn new_customer(
        &self,
        sessions: &Sessions,
        name: String,
        now: Timestamp,
    ) -> Decided {
        Rules {
            accounts: self,
            sessions,
            caller: &Caller::SYSTEM,
            rights: Rights::all(),
            now,
        }
        .create_customer(name)
    }

    /// Turns a requested event into the events to log, or refuses it.
    pub fn decide(
        &self,
        sessions: &Sessions,
        by: &Caller,
        requested_event: AccountEvent,
        now: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        let rights = by
            .credential
            .map(|credential| self.rights(sessions, &credential, now))
            .transpose()?;
        let rules = Rules {
            accounts: self,
            sessions,
            caller: by,
            rights: rights.unwrap_or_else(Rights::all),
            now,
        };
        Ok(match requested_event {
            AccountEvent::CustomerCreated(created) => rules.create_customer(created.customer),
            AccountEvent::CustomerRemoved(removed) => rules.remove_customer(removed.customer),
            AccountEvent::RoleDefined(defined) => rules.define_role(defined),
            AccountEvent::RoleRemoved(removed) => rules.remove_role(&removed.role.name),
            AccountEvent::UserCreated(created) => rules.create_user(created),
            AccountEvent::UserChanged(changed) => rules.change_user(changed),
            AccountEvent::UserRemoved(removed) => rules.remove_user(removed.user.id),
            AccountEvent::PasswordLinkIssued(issued) => rules.issue_password_link(issued),
            AccountEvent::PasswordSet(set) => rules.set_password(set),
            AccountEvent::TotpEnrolled(enrolled) => rules.enrol_second_factor(enrolled),
            AccountEvent::TotpRemoved(removed) => rules.remove_second_factor(removed.user.id),
            AccountEvent::TotpFailed(failed) => rules.count_wrong_code(failed.user.id),
            AccountEvent::UserSignedIn(signed) => rules.sign_in(signed),
            AccountEvent::ApiTokenCreated(created) => rules.create_token(created),
            AccountEvent::ApiTokensRevoked(revoked) => rules.revoke_tokens(revoked),
            AccountEvent::ApiTokensUsed(used) => rules.record_token_uses(used),
            AccountEvent::SessionsUsed(used) => rules
                .require_host_caller()
                .map(|()| sessions.record_uses(used, now)),
            AccountEvent::CustomerSuspended(_) | AccountEvent::CustomerResumed(_) => Err(
                Refused::Forbidden("that is a command about servers, too".to_owned()),
            ),
            AccountEvent::CallerIdentified(_) => Err(Refused::Forbidden(
                "only the leader names callers".to_owned(),
            )),
            AccountEvent::RequestNoted(noted) => {
                rules.require_host_caller().map(|()| vec![noted.into()])
            }
            AccountEvent::AuditRetentionSet(set) => rules.set_audit_retention(set.days),
            AccountEvent::OldEventsExpire(_) => rules.let_old_events_expire(),
        }?)
    }
}

impl Rules<'_> {
    /// Looks up a user that is visible to the caller.
    pub(super) fn user(&self, id: UserId) -> Result<&User, Refused> {
        let user = self
            .accounts
            .user(id)
            .filter(|user| self.rights.may_see_user(user));
        user.ok_or_else(|| Refused::NotFound("user", id.to_string()))
    }

    /// Looks up a user that the caller may act on with this privilege.
    pub(super) fn managed_user(&self, id: UserId, privilege: Privilege) -> Result<&User, Refused> {
        let user = self.user(id)?;
        self.rights
            .require_authority_over(self.accounts, user, privilege)
            .map(|()| user)
    }

    pub(super) fn own_or_managed_user(
        &self,
        id: UserId,
        privilege: Privilege,
    ) -> Result<&User, Refused> {
        if self.rights.is_user_with_all_customers(self.user(id)?) {
            self.user(id)
        } else {
            self.managed_user(id, privilege)
        }
    }

    pub(super) fn require_host_caller(&self) -> Result<(), Refused> {
        forbid_unless(self.caller.credential.is_none(), "only a host reports that")
    }

    /// Ends a user's sessions, except one.
    pub(super) fn end_sessions(&self, user: &User, except: Option<CredentialId>) -> Option<Event> {
        let is_chosen =
            |id: &CredentialId| Some(*id) != except && self.sessions.user_of(*id) == Some(user.id);
        let sessions: Vec<_> = self
            .sessions
            .open_sessions()
            .map(|sign_in| sign_in.session)
            .filter(is_chosen)
            .collect();
        let by = self.caller.actor.clone();
        (!sessions.is_empty()).then(|| {
            SessionsEnded {
                sessions,
                cause: SessionEnd::Revoked,
                by,
            }
            .into()
        })
    }

    fn let_old_events_expire(&self) -> Decided {
        self.rights.require(Privilege::AuditEdit)?;
        let order = OldEventsExpire {
            by: self.caller.actor.clone(),
        };
        Ok(Vec::from_iter(
            (!self.accounts.do_old_events_expire()).then(|| order.into()),
        ))
    }

    fn set_audit_retention(&self, days: Option<u32>) -> Decided {
        self.rights.require(Privilege::AuditEdit)?;
        if let Some(days) = days.filter(|days| *days < MIN_AUDIT_DAYS) {
            let advice =
                format!("is too short; keep audit records for {MIN_AUDIT_DAYS} days at least");
            return Err(Refused::invalid("days", &days.to_string(), advice));
        }
        let before = self.accounts.audit_days();
        Ok(if days == before {
            Vec::new()
        } else {
            vec![AuditRetentionSet { days, before }.into()]
        })
    }
}
