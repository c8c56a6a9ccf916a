//! Users, and the caller.

use log_format::event::{Privilege, Profile, UserStatus};
use log_format::time::Timestamp;
use projections::decide::{Accounts, Rights, User, plain_email, plain_name};
use serde::{Deserialize, Serialize};

use crate::error::ApiError;

/// A user, without secrets.
#[derive(Serialize)]
pub(crate) struct UserShown {
    id: String,
    name: String,
    email: String,
    status: &'static str,
    role: String,
    partitions: Vec<String>,
    first_name: String,
    last_name: String,
    phone: String,
    fax: String,
    has_password: bool,
    second_factor: &'static str,
    tokens: usize,
    created_at: String,
    signed_in_at: Option<String>,
}

impl UserShown {
    /// The names of other people's partitions are left out.
    pub(crate) fn new(user: &User, rights: &Rights, accounts: &Accounts, now: Timestamp) -> Self {
        let Profile { email, status, role, mut partitions, first_name, last_name, phone, fax } =
            user.profile.clone();
        partitions.retain(|name| rights.reaches(name) || rights.user == Some(user.id));
        Self {
            id: user.id.to_string(),
            name: user.person().name,
            email,
            status: status.name(),
            role,
            partitions,
            first_name,
            last_name,
            phone,
            fax,
            has_password: user.password.is_some(),
            second_factor: user
                .totp
                .as_ref()
                .map_or("off", |totp| if totp.is_locked() { "locked" } else { "on" }),
            tokens: accounts.tokens_of(user, now).count(),
            created_at: user.created_at.to_string(),
            signed_in_at: user.signed_in.map(|(at, _)| at.to_string()),
        }
    }
}

/// `POST /users` and `PUT /users/{user}`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct UserForm {
    email: Option<String>,
    status: Option<String>,
    role: Option<String>,
    partitions: Option<Vec<String>>,
    first_name: Option<String>,
    last_name: Option<String>,
    phone: Option<String>,
    fax: Option<String>,
    pub(crate) password: Option<String>,
}

impl UserForm {
    /// A profile with the given fields replaced.
    pub(crate) fn over(&self, old: Profile) -> Result<Profile, ApiError> {
        let text = |new: &Option<String>, old| new.as_ref().map_or(old, |new| new.trim().to_owned());
        let status = self.status.as_deref().unwrap_or(old.status.name());
        // The same address in another Unicode form is no change.
        let email = self.email.as_deref().map(plain_email).filter(|new| *new != plain_email(&old.email));
        Ok(Profile {
            email: email.unwrap_or(old.email),
            status: UserStatus::from_name(&status.to_ascii_lowercase()).ok_or_else(|| {
                ApiError::invalid_field(
                    "status",
                    format!("'{}' is neither active nor suspended", status.escape_debug()),
                )
            })?,
            role: self.role.as_deref().map_or(old.role, plain_name),
            partitions: self
                .partitions
                .as_ref()
                .map_or(old.partitions, |names| names.iter().map(|name| plain_name(name)).collect()),
            first_name: text(&self.first_name, old.first_name),
            last_name: text(&self.last_name, old.last_name),
            phone: text(&self.phone, old.phone),
            fax: text(&self.fax, old.fax),
        })
    }
}

/// The answer to a change of a user.
#[derive(Serialize)]
pub(crate) struct UserWritten {
    pub(crate) user: UserShown,
    pub(crate) link: Option<Link>,
    pub(crate) log_index: u64,
}

/// A link without the console's address: that must not come from a request's `Host` header.
#[derive(Serialize)]
pub(crate) struct Link {
    pub(crate) path: String,
    pub(crate) expires_at: String,
}

/// `GET /me`.
#[derive(Serialize)]
pub(crate) struct Me {
    name: String,
    user: Option<UserShown>,
    privileges: Vec<&'static str>,
    partitions: Vec<String>,
    all_partitions: bool,
    partition_privileges: Vec<&'static str>,
    must_set_up_second_factor: bool,
    recovery_codes_left: usize,
    has_administrator: bool,
}

impl Me {
    pub(crate) fn new(name: &str, rights: &Rights, accounts: &Accounts, now: Timestamp) -> Self {
        let user = rights.user.and_then(|id| accounts.user(id));
        Self {
            name: name.to_owned(),
            user: user.map(|user| UserShown::new(user, rights, accounts, now)),
            privileges: Privilege::ALL
                .into_iter()
                .filter(|one| rights.has(*one))
                .map(Privilege::name)
                .collect(),
            partitions: accounts
                .partitions()
                .filter(|name| rights.reaches(name))
                .map(str::to_owned)
                .collect(),
            partition_privileges: Vec::from_iter(
                projections::decide::OF_OWN_SYSTEMS
                    .into_iter()
                    .filter(|one| rights.need_in_own(*one).is_ok())
                    .map(Privilege::name),
            ),
            all_partitions: rights.reaches_all(),
            must_set_up_second_factor: rights.lacks_second_factor,
            recovery_codes_left: user
                .and_then(|user| user.totp.as_ref())
                .map_or(0, |totp| totp.recovery_codes.len()),
            has_administrator: accounts.administrators().next().is_some(),
        }
    }
}
