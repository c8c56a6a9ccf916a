//! Events about deleted servers and removed customers, which are kept for some days.

use serde::{Deserialize, Serialize};

use super::named::named;
use super::{Fields, Profile, Subject};
use crate::ids::{Epoch, RecoveryPointId, UserId};
use crate::time::Timestamp;

/// A deleted server's data is kept, so that the deletion, which ends in the same entry, can be
/// undone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerKept {
    pub subject: Subject,
    /// The snapshot with the server's newest data.
    pub point: RecoveryPointId,
    /// When the snapshot is erased at the latest.
    pub until: Timestamp,
}

impl ServerKept {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        self.subject.list_fields(out);
        out.word("point", self.point);
        out.word("until", self.until);
    }
}

/// A deleted server comes back under its id.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerUndeleted {
    pub subject: Subject,
    /// The server's new epoch.
    pub epoch: Epoch,
}

impl ServerUndeleted {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        self.subject.list_fields(out);
        out.word("epoch", self.epoch);
    }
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
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerPurged {
    pub subject: Subject,
    pub cause: PurgeCause,
}

impl ServerPurged {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        self.subject.list_fields(out);
        out.word("cause", self.cause.name());
    }
}

/// A user of a customer that is removed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeptUser {
    pub user: UserId,
    /// Role, customers and names.
    pub profile: Profile,
}

/// The removal of a customer, which begins in the same entry, can be undone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CustomerKept {
    #[serde(rename = "partition")]
    pub customer: String,
    /// When the customer's data is erased at the latest.
    pub until: Timestamp,
    /// At most [`Self::MAX_USERS`] of the customer's users.
    pub users: Vec<KeptUser>,
}

impl CustomerKept {
    /// The maximum number of users that are restored with a customer.
    pub const MAX_USERS: usize = 512;

    pub(super) fn list_fields(&self, out: &mut Fields) {
        out.string("partition", &self.customer);
        out.word("until", self.until);
        out.word("users", self.users.len());
    }
}

/// The restoration of a removed customer has begun or ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CustomerUndeleted {
    /// The customer's name from now on.
    #[serde(rename = "partition")]
    pub customer: String,
    /// The time of the entry with its [`CustomerKept`].
    pub removed_at: Timestamp,
    /// Whether the restoration has ended.
    pub is_complete: bool,
}

impl CustomerUndeleted {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        out.string("partition", &self.customer);
        out.word("removed_at", self.removed_at);
        out.word("complete", self.is_complete);
    }
}

/// The removal of a customer cannot be undone any more, and its data is erased.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CustomerPurged {
    /// The customer's former name, which may be another customer's by now.
    pub former: String,
    /// The time of the entry with its [`CustomerKept`].
    pub removed_at: Timestamp,
    pub cause: PurgeCause,
}

impl CustomerPurged {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        out.string("former", &self.former);
        out.word("removed_at", self.removed_at);
        out.word("cause", self.cause.name());
    }
}
