//! Users, and the caller.

use api_types::access::{self, Me, PostUser, SecondFactor};
use log_format::event::{Privilege, Profile, UserStatus};
use log_format::time::Timestamp;
use projections::access::{Accounts, OWN_SYSTEM_PRIVILEGES, Rights, User};
use projections::common::{normalise_email, normalise_name};

use crate::error::ApiError;

/// Converts a user, and leaves out the names of customers that the caller cannot reach.
pub(crate) fn user(
    user: &User,
    rights: &Rights,
    accounts: &Accounts,
    now: Timestamp,
) -> access::User {
    let Profile {
        email,
        status,
        role,
        mut customers,
        first_name,
        last_name,
        phone,
        fax,
    } = user.profile.clone();
    customers.retain(|name| rights.has_access_to(name) || rights.user == Some(user.id));
    access::User {
        id: user.id.to_string(),
        name: user.person().name,
        email,
        status: match status {
            UserStatus::Active => access::UserStatus::Active,
            UserStatus::Suspended => access::UserStatus::Suspended,
        },
        role,
        customers,
        first_name,
        last_name,
        phone,
        fax,
        has_password: user.password.is_some(),
        second_factor: match &user.totp {
            None => SecondFactor::Off,
            Some(totp) if totp.is_locked() => SecondFactor::Locked,
            Some(_) => SecondFactor::On,
        },
        tokens: accounts.tokens_of(user, now).count(),
        created_at: user.created_at.into(),
        signed_in_at: user.signed_in.map(|(at, _)| at.into()),
    }
}

/// A profile with the form's fields replaced.
pub(crate) fn updated_profile(form: &PostUser, old: Profile) -> Result<Profile, ApiError> {
    let text = |new: &Option<String>, old| new.as_ref().map_or(old, |new| new.trim().to_owned());
    let status = form
        .status
        .as_ref()
        .map_or(old.status.name(), access::UserStatus::as_str);
    // The same address in another Unicode form is no change.
    let email = form
        .email
        .as_deref()
        .map(normalise_email)
        .filter(|new| *new != normalise_email(&old.email));
    Ok(Profile {
        email: email.unwrap_or(old.email),
        status: UserStatus::from_name(&status.to_ascii_lowercase()).ok_or_else(|| {
            ApiError::invalid_field(
                "status",
                format!(
                    "'{}' is neither active nor suspended",
                    status.escape_debug()
                ),
            )
        })?,
        role: form.role.as_deref().map_or(old.role, normalise_name),
        customers: form.customers.as_ref().map_or(old.customers, |names| {
            names
                .iter()
                .map(|name| projections::common::short_name(name))
                .collect()
        }),
        first_name: text(&form.first_name, old.first_name),
        last_name: text(&form.last_name, old.last_name),
        phone: text(&form.phone, old.phone),
        fax: text(&form.fax, old.fax),
    })
}

pub(crate) fn me(name: &str, rights: &Rights, accounts: &Accounts, now: Timestamp) -> Me {
    let account = rights.user.and_then(|id| accounts.user(id));
    let customer_privileges = OWN_SYSTEM_PRIVILEGES
        .into_iter()
        .filter(|privilege| rights.require_for_own_customers(*privilege).is_ok());
    Me {
        name: name.to_owned(),
        user: account.map(|account| user(account, rights, accounts, now)),
        privileges: Privilege::ALL
            .into_iter()
            .filter(|privilege| rights.has(*privilege))
            .map(Into::into)
            .collect(),
        customers: accounts
            .customers()
            .filter(|name| rights.has_access_to(name))
            .map(str::to_owned)
            .collect(),
        customer_privileges: customer_privileges.map(Into::into).collect(),
        all_customers: rights.has_access_to_all(),
        must_set_up_second_factor: rights.lacks_second_factor,
        recovery_codes_left: account
            .and_then(|user| user.totp.as_ref())
            .map_or(0, |totp| totp.recovery_codes.len()),
        has_administrator: accounts.administrators().next().is_some(),
    }
}
