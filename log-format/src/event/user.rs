//! Events about users and their credentials.

use serde::{Deserialize, Serialize};

use super::named::named;
use super::{Fields, ListFields, SignedIn};
use crate::ids::{SecretId, UserId};
use crate::time::Timestamp;

/// A user's identity at the time of an event. The leader fills it in, so that an audit record needs
/// no other entry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct Person {
    /// Never changes, and is never used again.
    #[field(name = "user")]
    pub id: UserId,
    /// The e-mail address at that time.
    pub email: String,
    /// First and last name at that time; may be empty.
    pub name: String,
    /// The customers at that time; empty: all.
    #[serde(rename = "partitions")]
    #[field(name = "partitions")]
    pub customers: Vec<String>,
}

named! {
    /// Whether a user may sign in.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
    pub enum UserStatus {
        #[default]
        Active = "active",
        /// The user cannot sign in, and has no sessions and no tokens.
        Suspended = "suspended",
    }
}

/// What an administrator enters about a user.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, ListFields)]
pub struct Profile {
    /// In lower case; the user signs in with it.
    pub email: String,
    pub status: UserStatus,
    /// The name of the role.
    pub role: String,
    /// The customers for which the role applies, sorted; empty means all.
    #[serde(rename = "partitions")]
    #[field(name = "partitions")]
    pub customers: Vec<String>,
    /// May be empty.
    pub first_name: String,
    /// May be empty.
    pub last_name: String,
    /// May be empty.
    pub phone: String,
    /// May be empty.
    pub fax: String,
}

impl Profile {
    /// The user with this profile, as events name them.
    pub fn person(&self, id: UserId) -> Person {
        let name = format!("{} {}", self.first_name, self.last_name)
            .trim()
            .to_owned();
        Person {
            id,
            email: self.email.clone(),
            name,
            customers: self.customers.clone(),
        }
    }

    /// Whether another profile differs in sign-in or rights. Names and phone numbers do not count.
    pub fn differs_in_access(&self, other: &Self) -> bool {
        (&self.email, self.status, &self.role, &self.customers)
            != (&other.email, other.status, &other.role, &other.customers)
    }
}

/// An encrypted secret. Its key is kept beside the log, so deleting the key erases the secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct Sealed {
    /// The key, which seals only this secret.
    pub key: SecretId,
    /// The ciphertext.
    #[field(skip)]
    pub bytes: Vec<u8>,
}

/// A link with which a user sets a password, once.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct PasswordLink {
    /// SHA-256 of its secret.
    #[field(skip)]
    pub hash: [u8; 32],
    pub until: Timestamp,
}

/// A user was added.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct UserCreated {
    pub user: UserId,
    /// Role, customers and names.
    pub profile: Profile,
    /// The hash of the password, if one was given.
    #[field(name = "has_password", is_some)]
    pub password: Option<Sealed>,
    /// The link to set a password, if none was given.
    #[field(with = list_link)]
    pub link: Option<PasswordLink>,
}

fn list_link(link: &Option<PasswordLink>, out: &mut Fields) {
    if let Some(link) = link {
        out.word("link_until", link.until);
    }
}

/// A user was edited, suspended or activated.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct UserChanged {
    pub user: UserId,
    #[field(with = list_before)]
    pub before: Box<Profile>,
    #[field(with = list_after)]
    pub after: Box<Profile>,
}

fn list_before(before: &Profile, out: &mut Fields) {
    out.word("state", "before");
    before.list_fields(out);
}

fn list_after(after: &Profile, out: &mut Fields) {
    out.word("state", "after");
    after.list_fields(out);
}

/// A user was removed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct UserRemoved {
    pub user: Person,
}

/// A user may set a new password through a link. Any earlier link becomes invalid.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct PasswordLinkIssued {
    pub user: Person,
    pub link: PasswordLink,
}

/// A user has a new password.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct PasswordSet {
    pub user: Person,
    /// The password's hash, encrypted.
    #[field(skip)]
    pub password: Sealed,
    /// The hash of the link that is used up; `None`: the user gave the old password.
    #[field(name = "by_link", is_some)]
    pub link: Option<[u8; 32]>,
    /// The second factor that came with the link.
    pub factor: Factor,
}

/// The second factor that a user presented. Each is accepted once in the whole cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Factor {
    None,
    /// The authenticator's code for this step of 30 seconds since 1970.
    Step(u64),
    /// The recovery code with this hash.
    RecoveryCode([u8; 32]),
}

impl Factor {
    /// The name of its kind.
    pub const fn name(self) -> &'static str {
        match self {
            Self::None => "none",
            Self::Step(_) => "authenticator",
            Self::RecoveryCode(_) => "recovery-code",
        }
    }
}

/// A user signs in with a second factor from now on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct TotpEnrolled {
    pub user: Person,
    /// The authenticator's seed.
    #[field(skip)]
    pub seed: Sealed,
    /// The time step whose code proved that the authenticator works.
    #[field(skip)]
    pub step: u64,
    /// The hashes of the recovery codes.
    #[field(count)]
    pub recovery_codes: Vec<[u8; 32]>,
}

/// A user has no second factor any more.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct TotpRemoved {
    pub user: Person,
}

/// A wrong second factor came with the right password or link.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct TotpFailed {
    pub user: Person,
}

/// A user signed in with e-mail address and password.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct UserSignedIn {
    pub user: Person,
    pub began: SignedIn,
    /// The key of the password that was checked.
    #[field(skip)]
    pub password: SecretId,
    pub factor: Factor,
}
