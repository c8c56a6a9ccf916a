//! Users, roles, customers and API tokens, folded from the log.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use log_format::event::{
    AccountEvent, ApiTokenCreated, ApiTokenId, Factor, PasswordLink, Person, Profile, Role, Sealed,
    TokenRestrictions, TokenUse, TotpEnrolled, UserCreated, UserStatus,
};
use log_format::ids::{SecretId, UserId};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::roles::{ADMINISTRATOR, BUILT_IN_ROLES, SYSTEM};
use crate::common::{MAX_API_TOKENS, unicode_forms};

/// After this many wrong codes in a row, only a recovery code is accepted.
const MAX_WRONG_CODES: u8 = 8;

/// All state that access control depends on.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Accounts {
    pub(super) users: BTreeMap<UserId, User>,
    by_email: BTreeMap<String, UserId>,
    /// The number of users of each customer that has any.
    members: BTreeMap<String, usize>,
    /// The custom roles, without the built-in ones.
    pub(super) roles: BTreeMap<String, Role>,
    /// The customers except [`SYSTEM`], each with the time at which it was added.
    #[serde(rename = "partitions")]
    pub(super) customers: BTreeMap<String, Timestamp>,
    pub(super) tokens: BTreeMap<ApiTokenId, ApiToken>,
    pub(super) suspended: BTreeMap<String, super::suspension::Suspension>,
    audit_days: Option<u32>,
    do_old_events_expire: bool,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct User {
    /// Never changes.
    pub id: UserId,
    /// Role, customers and names.
    pub profile: Profile,
    /// The hash of the password; `None` until an invited user has set one.
    pub password: Option<Sealed>,
    /// The unused link with which the user can set a password.
    pub link: Option<PasswordLink>,
    /// The second factor.
    pub totp: Option<Totp>,
    pub created_at: Timestamp,
    /// When the user last signed in, and from where.
    pub signed_in: Option<(Timestamp, IpAddr)>,
    /// Whether the user has signed in with the present e-mail address.
    pub(crate) has_used_address: bool,
    /// The user's API tokens. An expired token stays until a new one needs its slot.
    pub(super) tokens: BTreeSet<ApiTokenId>,
}

/// A user's second factor.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Totp {
    /// The authenticator's seed.
    pub seed: Sealed,
    /// The hashes of the unused recovery codes.
    pub recovery_codes: Vec<[u8; 32]>,
    /// The last TOTP time step that was accepted.
    pub(crate) step: u64,
    wrong_codes: u8,
}

/// An API token that was not revoked.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ApiToken {
    /// The token's public name.
    pub id: ApiTokenId,
    pub user: UserId,
    /// The owner's description of the token.
    pub name: String,
    /// SHA-256 of the whole token.
    pub hash: [u8; 32],
    #[serde(rename = "narrowing")]
    pub restrictions: TokenRestrictions,
    pub created_at: Timestamp,
    /// The last use that a host reported.
    pub last_used: Option<TokenUse>,
}

impl User {
    /// Whether the user may sign in.
    pub fn is_active(&self) -> bool {
        self.profile.status == UserStatus::Active
    }

    /// The user in the form in which events refer to users.
    pub fn person(&self) -> Person {
        self.profile.person(self.id)
    }

    fn consume_factor(&mut self, factor: Factor) {
        let Some(totp) = &mut self.totp else { return };
        match factor {
            Factor::None => return,
            Factor::Step(step) => totp.step = step,
            Factor::RecoveryCode(hash) => totp.recovery_codes.retain(|code| *code != hash),
        }
        totp.wrong_codes = 0;
    }
}

impl Totp {
    /// Whether only a recovery code is accepted.
    pub const fn is_locked(&self) -> bool {
        self.wrong_codes >= MAX_WRONG_CODES
    }
}

impl ApiToken {
    /// Whether the token has not expired.
    pub fn is_active(&self, now: Timestamp) -> bool {
        self.restrictions.until.is_none_or(|until| now < until)
    }
}

impl Accounts {
    /// All users, by e-mail address.
    pub fn users(&self) -> impl Iterator<Item = &User> {
        self.by_email.values().filter_map(|id| self.users.get(id))
    }

    pub fn user(&self, id: UserId) -> Option<&User> {
        self.users.get(&id)
    }

    /// Finds a user by e-mail address, after normalising the typed address.
    pub fn user_by_email(&self, email: &str) -> Option<&User> {
        let forms = unicode_forms(&email.trim().to_lowercase());
        self.users
            .get(forms.iter().find_map(|form| self.by_email.get(form))?)
    }

    /// The user whose password the link with this hash may set.
    pub fn user_by_link(&self, hash: &[u8; 32], now: Timestamp) -> Option<&User> {
        let is_valid_link = |link: &PasswordLink| link.hash == *hash && now < link.until;
        self.users
            .values()
            .find(|user| user.is_active() && user.link.as_ref().is_some_and(is_valid_link))
    }

    /// The active users with the role of an administrator.
    pub fn administrators(&self) -> impl Iterator<Item = &User> {
        self.users
            .values()
            .filter(|user| user.is_active() && user.profile.role == ADMINISTRATOR)
    }

    /// All roles, the built-in ones first.
    pub fn roles(&self) -> impl Iterator<Item = &Role> {
        BUILT_IN_ROLES.iter().chain(self.roles.values())
    }

    pub fn role(&self, name: &str) -> Option<&Role> {
        self.roles
            .get(name)
            .or_else(|| BUILT_IN_ROLES.iter().find(|role| role.name == name))
    }

    /// All customers, [`SYSTEM`] first.
    pub fn customers(&self) -> impl Iterator<Item = &str> {
        [SYSTEM]
            .into_iter()
            .chain(self.customers.keys().map(String::as_str))
    }

    pub fn has_customer(&self, name: &str) -> bool {
        name == SYSTEM || self.customers.contains_key(name)
    }

    /// The number of users that belong to a customer.
    pub fn member_count(&self, customer: &str) -> usize {
        self.members.get(customer).copied().unwrap_or_default()
    }

    /// When a customer was added. Earlier audit records with the same name belong to a removed
    /// customer.
    pub fn customer_since(&self, name: &str) -> Timestamp {
        self.customers.get(name).copied().unwrap_or_default()
    }

    /// Resets the creation time of a restored customer to the time at which it was first added.
    pub(crate) fn backdate_customer(&mut self, name: &str, since: Timestamp) {
        self.customers
            .entry(name.to_owned())
            .and_modify(|added_at| *added_at = since);
    }

    /// Looks up a token, which may be expired.
    pub fn token(&self, id: ApiTokenId) -> Option<&ApiToken> {
        self.tokens.get(&id)
    }

    /// The active tokens that are restricted to a list of customers that includes this one.
    pub fn tokens_restricted_to(
        &self,
        customer: &str,
        now: Timestamp,
    ) -> impl Iterator<Item = &ApiToken> {
        let names_it = move |token: &ApiToken| {
            token
                .restrictions
                .customers
                .iter()
                .any(|name| name == customer)
        };
        self.tokens
            .values()
            .filter(move |token| token.is_active(now) && names_it(token))
    }

    /// A user's active tokens.
    pub fn tokens_of<'a>(
        &'a self,
        user: &'a User,
        now: Timestamp,
    ) -> impl Iterator<Item = &'a ApiToken> {
        user.tokens
            .iter()
            .filter_map(|id| self.tokens.get(id))
            .filter(move |token| token.is_active(now))
    }

    /// The keys of the secrets that are in use.
    pub fn secret_keys(&self) -> BTreeSet<SecretId> {
        let sealed = self.users.values().flat_map(|user| {
            user.password
                .iter()
                .chain(user.totp.iter().map(|totp| &totp.seed))
        });
        sealed.map(|sealed| sealed.key).collect()
    }

    /// How long audit records are kept; `None`: for ever.
    pub const fn audit_days(&self) -> Option<u32> {
        self.audit_days
    }

    /// Whether routine events and automatic blocks that earlier versions wrote expire.
    pub const fn do_old_events_expire(&self) -> bool {
        self.do_old_events_expire
    }

    pub(crate) fn evolve(&mut self, event: &AccountEvent, at: Timestamp) {
        match event.clone() {
            AccountEvent::CustomerCreated(created) => {
                _ = self.customers.insert(created.customer, at)
            }
            AccountEvent::CustomerRemoved(removed) => {
                self.customers.remove(&removed.customer);
                self.suspended.remove(&removed.customer);
            }
            AccountEvent::CustomerSuspended(suspended) => self.suspend(suspended, at),
            AccountEvent::CustomerResumed(resumed) => _ = self.suspended.remove(&resumed.customer),
            AccountEvent::RoleDefined(new) => {
                _ = self.roles.insert(new.role.name.clone(), new.role)
            }
            AccountEvent::RoleRemoved(removed) => _ = self.roles.remove(&removed.role.name),
            AccountEvent::UserCreated(UserCreated {
                user: id,
                profile,
                password,
                link,
            }) => {
                self.update_member_counts(&[], &profile.customers);
                self.by_email.insert(profile.email.clone(), id);
                self.users.insert(
                    id,
                    User {
                        id,
                        profile,
                        password,
                        link,
                        created_at: at,
                        ..User::default()
                    },
                );
            }
            AccountEvent::UserChanged(changed) => self.set_profile(changed.user, *changed.after),
            AccountEvent::UserRemoved(removed) => {
                if let Some(user) = self.users.remove(&removed.user.id) {
                    self.update_member_counts(&user.profile.customers, &[]);
                }
                self.by_email.remove(&removed.user.email);
            }
            AccountEvent::PasswordLinkIssued(new) => {
                self.update_user(&new.user, |user| user.link = Some(new.link))
            }
            AccountEvent::PasswordSet(set) => self.update_user(&set.user, |user| {
                user.password = Some(set.password);
                user.link = None;
                user.consume_factor(set.factor);
            }),
            AccountEvent::TotpEnrolled(TotpEnrolled {
                user,
                seed,
                step,
                recovery_codes,
            }) => {
                self.update_user(&user, |user| {
                    user.totp = Some(Totp {
                        seed,
                        recovery_codes,
                        step,
                        wrong_codes: 0,
                    })
                });
            }
            AccountEvent::TotpRemoved(removed) => {
                self.update_user(&removed.user, |user| user.totp = None)
            }
            AccountEvent::TotpFailed(failed) => self.update_user(&failed.user, |user| {
                if let Some(totp) = &mut user.totp {
                    totp.wrong_codes = totp.wrong_codes.saturating_add(1);
                }
            }),
            AccountEvent::UserSignedIn(signed) => self.update_user(&signed.user, |user| {
                user.signed_in = Some((at, signed.began.address));
                user.has_used_address = true;
                user.consume_factor(signed.factor);
            }),
            AccountEvent::ApiTokenCreated(created) => self.add_token(created, at),
            AccountEvent::ApiTokensRevoked(revoked) => {
                for id in &revoked.tokens {
                    self.remove_token(&revoked.user, *id);
                }
            }
            AccountEvent::ApiTokensUsed(used) => {
                for token_use in used.uses {
                    self.record_token_use(token_use);
                }
            }
            AccountEvent::AuditRetentionSet(set) => self.audit_days = set.days,
            AccountEvent::OldEventsExpire(_) => self.do_old_events_expire = true,
            AccountEvent::CallerIdentified(_)
            | AccountEvent::RequestNoted(_)
            | AccountEvent::SessionsUsed(_) => {}
        }
    }

    fn update_user(&mut self, person: &Person, change: impl FnOnce(&mut User)) {
        if let Some(user) = self.users.get_mut(&person.id) {
            change(user);
        }
    }

    fn set_profile(&mut self, id: UserId, profile: Profile) {
        let Some(user) = self.users.get_mut(&id) else {
            return;
        };
        // Cancel the link: it may have gone to the wrong address, and its creator must not gain the
        // new rights.
        if profile.differs_in_access(&user.profile) {
            user.link = None;
        }
        self.by_email.remove(&user.profile.email);
        self.by_email.insert(profile.email.clone(), id);
        user.has_used_address &= user.profile.email == profile.email;
        let joined = profile.customers.clone();
        let left = std::mem::replace(&mut user.profile, profile).customers;
        self.update_member_counts(&left, &joined);
    }

    /// Moves a user from the customers `left` to the customers `joined` in the counts. A count that
    /// reaches zero is removed.
    fn update_member_counts(&mut self, left: &[String], joined: &[String]) {
        for name in left {
            if let Some(count @ 2..) = self.members.remove(name) {
                self.members.insert(name.clone(), count - 1);
            }
        }
        for name in joined {
            *self.members.entry(name.clone()).or_default() += 1;
        }
    }

    fn add_token(&mut self, created: ApiTokenCreated, created_at: Timestamp) {
        let ApiTokenCreated {
            user,
            token: id,
            name,
            hash,
            restrictions,
        } = created;
        // The leader has accepted a new token, so if the set is full, the token with the earliest
        // expiry has already expired.
        let user_at_limit = self
            .users
            .get(&user.id)
            .filter(|user| user.tokens.len() >= MAX_API_TOKENS);
        let token_ids = user_at_limit.into_iter().flat_map(|user| &user.tokens);
        if let Some((_, expired)) = token_ids
            .filter_map(|id| Some((self.token(*id)?.restrictions.until?, *id)))
            .min()
        {
            self.remove_token(&user, expired);
        }
        self.update_user(&user, |user| {
            user.tokens.insert(id);
        });
        self.tokens.insert(
            id,
            ApiToken {
                id,
                user: user.id,
                name,
                hash,
                restrictions,
                created_at,
                last_used: None,
            },
        );
    }

    fn remove_token(&mut self, owner: &Person, id: ApiTokenId) {
        self.tokens.remove(&id);
        self.update_user(owner, |user| {
            user.tokens.remove(&id);
        });
    }

    fn record_token_use(&mut self, used: TokenUse) {
        if let Some(token) = self.tokens.get_mut(&used.token)
            && token
                .last_used
                .as_ref()
                .is_none_or(|last| last.at <= used.at)
        {
            token.last_used = Some(used);
        }
    }
}
