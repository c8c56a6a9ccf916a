//! Events about deleted servers and removed customers, which are kept for some days.

use serde::{Deserialize, Serialize};

use super::named::named;
use super::{ListFields, Profile, Subject};
use crate::ids::{Epoch, RecoveryPointId, UserId};
use crate::time::Timestamp;

/// A deleted server's data is kept, so that the deletion, which ends in the same entry, can be
/// undone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct ServerKept {
    pub subject: Subject,
    /// The snapshot with the server's newest data.
    pub point: RecoveryPointId,
    /// When the snapshot is erased at the latest.
    pub until: Timestamp,
}

/// A deleted server comes back under its id.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct ServerUndeleted {
    pub subject: Subject,
    /// The server's new epoch.
    pub epoch: Epoch,
}

named! {
    /// Why kept data is erased.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
    pub enum PurgeCause {
        /// The retention period is over, or the snapshot is gone.
        Expired = "expired",
        /// A user has requested the erasure.
        Asked = "asked",
        /// The pool is nearly full.
        Room = "room",
    }
}

/// The deletion of a server cannot be undone any more.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct ServerPurged {
    pub subject: Subject,
    pub cause: PurgeCause,
}

/// A user of a customer that is removed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeptUser {
    pub user: UserId,
    /// Role, customers and names.
    pub profile: Profile,
}

/// The removal of a customer, which begins in the same entry, can be undone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct CustomerKept {
    #[serde(rename = "partition")]
    #[field(name = "partition")]
    pub customer: String,
    /// When the customer's data is erased at the latest.
    pub until: Timestamp,
    /// At most [`Self::MAX_USERS`] of the customer's users.
    #[field(count)]
    pub users: Vec<KeptUser>,
}

impl CustomerKept {
    /// The maximum number of users that are restored with a customer.
    pub const MAX_USERS: usize = 512;
}

/// The restoration of a removed customer has begun or ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct CustomerUndeleted {
    /// The customer's name from now on.
    #[serde(rename = "partition")]
    #[field(name = "partition")]
    pub customer: String,
    /// The time of the entry with its [`CustomerKept`].
    pub removed_at: Timestamp,
    /// Whether the restoration has ended.
    #[field(name = "complete")]
    pub is_complete: bool,
}

/// The removal of a customer cannot be undone any more, and its data is erased.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct CustomerPurged {
    /// The customer's former name, which may be another customer's by now.
    pub former: String,
    /// The time of the entry with its [`CustomerKept`].
    pub removed_at: Timestamp,
    pub cause: PurgeCause,
}
