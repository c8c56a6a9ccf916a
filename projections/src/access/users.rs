//! The rules for adding, changing and removing users.

use log_format::event::{Privilege, Profile, UserChanged, UserCreated, UserRemoved, UserStatus};
use log_format::ids::UserId;

use super::accounts::User;
use super::api_tokens::revoke_all;
use super::reach::forbid_unless;
use super::roles::{ADMINISTRATOR, GLOBAL_ROLES, SYSTEM};
use super::rules::{Decided, Rules};
use crate::common::{Refused, check_email, check_text};

/// The maximum number of users.
const MAX_USERS: usize = 20_000;
/// The number of roles that an error names as examples.
const ROLES_SHOWN: usize = 12;

impl Rules<'_> {
    pub(super) fn create_user(&self, mut created: UserCreated) -> Decided {
        self.rights.require(Privilege::UserEdit)?;
        self.check_profile(created.user, &mut created.profile)?;
        if self.accounts.user(created.user).is_some() {
            return Err(Refused::Exists("user", created.profile.email));
        }
        if self.accounts.users.len() >= MAX_USERS {
            return Err(Refused::Full("users", MAX_USERS));
        }
        Ok(vec![created.into()])
    }

    pub(super) fn change_user(&self, mut changed: UserChanged) -> Decided {
        let user = self.managed_user(changed.user, Privilege::UserEdit)?;
        self.check_profile(user.id, &mut changed.after)?;
        let is_own_token = self.rights.token.is_some() && self.rights.user == Some(user.id);
        forbid_unless(
            !(is_own_token && changed.after.differs_in_access(&user.profile)),
            "an API token cannot change its owner's e-mail address, status, role or customers; use the console",
        )?;
        if *changed.after == user.profile {
            return Ok(Vec::new());
        }
        if *changed.before != user.profile {
            return Err(Refused::Changed(user.profile.email.clone()));
        }
        let is_suspended = changed.after.status == UserStatus::Suspended;
        if is_suspended || changed.after.role != ADMINISTRATOR {
            self.refuse_if_last_administrator(user)?;
        }
        let mut events = vec![changed.into()];
        if is_suspended {
            events.extend(
                revoke_all(user)
                    .into_iter()
                    .chain(self.end_sessions(user, None)),
            );
        }
        Ok(events)
    }

    pub(super) fn remove_user(&self, id: UserId) -> Decided {
        let user = self.managed_user(id, Privilege::UserEdit)?;
        self.refuse_if_last_administrator(user)?;
        let removed = UserRemoved {
            user: user.person(),
        }
        .into();
        Ok([removed]
            .into_iter()
            .chain(revoke_all(user))
            .chain(self.end_sessions(user, None))
            .collect())
    }

    fn refuse_if_last_administrator(&self, leaving_user: &User) -> Result<(), Refused> {
        if self
            .accounts
            .administrators()
            .map(|user| user.id)
            .eq([leaving_user.id])
        {
            return Err(Refused::LastAdministrator(
                leaving_user.profile.email.clone(),
            ));
        }
        Ok(())
    }

    fn check_profile(&self, id: UserId, profile: &mut Profile) -> Result<(), Refused> {
        let Profile {
            email,
            status: _,
            role,
            customers,
            first_name,
            last_name,
            phone,
            fax,
        } = profile;
        check_email(email)?;
        for (field, text) in [
            ("first_name", first_name),
            ("last_name", last_name),
            ("phone", phone),
            ("fax", fax),
        ] {
            check_text(field, text)?;
        }
        self.check_grant(self.accounts.user(id), role, customers)?;
        if self
            .accounts
            .user_by_email(email)
            .is_some_and(|other| other.id != id)
        {
            return Err(Refused::Exists("user", email.clone()));
        }
        Ok(())
    }

    /// A caller grants only privileges and customers that the caller has.
    fn check_grant(
        &self,
        user: Option<&User>,
        role_name: &str,
        customers: &mut Vec<String>,
    ) -> Result<(), Refused> {
        let visible_roles = || {
            self.accounts
                .roles()
                .filter(|role| self.rights.may_see_role(role))
        };
        let role = visible_roles()
            .find(|role| role.name == role_name)
            .ok_or_else(|| {
                let names: Vec<&str> = visible_roles()
                    .take(ROLES_SHOWN)
                    .map(|role| role.name.as_str())
                    .collect();
                Refused::invalid(
                    "role",
                    role_name,
                    format!("is not a role; use one such as {}", names.join(", ")),
                )
            })?;
        self.check_customers(customers)?;
        if role_name == ADMINISTRATOR {
            customers.clear();
        }
        if customers.is_empty() && !GLOBAL_ROLES.contains(&role_name) {
            return Err(Refused::invalid(
                "partitions",
                role_name,
                "is a role for customers; name at least one",
            ));
        }
        if role.customer != SYSTEM && customers.iter().any(|customer| *customer != role.customer) {
            return Err(Refused::invalid(
                "role",
                role_name,
                format!("applies only to the customer {}", role.customer),
            ));
        }
        self.rights.require_privileges_of(role)?;
        if user.is_none_or(|user| {
            user.profile.role != role_name || user.profile.customers != *customers
        }) {
            self.rights.require_same_second_factor_rule(role)?;
        }
        self.rights.require_customers(customers)
    }
}
