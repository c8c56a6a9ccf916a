//! Why a user may do something, step by step.

use ipnet::IpNet;
use log_format::event::Privilege;
use log_format::time::Timestamp;

use super::accounts::{Accounts, ApiToken, User};
use super::reach::rate_limited_customers;
use super::roles::{
    OWN_SYSTEM_PRIVILEGES, SYSTEM, is_read_privilege, is_system_privilege, privileges_of,
};

/// The question whether a user has a privilege for a customer's objects.
#[derive(Debug, Clone, Copy)]
pub struct AccessQuestion<'a> {
    pub user: &'a User,
    /// One of the user's tokens; `None` for a session.
    pub token: Option<&'a ApiToken>,
    pub privilege: Privilege,
    /// The customer that owns the object.
    pub customer: &'a str,
}

/// The result of checking one condition. All conditions must be met.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AccessFinding {
    UserActive,
    UserSuspended,
    CustomerSuspended,
    SecondFactorMissing,
    OnlyInSystem,
    InCustomer,
    NotInCustomer,
    RoleHas,
    RoleLacks,
    TokenExpired,
    TokenReadOnly,
    TokenForOtherCustomers,
    TokenAllows,
    TokenNetwork(IpNet),
}

impl AccessFinding {
    /// Whether the condition is met.
    pub const fn passes(self) -> bool {
        matches!(
            self,
            Self::UserActive
                | Self::InCustomer
                | Self::RoleHas
                | Self::TokenAllows
                | Self::TokenNetwork(_)
        )
    }

    /// The finding as a sentence.
    pub fn sentence(self, question: AccessQuestion<'_>) -> String {
        let AccessQuestion {
            user,
            token,
            privilege,
            customer,
        } = question;
        let email = &user.profile.email;
        let role = &user.profile.role;
        let action = privilege.name();
        let token = token.map(|token| token.id.to_string()).unwrap_or_default();
        match self {
            Self::UserActive => format!("{email} is active."),
            Self::UserSuspended => format!("{email} is suspended."),
            Self::CustomerSuspended => format!("The customer {customer} is suspended."),
            Self::SecondFactorMissing => {
                format!("The role {role} needs a second factor, which is not set up.")
            }
            Self::OnlyInSystem => format!("{action} applies only to the provider, {SYSTEM}."),
            Self::InCustomer => format!("{email} has access to {customer}."),
            Self::NotInCustomer => format!("{email} has no access to {customer}."),
            Self::RoleHas => format!("The role {role} has {action}."),
            Self::RoleLacks => format!("The role {role} lacks {action}."),
            Self::TokenExpired => format!("The token {token} has expired."),
            Self::TokenReadOnly => format!("The token {token} is read-only."),
            Self::TokenForOtherCustomers => format!("The token {token} is for other customers."),
            Self::TokenAllows => format!("The token {token} allows it."),
            Self::TokenNetwork(network) => format!("It works from {network}."),
        }
    }
}

impl Accounts {
    /// Checks each condition, in the order in which a request is checked.
    pub fn explain(&self, question: AccessQuestion<'_>, now: Timestamp) -> Vec<AccessFinding> {
        use AccessFinding as Found;
        let AccessQuestion {
            user,
            token,
            privilege,
            customer,
        } = question;
        let user_rights = self.rights_of(user, None);
        let token_rights = self.rights_of(user, token);
        let mut findings = vec![if user.is_active() {
            Found::UserActive
        } else {
            Found::UserSuspended
        }];
        if self.suspension(customer).is_some()
            && !rate_limited_customers(&user.profile.customers).is_empty()
        {
            findings.push(Found::CustomerSuspended);
        }
        if token_rights.lacks_second_factor {
            findings.push(Found::SecondFactorMissing);
        }
        if is_system_privilege(privilege)
            && customer != SYSTEM
            && !OWN_SYSTEM_PRIVILEGES.contains(&privilege)
        {
            findings.push(Found::OnlyInSystem);
        }
        findings.push(if user_rights.has_access_to(customer) {
            Found::InCustomer
        } else {
            Found::NotInCustomer
        });
        let role_has_privilege = self
            .role(&user.profile.role)
            .into_iter()
            .flat_map(privileges_of)
            .any(|role_privilege| role_privilege == privilege);
        findings.push(if role_has_privilege {
            Found::RoleHas
        } else {
            Found::RoleLacks
        });
        if let Some(token) = token {
            findings.push(if !token.is_active(now) {
                Found::TokenExpired
            } else if token.restrictions.is_read_only && !is_read_privilege(privilege) {
                Found::TokenReadOnly
            } else if user_rights.has_access_to(customer) && !token_rights.has_access_to(customer) {
                Found::TokenForOtherCustomers
            } else {
                Found::TokenAllows
            });
            findings.extend(
                token
                    .restrictions
                    .networks
                    .iter()
                    .copied()
                    .map(Found::TokenNetwork),
            );
        }
        findings
    }
}
