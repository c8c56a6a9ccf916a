//! What a caller may do, given its role, customers and token. Nothing is allowed by default.
//!
//! The host that receives a request and the leader call the same functions. An object outside the
//! caller's customers is reported as not found. An object inside them is forbidden if the caller
//! lacks the privilege.

use std::collections::BTreeSet;

use log_format::event::{ApiTokenId, Credential, CredentialKind, Privilege, Role};
use log_format::ids::UserId;
use log_format::readers::Audience;
use log_format::time::Timestamp;

use super::accounts::{Accounts, ApiToken, User};
use super::roles::{SYSTEM, is_read_privilege, is_system_privilege, privileges_of};
use super::sessions::Sessions;
use crate::common::{Refused, Rejection};

/// The rights of a caller at one entry of the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rights {
    /// The user; `None` for the cluster itself and for a host's own administrator.
    pub user: Option<UserId>,
    /// The API token, if the caller presented one.
    pub token: Option<ApiTokenId>,
    /// Whether the role needs a second factor that the user has not set up. Then no privilege
    /// applies.
    pub lacks_second_factor: bool,
    /// Whether the role needs a second factor. This requirement also applies to the user's tokens.
    needs_second_factor: bool,
    is_read_only: bool,
    privileges: BTreeSet<Privilege>,
    /// The customers to which the caller has access; `None` means all.
    customers: Option<BTreeSet<String>>,
}

impl Accounts {
    /// The rights that a credential gives, if it is still valid.
    pub fn rights(
        &self,
        sessions: &Sessions,
        credential: &Credential,
        now: Timestamp,
    ) -> Result<Rights, Rejection> {
        let Credential { kind, id, address } = *credential;
        let active_user = |id| self.user(id).filter(|user| user.is_active());
        match kind {
            CredentialKind::Session if sessions.has_ended(id) => Err(Rejection::SessionEnded),
            // An unknown session is accepted: a sign-in with a one-time password needs no leader,
            // so it may be recorded later.
            CredentialKind::Session | CredentialKind::LocalToken => Ok(Rights::all()),
            CredentialKind::UserSession => {
                let user = sessions
                    .user_of(id)
                    .and_then(active_user)
                    .ok_or(Rejection::SessionEnded)?;
                self.require_unsuspended(user)?;
                Ok(self.rights_of(user, None))
            }
            CredentialKind::ApiToken => {
                let token = self.token(ApiTokenId::from_credential(id)).filter(|token| {
                    let networks = &token.restrictions.networks;
                    token.is_active(now)
                        && (networks.is_empty()
                            || networks.iter().any(|network| network.contains(&address)))
                });
                let user = token
                    .and_then(|token| active_user(token.user))
                    .ok_or(Refused::TokenEnded)?;
                self.require_unsuspended(user)?;
                Ok(self.rights_of(user, token))
            }
        }
    }

    /// The rights of an active user, in a session or with a token.
    pub fn rights_of(&self, user: &User, token: Option<&ApiToken>) -> Rights {
        let role = self.role(&user.profile.role);
        let needs_second_factor = role.is_some_and(|role| role.needs_second_factor);
        let lacks_second_factor = needs_second_factor && token.is_none() && user.totp.is_none();
        let is_read_only = token.is_some_and(|token| token.restrictions.is_read_only);
        let applies = |privilege: &Privilege| {
            !lacks_second_factor && (!is_read_only || is_read_privilege(*privilege))
        };
        let customer_lists = [&user.profile.customers]
            .into_iter()
            .chain(token.map(|token| &token.restrictions.customers));
        let customer_lists = customer_lists
            .filter(|names| !names.is_empty())
            .map(|names| BTreeSet::from_iter(names.clone()));
        let mut customers = customer_lists.reduce(|limit, narrowed| &limit & &narrowed);
        if !rate_limited_customers(&user.profile.customers).is_empty() {
            customers
                .iter_mut()
                .for_each(|customer| customer.retain(|name| self.suspension(name).is_none()));
        }
        Rights {
            user: Some(user.id),
            token: token.map(|token| token.id),
            lacks_second_factor,
            needs_second_factor,
            is_read_only,
            privileges: role
                .into_iter()
                .flat_map(privileges_of)
                .filter(applies)
                .collect(),
            customers,
        }
    }
}

impl Rights {
    /// All rights, as a host's own administrator has them.
    pub fn all() -> Self {
        let privileges = Privilege::ALL.into();
        Self {
            user: None,
            token: None,
            lacks_second_factor: false,
            needs_second_factor: false,
            is_read_only: false,
            privileges,
            customers: None,
        }
    }

    /// Whether the caller has access to every customer, including future ones.
    pub const fn has_access_to_all(&self) -> bool {
        self.customers.is_none()
    }

    /// Which texts of events the caller may read.
    pub fn audience(&self) -> Audience {
        if !self.has_access_to(SYSTEM) {
            Audience::Customer
        } else if self.has_access_to_all() && self.privileges.len() == Privilege::ALL.len() {
            Audience::Administrator
        } else {
            Audience::Viewer
        }
    }

    /// The customers whose rate limits apply to the caller; none for the provider.
    pub fn rate_limited_customers(&self) -> Vec<String> {
        match self
            .customers
            .as_ref()
            .filter(|customers| !customers.contains(SYSTEM))
        {
            None => Vec::new(),
            // Tokens whose owners have lost their customers share one rate limit.
            Some(customers) if customers.is_empty() => vec![String::new()],
            Some(customers) => customers.iter().cloned().collect(),
        }
    }

    /// These rights, restricted to one customer; `None` if the caller has no access to that
    /// customer.
    pub fn restricted_to(&self, customer: &str) -> Option<Self> {
        self.has_access_to(customer).then(|| Self {
            customers: Some([customer.to_owned()].into()),
            ..self.clone()
        })
    }

    /// Whether the caller has access to a customer's objects.
    pub fn has_access_to(&self, customer: &str) -> bool {
        self.customers
            .as_ref()
            .is_none_or(|customers| customers.contains(customer))
    }

    /// Whether the caller has access to all of these customers. An empty list means every customer.
    pub fn has_access_to_each(&self, customers: &[String]) -> bool {
        self.has_access_to_all()
            || (!customers.is_empty() && customers.iter().all(|name| self.has_access_to(name)))
    }

    /// Whether the caller can use a privilege.
    pub fn has(&self, privilege: Privilege) -> bool {
        self.require(privilege).is_ok()
    }

    /// Refuses a caller who cannot use a privilege.
    pub fn require(&self, privilege: Privilege) -> Result<(), Refused> {
        if is_system_privilege(privilege) && !self.has_access_to(SYSTEM) {
            return Err(Refused::OutsideSystem);
        }
        self.require_for_own_customers(privilege)
    }

    /// Refuses a caller who cannot use a privilege for the systems of one customer.
    pub fn require_in(&self, customer: &str, privilege: Privilege) -> Result<(), Refused> {
        if !self.has_access_to(customer) {
            return Err(Refused::NotFound("customer", customer.to_owned()));
        }
        self.require_for_own_customers(privilege)
    }

    /// Refuses a caller who cannot use a privilege for the systems of all its own customers.
    pub fn require_for_own_customers(&self, privilege: Privilege) -> Result<(), Refused> {
        if self.privileges.contains(&privilege) {
            return Ok(());
        }
        if !is_read_privilege(privilege) {
            self.require_write_access()?;
        }
        Err(Refused::Forbidden(format!(
            "your role lacks the privilege {}; ask an administrator",
            privilege.name()
        )))
    }

    /// Refuses a read-only token.
    pub fn require_write_access(&self) -> Result<(), Refused> {
        forbid_unless(
            !self.is_read_only,
            "this API token is read-only; use another one",
        )
    }

    /// Refuses every API token, since a stolen one must not create credentials that outlive it.
    pub fn require_not_token(&self) -> Result<(), Refused> {
        let advice = "an API token cannot create tokens or change passwords and second factors; \
                      use the console, or the command line on a host";
        forbid_unless(self.token.is_none(), advice)
    }

    /// Whether the caller may know that a user exists. Users of all customers belong to [`SYSTEM`].
    pub fn may_see_user(&self, user: &User) -> bool {
        let customers = &user.profile.customers;
        self.user == Some(user.id)
            || customers.iter().any(|name| self.has_access_to(name))
            || (customers.is_empty() && self.has_access_to(SYSTEM))
    }

    /// Whether the caller is this user, and not a token for only some of the user's customers.
    pub fn is_user_with_all_customers(&self, user: &User) -> bool {
        self.user == Some(user.id) && self.has_access_to_each(&user.profile.customers)
    }

    /// Whether the caller may know that a role exists.
    pub fn may_see_role(&self, role: &Role) -> bool {
        role.customer == SYSTEM || self.has_access_to(&role.customer)
    }

    /// Refuses a caller who may not act on a user. The user must have no right that the caller
    /// lacks, or the caller could gain that right through a new password or token.
    pub fn require_authority_over(
        &self,
        accounts: &Accounts,
        user: &User,
        privilege: Privilege,
    ) -> Result<(), Refused> {
        self.require(privilege)?;
        self.require_customers(&user.profile.customers)?;
        accounts
            .role(&user.profile.role)
            .map_or(Ok(()), |role| self.require_privileges_of(role))
    }

    /// Whether the caller may see and end a session of this user. `user` is `None` for a session
    /// that a one-time password opened, which has every right.
    pub fn may_manage_session_of(&self, accounts: &Accounts, user: Option<UserId>) -> bool {
        match user.and_then(|id| accounts.user(id)) {
            Some(user) => {
                self.is_user_with_all_customers(user)
                    || self
                        .require_authority_over(accounts, user, Privilege::UserEdit)
                        .is_ok()
            }
            None => self.has_access_to_all() && self.privileges.len() == Privilege::ALL.len(),
        }
    }

    pub(super) fn require_customers(&self, customers: &[String]) -> Result<(), Refused> {
        forbid_unless(
            self.has_access_to_each(customers),
            "this concerns customers that are not yours; ask an administrator",
        )
    }

    /// Prevents a caller who needs a second factor from granting a role that needs none. The caller
    /// could otherwise use that access to avoid the second factor.
    pub(super) fn require_same_second_factor_rule(&self, role: &Role) -> Result<(), Refused> {
        let advice = format!(
            "your role needs a second factor, so you can give access only under roles that do, and {} does \
             not; ask an administrator",
            role.name
        );
        forbid_unless(
            role.needs_second_factor || !self.needs_second_factor,
            &advice,
        )
    }

    pub(super) fn require_privileges_of(&self, role: &Role) -> Result<(), Refused> {
        privileges_of(role)
            .find(|privilege| !self.privileges.contains(privilege))
            .map_or(Ok(()), |lacking| {
                let role = &role.name;
                let lacking = lacking.name();
                Err(Refused::Forbidden(format!(
                    "the role {role} has {lacking}, which you lack; ask an administrator"
                )))
            })
    }
}

/// The customers whose rate limits apply to a user of `customers`. No limits apply to the
/// provider's users, who are in [`SYSTEM`] or in all customers.
pub fn rate_limited_customers(customers: &[String]) -> &[String] {
    if customers.iter().any(|name| name == SYSTEM) {
        &[]
    } else {
        customers
    }
}

pub(crate) fn forbid_unless(is_allowed: bool, refusal_text: &str) -> Result<(), Refused> {
    if is_allowed {
        Ok(())
    } else {
        Err(Refused::Forbidden(refusal_text.to_owned()))
    }
}
